// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	promiseSyncInterval = 10 * time.Second
	readingWait         = 5 * time.Second // of a promise for a new reading
	maxReadingAge       = time.Minute
	maxWaitingPromises  = 8 // per channel
)

// seller sells a device's readings for promises, and claims them.
type seller struct {
	*Device
	client *client.Client
	claimants
	id          market.ID
	scheme      protocols.AppScheme
	chain       uint32
	log         *slog.Logger
	maxSettleMS uint64
	// closeTurn is held during a claim that a payer requested, so that a due claim waits for at most one of them.
	closeTurn chan struct{}

	mu       sync.Mutex
	file     *promiseFile
	channels map[market.ID]*sellerChannel
	value    float64 // the latest reading
	measured time.Time
	sequence uint64
	changed  chan struct{} // closed by the next reading
}

type sellerChannel struct {
	soldReading
	sequence  uint64 // of the last reading sold since the start
	waiting   int
	closing   bool
	confirmed confirmedTerms
}

// startSeller adds the sale of single readings to a running device, and returns the function that takes its readings.
// Without a price, the device still claims the promises of earlier runs.
func (d *Device) startSeller(ctx context.Context, group *errgroup.Group) (func(float64), error) {
	if _, err := os.Stat(d.Promises); d.ReadingPrice == 0 && errors.Is(err, fs.ErrNotExist) {
		return func(float64) {}, nil
	}
	s, err := newSeller(ctx, d)
	if err != nil {
		return nil, err
	}
	group.Go(func() error { return s.run(ctx) })
	return s.measure, nil
}

func newSeller(ctx context.Context, d *Device) (*seller, error) {
	if d.Promises == "" {
		return nil, errors.New("selling single readings needs a file for the promises")
	}
	s := &seller{
		Device: d, client: client.New(d.Portal), scheme: auth.RealApp(), log: orSilent(d.Logger),
		channels: make(map[market.ID]*sellerChannel), changed: make(chan struct{}), closeTurn: make(chan struct{}, 1),
	}
	now, err := s.client.Status(ctx)
	if err != nil {
		return nil, err
	}
	s.chain = now.Chain
	if s.maxSettleMS, err = maxSettleMS(ctx, s.client); err != nil {
		return nil, err
	}
	if s.id, err = deviceWithKey(ctx, s.client, d.Key); err != nil {
		return nil, err
	}
	if s.claimants, err = claimantsOf(ctx, s.client, d.Key, d.Owner); err != nil {
		return nil, err
	}
	sender, _, err := s.senderFor(ctx, s.client, client.ChannelRecord{})
	if err != nil {
		return nil, err
	}
	var funds struct {
		Balance uint64 `json:",string"`
	}
	if err := ask(ctx, s.client, fmt.Sprintf("/v1/accounts/%d", sender.Number), &funds); err != nil {
		return nil, err
	}
	if fee := s.account.Fee(); d.ReadingPrice > 0 && funds.Balance < uint64(fee) {
		return nil, fmt.Errorf("account %d cannot pay the fee of a claim, %d; transfer tokens to it",
			sender.Number, fee)
	}
	var stored []soldReading
	if s.file, stored, err = openPromises(d.Promises, s.log); err != nil {
		return nil, err
	}
	for _, x := range stored {
		s.channels[x.Channel] = &sellerChannel{soldReading: x}
	}
	return s, nil
}

// run continues after every error, because the stored promises must still be claimed.
func (s *seller) run(ctx context.Context) error {
	var tasks sync.WaitGroup
	repeat := func(pause time.Duration, failure string, step func() error) {
		tasks.Go(func() {
			for last := ""; ctx.Err() == nil; _ = rest(ctx, pause) {
				err := step()
				if err != nil && ctx.Err() == nil && err.Error() != last {
					s.log.Warn(failure+"; retrying", "error", err)
				}
				last = fmt.Sprint(err)
			}
		})
	}
	repeat(promiseSyncInterval, "cannot sync the promise file", s.file.file.Sync)
	repeat(claimInterval, "cannot claim a channel", func() error { return s.claimDue(ctx, time.Now()) })
	if s.ReadingPrice > 0 {
		o := relay.Offer{Device: s.id, Price: s.ReadingPrice}
		repeat(time.Second, "cannot offer single readings at the portal", func() error {
			if _, err := s.client.Status(ctx); err != nil { // fails over
				return err
			}
			url := s.client.URL()
			ctx, stop := s.client.Watch(ctx, url)
			defer stop()
			return relay.Sell(ctx, url, s.Key, o, s.handle)
		})
	}
	tasks.Wait()
	return s.file.close()
}

