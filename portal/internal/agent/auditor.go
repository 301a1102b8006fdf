// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/internal/system/disk"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Auditor measures the uptime of a device's live readings, for the services that its owner or its buyers post. The
// ledger pays or slashes providers by its reports. It must not belong to a client's or provider's organisation.
type Auditor struct {
	// Portal is its URL, Key the secret of the auditor's account.
	Portal string
	Key    [32]byte
	Device market.ID
	// Slot is the time in which one reading has to come (500 ms), for services that name no interval.
	Slot time.Duration
	// Counts is the file that keeps what was counted in epochs that are not over; without one a restart forgets it.
	Counts string
	// Clock is the ledger's time in ms; nil asks the portal, and counts on with the clock of this machine.
	Clock  func() uint64
	Logger *slog.Logger
	// Ready, if not nil, is told whenever the auditor begins to hear the readings.
	Ready func()
	// OnReport, if set, is called for each report that the ledger accepts.
	OnReport func(report market.UptimeReport, provider uint64)
}

// auditor is an Auditor at work.
type auditor struct {
	*Auditor
	*party
	listened bool // listen has run before

	mu    sync.Mutex
	tally *tally
	looks bool // it hears readings now, and has done since then
	since uint64
	seen  device // the latest record
	// pulse watches the broker, and process only this program. Both are nil with a custom Clock. Their stalls up to the
	// time copied are in the tally.
	pulse, process *heartbeat
	copied         uint64
	broker         place
	// counted is the ledger time of the last count, and settled the end of the grace time for the device's last move.
	counted, settled uint64
	// skipped are epochs that this auditor leaves to others, by service.
	skipped map[market.ID]uint32
}

// saveCounts is the time between two copies of the counts: so much is unknown after a power cut.
const saveCounts = 10 * time.Second

// Run listens and reports until ctx ends.
func (a *Auditor) Run(ctx context.Context) (err error) {
	if a.Slot == 0 {
		a.Slot = defaultSlotMS * time.Millisecond
	}
	if a.Slot < time.Millisecond {
		return fmt.Errorf("invalid interval %v: must be at least 1ms", a.Slot)
	}
	if a.Logger == nil {
		a.Logger = slog.New(slog.DiscardHandler)
	}
	own := *a // the clock below is that of this run
	w := &auditor{Auditor: &own, skipped: make(map[market.ID]uint32)}
	if w.party, err = newParty(ctx, a.Portal, a.Key, a.Device, "auditor", a.Logger); err != nil {
		return err
	}
	if w.Clock == nil {
		w.Clock, w.pulse = w.clock, newHeartbeat(stopwatch())
		w.process = newHeartbeat(w.pulse.elapsed)
	}
	list, applied, err := w.assigned(ctx)
	if err != nil {
		return err
	}
	if err := w.fits(ctx, w.owner, "owns the device"); err != nil {
		return err
	}
	for i := range list {
		if list[i].Active != 0 {
			if err := w.fits(ctx, list[i].Active, "provides its readings"); err != nil {
				return err
			}
		}
	}
	if w.tally, err = openTally(a.Counts, a.Device, uint64(a.Slot.Milliseconds())); err != nil {
		return err
	}
	w.tally.track(list, w.Clock())
	w.counted = w.Clock()
	var listening sync.WaitGroup
	stop := background(ctx, &listening, func(ctx context.Context) {
		if w.process != nil {
			listening.Go(func() { w.process.watchProcess(ctx) })
		}
		w.followBroker(ctx, w.device, w.noteDevice, w.listen)
	})
	err = w.follow(ctx, list, applied)
	stop()
	listening.Wait()
	w.hears(false)
	return errors.Join(err, w.save())
}

// assigned returns the services that accept reports from this auditor.
func (w *auditor) assigned(ctx context.Context) ([]service, uint64, error) {
	list, applied, err := w.services(ctx)
	foreign := func(s service) bool { return s.Auditor != 0 && s.Auditor != w.account.Number }
	return slices.DeleteFunc(list, foreign), applied, err
}

// fits refuses a party of the auditor's own organisation, as the ledger does.
func (w *auditor) fits(ctx context.Context, party uint64, what string) error {
	x, err := w.read(ctx, party)
	if err == nil && x.Org == w.self.Org {
		err = fmt.Errorf("account %d, which %s, belongs to organisation %d like this auditor: the auditor must be from an independent organisation", party, what, x.Org)
	}
	return err
}

