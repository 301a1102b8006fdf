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
	"sync/atomic"
	"time"

	"github.com/anacrolix/chansync"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/lastseen"
	"github.com/edgebft/edgebft/portal/internal/paywall"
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
	tunnelsPerSecond    = 20
)

// seller sells a device's readings and calls for promises, and claims them.
type seller struct {
	*Device
	client *client.Client
	claimants
	id         market.ID
	scheme     protocols.AppScheme
	chain      uint32
	log        *slog.Logger
	view       *lastseen.View
	tunnels    *paywall.Tunnels
	tunnelRate *rate.Limiter
	// connected is set once claimants, id and chain are valid.
	connected atomic.Bool
	relayed   chansync.SetOnce // by the first login at the relay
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
	sequence uint64 // of the last reading sold since the start
	waiting  int
	closing  bool
	call     *heldCall
	called   time.Time // of the last paid call since the start
}

// needsSeller is also true without a price, if the promises of earlier runs remain to be claimed.
func (d *Device) needsSeller() bool {
	_, err := os.Stat(d.Promises)
	return d.ReadingPrice > 0 || d.tradesDirectly() || !errors.Is(err, fs.ErrNotExist)
}

// openSeller opens the device's files. The caller closes s.file.
func openSeller(d *Device) (s *seller, err error) {
	if d.Promises == "" {
		return nil, errors.New("selling single readings or calls needs a file for the promises")
	}
	s = &seller{
		Device: d, client: client.New(d.Portal), scheme: auth.RealApp(), log: orSilent(d.Logger),
		channels: make(map[market.ID]*sellerChannel), changed: make(chan struct{}), closeTurn: make(chan struct{}, 1),
		tunnels: paywall.NewTunnels(), tunnelRate: rate.NewLimiter(tunnelsPerSecond, tunnelsPerSecond),
	}
	s.view = lastseen.New(s.client, s.scheme.Public(d.Key), callsDir(d.Promises), s.log)
	if _, err := os.Stat(d.Promises); errors.Is(err, fs.ErrNotExist) { // connect creates it
		return s, nil
	}
	return s, s.openFile()
}

func (s *seller) openFile() (err error) {
	var stored []soldReading
	s.file, stored, err = openPromises(s.Promises, s.log)
	for _, x := range stored {
		s.channels[x.Channel] = &sellerChannel{soldReading: x}
	}
	return err
}

// connect reads the records of a registered device.
func (s *seller) connect(ctx context.Context) error {
	now, err := s.client.Status(ctx)
	if err != nil {
		return err
	}
	s.chain = now.Chain
	if s.id, err = deviceWithKey(ctx, s.client, s.Key); err != nil {
		return err
	}
	if s.claimants, err = claimantsOf(ctx, s.client, s.Key, s.Owner); err != nil {
		return err
	}
	sender, _, err := s.senderFor(ctx, s.client, client.ChannelRecord{})
	if err != nil {
		return err
	}
	var funds struct {
		Balance uint64 `json:",string"`
	}
	if err := ask(ctx, s.client, fmt.Sprintf("/v1/accounts/%d", sender.Number), &funds); err != nil {
		return err
	}
	if fee := s.account.Fee(); (s.ReadingPrice > 0 || s.Upstream != "") && funds.Balance < uint64(fee) {
		return fmt.Errorf("account %d cannot pay the fee of a claim, %d; transfer tokens to it",
			sender.Number, fee)
	}
	if s.file == nil {
		err = s.openFile()
	}
	if err == nil && s.tradesDirectly() {
		err = os.MkdirAll(callsDir(s.Promises), 0o700)
	}
	if err == nil {
		err = s.view.Start(ctx, direct.ID(s.id))
	}
	s.connected.Store(err == nil)
	return err
}

// repeat runs a step until ctx ends. It continues after every error, because the stored promises must still be claimed.
func (s *seller) repeat(ctx context.Context, pause time.Duration, failure string, step func() error) {
	for last := ""; ctx.Err() == nil; _ = rest(ctx, pause) {
		err := step()
		if err != nil && ctx.Err() == nil && err.Error() != last {
			s.log.Warn(failure+"; retrying", "error", err)
		}
		last = fmt.Sprint(err)
	}
}

