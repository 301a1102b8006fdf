// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Provider makes offers for services. When the ledger selects its offer, it delivers a device's readings or frames.
// Each offer locks a stake, part of which is slashed for a failed epoch. Provider measures Camera and From before it
// makes an offer, and gives notice if they no longer meet a service's terms.
//
// Provider serves the services that the device's owner posts. If its account owns the device, it also serves:
//   - Services that request any camera in the device's district, if the device is a camera.
//   - Services that request this specific device. These need no provider role. If such a service requests readings, the
//     device itself publishes them, and Provider publishes nothing.
type Provider struct {
	// Portal is the portal's URL, and Key is the private key of the provider's account.
	Portal string
	Key    [32]byte
	Device market.ID
	// Price is the price of an epoch, and Stake is the stake for each service. If Stake is 0, the provider stakes the
	// amount that the client requires, up to ten times the price; the cap limits the provider's loss if a client colludes
	// with an auditor. If the account has too little free stake, the provider deposits the difference from its balance.
	Price, Stake uint64
	// Auditor, if not 0, restricts new offers to services that name this auditor.
	Auditor uint64
	// From is the URL of an MQTT topic that supplies the readings; see parseSource. If it is empty, a reading is
	// simulated every Pause (default: 500 ms).
	From  string
	Pause time.Duration
	// Resolution, if set, makes the provider serve camera services instead of services for readings. It is the largest
	// frame height that a service may require. Camera supplies the frames; if it is nil, they are simulated.
	Resolution uint16
	Camera     Camera
	// Save is a CSV file to which the published readings are appended. The anchors in the ledger commit to these
	// readings.
	Save   string
	Logger *slog.Logger
	// Ready, if set, is called once the account has an offer and is connected. Judged, if set, is called with the outcome
	// of each epoch.
	Ready  func()
	Judged func(Epoch)
	// MaxStake limits the total stake that is locked in the account's offers; 0 means five times the limit for one
	// service.
	MaxStake uint64
	// The provider declines services that require a delay below MinDelay, an interval below MinInterval, or an uptime
	// above MaxUptime (in 1/10,000). The defaults are 500 ms, 500 ms and 99 %.
	MinDelay, MinInterval time.Duration
	MaxUptime             uint16
	// PricePer, if set, is the duration of service that Price pays for. If it is 0, Price pays for one epoch, with one
	// exception: in a service that uses the provider's own device, Price pays for at most an hour.
	PricePer time.Duration
}

const offerRefreshInterval = 10 * time.Second

// selectionPollInterval is how often a provider checks whether a waiting offer was selected. It is below
// handoverGraceMS. Events usually arrive sooner, but a portal serves only a few event streams per client address.
const selectionPollInterval = time.Second

// publishTimeout bounds the wait for a broker to accept a message. Without it, an unresponsive broker could delay the
// switch to a new broker beyond reconnectGraceMS.
const publishTimeout = 5 * time.Second

// provider is the state of a running Provider.
type provider struct {
	*Provider
	*party
	csv *readingsCSV // nil if nothing is saved

	firstOfferMade chan struct{} // closed once there is an offer
	// offerSentOrEnded is true for a service if the provider has sent an offer, or its offer has ended. During this run,
	// the provider offers for that service again only through provider.offerRetries. An entry with the value false means
	// that the provider has declined the service and has already logged why.
	offerSentOrEnded map[id]bool
	// offerRetries holds the services in which an offer ended because its epochs went unpaid.
	offerRetries map[id]offerRetry
	// auditorByService caches the auditor of each service in which this provider has lost stake.
	auditorByService map[id]uint64
	// accounts holds the provider's own account and those of the services' auditors; see expireAccounts.
	accounts accountCache
	// awaitsStakeUnlock is set if the provider has postponed an offer until some locked stake unlocks, which will happen
	// shortly.
	awaitsStakeUnlock bool
	// waitingOffers holds the services in which the account has a standing offer, but is not the active provider.
	waitingOffers []id
	// otherCameraServices holds the services in which the account offers another camera.
	otherCameraServices map[market.ID]bool
	// sensorArrivals measures the account's own sensor, and sourceArrivals measures Camera or From. measured receives a
	// value when either has its first samples.
	sensorArrivals, sourceArrivals arrivalLog
	measured                       chan struct{}
	// leftAsUnfit holds the services for which leaveIfUnfit has sent a notice, until the offer has ended.
	leftAsUnfit map[id]bool
	payHistory  epochPayHistory
	// ownFailures is nil until the first call of recordOwnFailures. dialledBroker is set whenever the provider tries to
	// connect to its broker, which implies that it cannot publish.
	ownFailures          map[id]ownFailure
	ownFailuresCheckedAt uint64
	dialledBroker        atomic.Bool

	mu sync.Mutex
	// providedServices holds the services in which this account is the active provider.
	providedServices map[market.ID]*providedService
}