// noteDevice excuses the current gap if the device has a new description or owner, or its broker is unknown.
func (w *auditor) noteDevice(d device, lookupErr error) {
	w.mu.Lock()
	changed := w.seen.Owner != 0 && (d.TDHash != w.seen.TDHash || d.Owner != w.seen.Owner)
	w.seen = d
	w.mu.Unlock()
	if changed || lookupErr != nil {
		w.excuseMove()
	}
}

// excuseMove discards the silence before a move, which the provider may have followed first, and gives it time to
// reconnect.
func (w *auditor) excuseMove() {
	w.mu.Lock()
	if w.pulse != nil {
		w.pulse.beat(true)
	}
	w.settled = w.Clock() + reconnectGraceMS
	w.count()
	w.mu.Unlock()
	w.deaf()
}

// listen counts the readings at a broker, and watches that broker for stalls, until ctx ends.
func (w *auditor) listen(ctx context.Context, at place) {
	if w.listened {
		w.excuseMove()
	}
	w.mu.Lock()
	w.listened, w.broker = true, at
	w.mu.Unlock()
	var watching sync.WaitGroup
	defer watching.Wait()
	if w.pulse != nil {
		watching.Go(func() { w.pulse.watchBroker(ctx, at.address) })
	}
	receive := func(_ paho.Client, m paho.Message) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.tally.heard(w.Clock())
		w.log.Debug("reading", "value", string(m.Payload()))
	}
	c := w.login(ctx, w.device, at, reconnectQuickly, func(o *paho.ClientOptions) {
		o.SetOnConnectHandler(func(c paho.Client) {
			if !awaitSubscription(ctx, c, feed.Topic(w.device, feed.Live), receive) {
				return
			}
			w.hears(true)
			w.log.Info("listening", "device", fmt.Sprintf("%x", w.device), "broker", at.address)
			if w.Ready != nil {
				w.Ready()
			}
		}).SetConnectionLostHandler(func(_ paho.Client, err error) {
			w.hears(false)
			w.deaf()
			w.log.Info("lost the connection to the broker; retrying", "error", err)
		})
	})
	if c != nil {
		<-ctx.Done()
		w.hears(false)
		c.Disconnect(0)
	}
}

// hears notes that the auditor begins or ceases to hear readings.
func (w *auditor) hears(now bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count()
	w.looks, w.since = now, w.Clock()
}

// unnoticed is how long a connection may be dead before the client's pings show it, in ms.
const unnoticed = 60_000

// deaf takes back what the auditor believed to see on a connection that was broken, perhaps for longer than it knows: a provider must not
// pay for that.
func (w *auditor) deaf() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tally.doubt(w.since - min(w.since, unnoticed))
}

// save keeps what was seen until now.
func (w *auditor) save() error {
	w.mu.Lock()
	w.count()
	text, err := w.tally.encode()
	w.mu.Unlock() // a slow disk must not delay the times of readings
	if err != nil || w.Counts == "" {
		return err
	}
	return disk.Replace(w.Counts, text)
}

// count notes that the auditor has looked until now, and the stalls meanwhile.
func (w *auditor) count() {
	var ofProcess, ofBroker []span
	at := w.Clock()
	if w.pulse != nil {
		now := w.pulse.elapsed()
		w.tally.rewind(at)
		w.since = min(w.since, at)
		ledgerTime := func(t uint64) uint64 { return at - min(at, span{t, now}.length()) }
		newStalls := func(h *heartbeat) (list []span) {
			for _, s := range h.since(w.copied) {
				list = append(list, span{ledgerTime(s[0]), ledgerTime(s[1])})
			}
			return list
		}
		ofProcess, ofBroker = newStalls(w.process), newStalls(w.pulse)
		w.copied = now
	}
	for _, s := range ofBroker {
		w.tally.Stalls = addSpan(w.tally.Stalls, s)
	}
	w.countExcused(at, ofProcess, ofBroker)
	if w.looks {
		w.tally.watched(w.since, at)
		w.since = at
	}
}

// adjustTime reads ledger time, and updates the tally before and after the estimate may step back.
func (w *auditor) adjustTime(ctx context.Context) {
	count := func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.count()
	}
	count()
	w.now(ctx)
	count()
}

