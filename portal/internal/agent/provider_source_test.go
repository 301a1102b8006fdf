// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/workloads/market"
)

// scriptedSource feeds an arrivalLog on a clock of its own.
type scriptedSource struct {
	*arrivalLog
	nowMS uint64
}

func scriptSource(a *arrivalLog) *scriptedSource {
	x := &scriptedSource{arrivalLog: a}
	a.elapsedMS = func() uint64 { return x.nowMS }
	return x
}

func (x *scriptedSource) deliver(count int, periodMS uint64, a arrival) {
	for range count {
		x.nowMS += periodMS
		x.add(a)
	}
}

var goodFrame = arrival{lines: 240}

// useRealCamera makes the provider measure a camera, which the test scripts.
func (g *serviceOpponents) useRealCamera() *scriptedSource {
	g.provider.Camera = SimulatedCamera(240)
	return scriptSource(&g.provider.sourceArrivals)
}

func (g *serviceOpponents) hasStandingOffer(id market.ID) bool {
	o, ok := g.state.Offer(id, honestProviderAccount)
	return ok && o.State != market.OfferLeaving && !o.Notice
}

func TestProviderOffersOnlyWhatItsCameraDelivers(t *testing.T) {
	g := scriptedOpponents(t)
	camera := g.useRealCamera()
	ordinary, offered := g.request(honestAuditorAccount, 9)
	require.False(t, offered, "the camera is not measured yet")
	camera.deliver(minArrivals, 1300, arrival{lines: 240, ageMS: 700})
	for name, edit := range map[string]func(*market.ServicePost){
		"interval": func(p *market.ServicePost) { p.IntervalMS = 500 },
		"delay":    func(p *market.ServicePost) { p.DelayMS = 600 },
		"sampling": func(p *market.ServicePost) {
			p.Mechanism, p.SampleK, p.UptimeBps, p.IntervalMS = market.Sampling, sampleSize, 0, 1000
		},
	} {
		_, offered := g.request(honestAuditorAccount, 9, edit)
		require.False(t, offered, name)
	}
	require.True(t, g.hasStandingOffer(ordinary))

	camera.deliver(1, 5000, goodFrame)
	g.stepProvider()
	require.False(t, g.hasStandingOffer(ordinary), "a waiting offer is withdrawn")
	camera.deliver(600, 1300, goodFrame)
	g.tick(1000)
	g.stepProvider()
	require.True(t, g.hasStandingOffer(ordinary), "the camera has recovered")
}

func TestProviderLeavesAServiceThatItsCameraKeepsMissing(t *testing.T) {
	for name, fail := range map[string]func(*scriptedSource){
		"slow":   func(x *scriptedSource) { x.deliver(missesBeforeLeaving, 4000, goodFrame) },
		"small":  func(x *scriptedSource) { x.deliver(missesBeforeLeaving, 1000, arrival{lines: 8}) },
		"silent": func(x *scriptedSource) { x.nowMS += minSilenceBeforeLeavingMS + 1 },
		"stalling": func(x *scriptedSource) {
			x.deliver(2, 4000, goodFrame)
			x.deliver(9, 1000, goodFrame)
		},
	} {
		g := scriptedOpponents(t)
		camera := g.useRealCamera()
		camera.deliver(minArrivals, 1000, goodFrame)
		id, _ := g.request(honestAuditorAccount, 9)
		g.tick(20_000)
		camera.deliver(1, 4000, goodFrame)
		camera.deliver(1, 1000, goodFrame)
		g.stepProvider()
		require.True(t, g.hasStandingOffer(id), "one hiccup ends no contract")
		fail(camera)
		g.stepProvider()
		require.False(t, g.hasStandingOffer(id), name)
	}
}

func TestOccasionalDefectiveFramesCountAsDowntime(t *testing.T) {
	terms := &service{IntervalMS: 2000, UptimeBps: 9900, Resolution: 240, DelayMS: 500}
	for name, c := range map[string]struct {
		frame  arrival
		leaves bool
	}{
		"old":        {arrival{lines: 240, ageMS: 900, freeRunning: true}, true},
		"small":      {arrival{lines: 8, freeRunning: true}, true},
		"almost old": {arrival{lines: 240, ageMS: 490, freeRunning: true}, false},
	} {
		camera := scriptSource(new(arrivalLog))
		for range missesBeforeLeaving {
			camera.deliver(1, 500, c.frame)
			camera.deliver(9, 500, goodFrame)
		}
		require.Contains(t, camera.declineReason(terms), "too often", name)
		require.NotEmpty(t, camera.leaveReason(terms, false), name)
		require.Equal(t, c.leaves, camera.leaveReason(terms, true) != "", name)
		camera.deliver(600, 500, goodFrame)
		require.Empty(t, camera.declineReason(terms), name)
	}
}

