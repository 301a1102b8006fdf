// SPDX-License-Identifier: Apache-2.0

package snapshots

import (
	"cmp"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/internal/contract/view"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
	"github.com/edgebft/edgebft/workloads/micro"
)

var coreProtocols = []string{"chain", "quorum", "rbft", "xpaxos"}

// padding makes up nearly all of a simulated snapshot. Writing it takes snapshotTime of simulated CPU time.
var padding = make([]byte, 2<<20)

const snapshotTime = 400 * time.Millisecond

// paddedApp has a large state. Unless blocking is set, it provides a view of the state that can be written in the
// background.
type paddedApp struct {
	protocols.Application
	blocking bool
}

func (a paddedApp) Snapshot(w io.Writer) error {
	if a.blocking {
		w = struct{ io.Writer }{w}
	}
	if err := view.Write(w, int64(len(padding)), view.Bytes(padding)); err != nil {
		return err
	}
	return a.Application.Snapshot(w)
}

func (a paddedApp) Restore(r io.Reader) error {
	if _, err := io.CopyN(io.Discard, r, int64(len(padding))); err != nil {
		return err
	}
	return a.Application.Restore(r)
}

// slowSnapshotProfile returns a profile in which only snapshots take time.
func slowSnapshotProfile(cores int) *profile.Profile {
	p := &profile.Profile{Cores: cores, ScalePermille: 1000}
	p.Ops[protocols.OpSnapshot] = profile.Cost{B: 1000 * int64(snapshotTime) / int64(len(padding))}
	return p
}

type setup struct {
	cores, requests                 int
	blockingSnapshots, wireEncoding bool
}

func forEachProtocol(t *testing.T, test func(*testing.T, func(setup) (*cluster.World, *cluster.Events))) {
	for _, name := range append([]string{"pbft", "jolteon", "etcd-raft"}, coreProtocols...) {
		entry, err := catalog.Protocols().Lookup(name)
		require.NoError(t, err)
		t.Run(name, func(t *testing.T) {
			if name != "chain" {
				testenv.Campaign(t)
			}
			test(t, func(s setup) (*cluster.World, *cluster.Events) {
				events := new(cluster.Events)
				return cluster.New(t, cluster.Setup{
					Entry: *entry, Clients: 1, PerClient: s.requests,
					Options: map[string]int64{"checkpoint": 8, "snapshot_every": 64},
					App: func() protocols.Application {
						return paddedApp{micro.New(micro.Config{ReplyBytes: 8}), s.blockingSnapshots}
					},
					Config: func(c *netsim.Config) {
						c.Profile, c.Wire, c.Observers = slowSnapshotProfile(s.cores), s.wireEncoding, append(c.Observers, events)
					},
				}), events
			})
		})
	}
}

func TestSnapshotsCostCPUButDelayNoRequest(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, start func(setup) (*cluster.World, *cluster.Events)) {
		for _, s := range []setup{{cores: 4, requests: 800}, {cores: 1, requests: 800}, {cores: 4, requests: 200, blockingSnapshots: true}} {
			w, _ := start(s)
			w.Finish(t, time.Minute)
			var slowest time.Duration
			for _, x := range w.Samples[1:] { // the first request may wait for an election
				slowest = max(slowest, x.Finished.Sub(x.Sent))
			}
			require.Equal(t, s.blockingSnapshots, slowest > snapshotTime/4, "%+v: the slowest request takes %v", s, slowest)
			stats := w.Sim.Stats().Nodes[0]
			logged := stats.LogBytes / uint64(len(padding))
			require.Positive(t, logged, "%+v", s)
			require.GreaterOrEqual(t, time.Duration(stats.CPU), time.Duration(logged-1)*snapshotTime+snapshotTime/2, "%+v", s)
		}
	})
}

// The checkers fail the run if a restart loses or changes an acknowledged request.
func TestAllReplicasCrashDuringSnapshots(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, start func(setup) (*cluster.World, *cluster.Events)) {
		for seed := range uint64(2) {
			w, events := start(setup{cores: 4, requests: 1600, wireEncoding: seed == 1})
			rng, all := rand.New(rand.NewPCG(seed, 0)), protocols.Replicas(w.N)
			for next := 100; next < 1500; next += 100 + rng.IntN(400) {
				require.True(t, w.Answered(t, time.Minute, next))
				require.NoError(t, w.Sim.Crash(all...))
				w.Run(t, time.Millisecond)
				require.NoError(t, w.Sim.Recover(true, all...))
			}
			w.Finish(t, time.Minute)
			require.True(t, slices.ContainsFunc(*events, func(e cluster.Event) bool {
				return e.Kind == protocols.EventTransfer && e.Index > 64
			}), "a replica restarts from a snapshot")
		}
	})
}

func TestReplicaWithLostDiskWaitsForASnapshotUnderLoad(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, start func(setup) (*cluster.World, *cluster.Events)) {
		w, events := start(setup{cores: 4, requests: 4000})
		require.True(t, w.Answered(t, time.Minute, 1000))
		last := protocols.NodeID(w.N - 1)
		require.NoError(t, w.Sim.Crash(last))
		w.Run(t, time.Millisecond)
		require.NoError(t, w.Sim.Recover(false, last))
		w.Finish(t, 5*time.Minute)
		require.True(t, slices.ContainsFunc(*events, func(e cluster.Event) bool {
			return e.Node == last && e.Kind == protocols.EventExecuted && e.Index == 3900
		}), "the replica executes requests again before the load ends")
	})
}

// A replica executes a long backlog in several parts. If a part ended inside a batch, the replica's history would
// differ from that of its peers.
func TestRejoinedReplicaHasTheSameBatchBoundaries(t *testing.T) {
	testenv.Campaign(t)
	entry, err := catalog.Protocols().Lookup("chain")
	require.NoError(t, err)
	marks, last := make(map[[2]uint64]abstract.Mark), make(map[protocols.NodeID]uint64)
	compare := cluster.Hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		if c, ok := m.(*abstract.Checkpoint); ok {
			at := [2]uint64{c.Instance, c.Mark.Position}
			marks[at], last[env.Self()] = cmp.Or(marks[at], c.Mark), c.Mark.Position
			require.Equal(t, marks[at], c.Mark)
		}
		return m
	})
	w := cluster.New(t, cluster.Setup{
		Entry: *entry, Clients: 60, PerClient: 500, Options: map[string]int64{"block": 1, "pbft_pipeline": 1},
		App:    func() protocols.Application { return paddedApp{Application: micro.New(micro.Config{ReplyBytes: 8})} },
		Config: func(c *netsim.Config) { c.Profile = slowSnapshotProfile(4) },
		Taps:   map[protocols.NodeID]protocols.Adversary{0: compare, 3: compare},
	})
	require.True(t, w.Answered(t, time.Minute, 1000))
	require.NoError(t, w.Sim.Crash(3))
	require.True(t, w.Answered(t, time.Minute, 7000))
	require.NoError(t, w.Sim.Recover(false, 3))
	w.Finish(t, time.Minute)
	require.Equal(t, last[0], last[3])
}