// follow reports on each epoch when it is due, in their order.
func (w *auditor) follow(ctx context.Context, list []service, applied uint64) (err error) {
	if len(list) == 0 {
		w.log.Info("there is no active service for these readings with this auditor; waiting for one",
			"device", fmt.Sprintf("%x", w.device), "owner", w.owner)
	}
	keep := time.NewTicker(saveCounts)
	defer keep.Stop()
	adjust := time.NewTicker(time.Second)
	defer adjust.Stop()
	news := w.news(ctx, applied)
	for {
		next, at := w.due(list)
		var alarm <-chan time.Time
		if next != nil {
			alarm = until(w.Clock(), at)
		}
		look := false
		select {
		case e := <-news:
			look = e.Type != "verdictGiven" || slices.ContainsFunc(list, func(s service) bool { return e.Object == fmt.Sprintf("%x", s.Service) })
		case <-alarm:
			if w.Clock() >= at {
				if err := w.judge(ctx, next); err != nil {
					return quiet(ctx, err)
				}
				look = true
			}
		case <-adjust.C:
			w.adjustTime(ctx)
		case <-keep.C:
			if err := w.save(); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
		if !look {
			continue
		}
		w.adjustTime(ctx)
		if list, _, err = w.assigned(ctx); err != nil {
			return quiet(ctx, err)
		}
		w.forget(list)
	}
}

// due returns the service whose next epoch has to be judged first, and when that ends.
func (w *auditor) due(list []service) (next *service, at uint64) {
	for i := range list {
		s := &list[i]
		left, skipped := w.skipped[market.ID(s.Service)]
		if s.Mechanism != "uptime" || s.State != "active" || s.Judged == s.Epochs || skipped && left == s.Judged {
			continue
		}
		if end := s.begins(s.Judged + 1); next == nil || end < at {
			next, at = s, end
		}
	}
	return next, at
}

// begins is when an epoch does.
func (s *service) begins(epoch uint32) uint64 { return s.Start + uint64(epoch)*uint64(s.EpochMS) }

// forget prunes the counts that no epoch needs, and tracks the current services.
func (w *auditor) forget(list []service) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.Clock() - min(w.Clock(), 60_000) // a service may have begun a moment ago
	for i := range list {
		if s := &list[i]; s.State == "active" {
			before = min(before, s.begins(s.Judged))
		}
	}
	w.tally.forget(before)
	w.tally.track(list, w.Clock())
}

// judge reports on the next epoch of a service.
func (w *auditor) judge(ctx context.Context, s *service) error {
	id, epoch, total := market.ID(s.Service), s.Judged, uint64(s.EpochMS)
	log := w.log.With("service", fmt.Sprintf("%x", id), "epoch", epoch)
	var j judgement
	err := ask(ctx, w.client, fmt.Sprintf("/v1/services/%x/verdicts/%d", id, epoch), &j)
	if absent(err) { // the ledger's time comes in steps
		select {
		case <-time.After(250 * time.Millisecond):
		case <-ctx.Done():
		}
		return nil
	}
	if err != nil || j.State != "open" { // others were faster
		return err
	}
	if err := w.save(); err != nil { // what is reported can be looked up
		return err
	}
	d, err := deviceOf(ctx, w.client, w.device)
	if err != nil {
		return err
	}
	w.noteDevice(d, nil)
	w.mu.Lock()
	up, measured := w.tally.measure(s, j.Provider)
	doubtful := false
	if s.Hire {
		up, measured, doubtful = w.tally.measureHired(s, j.Provider)
	}
	w.mu.Unlock()
	switch {
	case s.DelayMS != 0:
		log.Warn("report skipped: the client also bounds the delay of readings, which this auditor does not measure")
	case causes[j.Cause] == market.CauseRevoked:
		return w.abstain(ctx, log, s, market.CauseRevoked.String())
	case doubtful:
		return w.abstain(ctx, log, s, "readings are missing while the owner's broker stalled, moved or was unreachable")
	case !s.Hire && (d.Owner != w.owner || d.Revoked):
		log.Warn("report skipped: the provider cannot publish, because the device was sold or revoked")
	case !measured:
		log.Warn("report skipped: this auditor observed less than half of the epoch, or no reading was due yet")
	default:
		p := &market.UptimeReport{Service: id, Epoch: epoch, UpMS: up, TotalMS: total}
		if up < total {
			p.Cause = w.reportable(ctx, market.CauseMissing)
		}
		_, err := w.account.Send(ctx, p)
		switch {
		case err == nil:
			log.Info("reported", "up_ms", p.UpMS, "of_ms", total, "provider", j.Provider)
			if w.OnReport != nil {
				w.OnReport(*p, j.Provider)
			}
			return nil
		case refused(err, market.ErrReportGap):
			return nil
		case refused(err, market.ErrRole):
			log.Error("report skipped: the auditor must not belong to the provider's organisation", "provider", j.Provider)
		default:
			if err := refusal(log, "no report", err); err != nil {
				return err
			}
		}
	}
	w.skipped[id] = epoch
	return nil
}
