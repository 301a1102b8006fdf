// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// newSensorFixture selects the device of account 1, which lacks the provider role.
func newSensorFixture(t *testing.T, rules int64) *cameraFixture {
	s := newCameraFixture(t, rules, market.Uptime)
	s.device = market.DeviceID(auth.RealApp().Public(seedOf(99)))
	return s
}

func (s *cameraFixture) requestReadings(buyer uint64, edit ...func(*Service)) {
	s.service = s.request(func(x *Service) {
		x.Key, x.Resolution, x.Delay, x.Interval, x.Epochs, x.Stake = seedOf(buyer), 0, 0, 2*time.Second, 2, 10
		for _, f := range edit {
			f(x)
		}
	})
}

// ownerMakesOffer restarts the owner's Provider with a sensor that publishes every 2 s. It reports whether the Provider
// makes an offer.
func (s *cameraFixture) ownerMakesOffer(p Provider) bool {
	party, err := newParty(s.Context(), s.url, seedOf(1), s.device, "provider", s.log.logger())
	require.NoError(s, err)
	p.Price = 10
	w := newProvider(&p, party)
	require.NoError(s, w.checkSettings(s.Context()))
	w.servesCameras, w.offersOwnDevice = p.Resolution != 0, true
	scriptSource(&w.sensorArrivals).deliver(5, 2000, arrival{})
	_, err = w.refreshOffers(s.Context())
	require.NoError(s, err)
	require.False(s, w.recordReading(1), "the program publishes no readings")
	return s.state().Offers == 1
}

func TestNamedDeviceNeedsRules7(t *testing.T) {
	s := newSensorFixture(t, 6)
	_, err := (&Service{Portal: s.url, Key: seedOf(5), Device: s.device, Epoch: time.Hour, Epochs: 1}).Post(t.Context())
	require.ErrorContains(t, err, "another owner's device needs rules version 7")
	require.ErrorContains(t, (&Provider{Portal: s.url, Key: seedOf(1), Device: s.device}).Run(t.Context()), "version 7")
}

func TestOwnerAcceptsOnlyWhatItsDeviceDelivers(t *testing.T) {
	s := newSensorFixture(t, 7)
	for reason, edit := range map[string]func(*Service){
		"up to 2s apart": func(x *Service) { x.Interval, x.Uptime = time.Second, 5000 },
		"over an hour":   func(x *Service) { x.Epoch = 2 * time.Hour },
	} {
		s.requestReadings(5, edit)
		require.False(t, s.ownerMakesOffer(Provider{}), reason)
		require.True(t, s.log.has(reason), reason)
	}
	s.requestReadings(5)
	require.False(t, s.ownerMakesOffer(Provider{Resolution: 240}))
	require.True(t, s.ownerMakesOffer(Provider{}))
	s.requestReadings(5, func(x *Service) { x.Resolution = 240 })
	require.False(t, s.ownerMakesOffer(Provider{}))
	require.True(t, s.ownerMakesOffer(Provider{Resolution: 240}))
	s.requestReadings(5, func(x *Service) { x.Resolution, x.Device = 240, s.cameras[3] })
	sent := s.Sent()
	require.False(t, s.ownerMakesOffer(Provider{Resolution: 240}))
	require.Equal(t, sent, s.Sent())
}

func TestOwnerPausesForASilentAuditor(t *testing.T) {
	s := newSensorFixture(t, 7)
	s.requestReadings(5)
	require.True(t, s.ownerMakesOffer(Provider{}))
	s.tick(20_000)
	require.True(t, s.ownerMakesOffer(Provider{}))
	s.tick(80_000)
	s.requestReadings(6)
	require.False(t, s.ownerMakesOffer(Provider{}), "a new service and account")
	require.True(t, s.log.has("unpaid under this auditor"))
	s.tick(60_000 + offerPauseFactor*40_000)
	s.requestReadings(7)
	require.True(t, s.ownerMakesOffer(Provider{}))

	h := epochPayHistory{services: map[id]servedTime{{1}: {auditor: 2, paidMS: 30, unpaidSpans: []span{{0, 10}}}}}
	require.Zero(t, h.offersPausedUntil(2), "an occasional failure")
}