func TestSkippedFramesLengthenACamerasGaps(t *testing.T) {
	terms, frame := &service{IntervalMS: 2000, UptimeBps: 9900}, arrival{freeRunning: true}
	for waits, misses := range map[[2]uint64]bool{
		{800, 2450}:  true, // the provider skips every second frame, and sends the others 3.25 s apart
		{400, 2450}:  false,
		{1000, 2450}: false,
		{999, 2000}:  false,
	} {
		camera := scriptSource(new(arrivalLog))
		for range minArrivals {
			camera.deliver(1, waits[0], frame)
			camera.deliver(1, waits[1], frame)
		}
		require.Equal(t, misses, camera.declineReason(terms) != "", waits)
		require.Equal(t, misses, camera.leaveReason(terms, true) != "", waits)
		require.Equal(t, misses, camera.missedSince(terms, 0), waits)
	}
}

func TestProviderDetectsTruncatedFrames(t *testing.T) {
	w, img := newProvider(new(Provider), new(party)), testFrame(t, 240)
	for range minArrivals {
		w.recordFrame(img[:len(img)-20], w.ledgerTimeNow(), true)
	}
	terms := &service{IntervalMS: msPerHour, Resolution: 240}
	require.Contains(t, w.sourceArrivals.leaveReason(terms, true), "incomplete")
}

func TestSilenceCountsOnlyWhileTheProviderIsConnected(t *testing.T) {
	sensor, terms := scriptSource(new(arrivalLog)), &service{IntervalMS: 1000}
	sensor.setConnected(false)
	sensor.nowMS += msPerHour
	require.Empty(t, sensor.leaveReason(terms, true))
	sensor.setConnected(true)
	require.Empty(t, sensor.leaveReason(terms, true))
	sensor.nowMS += msPerHour
	require.Contains(t, sensor.leaveReason(terms, true), "silent")
}

func TestProviderBlamesAnAuditorOnlyIfItsOwnCameraWorked(t *testing.T) {
	const auditor = firstOpponentAccount + 1
	for name, c := range map[string]struct {
		during, after func(*serviceOpponents, *scriptedSource)
		blames        bool
	}{
		"healthy":      {blames: true},
		"small frames": {during: func(_ *serviceOpponents, x *scriptedSource) { x.deliver(1, 1000, arrival{}) }},
		"disconnected": {during: func(g *serviceOpponents, _ *scriptedSource) { g.provider.dialledBroker.Store(true) }},
		"stopped": {after: func(g *serviceOpponents, _ *scriptedSource) {
			g.provider = newProvider(&Provider{Price: searchPrice, Resolution: 240}, g.provider.party)
		}},
	} {
		g := scriptedOpponents(t)
		camera := g.useRealCamera()
		camera.deliver(minArrivals, 1000, goodFrame)
		for range 4 {
			g.request(auditor, 2)
		}
		for range 8 {
			g.tick(10_000)
			for _, id := range g.services {
				if s, _ := g.state.Service(id); s.Judged < s.Epoch {
					g.send(auditor, &market.UptimeReport{Service: id, Epoch: s.Judged, TotalMS: 20_000})
				}
			}
			g.flush()
			if c.during != nil {
				c.during(g, camera)
			}
			camera.deliver(9, 1000, goodFrame)
			g.stepProvider()
		}
		if c.after != nil {
			c.after(g, camera)
		}
		o, _ := g.state.Offer(g.services[0], honestProviderAccount)
		require.EqualValues(t, 36, o.Lost, name)
		var log logBuffer
		g.provider.log = log.logger()
		_, offered := g.request(auditor, 2)
		require.Equal(t, c.blames, !offered, name)
		require.Equal(t, c.blames, log.has("recently slashed"), name)
	}
}

