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

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// Auditor measures the uptime of a device's live readings, for the services that the device's owner or its buyers have
// posted. The ledger pays or slashes providers based on the auditor's reports. The auditor's account must not belong to
// the same organisation as a service's client or provider.
type Auditor struct {
	// Portal is the portal's URL, and Key is the private key of the auditor's account.
	Portal string
	Key    [32]byte
	Device market.ID
	// Slot is the expected time between readings for services that specify no interval. The default is 500 ms.
	Slot time.Duration
	// Counts is the file that stores the measurements of unfinished epochs. If it is empty, a restart loses them.
	Counts string
	// Clock returns ledger time in ms. If it is nil, the time is read from the portal and extrapolated with the local
	// clock.
	Clock  func() uint64
	Logger *slog.Logger
	// Ready, if set, is called whenever the auditor has subscribed to the readings.
	Ready func()
	// OnReport, if set, is called for each report that the ledger accepts.
	OnReport func(report market.UptimeReport, provider uint64)
}

// auditor is the state of a running Auditor.
type auditor struct {
	*Auditor
	*party
	hasListened bool // true after the first call of auditor.listen

	mu             sync.Mutex
	tally          *tally
	listening      bool // the subscription is active, and has been since listeningSince
	listeningSince uint64
	lastDevice     device // the device's latest ledger record
	// brokerHeartbeat detects stalls of the broker, and processHeartbeat detects stalls of this process only. Both are
	// nil with a custom Clock. The tally already includes the stalls that the two heartbeats recorded before
	// stallsCopiedAt.
	brokerHeartbeat, processHeartbeat *heartbeat
	stallsCopiedAt                    uint64
	broker                            brokerInfo
	// tallyUpdatedAt is the ledger time of the last call of updateTally. graceUntil is the end of the grace period after
	// the device's last move to another broker or owner.
	tallyUpdatedAt, graceUntil uint64
	// skippedEpochs maps a service to the epoch on which this auditor will not report. Other auditors may report on it.
	skippedEpochs map[market.ID]uint32
}

// tallySaveInterval is how often the tally is saved. It bounds the measurements lost in a power cut.
const tallySaveInterval = 10 * time.Second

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
	own := *a // copied, because the Clock set below is valid only for this run
	w := &auditor{Auditor: &own, skippedEpochs: make(map[market.ID]uint32)}
	if w.party, err = newParty(ctx, a.Portal, a.Key, a.Device, "auditor", a.Logger); err != nil {
		return err
	}
	if w.Clock == nil {
		w.Clock, w.brokerHeartbeat = w.ledgerTimeNow, newHeartbeat(newStopwatch())
		w.processHeartbeat = newHeartbeat(w.brokerHeartbeat.elapsedMS)
	}
	list, applied, err := w.assignedServices(ctx)
	if err != nil {
		return err
	}
	if err := w.checkIndependent(ctx, w.deviceOwner, "owns the device"); err != nil {
		return err
	}
	for i := range list {
		if list[i].Active != 0 {
			if err := w.checkIndependent(ctx, list[i].Active, "provides its readings"); err != nil {
				return err
			}
		}
	}
	if w.tally, err = openTally(a.Counts, a.Device, uint64(a.Slot.Milliseconds())); err != nil {
		return err
	}
	w.tally.trackServices(list, w.Clock())
	w.tallyUpdatedAt = w.Clock()
	var listening sync.WaitGroup
	stop := runInBackground(ctx, &listening, func(ctx context.Context) {
		if w.processHeartbeat != nil {
			listening.Go(func() { w.processHeartbeat.watchProcess(ctx) })
		}
		w.followBroker(ctx, w.device, w.noteDevice, w.listen)
	})
	err = w.reportEndedEpochs(ctx, list, applied)
	stop()
	listening.Wait()
	w.setListening(false)
	return errors.Join(err, w.saveTally())
}

