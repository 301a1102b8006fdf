// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/protocols/auth"
)

// ReplacedChannel is a payment channel whose deposit can still be spent with the account's former key.
type ReplacedChannel struct {
	Channel string `json:"channel"`
	Payer   uint64 `json:"payer,string"`
	// Recipient is the only account that the channel can pay.
	Recipient uint64 `json:"recipient,string"`
	Deposit   uint64 `json:"deposit,string"`
	// Until is the end of the settlement period, or zero if that has not started.
	Until time.Time `json:"until,omitzero"`
}

// SettleReplacedChannels calls [client.Account.SettleReplacedChannels], unless the holder's key has no account.
func (h *AccountHolder) SettleReplacedChannels(ctx context.Context) ([]ReplacedChannel, error) {
	v := portalSession{client: client.New(h.Portal)}
	if isNotFound(v.client.Get(ctx, fmt.Sprintf("/v1/accounts?key=%x", auth.RealApp().Public(h.Key)), new(struct{}))) {
		return nil, nil
	}
	own, err := v.client.Account(ctx, h.Key)
	if err != nil {
		return nil, err
	}
	if err := v.client.Get(ctx, "/v1/status", &v.status); err != nil {
		return nil, err
	}
	channels, err := own.SettleReplacedChannels(ctx)
	var list []ReplacedChannel
	for _, c := range channels {
		r := ReplacedChannel{
			Channel: fmt.Sprintf("%x", c.ID), Payer: c.Payer, Recipient: cmp.Or(c.Owner, c.Payee), Deposit: c.Deposit,
		}
		if c.State == "settling" {
			// The holder of the old key chose the settlement period, so it may be huge. Cap its end, because JSON cannot
			// encode years after 9999.
			r.Until = v.wallTime(min(c.Until, 1<<47))
		}
		if c.State != "closed" {
			list = append(list, r)
		}
	}
	return list, err
}
