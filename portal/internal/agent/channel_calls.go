// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"time"

	"github.com/edgebft/edgebft/portal/internal/paywall"
	"github.com/edgebft/edgebft/workloads/market"
)

// activePaidCall represents a paid HTTP call that has exclusive use of a payment channel.
type activePaidCall struct {
	interrupt func()
	done      chan struct{}
}

// Hold implements paywall.Promises.
func (s *seller) Hold(ctx context.Context, id market.ID, interrupt func()) (paywall.Held, func(), error) {
	own := &activePaidCall{interrupt, make(chan struct{})}
	for {
		self, _ := s.ledgerView.Self(ctx) // the paywall reports the error
		s.mu.Lock()
		c := s.channelWithID(id)
		other, held := c.activeCall, paywall.Held{Largest: c.Promise, Closing: c.closing}
		// Do not lock a channel that is closing. The payer could otherwise delay the device's claim by making more calls.
		if other == nil && c.closing {
			s.mu.Unlock()
			return held, func() {}, nil
		}
		if other == nil {
			if err := s.checkClaimFee(self, c); err != nil {
				s.mu.Unlock()
				s.evictUnused(id)
				return held, nil, err
			}
			c.activeCall = own
			s.mu.Unlock()
			return held, func() {
				s.mu.Lock()
				c.activeCall = nil
				s.mu.Unlock()
				close(own.done)
				s.evictUnused(id)
			}, nil
		}
		s.mu.Unlock()
		select {
		case <-other.done:
		case <-ctx.Done():
			return held, nil, context.Cause(ctx)
		}
	}
}

// Charge implements paywall.Promises.
func (s *seller) Charge(p market.Promise) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.channels[p.Channel]
	sale := c.soldReading
	// Once a reading has been sold, sale.Time is that reading's timestamp and must not be overwritten.
	if sale.Promise, c.lastCallAt = p, time.Now(); sale.Count == 0 {
		sale.Time = uint64(c.lastCallAt.UnixMilli())
	}
	err := s.file.put(&sale)
	if err == nil {
		c.soldReading = sale
	}
	return err
}