// assignedServices returns the services that accept reports from this auditor.
func (w *auditor) assignedServices(ctx context.Context) ([]service, uint64, error) {
	list, applied, err := w.fetchServices(ctx)
	foreign := func(s service) bool { return s.Auditor != 0 && s.Auditor != w.account.Number }
	return slices.DeleteFunc(list, foreign), applied, err
}

// checkIndependent returns an error if an account belongs to the auditor's organisation. The ledger applies the same
// rule.
func (w *auditor) checkIndependent(ctx context.Context, party uint64, what string) error {
	x, err := w.readAccount(ctx, party)
	if err == nil && x.Org == w.accountRecord.Org {
		err = fmt.Errorf("account %d, which %s, belongs to organisation %d like this auditor: the auditor must be from an independent organisation", party, what, x.Org)
	}
	return err
}

// noteDevice stores the device's latest ledger record. If the description or the owner has changed, or the broker
// lookup failed, noteDevice also ensures that the current gap in the readings does not count as downtime.
func (w *auditor) noteDevice(d device, lookupErr error) {
	w.mu.Lock()
	changed := w.lastDevice.Owner != 0 && (d.TDHash != w.lastDevice.TDHash || d.Owner != w.lastDevice.Owner)
	w.lastDevice = d
	w.mu.Unlock()
	if changed || lookupErr != nil {
		w.excuseDeviceMove()
	}
}

// excuseDeviceMove handles a device's move to another broker or owner. The provider may have switched before the
// auditor did, so the preceding time without readings is discarded. excuseDeviceMove also starts a grace period in
// which the provider can reconnect.
func (w *auditor) excuseDeviceMove() {
	w.mu.Lock()
	if w.brokerHeartbeat != nil {
		w.brokerHeartbeat.beat(true)
	}
	w.graceUntil = w.Clock() + reconnectGraceMS
	w.updateTally()
	w.mu.Unlock()
	w.discardRecentSilence()
}

// listen counts the readings at a broker, and watches that broker for stalls, until ctx ends.
func (w *auditor) listen(ctx context.Context, at brokerInfo) {
	if w.hasListened {
		w.excuseDeviceMove()
	}
	w.mu.Lock()
	w.hasListened, w.broker = true, at
	w.mu.Unlock()
	var watching sync.WaitGroup
	defer watching.Wait()
	if w.brokerHeartbeat != nil {
		watching.Go(func() { w.brokerHeartbeat.watchBroker(ctx, at.address) })
	}
	receive := func(_ paho.Client, m paho.Message) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.tally.addReading(w.Clock())
		w.log.Debug("reading", "value", string(m.Payload()))
	}
	c := w.login(ctx, w.device, at, reconnectQuickly, func(o *paho.ClientOptions) {
		o.SetOnConnectHandler(func(c paho.Client) {
			if !awaitSubscription(ctx, c, feed.Topic(w.device, feed.Live), receive) {
				return
			}
			w.setListening(true)
			w.log.Info("listening", "device", fmt.Sprintf("%x", w.device), "broker", at.address)
			if w.Ready != nil {
				w.Ready()
			}
		}).SetConnectionLostHandler(func(_ paho.Client, err error) {
			w.setListening(false)
			w.discardRecentSilence()
			w.log.Info("lost the connection to the broker; retrying", "error", err)
		})
	})
	if c != nil {
		<-ctx.Done()
		w.setListening(false)
		c.Disconnect(0)
	}
}

// setListening records that the subscription to the readings has started or ended.
func (w *auditor) setListening(now bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.updateTally()
	w.listening, w.listeningSince = now, w.Clock()
}

// deadConnectionDetectionMS is how long a connection may be dead before the MQTT client's pings detect it.
const deadConnectionDetectionMS = 60_000

// discardRecentSilence is called when the connection is lost or the device has moved. It marks the preceding period
// without readings as unobserved. The connection may have failed well before the failure was detected, and the provider
// must not be penalised for that period.
func (w *auditor) discardRecentSilence() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tally.discardSilenceSince(w.listeningSince - min(w.listeningSince, deadConnectionDetectionMS))
}