// start starts the tasks that need no portal.
func (s *seller) start(ctx context.Context, group *errgroup.Group, e endpoint) {
	group.Go(func() error {
		s.repeat(ctx, promiseSyncInterval, "cannot sync the promise file", s.file.file.Sync)
		return nil
	})
	if s.tradesDirectly() {
		group.Go(func() error { return s.serveDirect(ctx, e) })
		group.Go(func() error {
			s.repeat(ctx, lastseen.RefreshInterval, "cannot read the ledger", func() error { return s.view.Refresh(ctx) })
			return nil
		})
	}
}

// run claims promises and serves the portal's relay, after connect.
func (s *seller) run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	if s.ReadingPrice > 0 || s.Upstream != "" {
		tasks.Go(func() {
			s.repeat(ctx, time.Second, "cannot sell through the portal", func() error { return s.serveRelay(ctx) })
		})
	}
	s.repeat(ctx, claimInterval, "cannot claim a channel", func() error { return s.claimDue(ctx, time.Now()) })
}

func (s *seller) serveRelay(ctx context.Context) error {
	if _, err := s.client.Status(ctx); err != nil { // fails over
		return err
	}
	url := s.client.URL()
	ctx, stop := s.client.Watch(ctx, url)
	defer stop()
	o := relay.Offer{Device: s.id, Price: s.ReadingPrice, Calls: s.Upstream != ""}
	return relay.Sell(ctx, url, s.Key, o, func() { s.relayed.Set() }, func(ctx context.Context, q *relay.Request) relay.Reply {
		if q.Tunnel == "" {
			return s.handle(ctx, q)
		}
		s.acceptTunnel(ctx, url, q.Tunnel)
		return relay.Reply{}
	})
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

var unsignedReply = refusePromise(http.StatusForbidden,
	"the promise is not signed with the key that opened the channel; close the channel and open a new one")

func (s *seller) handle(ctx context.Context, q *relay.Request) relay.Reply {
	p, err := market.DecodePromise(q.Promise)
	switch {
	case err != nil || len(q.PayerKey) != len(market.Key{}),
		!s.scheme.Verify(market.Key(q.PayerKey), market.PromiseMessage(s.chain, p.Channel, p.Cum), p.Sig[:]):
		return unsignedReply
	case p.Cum > q.Deposit:
		return refusePromise(http.StatusUnprocessableEntity, "the promise of %d exceeds the deposit, %d", p.Cum, q.Deposit)
	}
	if refusal := s.confirmTerms(ctx, p, q); refusal != nil {
		return relay.Reply{Refusal: refusal}
	}
	return s.accept(ctx, p, q.Close)
}

// accept serves a promise whose signature and channel were checked.
func (s *seller) accept(ctx context.Context, p market.Promise, closing bool) relay.Reply {
	defer s.evictUnused(p.Channel)
	switch {
	case closing:
		return s.closeOnRequest(ctx, p)
	case s.ReadingPrice == 0:
		return refusePromise(http.StatusNotFound, `the device sells calls, not readings; use "portal call"`)
	}
	return s.sell(ctx, p)
}

// evictUnused drops a channel that has bought nothing. Such channels are free, and would delay the claims of others.
func (s *seller) evictUnused(id market.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.channels[id]; c != nil && c.Cum == 0 && c.waiting == 0 && c.call == nil && !c.closing {
		delete(s.channels, id)
	}
}

// channel returns the state of a verified promise's channel. The caller holds mu.
func (s *seller) channel(p market.Promise) *sellerChannel {
	c := s.channelWithID(p.Channel)
	if c.Cum == 0 && p.Cum == 0 { // claiming it refunds an unused channel
		c.Promise = p
	}
	return c
}

func (s *seller) channelWithID(id market.ID) *sellerChannel {
	if s.channels[id] == nil {
		s.channels[id] = new(sellerChannel)
	}
	return s.channels[id]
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
		case c.call != nil:
			return refusePromise(http.StatusServiceUnavailable, "a call is using the channel; nothing was charged")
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
