// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/bits"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Provider keeps the live readings of a device coming, for a price, whenever the owner of the device asks for that by a service. It locks
// a stake, of which it loses a part when an auditor finds that too many readings are missing.
type Provider struct {
	// Portal is its URL, Key the secret of the provider's account.
	Portal string
	Key    [32]byte
	Device market.ID
	// Price of an epoch, and Stake for each service; 0 is what the client asks for, up to ten times the price: a client with an auditor for a
	// friend could take more. What is missing of the stake is taken from the balance.
	Price, Stake uint64
	// Auditor, if not 0, restricts new offers to services that name this auditor.
	Auditor uint64
	// From is an MQTT topic to take the readings from: see source. Without one they are simulated, one every Pause (500 ms).
	From  string
	Pause time.Duration
	// Resolution, if set, selects the camera services that require at most this height, instead of services for
	// readings. Camera supplies their frames; nil simulates them.
	Resolution uint16
	Camera     Camera
	// Save is a file that the readings which were published are added to, as CSV: what the anchors in the ledger stand for.
	Save   string
	Logger *slog.Logger
	// Ready, if not nil, is told when the account has an offer and is connected; Judged what became of each epoch.
	Ready  func()
	Judged func(Epoch)
}

// provider is a Provider at work.
type provider struct {
	*Provider
	*party
	table *table // nil if nothing is saved

	engaged chan struct{}      // closed once there is an offer
	told    map[market.ID]bool // services that were refused, for a reason that was logged

	mu sync.Mutex
	// turns are the services whose provider is this account now.
	turns map[market.ID]*turn
}

// turn is a service that is being provided.
type turn struct {
	service
	readings
	cadence
}

// Run offers, provides and anchors until ctx ends. It needs no memory: the ledger has the offers.
func (p *Provider) Run(ctx context.Context) (err error) {
	if p.Pause == 0 {
		p.Pause = 500 * time.Millisecond
	}
	if p.Logger == nil {
		p.Logger = slog.New(slog.DiscardHandler)
	}
	w := &provider{Provider: p, engaged: make(chan struct{}), told: make(map[market.ID]bool), turns: make(map[market.ID]*turn)}
	if w.party, err = newParty(ctx, p.Portal, p.Key, p.Device, "provider", p.Logger); err != nil {
		return err
	}
	if err := w.checkSettings(ctx); err != nil {
		return err
	}
	if w.cameras = p.Resolution != 0; w.cameras {
		both, ctx := errgroup.WithContext(ctx)
		both.Go(func() error { return w.follow(ctx) })
		both.Go(func() error { return w.provideFrames(ctx) })
		return both.Wait()
	}
	if p.Save != "" {
		if w.table, err = openTable(p.Save); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, w.table.close()) }()
	}
	both, ctx := errgroup.WithContext(ctx)
	readings, err := (&source{from: p.From, pause: p.Pause, seed: p.Key, log: p.Logger}).open(ctx)
	if err != nil {
		return err
	}
	both.Go(func() error { return w.follow(ctx) })
	both.Go(func() error { return w.provide(ctx, readings) })
	return both.Wait()
}

// provide publishes the readings of the time in which it is this account's turn.
func (w *provider) provide(ctx context.Context, readings <-chan float64) error {
	for waiting := true; waiting; {
		select {
		case <-w.engaged:
			waiting = false
		case <-readings:
		case <-ctx.Done():
			return nil
		}
	}
	c, err := w.connect(ctx)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	defer c.Disconnect(250)
	if w.Ready != nil {
		w.Ready()
	}
	w.publish(ctx, c, readings, w.From == "", w.take)
	return nil
}

// take notes a reading for the anchors, and says whether to publish it.
func (w *provider) take(v float64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.turns {
		t.add(v)
		t.checkGap(w.log, &t.service, time.Now())
	}
	if len(w.turns) > 0 && w.table != nil {
		if err := w.table.add(w.device, number(v)); err != nil {
			w.log.Error("cannot save the reading", "error", err)
		}
	}
	return len(w.turns) > 0
}