func newProvider(p *Provider, party *party) *provider {
	w := &provider{
		Provider: p, party: party, firstOfferMade: make(chan struct{}), offerSentOrEnded: make(map[id]bool),
		offerRetries: make(map[id]offerRetry), auditorByService: make(map[id]uint64), leftAsUnfit: make(map[id]bool),
		measured: make(chan struct{}, 2), payHistory: epochPayHistory{services: make(map[id]servedTime)},
		accounts: make(accountCache),
	}
	elapsedMS := newStopwatch()
	for _, a := range []*arrivalLog{&w.sensorArrivals, &w.sourceArrivals} {
		a.elapsedMS, a.onMeasured = elapsedMS, func() { w.measured <- struct{}{} }
		if p.Resolution == 0 { // readings often come in bursts
			a.minObservedMS = uint64(offerRefreshInterval.Milliseconds())
		}
	}
	return w
}

// providedService is the state of a service while this account is its active provider.
type providedService struct {
	service
	readingAccumulator
	gapDetector
}

// Run makes offers, publishes data, and anchors the published readings in the ledger, until ctx ends. It keeps no local
// state, because the ledger stores the offers.
func (p *Provider) Run(ctx context.Context) (err error) {
	if p.Pause == 0 {
		p.Pause = 500 * time.Millisecond
	}
	if p.Logger == nil {
		p.Logger = slog.New(slog.DiscardHandler)
	}
	w := newProvider(p, nil)
	if w.party, err = newParty(ctx, p.Portal, p.Key, p.Device, "provider", p.Logger); err != nil {
		return err
	}
	if err := w.checkSettings(ctx); err != nil {
		return err
	}
	if w.servesCameras = p.Resolution != 0; w.servesCameras {
		w.offersOwnDevice = true
		w.warnIfNoPosition(ctx)
		both, ctx := errgroup.WithContext(ctx)
		both.Go(func() error { return w.syncClock(ctx) })
		both.Go(func() error { return w.followServices(ctx) })
		both.Go(func() error { return w.provideFrames(ctx) })
		return both.Wait()
	}
	if p.Save != "" {
		if w.csv, err = openReadingsCSV(p.Save); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, w.csv.close()) }()
	}
	both, ctx := errgroup.WithContext(ctx)
	readings, err := (&source{
		topicURL: p.From, readingInterval: p.Pause, seed: p.Key, onMessage: w.sourceArrivals.addReading, log: p.Logger,
	}).open(ctx)
	if err != nil {
		return err
	}
	if p.From != "" {
		w.log.Info(fmt.Sprintf("measuring the source; offers for an interval begin after %v and %d readings",
			offerRefreshInterval, minArrivals))
	}
	if w.offersOwnDevice {
		both.Go(func() error { return w.measureSensor(ctx) })
	}
	both.Go(func() error { return w.followServices(ctx) })
	both.Go(func() error { return w.syncClock(ctx) })
	both.Go(func() error { return w.provideReadings(ctx, readings) })
	return both.Wait()
}

// syncClock keeps the estimate of ledger time current, because ledger time stands still during an outage.
func (w *provider) syncClock(ctx context.Context) error {
	return repeatEvery(ctx, time.Second, func() error {
		w.refreshClock(ctx)
		return nil
	})
}

