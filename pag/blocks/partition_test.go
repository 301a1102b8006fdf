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

// Edge nodes rejoin after a temporary partition of one or all of them.
func TestPartitionedEdgesRejoin(t *testing.T) {
	const edges, total = 12, 200
	for name, isolated := range map[string]int{"one": 1, "all": edges} {
		t.Run(name, func(t *testing.T) {
			s := setup{Setup: cluster.Setup{Clients: 4, PerClient: total / 4, OpBytes: 100}, edges: edges, blockSize: 50}
			s.Config = func(cfg *netsim.Config) {
				for i := range protocols.NodeID(isolated) {
					cfg.Faults = append(cfg.Faults,
						netsim.Fault{
							Kind: netsim.FaultPartition, At: protocols.Time(900 * time.Millisecond),
							For: 2 * time.Second, Nodes: []protocols.NodeID{firstEdge + i},
						})
				}
			}
			w := newSimulation(t, s)
			require.True(t, w.Answered(t, time.Minute, total))
			w.Run(t, 20*time.Second)
			epochs := w.validators[0].Epochs()
			last := epochs[len(epochs)-1]
			require.NotZero(t, last.Number)
			require.Len(t, last.Members, edges)
			for _, e := range w.edges {
				require.False(t, e.gossip.Away())
				require.Equal(t, last.Number, e.gossip.Epoch().Number)
				if isolated < edges { // the connected edge nodes can supply the missed blocks
					require.GreaterOrEqual(t, e.machine.Certificate().Applied, uint64(total))
				}
			}
		})
	}
}
