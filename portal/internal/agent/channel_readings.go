// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	readingWaitTimeout = 5 * time.Second // how long a paid request waits for a new reading
	maxReadingAge      = time.Minute
	maxWaitingPromises = 8 // per channel
)

// offerReading puts a new reading on sale.
func (s *seller) offerReading(value float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latestReading, s.measuredAt = value, time.Now()
	s.readingSeq++
	close(s.readingArrived)
	s.readingArrived = make(chan struct{})
}

func refusePromise(status int, format string, args ...any) devicerelay.Reply {
	return devicerelay.Reply{Refusal: devicerelay.Refuse(status, format, args...)}
}

var invalidPromiseReply = refusePromise(http.StatusForbidden,
	"the promise is not signed with the key that opened the channel; close the channel and open a new one")

func (s *seller) handleRelayRequest(ctx context.Context, q *devicerelay.Request) devicerelay.Reply {
	p, err := market.DecodePromise(q.Promise)
	switch {
	case err != nil || len(q.PayerKey) != len(market.Key{}),
		!s.scheme.Verify(market.Key(q.PayerKey), market.PromiseMessage(s.chainID, p.Channel, p.Cum), p.Sig[:]):
		return invalidPromiseReply
	case p.Cum > q.Deposit:
		return refusePromise(http.StatusUnprocessableEntity, "the promise of %d exceeds the deposit, %d", p.Cum, q.Deposit)
	}
	if refusal := s.confirmTerms(ctx, p, q); refusal != nil {
		return devicerelay.Reply{Refusal: refusal}
	}
	return s.accept(ctx, p, q.Close)
}

// accept handles a payer's request to buy a reading or to close the channel. The caller must have verified the
// promise's signature and channel.
func (s *seller) accept(ctx context.Context, p market.Promise, closing bool) devicerelay.Reply {
	defer s.evictUnused(p.Channel)
	switch {
	case closing:
		return s.closeOnRequest(ctx, p)
	case s.ReadingPrice == 0:
		return refusePromise(http.StatusNotFound, `the device sells calls, not readings; use "portal call"`)
	}
	return s.sell(ctx, p)
}

func (c *sellerChannel) reply(sold bool) devicerelay.Reply {
	return devicerelay.Reply{Sold: sold, Promise: c.Append(nil), Count: c.Count, Time: c.Time, Value: c.Value}
}

// sell exchanges a verified promise for a reading that has not been sold through this channel yet. It stores the
// promise before it releases the reading, and discards the promise if no reading arrives.
func (s *seller) sell(ctx context.Context, p market.Promise) devicerelay.Reply {
	self, _ := s.ledgerView.Self(ctx) // confirmTerms has read the record
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := s.channelForPromise(p); ; {
		var feeProblem direct.Problem
		switch {
		case p.Cum <= c.Cum:
			return c.reply(false)
		case c.closing:
			return refusePromise(http.StatusConflict, "the device is closing the channel; open a new one")
		case c.activeCall != nil:
			return refusePromise(http.StatusServiceUnavailable, "a call is using the channel; nothing was charged")
		case p.Cum-c.Cum < s.ReadingPrice:
			return refusePromise(http.StatusPaymentRequired,
				"a reading costs %d, but the promise adds only %d", s.ReadingPrice, p.Cum-c.Cum)
		case errors.As(s.checkClaimFee(self, c), &feeProblem):
			return refusePromise(feeProblem.Status, "%s", feeProblem.Detail)
		case c.lastSoldSeq < s.readingSeq && time.Since(s.measuredAt) < maxReadingAge:
			sale := soldReading{p, c.Count + 1, uint64(s.measuredAt.UnixMilli()), s.latestReading}
			if err := s.file.put(&sale); err != nil {
				s.log.Error("cannot store a promise", "error", err)
				return refusePromise(http.StatusServiceUnavailable, "the device cannot store promises; retry later")
			}
			c.soldReading, c.lastSoldSeq = sale, s.readingSeq
			return c.reply(true)
		case c.waitingPromiseCount >= maxWaitingPromises || !s.awaitReading(ctx, c):
			return refusePromise(http.StatusServiceUnavailable, "the device has no new reading yet; nothing was charged")
		}
	}
}

// awaitReading waits for a new reading, and reports whether one arrived. It releases mu while it waits.
func (s *seller) awaitReading(ctx context.Context, c *sellerChannel) (arrived bool) {
	changed := s.readingArrived
	c.waitingPromiseCount++
	s.mu.Unlock()
	select {
	case <-changed:
		arrived = true
	case <-time.After(readingWaitTimeout):
	case <-ctx.Done():
	}
	s.mu.Lock()
	c.waitingPromiseCount--
	return arrived
}
