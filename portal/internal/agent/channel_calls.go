// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"time"

	"github.com/edgebft/edgebft/portal/internal/paywall"
	"github.com/edgebft/edgebft/workloads/market"
)

// heldCall represents a paid HTTP call that has exclusive use of a payment channel.
type heldCall struct {
	interrupt func()
	done      chan struct{}
}

// Hold implements paywall.Promises.
func (s *seller) Hold(ctx context.Context, id market.ID, interrupt func()) (paywall.Held, func(), error) {
	own := &heldCall{interrupt, make(chan struct{})}
	for {
		s.mu.Lock()
		c := s.channelWithID(id)
		other, held := c.call, paywall.Held{Largest: c.Promise, Closing: c.closing}
		if other == nil && c.closing { // holding a closing channel would let the payer postpone the claim
			s.mu.Unlock()
			return held, func() {}, nil
		}
		if other == nil {
			c.call = own
			s.mu.Unlock()
			return held, func() {
				s.mu.Lock()
				c.call = nil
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
	if sale.Promise, c.lastCallAt = p, time.Now(); sale.Count == 0 { // if a reading was sold, keep its timestamp
		sale.Time = uint64(c.lastCallAt.UnixMilli())
	}
	err := s.file.put(&sale)
	if err == nil {
		c.soldReading = sale
	}
	return err
}
