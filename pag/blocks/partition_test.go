// SPDX-License-Identifier: Apache-2.0

package blocks

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// Edge nodes whose links are broken for a while are members again afterwards, be it one of them or all.
func TestEdgesThatWereCutOff(t *testing.T) {
	const edges, total = 12, 200
	for name, struck := range map[string]int{"one": 1, "all": edges} {
		t.Run(name, func(t *testing.T) {
			s := setup{Setup: cluster.Setup{Clients: 4, PerClient: total / 4, OpBytes: 100}, edges: edges, block: 50}
			s.Config = func(cfg *netsim.Config) {
				for i := range protocols.NodeID(struck) {
					cfg.Faults = append(cfg.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(900 * time.Millisecond), For: 2 * time.Second, Nodes: []protocols.NodeID{firstEdge + i}})
				}
			}
			w := newWorld(t, s)
			require.True(t, w.Answered(t, time.Minute, total))
			w.Run(t, 20*time.Second)
			epochs := w.validators[0].Epochs()
			last := epochs[len(epochs)-1]
			require.NotZero(t, last.Number)
			require.Len(t, last.Members, edges)
			for _, e := range w.edges {
				require.False(t, e.gossip.Away())
				require.Equal(t, last.Number, e.gossip.Epoch().Number)
				if struck < edges { // who was there has them
					require.GreaterOrEqual(t, e.machine.Certificate().Applied, uint64(total))
				}
			}
		})
	}
}
