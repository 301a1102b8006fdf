// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/relay"
	"github.com/edgebft/edgebft/workloads/market"
)

// maxSettleMS bounds the settlement period, for which a payer can delay a claim with the device's key.
func maxSettleMS(ctx context.Context, c *client.Client) (uint64, error) {
	recommended, errRecommended := param(ctx, c, market.ChannelSettleMS)
	shortest, errShortest := param(ctx, c, market.SMin)
	return max(7*24*hour, recommended, shortest), cmp.Or(errRecommended, errShortest)
}

type channelTerms struct {
	payerKey          hash
	deposit, settleMS uint64
}

// confirmedTerms are those of a channel that was open and paid the device's owner at a time.
type confirmedTerms struct {
	channelTerms
	at time.Time
}

// confirmTerms compares the terms that the relaying portal attached to a promise with the ledger, at most once per
// claimInterval while they stay the same. A single portal would only confirm itself.
func (s *seller) confirmTerms(ctx context.Context, p market.Promise, q *relay.Request) error {
	if !strings.Contains(s.Portal, ",") {
		return nil
	}
	claimed := channelTerms{hash(q.PayerKey), q.Deposit, q.SettleMS}
	var last confirmedTerms
	s.mu.Lock()
	if c := s.channels[p.Channel]; c != nil {
		last = c.confirmed
	}
	s.mu.Unlock()
	if last.channelTerms == claimed && time.Since(last.at) < claimInterval {
		return nil
	}
	var r struct {
		client.ChannelRecord
		PayerKey hash
	}
	if err := s.client.Get(ctx, fmt.Sprintf("/v1/channels/%x", p.Channel), &r); err != nil {
		return err
	}
	var payer struct {
		Key  hash
		Keys struct{ First hash }
	}
	var d device
	err := errors.Join(s.client.Get(ctx, fmt.Sprintf("/v1/accounts/%d", r.Payer), &payer),
		s.client.Get(ctx, fmt.Sprintf("/v1/devices/%x", s.id), &d))
	actual := channelTerms{cmp.Or(r.PayerKey, payer.Keys.First, payer.Key), r.Deposit, r.SettleMS}
	switch {
	case err != nil:
		return err
	case actual != claimed || r.State != "open" || r.Payee != s.account.Number,
		!q.Close && cmp.Or(r.Owner, d.Owner) != d.Owner:
		return errors.New("the portal's terms differ from the ledger's")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !q.Close {
		s.channel(p).confirmed = confirmedTerms{actual, time.Now()}
	}
	return nil
}