// saveTally updates the tally and writes it to the file Counts.
func (w *auditor) saveTally() error {
	w.mu.Lock()
	w.updateTally()
	text, err := w.tally.encode()
	w.mu.Unlock() // a slow disk must not delay the timestamps of readings
	if err != nil || w.Counts == "" {
		return err
	}
	return disk.Replace(w.Counts, text)
}

// updateTally brings the tally up to date: it adds the observed time and the stalls that have accumulated since the
// previous call.
func (w *auditor) updateTally() {
	var ofProcess, ofBroker []span
	at := w.Clock()
	if w.brokerHeartbeat != nil {
		now := w.brokerHeartbeat.elapsedMS()
		w.tally.rewind(at)
		w.listeningSince = min(w.listeningSince, at)
		ledgerTime := func(t uint64) uint64 { return at - min(at, span{t, now}.length()) }
		newStalls := func(h *heartbeat) (list []span) {
			for _, s := range h.stallsSince(w.stallsCopiedAt) {
				list = append(list, span{ledgerTime(s[0]), ledgerTime(s[1])})
			}
			return list
		}
		ofProcess, ofBroker = newStalls(w.processHeartbeat), newStalls(w.brokerHeartbeat)
		w.stallsCopiedAt = now
	}
	for _, s := range ofBroker {
		w.tally.Stalls = addSpan(w.tally.Stalls, s)
	}
	w.recordExcusedStalls(at, ofProcess, ofBroker)
	if w.listening {
		w.tally.addWatched(w.listeningSince, at)
		w.listeningSince = at
	}
}

// refreshClockAndTally refreshes the estimate of ledger time. The estimate may jump backwards, so the tally is updated
// both before and after the refresh.
func (w *auditor) refreshClockAndTally(ctx context.Context) {
	count := func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.updateTally()
	}
	count()
	w.refreshClock(ctx)
	count()
}

// reportEndedEpochs sends a report for each epoch of the given services, in order, as soon as the epoch has ended.
func (w *auditor) reportEndedEpochs(ctx context.Context, list []service, applied uint64) (err error) {
	if len(list) == 0 {
		w.log.Info("no active service uses this auditor for these readings; waiting for one",
			"device", fmt.Sprintf("%x", w.device), "owner", w.deviceOwner)
	}
	saveTicker := time.NewTicker(tallySaveInterval)
	defer saveTicker.Stop()
	adjust := time.NewTicker(time.Second)
	defer adjust.Stop()
	events := w.serviceEvents(ctx, applied)
	for {
		next, at := w.nextServiceToReport(list)
		var alarm <-chan time.Time
		if next != nil {
			alarm = afterLedgerTime(w.Clock(), at)
		}
		refresh := false
		select {
		case e := <-events:
			refresh = e.Type != "verdictGiven" || slices.ContainsFunc(list, func(s service) bool { return e.Object == fmt.Sprintf("%x", s.Service) })
		case <-alarm:
			if w.Clock() >= at {
				if err := w.reportEpoch(ctx, next); err != nil {
					return ignoreCancellation(ctx, err)
				}
				refresh = true
			}
		case <-adjust.C:
			w.refreshClockAndTally(ctx)
		case <-saveTicker.C:
			if err := w.saveTally(); err != nil {
				return err
			}
			refresh = true // the portal may be refusing the event stream
		case <-ctx.Done():
			return nil
		}
		if !refresh {
			continue
		}
		w.refreshClockAndTally(ctx)
		if list, _, err = w.assignedServices(ctx); err != nil {
			return ignoreCancellation(ctx, err)
		}
		w.pruneTally(list)
	}
}

