// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// Replicas lose their disks in sequence and crash again while recovering. They resume voting in an idle cluster,
// whichever replica is the primary. Afterwards the cluster tolerates f permanent crashes.
func TestLearnersRejoinIdleCluster(t *testing.T) {
	for seed := range testenv.Size[uint64](2, 20) {
		r := rand.New(rand.NewPCG(seed, 11))
		f := 1 + r.IntN(2)
		n := 3*f + 1
		w := newSimCluster(t, clusterSetup{n: n, f: f, clients: 1, opsPerClient: 1 << 20, seed: seed, options: map[string]int64{"checkpoint": 1 << r.IntN(8), "view_change_timeout_max": int64(time.Second)}, config: func(c *netsim.Config) {
			// The client is partitioned until all replicas have recovered.
			c.Faults = append(c.Faults, netsim.Fault{Kind: netsim.FaultPartition, At: protocols.Time(100 * hopDelay), For: 100 * time.Second, Nodes: []protocols.NodeID{protocols.FirstClient}})
		}})
		w.Run(t, time.Second)
		for range 2 * f {
			victim := protocols.NodeID(r.IntN(n))
			for _, wipe := range []bool{true, false} {
				require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultCrash, At: w.Sim.Now(), For: 100 * hopDelay, Nodes: []protocols.NodeID{victim}, Wipe: wipe}))
				w.Run(t, time.Duration(200+r.IntN(500))*hopDelay)
			}
			for i := 0; w.orderers[victim].learner != nil && i < 15; i++ {
				w.Run(t, time.Second)
			}
			require.Nil(t, w.orderers[victim].learner, "seed %d: replica %d, %s", seed, victim, w.describeState())
		}
		require.Less(t, w.Sim.Now(), protocols.Time(100*time.Second))
		for i := range f {
			require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultCrash, At: w.Sim.Now(), Nodes: []protocols.NodeID{protocols.NodeID((int(seed) + i) % n)}}))
		}
		before := len(w.Samples)
		require.True(t, w.Answered(t, 3*time.Minute, before+100), "seed %d: %s", seed, w.describeState())
		require.Empty(t, w.Sim.Finish())
	}
}
