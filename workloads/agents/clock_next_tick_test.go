// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/clockview"
	"github.com/edgebft/edgebft/protocols"
)

func (h *host) request(tick uint64) {
	h.node.Receive(&protocols.Envelope{From: collectorID + 1, Path: Path}, &ClockRequest{Tick: tick}, protocols.Verdicts{})
}

func TestFloodCausesFewSignaturesAndNoWrites(t *testing.T) {
	c := newCluster(t, 1, 1, time.Second, noSkew)
	c.startAll()
	c.coll.crash()
	for i := range uint64(1000) {
		c.play(millis(i))
		c.clocks[0].request(i % 5)
	}
	require.Equal(t, int(time.Second/readingReuse), c.signatures)
	require.Len(t, c.signed[0], 1)
	require.Contains(t, c.signed[0], uint64(1))
	require.Empty(t, c.clocks[0].records)
}

func TestUpgradeOfAQuorumHealsPoisonedClocks(t *testing.T) {
	c := newClusterWithoutViews(t, 1, 1, time.Second, noSkew)
	c.startAll()
	c.play(2500 * time.Millisecond)
	for _, h := range c.clocks {
		h.request(1 << 40)
	}
	for i, h := range c.clocks[:3] {
		c.play(time.Duration(i+1) * 10 * time.Second)
		require.EqualValues(t, 3, c.bank.tick)
		c.bank.views[i] = new(clockview.View)
		c.bank.publish()
		h.start(protocols.Recovered)
	}
	c.play(40 * time.Second)
	require.Greater(t, c.bank.tick, uint64(10))
}

func TestTimeRunsDuringARollingUpgrade(t *testing.T) {
	c := newClusterWithoutViews(t, 1, 1, time.Second, noSkew)
	c.startAll()
	for i, h := range c.clocks {
		h.crash()
		c.play(time.Duration(i+1) * 10 * time.Second)
		c.bank.views[i] = new(clockview.View)
		c.bank.publish()
		h.start(protocols.Fresh)
	}
	require.InDelta(t, 40, c.bank.tick, 1)
}

// Only an ordered operation brings the views of these replicas back to the ledger.
func TestCollectorRecoversFromWrongViews(t *testing.T) {
	set := func(views []*clockview.View, tick uint64) {
		for _, v := range views {
			v.Store(clockview.Position{Tick: tick})
		}
	}
	for name, disturb := range map[string]func(*bank){
		"two replicas speculate": func(b *bank) { set(b.views[:2], b.tick+1) },
		"two replicas lag":       func(b *bank) { set(b.views[:2], b.tick-1) },
		"a quorum rolls back":    func(b *bank) { set(b.views[:3], b.tick+50) },
		"restored ledger":        func(b *bank) { b.tick = 2; b.publish() },
	} {
		for _, canAsk := range []bool{true, false} {
			c := newCluster(t, 1, 1, time.Second, noSkew)
			if c.startAll(); !canAsk {
				c.coll.node.(*Collector).cfg.Ledger.Ask = nil
			}
			c.play(9500 * time.Millisecond)
			disturb(c.bank)
			c.play(12500 * time.Millisecond)
			require.Greater(t, c.bank.now, uint64(11_000), name)
		}
	}
}

func TestStatusShowsWhyTimeStandsStill(t *testing.T) {
	c := newCluster(t, 1, 1, time.Second, noSkew)
	c.startAll()
	c.play(1500 * time.Millisecond)
	c.coll.crash()
	c.play(20 * time.Second)
	require.Equal(t, &clockview.Status{OverdueMS: 20_000 - c.bank.now}, c.bank.views[0].Status(c.now))

	c.clocks[2].crash()
	c.clocks[3].crash()
	c.coll.start(protocols.Recovered)
	c.play(30 * time.Second)
	require.Equal(t, &clockview.Status{OverdueMS: 30_000 - c.bank.now, Requested: true, Signed: true}, c.bank.views[0].Status(c.now))
	require.True(t, c.coll.node.(*Collector).Unanswered())

	c.clocks[2].start(protocols.Fresh)
	c.play(32 * time.Second)
	require.False(t, c.coll.node.(*Collector).Unanswered())
}