// nextServiceToReport returns the service whose next unreported epoch ends first, and the end of that epoch.
func (w *auditor) nextServiceToReport(list []service) (next *service, at uint64) {
	for i := range list {
		s := &list[i]
		left, skipped := w.skippedEpochs[market.ID(s.Service)]
		if s.Mechanism != "uptime" || s.State != "active" || s.Judged == s.Epochs || skipped && left == s.Judged {
			continue
		}
		if end := s.epochStart(s.Judged + 1); next == nil || end < at {
			next, at = s, end
		}
	}
	return next, at
}

// epochStart returns the ledger time at which an epoch starts.
func (s *service) epochStart(epoch uint32) uint64 { return s.Start + uint64(epoch)*uint64(s.EpochMS) }

// pruneTally deletes the measurements that are not needed for any future report, and updates the tally's list of
// services.
func (w *auditor) pruneTally(list []service) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.Clock() - min(w.Clock(), 60_000) // a service may have begun a moment ago
	for i := range list {
		if s := &list[i]; s.State == "active" {
			before = min(before, s.epochStart(s.Judged))
		}
	}
	w.tally.prune(before)
	w.tally.trackServices(list, w.Clock())
}

// reportEpoch reports on the next epoch of a service.
func (w *auditor) reportEpoch(ctx context.Context, s *service) error {
	id, epoch, total := market.ID(s.Service), s.Judged, uint64(s.EpochMS)
	log := w.log.With("service", fmt.Sprintf("%x", id), "epoch", epoch)
	var j verdictRecord
	err := getWithRetry(ctx, w.client, fmt.Sprintf("/v1/services/%x/verdicts/%d", id, epoch), &j)
	if isNotFound(err) { // ledger time advances in ticks, and has not reached the end of the epoch yet
		_ = ctxtime.Sleep(ctx, 250*time.Millisecond)
		return nil
	}
	if err != nil || j.State != "open" { // the epoch may already have a verdict
		return err
	}
	if err := w.saveTally(); err != nil { // persist the measurements on which the report is based
		return err
	}
	d, err := fetchDevice(ctx, w.client, w.device)
	if err != nil {
		return err
	}
	w.noteDevice(d, nil)
	w.mu.Lock()
	up, measured := w.tally.measureUptime(s, j.Provider)
	doubtful := false
	if s.Hire {
		up, measured, doubtful = w.tally.measureHiredSensor(s, j.Provider)
	}
	w.mu.Unlock()
	switch {
	case s.DelayMS != 0:
		log.Warn("report skipped: the client also bounds the delay of readings, which this auditor does not measure")
	case causeByName[j.Cause] == market.CauseRevoked:
		return w.abstain(ctx, log, s, market.CauseRevoked.String())
	case doubtful:
		return w.abstain(ctx, log, s, "readings are missing while the owner's broker stalled, moved or was unreachable")
	case !s.Hire && (d.Owner != w.deviceOwner || d.Revoked):
		log.Warn("report skipped: the provider cannot publish, because the device was sold or revoked")
	case !measured:
		log.Warn("report skipped: this auditor observed less than half of the epoch, or no reading was due yet")
	default:
		p := &market.UptimeReport{Service: id, Epoch: epoch, UpMS: up, TotalMS: total}
		if up < total {
			p.Cause = w.reportableCause(ctx, market.CauseMissing)
		}
		_, err := w.account.Send(ctx, p)
		switch {
		case err == nil:
			log.Info("reported", "up_ms", p.UpMS, "of_ms", total, "provider", j.Provider)
			if w.OnReport != nil {
				w.OnReport(*p, j.Provider)
			}
			return nil
		case rejectedWith(err, market.ErrReportGap):
			return nil
		case rejectedWith(err, market.ErrRole):
			log.Error("report skipped: the auditor must not belong to the provider's organisation", "provider", j.Provider)
		default:
			if err := logRejection(log, "the ledger rejected the report", err); err != nil {
				return err
			}
		}
	}
	w.skippedEpochs[id] = epoch
	return nil
}