// The readings are missing from 28 s to 34 s of an epoch from 20 s to 40 s, unless the sensor is healthy.
func TestAuditorPaysNoGapThatTheOwnerControls(t *testing.T) {
	testenv.Slow(t)
	for name, c := range map[string]struct {
		ownBroker, healthy, stalls, drops, moves, paused, revoked bool
		want                                                      market.Verdict
	}{
		"healthy":              {healthy: true, want: market.Pass},
		"outage":               {want: market.Fail},
		"faked stall":          {stalls: true},
		"dropped connection":   {drops: true},
		"move after an outage": {ownBroker: true, moves: true},
		"revoked":              {ownBroker: true, healthy: true, revoked: true},
		"auditor's broker":     {ownBroker: true, stalls: true, drops: true, want: market.Pass},
		"auditor's process":    {stalls: true, paused: true, want: market.Pass},
	} {
		s := newSensorFixture(t, 7)
		s.requestReadings(5)
		require.True(t, s.ownerMakesOffer(Provider{}))
		s.tick(20_000)
		party, err := newParty(t.Context(), s.url, seedOf(2), s.device, "auditor", loggerOrDiscard(nil))
		require.NoError(t, err)
		now := uint64(20_000)
		clock := func() uint64 { return now }
		w := &auditor{
			Auditor: &Auditor{Clock: clock}, party: party, tally: &tally{slotMS: 500}, skippedEpochs: map[market.ID]uint32{},
			brokerHeartbeat: newHeartbeat(clock), processHeartbeat: newHeartbeat(clock),
		}
		if c.ownBroker {
			w.broker = w.ownBrokers.brokerInUse()
		}
		s.request(func(x *Service) { x.Key, x.Resolution, x.Delay, x.Interval = seedOf(6), 0, 0, time.Millisecond })
		list, _, err := w.assignedServices(t.Context())
		require.NoError(t, err)
		require.Len(t, list, 1, "the owner has not accepted the second service")
		for w.pruneTally(list); now < 40_000; now += 100 {
			gap := !c.healthy && now >= 28_000 && now < 34_000
			if !gap || !c.stalls {
				w.brokerHeartbeat.beat(false)
			}
			if !gap || !c.paused {
				w.processHeartbeat.beat(false)
			}
			if w.setListening(now >= 24_000 && (!gap || !c.drops)); w.listening && !gap {
				w.tally.addReading(now)
			}
			if c.moves && now == 33_000 {
				w.excuseDeviceMove()
			}
		}
		if c.revoked {
			s.submit(4, &market.DeviceRevoke{Device: s.device})
		}
		s.tick(now)
		require.NoError(t, w.reportEpoch(t.Context(), &list[0]))
		verdicts := s.state().Verdicts
		require.Len(t, verdicts, 1, name)
		require.Equal(t, c.want, verdicts[0].Verdict, name)
	}
}

func TestClientWatchesASensorAndIsWarnedOfAnEmptyEpoch(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newSensorFixture(t, 7)
	s.access.Address = s.broker.Address
	s.requestReadings(5)
	require.True(t, s.ownerMakesOffer(Provider{}))
	s.launch((&Device{Portal: s.url, Key: seedOf(99), Pause: 20 * time.Millisecond}).Run)
	c, logins, reported := s.contract(5), 0, false
	c.Logger, c.ReadingsFile = s.log.logger(), filepath.Join(s.dir, "readings.csv")
	c.OnAccess = func(b Bought) error {
		session, err := s.access.Login(b.User, b.Password)
		require.True(t, s.access.MayRead(session, feed.Topic(s.device, feed.Live)))
		logins++
		return err
	}
	// The callback settles the first two epochs, so the second epoch is over before the client polls again.
	c.OnReading = func(ServiceReading) error {
		for epoch := uint32(0); epoch < 2 && !reported; epoch++ {
			s.tick(20_000 * uint64(epoch+2))
			s.submit(2, &market.UptimeReport{Service: s.service, Epoch: epoch, UpMS: 20_000, TotalMS: 20_000})
		}
		reported = true
		return nil
	}
	c.OnVerdict = func(v ServiceVerdict) error {
		require.Equal(t, v.Epoch == 1, s.log.has("portal service end"))
		return nil
	}
	s.launch(func(context.Context) error {
		testenv.Eventually(t, "the client waits", func() bool { return s.log.has("waiting for the ledger") })
		s.tick(20_000)
		return nil
	})
	require.NoError(t, c.Watch(t.Context()))
	require.Equal(t, 1, logins)
	saved, err := os.ReadFile(c.ReadingsFile)
	require.NoError(t, err)
	require.Contains(t, string(saved), fmt.Sprintf("%x", s.device))
}
