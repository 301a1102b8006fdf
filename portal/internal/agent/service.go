// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Service asks for somebody who keeps the live readings of a device coming. Providers make offers, an auditor measures, and the ledger
// pays by epoch.
type Service struct {
	// Portal is its URL, Key the secret of the account that owns the device.
	Portal string
	Key    [32]byte
	Device market.ID
	// Price is the most to pay for an epoch, Fee what the auditor gets for each, Stake the least that providers lock.
	Price, Fee, Stake uint64
	// Uptime is the part of the time for which there must be readings, in 1/10,000.
	Uptime uint16
	Epoch  time.Duration
	Epochs uint32
}

// Post asks for the service, locks the money for all epochs, and returns the service's id.
func (s *Service) Post(ctx context.Context) (id market.ID, err error) {
	if ms := s.Epoch.Milliseconds(); ms < 1 || ms > 1<<32-1 {
		return id, fmt.Errorf("invalid epoch length %v: must be 1 ms to 49 days", s.Epoch)
	}
	c := client.New(s.Portal)
	a, err := c.Account(ctx, s.Key)
	if err != nil {
		return id, err
	}
	var d device
	if err := ask(ctx, c, fmt.Sprintf("/v1/devices/%x", s.Device), &d); err != nil {
		return id, err
	}
	if d.Owner != a.Number {
		return id, fmt.Errorf("device %x belongs to account %d, not to %d: only the owner can request a service for its readings", s.Device, d.Owner, a.Number)
	}
	hysteresis, err := param(ctx, c, market.DefaultHystBps)
	if err != nil {
		return id, err
	}
	per := s.Price + s.Fee
	if per < s.Price || s.Epochs != 0 && per > (1<<64-1)/uint64(s.Epochs) {
		return id, errors.New("the service budget is too large")
	}
	r, err := a.Send(ctx, &market.ServicePost{
		SpecHash: feed.Want(s.Device), UptimeBps: s.Uptime, PriceMax: s.Price, EpochMS: uint32(s.Epoch.Milliseconds()), Epochs: s.Epochs,
		Mechanism: market.Uptime, MinStake: s.Stake, HystBps: uint16(hysteresis), PanelFee: s.Fee, Budget: per * uint64(s.Epochs),
	})
	if err != nil {
		return id, err
	}
	return made(r, "service")
}