// provideReadings publishes readings while this account is an active provider.
func (w *provider) provideReadings(ctx context.Context, readings <-chan float64) error {
	for waiting := true; waiting; {
		select {
		case <-w.firstOfferMade:
			waiting = false
		case <-readings:
		case <-ctx.Done():
			return nil
		}
	}
	if !w.namedServicesOnly {
		w.withBroker(ctx, func(ctx context.Context, c paho.Client) { w.publish(ctx, c, readings, w.From == "", w.recordReading) })
	} else if w.Ready != nil {
		w.Ready()
	}
	return nil
}

// withBroker runs the callback with a connection to the device's current broker, until ctx ends.
func (w *provider) withBroker(ctx context.Context, publish func(context.Context, paho.Client)) {
	var ready sync.Once
	w.followBroker(ctx, w.device, nil, func(ctx context.Context, at brokerInfo) {
		c := w.login(ctx, w.device, at, reconnectQuickly, func(o *paho.ClientOptions) {
			o.SetWriteTimeout(publishTimeout)
			o.SetConnectionAttemptHandler(func(_ *url.URL, config *tls.Config) *tls.Config {
				w.dialledBroker.Store(true)
				return config
			})
		})
		if c == nil {
			return
		}
		defer c.Disconnect(250)
		if w.Ready != nil {
			ready.Do(w.Ready)
		}
		publish(ctx, c)
	})
}

// recordReading adds a reading to the pending anchors, and reports whether to publish it.
func (w *provider) recordReading(v float64) (publish bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.providedServices {
		if !t.Hire { // a hired sensor publishes by itself
			publish = true
			t.add(v)
			t.checkGap(w.log, &t.service, time.Now())
		}
	}
	if publish && w.csv != nil {
		if err := w.csv.add(w.device, formatReading(v)); err != nil {
			w.log.Error("cannot save the reading", "error", err)
		}
	}
	return publish
}

