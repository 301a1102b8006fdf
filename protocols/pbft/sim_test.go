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

const hop = cluster.Hop

// world is a simulated PBFT cluster for tests.
type world struct {
	*cluster.World
	orderers map[protocols.NodeID]*Orderer
	replicas map[protocols.NodeID]*smr.Replica
}

type setup struct {
	n, f, clients int
	perClient     int // operations that each client invokes
	seed          uint64
	options       map[string]int64
	config        func(*netsim.Config)
	adversaries   map[protocols.NodeID]protocols.Adversary
	bug           func(*Orderer) zoo.Rule
	top           *topology.Topology
	readers       protocols.Group
	keepers       protocols.Group
	plan          []cluster.Shift // replaces clients and perClient
	inherited     func() (protocols.State, protocols.Digest, error)
}

func newWorld(t testing.TB, s setup) *world {
	t.Helper()
	w := &world{orderers: make(map[protocols.NodeID]*Orderer), replicas: make(map[protocols.NodeID]*smr.Replica)}
	w.World = cluster.New(t, cluster.Setup{
		Entry: Protocol(), N: s.n, F: s.f, Clients: s.clients, PerClient: s.perClient, Seed: s.seed,
		Options: s.options, Topology: s.top, Config: s.config, Liars: s.adversaries, Readers: s.readers,
		Keepers: s.keepers, Plan: s.plan, Inherited: s.inherited,
		Replica: func(c *protocols.Config) []protocols.Node {
			oc := Configure(c)
			o := NewOrderer(oc)
			x := smr.NewReplica(c, o, replicaOptions(c, oc))
			w.orderers[c.Self], w.replicas[c.Self] = o, x
			if s.bug != nil {
				return o.breaking(x, s.bug)
			}
			return []protocols.Node{x}
		},
	})
	return w
}

// finish runs on until all operations are answered, at most for d, and requires that they
// are and that no invariant was broken.
func (w *world) finish(t testing.TB, d time.Duration) {
	t.Helper()
	if !w.Answered(t, d, w.Want()) {
		t.Log(w.state())
	}
	w.Finish(t, 0)
}

func (w *world) state() string {
	s := ""
	for i := range len(w.orderers) {
		o := w.orderers[protocols.NodeID(i)]
		s += fmt.Sprintf("replica %d: view %d active %v h %d delivered %d learner %v pending %d; ", i, o.view, o.active, o.h, o.delivered, o.learner != nil, o.pending.Len())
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
			w := newWorld(t, setup{n: n, f: f, clients: 1, perClient: requests, options: map[string]int64{"pipeline": 1}})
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
				require.Equal(t, 5*hop, s.Finished.Sub(s.Sent), "request, PRE-PREPARE, PREPARE, COMMIT, REPLY")
			}
			// MAC operations per request, batches of one. The primary checks the client's
			// MAC, makes n-1 for the PRE-PREPARE, checks n-1 PREPAREs, makes and checks
			// n-1 COMMITs, makes one for the REPLY. A backup checks the PRE-PREPARE and
			// the client's MAC in it, makes n-1 PREPAREs and checks n-2, then as above.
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
