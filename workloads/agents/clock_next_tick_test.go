// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/clockview"
	"github.com/edgebft/edgebft/protocols"
)

func (h *host) requestTick(tick uint64) {
	h.node.Receive(&protocols.Envelope{From: collectorID + 1, Path: Path}, &ClockRequest{Tick: tick}, protocols.Verdicts{})
}

func TestFloodCausesFewSignaturesAndNoWrites(t *testing.T) {
	c := newCluster(t, 1, 1, time.Second, noSkew)
	c.startAll()
	c.collector.crash()
	for i := range uint64(1000) {
		c.runUntil(millis(i))
		c.clocks[0].requestTick(i % 5)
	}
	require.Equal(t, int(time.Second/maxReadingAge), c.signatures)
	require.Len(t, c.signedReadings[0], 1)
	require.Contains(t, c.signedReadings[0], uint64(1))
	require.Empty(t, c.clocks[0].records)
}

func TestUpgradeOfAQuorumHealsPoisonedClocks(t *testing.T) {
	c := newClusterWithoutViews(t, 1, 1, time.Second, noSkew)
	c.startAll()
	c.runUntil(2500 * time.Millisecond)
	for _, h := range c.clocks {
		h.requestTick(1 << 40)
	}
	for i, h := range c.clocks[:3] {
		c.runUntil(time.Duration(i+1) * 10 * time.Second)
		require.EqualValues(t, 3, c.ledger.tick)
		c.ledger.views[i] = new(clockview.View)
		c.ledger.publishViews()
		h.start(protocols.Recovered)
	}
	c.runUntil(40 * time.Second)
	require.Greater(t, c.ledger.tick, uint64(10))
}

func TestTimeRunsDuringARollingUpgrade(t *testing.T) {
	c := newClusterWithoutViews(t, 1, 1, time.Second, noSkew)
	c.startAll()
	for i, h := range c.clocks {
		h.crash()
		c.runUntil(time.Duration(i+1) * 10 * time.Second)
		c.ledger.views[i] = new(clockview.View)
		c.ledger.publishViews()
		h.start(protocols.Fresh)
	}
	require.InDelta(t, 40, c.ledger.tick, 1)
}

// The clocks have wrong views of the ledger. Only an ordered operation corrects the views, so the collector must submit
// one.
func TestCollectorRecoversFromWrongViews(t *testing.T) {
	set := func(views []*clockview.View, tick uint64) {
		for _, v := range views {
			v.Store(clockview.Position{Tick: tick})
		}
	}
	for name, disturb := range map[string]func(*fakeLedger){
		"two replicas speculate": func(b *fakeLedger) { set(b.views[:2], b.tick+1) },
		"two replicas lag":       func(b *fakeLedger) { set(b.views[:2], b.tick-1) },
		"a quorum rolls back":    func(b *fakeLedger) { set(b.views[:3], b.tick+50) },
		"restored ledger":        func(b *fakeLedger) { b.tick = 2; b.publishViews() },
	} {
		for _, canAsk := range []bool{true, false} {
			c := newCluster(t, 1, 1, time.Second, noSkew)
			if c.startAll(); !canAsk {
				c.collector.node.(*Collector).cfg.Ledger.Ask = nil
			}
			c.runUntil(9500 * time.Millisecond)
			disturb(c.ledger)
			c.runUntil(12500 * time.Millisecond)
			require.Greater(t, c.ledger.now, uint64(11_000), name)
		}
	}
}

