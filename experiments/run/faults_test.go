// SPDX-License-Identifier: Apache-2.0

package run

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// A marketplace's clock agents are co-located with the replicas, and ledger time needs a quorum of them. A clock stops
// answering if its replica is down, partitioned or controlled by the adversary.
func TestFaultsReachTheClocks(t *testing.T) {
	readings := func(more string) (sent, ofOne uint64) {
		simulate(t, "{protocol: pbft, clients: 4, seed: 7, window: {warmup: 0s, measure: 300ms, cooldown: 0s}, checks: {liveness_bound: 1ms}, beyond_f: true, workload: {app: market, kind: closed, think: 50ms}, "+more+"}", Options{Inspect: func(s *netsim.Sim) {
			for _, n := range s.Stats().Nodes {
				if n.ID >= protocols.FirstAgent {
					for _, class := range n.Sent {
						sent += class.Messages
						if n.ID == protocols.FirstAgent+3 {
							ofOne += class.Messages
						}
					}
				}
			}
		}})
		return sent, ofOne
	}
	faultFree, one := readings("cores: 0")
	require.Greater(t, one, uint64(0))
	for _, fault := range []string{
		"{kind: crash, at: 0s, nodes: [3]}",
		"{kind: isolate, at: 0s, nodes: [3]}",
		"{kind: pause, at: 0s, for: 10s, nodes: [3]}",
	} {
		sent, of3 := readings("faults: [" + fault + "]")
		require.Zero(t, of3, "%s", fault)
		require.Greater(t, sent, faultFree/2, "%s: the other clocks continue", fault)
	}
	_, of3 := readings("adversaries: [{nodes: [3], attack: silent}]")
	require.Zero(t, of3)
}

// An event-triggered fault on "primary" hits the replica that is primary when the event occurs.
func TestTriggeredFaultHitsCurrentPrimary(t *testing.T) {
	out := simulate(t, `
protocol: pbft
clients: 4
duration: 3s
workload: {app: kv, kind: open, rate: 100/s}
options: {view_change_timeout: 200ms, client_timeout: 200ms}
faults:
  - {kind: isolate, at: 500ms, for: 2s, nodes: [0]}
  - {kind: crash, at: 100ms, for: 500ms, nodes: [primary], on: {event: new-view, count: 3}}
`, Options{Inspect: func(s *netsim.Sim) {
		var struck []protocols.NodeID
		for _, r := range s.Recent(netsim.RingRecords, func(r *netsim.Record) bool { return r.Kind == netsim.RecordFault }) {
			struck = append(struck, r.Node)
		}
		require.Equal(t, []protocols.NodeID{0, 1, 1, 0}, struck, "replica 1 leads after replica 0, and is crashed and recovered")
	}})
	require.Equal(t, result.Pass, out.Result.Safety.Agreement)
	require.GreaterOrEqual(t, out.Result.ViewChanges, int64(2))
}

// Sim refuses to measure a scenario with failpoints, even if the catalog allows them.
func TestSimRejectsFailpoints(t *testing.T) {
	c := Catalog()
	c.Explores = true
	s, err := scenario.Parse("test.yaml", []byte("{protocol: pbft, duration: 10ms, points: [pbft/split-batch]}"))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(c))
	_, err = Sim(t.Context(), c, s, Options{})
	require.ErrorContains(t, err, "enables failpoints (pbft/split-batch)")
}
