// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// Of three clocks, the first always reports the earliest time that the ledger accepts.
func TestCollectorAvoidsLaggingClock(t *testing.T) {
	for _, running := range []int{3, 2} {
		net, ledger := newNet(t, 1), &fakeLedger{t: t} // the lower median of two readings is their minimum
		cfg := CollectorConfig{Ledger: ledger.asLedger(), Quorum: 2, Weak: 2, Period: time.Second, MaxSpread: time.Second}
		for i := range 3 {
			clock := ClockConfig{Seed: seedOf(i), Scheme: scheme{}, Ledger: cfg.Ledger, Collectors: protocols.Group{collectorID}}
			if i == 0 {
				clock.Source = func() uint64 { return 0 }
			}
			cfg.Agents, cfg.Keys = append(cfg.Agents, protocols.FirstAgent+protocols.NodeID(i)), append(cfg.Keys, seedOf(i))
			if h := net.add(cfg.Agents[i], 0, func() protocols.Node { return NewClock(clock) }); i < running {
				h.start(protocols.Fresh)
			}
		}
		net.add(collectorID, 0, func() protocols.Node {
			return NewCollector(cfg, &client{ledger: ledger, net: net})
		}).start(protocols.Fresh)
		net.runUntil(time.Minute)

		require.Greater(t, ledger.tick, uint64(55), "the collector waits one retry at most")
		for i, at := range ledger.tickTimes {
			if running == 3 {
				require.InDelta(t, at.Sub(ledger.tickTimes[0]).Milliseconds(), ledger.history[i], 1100)
			}
		}
	}
}