func TestStatusShowsWhyTimeStandsStill(t *testing.T) {
	c := newCluster(t, 1, 1, time.Second, noSkew)
	view := c.ledger.views[0]
	view.Monotonic = func() protocols.Time { return c.now }
	c.startAll()
	c.runUntil(1500 * time.Millisecond)
	c.collector.crash()
	c.runUntil(20 * time.Second)
	overdueMS := view.Status().OverdueMS
	require.InDelta(t, 20_000-c.ledger.now, overdueMS, 100)
	require.Equal(t, &clockview.Status{OverdueMS: overdueMS, StopCount: 1}, view.Status())

	c.clocks[2].crash()
	c.clocks[3].crash()
	c.collector.start(protocols.Recovered)
	c.runUntil(30 * time.Second)
	require.Equal(t, &clockview.Status{OverdueMS: overdueMS + 10_000, StopCount: 1, Requested: true, Signed: true},
		view.Status())
	require.True(t, c.collector.node.(*Collector).Unanswered())

	c.clocks[2].start(protocols.Fresh)
	c.runUntil(32 * time.Second)
	require.False(t, c.collector.node.(*Collector).Unanswered())
}

func TestClockSignsALowReadingOnlyAfterADelayThatEachRewindRestarts(t *testing.T) {
	ahead := clockview.Position{Reading: 60_000, RewindBelow: 55_000}
	rewound := ahead
	rewound.Rewound = 7000
	var d setBackDetector
	for i, step := range []struct {
		at      time.Duration
		reading uint64
		p       clockview.Position
		want    bool
	}{
		{0, 1000, ahead, false},
		{rewindDelay - 1, 1000, ahead, false},
		{rewindDelay, 1000, ahead, true},
		{rewindDelay, 1000, rewound, false},
		{2 * rewindDelay, 1000, rewound, true},
		{3 * rewindDelay, 55_000, rewound, false}, // close enough to catch up
		{4 * rewindDelay, 1000, rewound, false},
		{5 * rewindDelay, 0, rewound, false}, // before the origin
		{6 * rewindDelay, 0, rewound, false},
	} {
		require.Equal(t, step.want, d.observe(protocols.Time(step.at), step.reading, &step.p), i)
	}
}

func TestCollectorOmitsAHighReadingFromARewind(t *testing.T) {
	c := &Collector{cfg: CollectorConfig{Quorum: 3}, ledgerTimeMS: 60_000, timeNotAdvanced: true}
	for replica, ms := range []uint64{61_000, 1000, 1001, 1002} {
		c.reports = append(c.reports, &Report{Replica: replica, Time: ms})
	}
	require.Equal(t, []Report{*c.reports[1], *c.reports[2], *c.reports[3]}, c.selectQuorum())

	c.reports[0].Time, c.triesLowestReadings = 50_000, true
	require.Equal(t, []Report{*c.reports[1], *c.reports[2], *c.reports[3]}, c.selectQuorum())

	c.reports[0].Time, c.reports[3].Time = 61_000, 61_000
	require.Len(t, c.selectQuorum(), 2, "a low reading would be the minimum, so the collector waits for another")
}

func TestStatusBlamesASetBackClockThatTheQuorumNeeds(t *testing.T) {
	c := newCluster(t, 1, 1, time.Second, noSkew)
	c.startAll()
	c.runUntil(30 * time.Second)
	c.clocks[3].crash()
	collector, clock := c.collector.node.(*Collector), c.clocks[2].node.(*Clock)
	collector.cfg.Median = 0 // as with 2f+1 validators
	clock.cfg.Origin = clock.cfg.Origin.Add(29 * time.Second)
	clock.cfg.View = &clockview.View{Monotonic: func() protocols.Time { return c.now }}
	for at := 30 * time.Second; at < 45*time.Second; at += 10 * time.Millisecond {
		clock.cfg.View.Store(clockview.Position{Tick: c.ledger.tick, Reading: c.ledger.now, RewindBelow: c.ledger.now - 5000})
		c.runUntil(at)
	}
	require.Equal(t, c.ledger.tick+1, clock.reading.Tick, "the clock has signed its low reading")
	require.False(t, clock.cfg.View.Status().Signed)
	require.True(t, collector.Unanswered())
}

func TestStandbyDatesReadingsAfterARewind(t *testing.T) {
	var s portalStandby
	s.estimateReadingTime(60_000, 0)
	s.estimateReadingTime(1000, protocols.Time(time.Minute))
	require.Equal(t, protocols.Time(time.Minute), s.readAt)
}