// followServices makes offers and tracks the active provider of each service. Shortly before an epoch ends, it anchors
// the readings published in that epoch.
func (w *provider) followServices(ctx context.Context) error {
	applied, err := w.refreshOffers(ctx)
	if err != nil {
		return ignoreCancellation(ctx, err)
	}
	if len(w.offerRetries) == 0 && !w.hasOffered() {
		kind := "these readings (camera frames need --resolution)"
		if w.servesCameras {
			kind = "these camera frames"
		}
		w.log.Info("found no matching service for "+kind+"; waiting for one",
			"device", fmt.Sprintf("%x", w.device), "owner", w.deviceOwner)
	}
	events := w.serviceEvents(ctx, applied)
	refreshTicker := time.NewTicker(offerRefreshInterval) // poll, as no event announces unlocked stake or a suspension
	defer refreshTicker.Stop()
	selectionTicker := time.NewTicker(selectionPollInterval)
	defer selectionTicker.Stop()
	for {
		if w.awaitsStakeUnlock {
			w.awaitsStakeUnlock = false
			refreshTicker.Reset(time.Second)
		}
		due, at := w.nextAnchor()
		var alarm <-chan time.Time
		if due != nil {
			alarm = afterLedgerTime(w.ledgerTimeNow(), at)
		}
		select {
		case e := <-events:
			if e.Type == "verdictGiven" && e.Account == w.account.Number {
				w.notifyVerdict(ctx, &e)
			}
			if e.Type == "offerWithdrawn" && e.Account == w.account.Number {
				w.logUnlockTime(ctx, e.Object)
			}
			if e.Type == client.Resync || w.isAffectedBy(&e) {
				if _, err := w.refreshOffers(ctx); err != nil {
					return ignoreCancellation(ctx, err)
				}
			}
		case <-refreshTicker.C:
			refreshTicker.Reset(offerRefreshInterval)
			if _, err := w.refreshOffers(ctx); err != nil {
				return ignoreCancellation(ctx, err)
			}
		case <-selectionTicker.C:
			if err := w.refreshIfSelected(ctx); err != nil {
				return ignoreCancellation(ctx, err)
			}
		case <-w.measured:
			if _, err := w.refreshOffers(ctx); err != nil {
				return ignoreCancellation(ctx, err)
			}
		case <-alarm:
			if w.ledgerTimeNow() >= at {
				w.anchorReadings(ctx, due)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// isAffectedBy reports whether an event may change this account's offers, or the services in which it is the active
// provider.
func (w *provider) isAffectedBy(e *client.Event) bool {
	involved := func(a uint64) bool { return a == w.deviceOwner || a == w.account.Number }
	service, _ := ParseID(e.Object)
	return involved(e.Account) || involved(e.Counterparty) ||
		w.offerSentOrEnded[id(service)] && e.Type == "providerSelected" ||
		w.offersOwnDevice && e.Type == "servicePosted"
}

// ignoreCancellation returns nil if ctx has ended, and otherwise err.
func ignoreCancellation(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (w *provider) hasOffered() bool {
	select {
	case <-w.firstOfferMade:
		return true
	default:
		return false
	}
}

// logRejection logs a rejection by the ledger and returns nil. It returns any other error unchanged.
func logRejection(log *slog.Logger, what string, err error) error {
	if problem := (*client.Problem)(nil); errors.As(err, &problem) {
		log.Warn(what, "reason", err)
		return nil
	}
	return err
}

// anchorLeadMS returns how long before the end of an epoch its readings are anchored. The ledger rejects anchors for an
// epoch that has ended.
func anchorLeadMS(epochMS uint32) uint64 { return uint64(min(epochMS/10, 1000)) }

// nextAnchor returns the active service whose readings must be anchored next, and the time at which to do so.
func (w *provider) nextAnchor() (next *providedService, at uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.providedServices {
		if x := t.NextEdge - anchorLeadMS(t.EpochMS); t.Epoch < t.Epochs && (next == nil || x < at) {
			next, at = t, x
		}
	}
	return next, at
}

func (w *provider) anchorReadings(ctx context.Context, t *providedService) {
	w.mu.Lock()
	p, epoch := t.buildAnchor(market.ID(t.Service), t.Epoch, t.EpochMS), t.Epoch
	t.readingAccumulator = readingAccumulator{}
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

// notifyVerdict passes the outcome of an epoch to the Judged callback.
func (w *provider) notifyVerdict(ctx context.Context, e *client.Event) {
	if w.Judged == nil {
		return
	}
	id, err := ParseID(e.Object)
	if err != nil || w.otherCameraServices[id] {
		return
	}
	var j verdictRecord
	var s service
	// The ledger may have pruned the verdict while this program was disconnected.
	if err = getWithRetry(ctx, w.client, fmt.Sprintf("/v1/services/%x/verdicts/%d", id, e.Epoch), &j); isNotFound(err) {
		j.Verdict, j.Price, err = e.Verdict, e.Amount, nil
	}
	if err == nil {
		err = getWithRetry(ctx, w.client, fmt.Sprintf("/v1/services/%x", id), &s)
	}
	x := s.outcome(e.Epoch, &j, w.servesCameras)
	if err == nil {
		var self account
		self, err = w.readAccount(ctx, w.account.Number)
		x.Balance, x.Reputation = self.Balance, self.Reputation
	}
	var totals struct{ Pots map[string]string }
	if err == nil {
		hints, cancel := w.withUnprovedReadTimeout(ctx)
		defer cancel()
		err = getWithRetry(hints, w.client, "/v1/totals", &totals)
	}
	if err != nil {
		w.log.Warn("cannot fetch an epoch's verdict from the portal", "error", err)
		return
	}
	if x.Verdict == market.Pass {
		// Paying a bonus never empties the treasury, so an empty treasury means that no bonus was paid.
		x.Bonus = totals.Pots["kitty"] != "0"
		// Since rules version 5, a bonus is paid only from the service's own bonus pool.
		x.Bonus = x.Bonus && (s.Auditor == 0 && !w.servesCameras || s.BonusPool != 0)
	}
	w.Judged(x)
}
