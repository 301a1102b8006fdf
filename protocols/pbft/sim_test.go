// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/test/cluster"
)

const hopDelay = cluster.Hop

// simCluster is a simulated PBFT cluster for tests.
type simCluster struct {
	*cluster.World
	orderers map[protocols.NodeID]*Orderer
	replicas map[protocols.NodeID]*smr.Replica
}

type clusterSetup struct {
	n, f, clients int
	opsPerClient  int // operations that each client invokes
	seed          uint64
	options       map[string]int64
	config        func(*netsim.Config)
	adversaries   map[protocols.NodeID]protocols.Adversary
	bug           func(*Orderer) zoo.Rule
	topology      *topology.Topology
	readers       protocols.Group
	backupClients protocols.Group
	// clientPlan, if set, schedules each client's operations, overriding the fields clients and opsPerClient.
	clientPlan     []cluster.Shift
	inheritedState func() (protocols.State, protocols.Digest, error)
}

func newSimCluster(t testing.TB, s clusterSetup) *simCluster {
	t.Helper()
	w := &simCluster{orderers: make(map[protocols.NodeID]*Orderer), replicas: make(map[protocols.NodeID]*smr.Replica)}
	w.World = cluster.New(t, cluster.Setup{
		Entry: Protocol(), N: s.n, F: s.f, Clients: s.clients, PerClient: s.opsPerClient, Seed: s.seed,
		Options: s.options, Topology: s.topology, Config: s.config, Liars: s.adversaries, Readers: s.readers,
		Keepers: s.backupClients, Plan: s.clientPlan, Inherited: s.inheritedState,
		Replica: func(c *protocols.Config) []protocols.Node {
			oc := Configure(c)
			o := NewOrderer(oc)
			x := smr.NewReplica(c, o, replicaOptions(c, oc))
			w.orderers[c.Self], w.replicas[c.Self] = o, x
			if s.bug != nil {
				return o.injectBug(x, s.bug)
			}
			return []protocols.Node{x}
		},
	})
	return w
}

// finish runs the simulation for at most d, and requires that all operations complete and no invariant is violated.
func (w *simCluster) finish(t testing.TB, d time.Duration) {
	t.Helper()
	if !w.Answered(t, d, w.Want()) {
		t.Log(w.describeState())
	}
	w.Finish(t, 0)
}

func (w *simCluster) describeState() string {
	s := ""
	for i := range len(w.orderers) {
		o := w.orderers[protocols.NodeID(i)]
		s += fmt.Sprintf("replica %d: view %d active %v h %d delivered %d learner %v pending %d; ", i, o.view, o.active, o.lowWatermark, o.deliveredSlot, o.learner != nil, o.normal.pending.Len())
	}
	return s
}

// The analytical cost of the common case: per batch n-1 PRE-PREPARE, (n-1)^2 PREPARE, n(n-1)
// COMMIT, per request n REPLY; five one-way delays.
func TestCommonCaseCountsAndDelays(t *testing.T) {
	for _, n := range []int{4, 7, 10, 31} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			const requests = 20
			f := protocols.MaxByzantine(n)
			w := newSimCluster(t, clusterSetup{n: n, f: f, clients: 1, opsPerClient: requests, options: map[string]int64{"pipeline": 1}})
			w.finish(t, time.Minute)
			stats := w.Sim.Stats()
			sent := func(name string) uint64 { return stats.Type(name).Sent }
			un, batches := uint64(n), uint64(requests)
			require.Equal(t, batches, sent("REQUEST"))
			require.Equal(t, batches*(un-1), sent("PRE-PREPARE"))
			require.Equal(t, batches*(un-1)*(un-1), sent("PREPARE"))
			require.Equal(t, batches*un*(un-1), sent("COMMIT"))
			require.Equal(t, batches*un, sent("REPLY"))
			for _, mt := range stats.Types {
				switch mt.Name {
				case "REQUEST", "PRE-PREPARE", "PREPARE", "COMMIT", "REPLY":
				default:
					require.Zero(t, mt.Sent, mt.Name)
				}
			}
			for _, s := range w.Samples {
				require.Equal(t, 5*hopDelay, s.Finished.Sub(s.Sent), "request, PRE-PREPARE, PREPARE, COMMIT, REPLY")
			}
			// Count the MAC operations per request, with batches of one. The primary verifies the client's MAC,
			// generates n-1 for the PRE-PREPARE and verifies n-1 PREPAREs. A backup verifies the PRE-PREPARE and the
			// client's MAC, generates n-1 for its PREPARE and verifies n-2. Both then generate and verify n-1 for
			// COMMIT, and generate one for the REPLY.
			for i := range n {
				ops := stats.Node(protocols.NodeID(i)).Ops
				macs := ops[protocols.OpMAC] + ops[protocols.OpMACVerify]
				want := 1 + (un - 1) + (un - 1) + 2*(un-1) + 1
				if i > 0 {
					want = 2 + (un - 1) + (un - 2) + 2*(un-1) + 1
				}
				require.Equal(t, want*batches, macs, "replica %d", i)
				require.Zero(t, ops[protocols.OpSign]+ops[protocols.OpVerify], "no signature in the common case")
			}
		})
	}
}