// measure puts a new reading on sale.
func (s *seller) measure(value float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.value, s.measured = value, time.Now()
	s.sequence++
	close(s.changed)
	s.changed = make(chan struct{})
}

func refusePromise(status int, format string, args ...any) relay.Reply {
	return relay.Reply{Refusal: relay.Refuse(status, format, args...)}
}

func (s *seller) handle(ctx context.Context, q *relay.Request) relay.Reply {
	p, err := market.DecodePromise(q.Promise)
	switch {
	case err != nil || len(q.PayerKey) != len(market.Key{}),
		!s.scheme.Verify(market.Key(q.PayerKey), market.PromiseMessage(s.chain, p.Channel, p.Cum), p.Sig[:]):
		return refusePromise(http.StatusForbidden,
			"the promise is not signed with the key that opened the channel; close the channel and open a new one")
	case p.Cum > q.Deposit:
		return refusePromise(http.StatusUnprocessableEntity, "the promise of %d exceeds the deposit, %d", p.Cum, q.Deposit)
	case q.Close:
	case q.SettleMS < uint64(relay.MinSettle.Milliseconds()):
		return refusePromise(http.StatusUnprocessableEntity,
			"the settlement period is %d ms; open a channel with at least %d", q.SettleMS, relay.MinSettle.Milliseconds())
	case q.SettleMS > s.maxSettleMS:
		return refusePromise(http.StatusUnprocessableEntity,
			"the settlement period is %d ms; open a channel with at most %d", q.SettleMS, s.maxSettleMS)
	}
	defer s.evictUnused(p.Channel)
	if err := s.confirmTerms(ctx, p, q); err != nil {
		return refusePromise(http.StatusServiceUnavailable, "the device cannot confirm the channel: %.500s", err.Error())
	}
	if q.Close {
		return s.closeOnRequest(ctx, p)
	}
	return s.sell(ctx, p)
}

// evictUnused drops a channel that has bought nothing. Such channels are free, and would delay the claims of others.
func (s *seller) evictUnused(id market.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.channels[id]; c != nil && c.Cum == 0 && c.waiting == 0 && !c.closing {
		delete(s.channels, id)
	}
}

// channel returns the state of a verified promise's channel. The caller holds mu.
func (s *seller) channel(p market.Promise) *sellerChannel {
	c := s.channels[p.Channel]
	if c == nil {
		c = new(sellerChannel)
		s.channels[p.Channel] = c
	}
	if c.Cum == 0 && p.Cum == 0 { // claiming it refunds an unused channel
		c.Promise = p
	}
	return c
}

func (c *sellerChannel) reply(sold bool) relay.Reply {
	return relay.Reply{Sold: sold, Promise: c.Append(nil), Count: c.Count, Time: c.Time, Value: c.Value}
}

// sell exchanges a verified promise for a reading that the channel has not bought yet. It stores the promise before it
// releases the reading, and discards the promise if no reading arrives.
func (s *seller) sell(ctx context.Context, p market.Promise) relay.Reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := s.channel(p); ; {
		switch {
		case p.Cum <= c.Cum:
			return c.reply(false)
		case c.closing:
			return refusePromise(http.StatusConflict, "the device is closing the channel; open a new one")
		case p.Cum-c.Cum < s.ReadingPrice:
			return refusePromise(http.StatusPaymentRequired,
				"a reading costs %d, but the promise adds only %d", s.ReadingPrice, p.Cum-c.Cum)
		case c.sequence < s.sequence && time.Since(s.measured) < maxReadingAge:
			sale := soldReading{p, c.Count + 1, uint64(s.measured.UnixMilli()), s.value}
			if err := s.file.put(&sale); err != nil {
				s.log.Error("cannot store a promise", "error", err)
				return refusePromise(http.StatusServiceUnavailable, "the device cannot store promises; retry later")
			}
			c.soldReading, c.sequence = sale, s.sequence
			return c.reply(true)
		case c.waiting >= maxWaitingPromises || !s.awaitReading(ctx, c):
			return refusePromise(http.StatusServiceUnavailable, "the device has no new reading yet; nothing was charged")
		}
	}
}

// awaitReading releases mu while it waits.
func (s *seller) awaitReading(ctx context.Context, c *sellerChannel) (arrived bool) {
	changed := s.changed
	c.waiting++
	s.mu.Unlock()
	select {
	case <-changed:
		arrived = true
	case <-time.After(readingWait):
	case <-ctx.Done():
	}
	s.mu.Lock()
	c.waiting--
	return arrived
}