func TestProviderRequiresAnAuditorThatCanReport(t *testing.T) {
	// Rules version 7 lets a client name any account as the auditor of an attested service.
	g := scriptedOpponentsUnder(t, 7)
	attested := func(p *market.ServicePost) { p.Mechanism = market.TEE }
	for auditor, want := range map[uint64]bool{
		firstOpponentAccount + 4: false, // no role
		firstOpponentAccount + 1: false, // an auditor, but not a TEE broker
		honestAuditorAccount:     true,
	} {
		posted := len(g.services)
		_, offered := g.request(auditor, 3, attested)
		require.Len(t, g.services, posted+1)
		require.Equal(t, want, offered, auditor)
	}
}

func TestProviderLimitsACamerasUnpaidTime(t *testing.T) {
	const silent = firstOpponentAccount + 1
	g := scriptedOpponents(t)
	_, offered := g.request(silent, 1, func(p *market.ServicePost) {
		p.EpochMS, p.PriceMax, p.Budget = 24*msPerHour, 24*searchPrice, 24*searchPrice
	})
	require.False(t, offered, "an epoch of a day")
	_, offered = g.request(silent, 1)
	require.True(t, offered)
	later, offered := g.request(silent, 1, func(p *market.ServicePost) { p.EpochMS = 600_000 })
	require.True(t, offered)
	for range 4 {
		g.tick(20_000)
		g.stepProvider()
	}
	require.False(t, g.hasStandingOffer(later), "a service that was posted in advance")
	_, offered = g.request(silent, 1)
	require.False(t, offered)
	_, offered = g.request(honestAuditorAccount, 1)
	require.True(t, offered)
}

func TestProviderMeasuresItsMQTTSource(t *testing.T) {
	s := newDeviceFixture(t, 5)
	require.NoError(t, s.syncDevice(1, Device{From: plugSource}))
	party, err := newParty(t.Context(), s.url, seedOf(4), s.device, "provider", s.log.logger())
	require.NoError(t, err)
	w := newProvider(&Provider{Price: 10, From: plugSource}, party)
	scriptSource(&w.sourceArrivals).deliver(minArrivals, 10_000, arrival{})
	for _, interval := range []time.Duration{time.Second, 10 * time.Second} {
		_, err := s.post(Service{Interval: interval})
		require.NoError(t, err)
		_, err = w.refreshOffers(t.Context())
		require.NoError(t, err)
		require.Equal(t, interval != time.Second, w.hasOffered(), interval)
	}
	require.True(t, s.log.has("up to 10s apart"))
}

func TestIdleProviderWatchesAFileCameraContinuously(t *testing.T) {
	path, images := filepath.Join(t.TempDir(), "frame.png"), [][]byte{testFrame(t, 9), testFrame(t, 18)}
	synctest.Test(t, func(t *testing.T) {
		write := func(i int) {
			require.NoError(t, os.WriteFile(path+".new", images[i%2], 0o600))
			require.NoError(t, os.Chtimes(path+".new", time.Now(), time.Now()))
			require.NoError(t, os.Rename(path+".new", path))
		}
		write(0)
		w := newProvider(&Provider{Camera: FileCamera(path)}, &party{brokerClient: brokerClient{log: loggerOrDiscard(nil)}})
		go func() { _ = w.sendFrames(t.Context(), nil) }()
		for i := range 10 {
			require.NoError(t, ctxtime.Sleep(t.Context(), 1300*time.Millisecond))
			write(i + 1)
		}
		synctest.Wait()
		require.Contains(t, w.sourceArrivals.declineReason(&service{IntervalMS: 500, UptimeBps: 9900}), "apart")
		require.Empty(t, w.sourceArrivals.declineReason(&service{IntervalMS: 2000, UptimeBps: 9900, Resolution: 9}))
		require.GreaterOrEqual(t, len(w.sourceArrivals.arrivals), 9)
		require.True(t, w.sourceArrivals.arrivals[0].freeRunning)
	})
}

func TestIdleProviderOnlySamplesOtherCameras(t *testing.T) {
	img := testFrame(t, 9)
	synctest.Test(t, func(t *testing.T) {
		camera := func(context.Context) ([]byte, time.Time, error) { return img, time.Now(), nil }
		w := newProvider(&Provider{Camera: camera}, new(party))
		go func() { _ = w.sendFrames(t.Context(), nil) }()
		require.NoError(t, ctxtime.Sleep(t.Context(), 2*offerRefreshInterval-time.Second))
		synctest.Wait()
		require.Len(t, w.sourceArrivals.arrivals, minArrivals+capturesPerSample)
		require.Empty(t, w.sourceArrivals.declineReason(&service{IntervalMS: 500, UptimeBps: fullQualityBps}))
	})
}