// follow makes offers, learns whose turn it is, and anchors what was published in each epoch shortly before that ends.
func (w *provider) follow(ctx context.Context) error {
	applied, err := w.survey(ctx)
	if err != nil {
		return quiet(ctx, err)
	}
	if len(w.told) == 0 && !w.offering() {
		kind := "these readings (camera frames need --resolution)"
		if w.cameras {
			kind = "these camera frames"
		}
		w.log.Info("the owner has no active service for "+kind+"; waiting for one",
			"device", fmt.Sprintf("%x", w.device), "owner", w.owner)
	}
	news := w.news(ctx, applied)
	for {
		due, at := w.nextAnchor()
		var alarm <-chan time.Time
		if due != nil {
			alarm = until(w.clock(), at)
		}
		select {
		case e := <-news:
			if e.Type == "verdictGiven" && e.Account == w.account.Number {
				w.tell(ctx, &e)
			}
			if e.Type == "offerWithdrawn" && e.Account == w.account.Number {
				w.announceUnlock(ctx, e.Object)
			}
			if e.Type == client.Resync || w.concerns(&e) {
				if _, err := w.survey(ctx); err != nil {
					return quiet(ctx, err)
				}
			}
		case <-alarm:
			if w.clock() >= at {
				w.anchor(ctx, due)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// concerns says whether an event is about a service of the device's owner, or about this account.
func (w *provider) concerns(e *client.Event) bool {
	return slices.ContainsFunc([]uint64{e.Account, e.Counterparty}, func(a uint64) bool { return a == w.owner || a == w.account.Number })
}

// quiet forgets an error that comes from the end of ctx.
func quiet(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (w *provider) offering() bool {
	select {
	case <-w.engaged:
		return true
	default:
		return false
	}
}

// survey makes the offers that are missing, and notes whose turn it is.
func (w *provider) survey(ctx context.Context) (applied uint64, err error) {
	list, applied, err := w.services(ctx)
	if err != nil {
		return 0, err
	}
	if _, err := w.look(ctx); err != nil { // the ledger's time
		w.log.Debug("cannot read ledger time", "error", err)
	}
	for i := range list {
		if w.cameras {
			list[i].IntervalMS = list[i].frameInterval()
		}
		if err := w.offer(ctx, &list[i]); err != nil {
			return 0, err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	mine := make(map[market.ID]*turn)
	for _, s := range list {
		if s.Active != w.account.Number {
			continue
		}
		id := market.ID(s.Service)
		if mine[id] = w.turns[id]; mine[id] == nil {
			mine[id] = &turn{service: s}
			w.log.With(s.auditAttrs()...).Info("this account is now the active provider",
				"service", fmt.Sprintf("%x", id), "epoch", s.Epoch)
		}
	}
	for id := range w.turns {
		if mine[id] == nil {
			w.log.Info("this account is no longer the active provider", "service", fmt.Sprintf("%x", id))
		}
	}
	w.turns = mine
	return applied, nil
}

// offer makes an offer for a service, or changes its price. A refusal is for people to read; other services may take the offer.
func (w *provider) offer(ctx context.Context, s *service) error {
	id := market.ID(s.Service)
	log := w.log.With("service", fmt.Sprintf("%x", id))
	var o offer
	err := ask(ctx, w.client, fmt.Sprintf("/v1/services/%x/offers/%d", id, w.account.Number), &o)
	switch {
	case absent(err):
	case err != nil:
		return err
	default:
		if !w.offering() {
			close(w.engaged)
		}
		price := o.Price
		if o.Repriced {
			price = o.NextPrice
		}
		if o.State == "leaving" || price == w.Price {
			return nil
		}
	}
	if w.told[id] {
		return nil
	}
	w.told[id] = true
	log = log.With(s.auditAttrs()...)
	if w.Auditor != 0 && s.Auditor != w.Auditor && o.State == "" {
		log.Warn("no offer: the service does not name the required auditor", "required", w.Auditor)
		return nil
	}
	if lines := feed.Resolution(w.device, market.Hash(s.SpecHash)); lines != 0 {
		log = log.With("resolution", lines, "delay_ms", s.DelayMS, "uptime_bps", s.UptimeBps, "method", s.Mechanism)
		if lines > w.Resolution {
			log.Warn("no offer: the client requires a higher resolution", "available", w.Resolution)
			return nil
		}
	}
	if s.IntervalMS > uint64(s.EpochMS) {
		log.Warn("the interval exceeds the epoch, so epochs without a reading may be unverified and unpaid")
	}
	stake := max(w.Stake, s.MinStake, o.Stake)
	if most := w.most(); s.MinStake > most {
		log.Warn("no offer: the client requires a higher stake", "stake", most, "wanted", s.MinStake)
		return nil
	}
	if s.PriceMax < w.Price {
		log.Warn("no offer: the client's maximum price is too low", "price", w.Price, "most", s.PriceMax)
		return nil
	}
	self, err := w.read(ctx, w.account.Number)
	if err != nil {
		return err
	}
	if need := stake - o.Stake; need > self.FreeStake {
		if _, err = w.account.Send(ctx, &market.StakeDeposit{Amount: need - self.FreeStake}); err != nil {
			return refusal(log, "no offer: the stake is missing", err)
		}
	}
	if _, err = w.account.Send(ctx, &market.ProviderOffer{
		Service: id, Price: w.Price, Stake: stake, Q: max(s.QMin, s.UptimeBps), TTLEpochs: s.Epochs,
	}); err != nil {
		return refusal(log, "no offer", err)
	}
	delete(w.told, id)
	log.Info("offered", "price", w.Price, "stake", stake)
	if !w.offering() {
		close(w.engaged)
	}
	return nil
}

// most is what this provider stakes for a service at most.
func (p *Provider) most() uint64 {
	if p.Stake != 0 {
		return p.Stake
	}
	high, most := bits.Mul64(p.Price, 10)
	if high != 0 {
		return math.MaxUint64
	}
	return most
}

// refusal logs what the ledger refused, and returns any other error.
func refusal(log *slog.Logger, what string, err error) error {
	if problem := (*client.Problem)(nil); errors.As(err, &problem) {
		log.Warn(what, "reason", err)
		return nil
	}
	return err
}

// ahead is how long before the end of an epoch its readings are anchored, in ms: the ledger takes no anchor for one that is over.
func ahead(epochMS uint32) uint64 { return uint64(min(epochMS/10, 1000)) }

// nextAnchor returns the turn whose readings are to be anchored next, and when.
func (w *provider) nextAnchor() (next *turn, at uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.turns {
		if x := t.NextEdge - ahead(t.EpochMS); t.Epoch < t.Epochs && (next == nil || x < at) {
			next, at = t, x
		}
	}
	return next, at
}

func (w *provider) anchor(ctx context.Context, t *turn) {
	w.mu.Lock()
	p, epoch := t.anchor(market.ID(t.Service), t.Epoch, t.EpochMS), t.Epoch
	t.readings = readings{}
	t.Epoch++
	t.NextEdge += uint64(t.EpochMS)
	w.mu.Unlock()
	if p.Count == 0 {
		return
	}
	log := w.log.With("service", fmt.Sprintf("%x", t.Service), "epoch", epoch)
	if _, err := w.account.Send(ctx, p); err != nil {
		if ctx.Err() == nil {
			log.Warn("cannot anchor the readings", "reason", err)
		}
		return
	}
	log.Info("anchored", "readings", p.Count)
}

// tell reports what became of an epoch.
func (w *provider) tell(ctx context.Context, e *client.Event) {
	if w.Judged == nil {
		return
	}
	id, err := ParseID(e.Object)
	if err != nil {
		return
	}
	x := Epoch{Service: id, Epoch: e.Epoch}
	var j judgement
	var s service
	if err = ask(ctx, w.client, fmt.Sprintf("/v1/services/%x/verdicts/%d", id, e.Epoch), &j); absent(err) { // this program was away for long
		j.Verdict, j.Price, err = e.Verdict, e.Amount, nil
	}
	if err == nil {
		err = ask(ctx, w.client, fmt.Sprintf("/v1/services/%x", id), &s)
	}
	if err == nil {
		var self account
		self, err = w.read(ctx, w.account.Number)
		x.Balance, x.Reputation = self.Balance, self.Reputation
	}
	var totals struct{ Pots map[string]string }
	if err == nil {
		err = ask(ctx, w.client, "/v1/totals", &totals)
	}
	if err != nil {
		w.log.Warn("cannot fetch an epoch's verdict from the portal", "error", err)
		return
	}
	x.Verdict = market.Verdict(max(0, slices.Index([]string{"none", "pass", "fail"}, j.Verdict)))
	x.Auditor = s.Auditor
	if w.cameras {
		x.Mechanism = s.mechanism()
	}
	x.Uptime, x.Wanted, x.Lost = j.QBucket, s.UptimeBps, j.Slashed
	if x.Verdict == market.Pass {
		x.Earned, x.Bonus = j.Price, totals.Pots["kitty"] != "0"                // of which only a part goes to one provider
		x.Bonus = x.Bonus && (s.Auditor == 0 && !w.cameras || s.BonusPool != 0) // since rules version 5, only from this service
	}
	w.Judged(x)
}
