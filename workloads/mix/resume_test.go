// SPDX-License-Identifier: Apache-2.0

package mix

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/load"
	"github.com/edgebft/edgebft/workloads/market"
)

// restartClients stops the client process and starts a new one after a delay. The new process gets its state only from
// ledger queries. Operations in flight are executed, but their results are lost.
func (s *testHost) restartClients(cfg Config, after time.Duration) {
	slices.SortStableFunc(s.queue, func(a, b pendingOp) int { return int(a.applyAt - b.applyAt) })
	for _, p := range s.queue {
		if !p.applied {
			s.state.Apply(p.op, s.verify)
		}
	}
	s.queue, s.samples, s.wakeAt, s.nextTickAt = nil, nil, never, 0
	s.origin, s.now = s.origin.Add(time.Duration(s.now)+after), 0
	var err error
	s.world, err = NewWorld(cfg, testCluster(), s.scheme)
	require.NoError(s.t, err)
	for late := true; late; { // the collector starts before the load
		s.now = s.now.Add(s.world.cfg.Tick)
		s.applyClockTick()
		require.Equal(s.t, market.OK, market.CodeOf(s.state.Apply(s.queue[0].op, s.verify)))
		s.queue, late = nil, false
		for _, q := range s.world.Due(s.Clock) {
			if err := q.Answer(s.state.Apply(q.Op, s.verify)); err != nil {
				require.ErrorAs(s.t, err, new(*market.Behind))
				late = true
				s.catchUpTicks++
			}
		}
	}
	s.origin, s.now = s.origin.Add(time.Duration(s.now)), 0
	for _, q := range s.world.Questions() {
		require.NoError(s.t, q.Answer(s.state.Apply(q.Op, s.verify)))
	}
}

// Each workload runs three times on one ledger: from genesis, immediately afterwards, and much later. The ledger
// accepts the transactions of the later runs, as long as work remains.
func TestLoadsResumeOnAUsedLedger(t *testing.T) {
	testenv.Slow(t)
	for _, id := range testenv.Sample([]string{"market", "w1", "w2", "w2d", "w3", "w3b", "w4u", "w5", "w5x", "w6", "w7", "w8", "w9", "whole city"}, 2) {
		t.Run(id, func(t *testing.T) {
			cfg := singleFamilyConfig(id)
			if id == "market" {
				cfg = marketConfig()
			}
			lasts := 4 * time.Second
			if cfg.hasTier2() {
				lasts = 1500 * time.Millisecond
			}
			s, g := runClosedLoop(t, cfg, 16, lasts)
			first := g.Stats()
			for i, after := range []time.Duration{time.Millisecond, 10 * time.Minute} {
				s.restartClients(cfg, after)
				l, err := load.NewClosed(load.ClosedConfig{Config: s.loadConfig(&g)})
				require.NoError(t, err)
				s.load = l
				s.runLoad(16, lasts)
				logStats(t, g)
				st := g.Stats()
				switch {
				case id == "w5x" || id == "w4u" && i == 1:
					// The earlier run used up all channels or epochs, so nothing is left to send.
					require.Zero(t, st.Sent)
					continue
				case id == "w3b": // a bid may be outbid on its way
					require.Less(t, st.Rejected*4, st.Sent)
				default:
					require.Less(t, st.Rejected*100, st.Sent)
				}
				require.Greater(t, st.Sent*2, first.Sent)
			}
			require.NoError(t, market.Check(s.state))
		})
	}
}

// After a long pause, the ledger has a backlog of a thousand epoch ends per service. A new run must wait until the
// ledger has processed this backlog.
func TestLoadWaitsForTheLedger(t *testing.T) {
	cfg := marketConfig()
	cfg.Tick, cfg.Epochs = 100*time.Millisecond, 2000
	s, _ := runClosedLoop(t, cfg, 16, 2*time.Second)
	s.restartClients(cfg, 1000*time.Second)
	require.Greater(t, s.catchUpTicks, 10)
	var g *Generator
	l, err := load.NewClosed(load.ClosedConfig{Config: s.loadConfig(&g)})
	require.NoError(t, err)
	s.load = l
	s.runLoad(16, 4*time.Second)
	logStats(t, g)
	require.Less(t, g.Stats().Rejected*100, g.Stats().Sent)
	require.Greater(t, g.Stats().Judged, uint64(100))
}
