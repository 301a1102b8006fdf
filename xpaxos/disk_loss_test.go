// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// In the view in which it lost its disk, an active replica signs only a SUSPECT. It recovers in the next view, where
// it only reports its log, and is the primary of the view after that. This goes beyond the XFT model, in which it would
// count as Byzantine forever.
func TestReplicaRejoinsAfterDiskLoss(t *testing.T) {
	var signed []string
	w := newTestCluster(t, setup{
		Clients: 2, PerClient: 500, Options: checkpointEvery(8),
		Taps: adversaries{0: scriptedAdversary{actions: []action{{20*hop + hop/2, func(_ protocols.Env, x protocols.Node) { x.(*Replica).retransmitVotes(1, new(Status)) }}}}, 1: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if env.Now() < protocols.Time(20*hop) {
				return m
			}
			switch m := m.(type) {
			case *Suspect:
				signed = append(signed, fmt.Sprint("SUSPECT ", m.View))
			case *ViewChange:
				signed = append(signed, fmt.Sprint("VIEW-CHANGE ", m.View, " ", m.Forgot))
			case *Commit, *PreCheck, *Checkpoint, *Signed:
				signed = append(signed, fmt.Sprintf("%T", m))
			}
			return m
		})},
	}, netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(10 * hop), For: 10 * hop, Nodes: nodes{1}, Wipe: true})
	w.Run(t, 1500*hop)
	require.Equal(t, []string{"SUSPECT 0", "VIEW-CHANGE 1 true"}, slices.Compact(signed))
	require.Contains(t, w.viewStartedAt, uint64(1))
	require.Equal(t, diskLoss{firstSafeView: 2}, w.replica(1).diskLoss)
	require.NoError(t, w.Sim.Inject(crashNow(w, 0)))
	w.World.Finish(t, time.Minute)
	require.Contains(t, w.viewStartedAt, uint64(2))
	require.True(t, w.replica(1).isPrimary())
}

// crashNow returns a fault that crashes replicas immediately and permanently.
func crashNow(w *testCluster, who ...protocols.NodeID) netsim.Fault {
	return crash(time.Duration(w.Sim.Now()), 0, who...)
}

// wipe crashes a replica and restarts it with an empty disk after the given time.
func (w *testCluster) wipe(t testing.TB, who protocols.NodeID, length time.Duration) {
	t.Helper()
	require.NoError(t, w.Sim.Inject(netsim.Fault{
		Kind: netsim.FaultCrash, At: w.Sim.Now(), For: length, Nodes: nodes{who}, Wipe: true,
	}))
	w.Run(t, length+hop/2)
}

// awaitRecovery runs until a replica has recovered from disk loss.
func (w *testCluster) awaitRecovery(t testing.TB, who protocols.NodeID) {
	t.Helper()
	for range 200 {
		if !w.replica(who).diskLoss.recovering() {
			return
		}
		w.Run(t, 50*time.Millisecond)
	}
	w.dump(t)
	require.Fail(t, "recovery did not complete", "s%d, %s: %+v",
		who, time.Duration(w.Sim.Now()), w.replica(who).diskLoss)
}

// subsets returns all subsets of size k.
func subsets(of nodes, k int) (out []nodes) {
	if k == 0 {
		return []nodes{nil}
	}
	for i := range of {
		for _, rest := range subsets(of[i+1:], k-1) {
			out = append(out, append(nodes{of[i]}, rest...))
		}
	}
	return out
}

// A replica in any role recovers from disk loss without client load, even if it is killed during recovery. Afterwards
// any t other replicas may crash permanently. Lazy replication is blocked, so only active replicas hold the commits.
func TestDiskRecoveryNeedsNoLoad(t *testing.T) {
	const late = 20 * time.Second
	for f := 1; f <= 2; f++ {
		all, taps := protocols.Replicas(2*f+1), adversaries{}
		for _, r := range all {
			taps[r] = hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if m.Tag() == TagLazy {
					return nil
				}
				return m
			})
		}
		for _, who := range all {
			for i, down := range subsets(nodes(all.Without(who)), f) {
				for ops := range 3 { // no requests, less than a checkpoint interval, and more
					w := newTestCluster(t, setup{
						F: f, Taps: taps, Options: map[string]int64{"detect": int64(i+ops) % 2, "batch_max": 1},
						Plan: []clientPlan{{Ops: 3 * ops}, {Begin: late, Ops: 20}},
					})
					w.Run(t, time.Second)
					w.wipe(t, who, 100*hop)
					if i%2 == 0 {
						w.Run(t, 3*hop/2)
						require.NoError(t, w.Sim.Inject(netsim.Fault{
							Kind: netsim.FaultCrash, At: w.Sim.Now(), For: 100 * hop, Nodes: nodes{who},
						}))
						w.Run(t, 200*hop)
					}
					w.awaitRecovery(t, who)
					require.NoError(t, w.Sim.Inject(crashNow(w, down...)))
					require.Less(t, w.Sim.Now(), protocols.Time(late))
					w.World.Finish(t, 5*time.Minute)
				}
			}
		}
	}
}

// Replicas lose their disks in sequence, possibly until no original disk is left, while messages are delayed and other
// replicas restart. No acknowledged request is lost.
func TestRollingDiskLossLosesNoRequest(t *testing.T) {
	for seed := range testenv.Size[uint64](2, 25) {
		r := rand.New(rand.NewPCG(seed, 27))
		f := 1 + r.IntN(2)
		all := protocols.Replicas(2*f + 1)
		w := newTestCluster(t, setup{
			F: f, Seed: seed, Clients: 2, PerClient: 1 << 20,
			Options: map[string]int64{"checkpoint": 1 << r.IntN(6), "detect": int64(r.IntN(2)), "batch_max": 4, "snapshot_every": 50},
		})
		for range 6 * f {
			w.Run(t, time.Duration(1+r.Int64N(int64(500*hop))))
			for range r.IntN(3) {
				x := delayLinks(time.Duration(1+r.Int64N(int64(3*delta))), nodes{all[r.IntN(len(all))]}, nil)
				x.At, x.For = w.Sim.Now(), time.Duration(1+r.Int64N(int64(time.Second)))
				require.NoError(t, w.Sim.Inject(x))
			}
			if r.IntN(2) == 0 {
				x := crashNow(w, all[r.IntN(len(all))])
				x.For = time.Duration(1 + r.Int64N(int64(time.Second)))
				require.NoError(t, w.Sim.Inject(x))
				w.Run(t, time.Duration(r.Int64N(int64(2*x.For))))
			}
			who := all[r.IntN(len(all))]
			w.wipe(t, who, time.Duration(1+r.Int64N(int64(time.Second))))
			w.awaitRecovery(t, who)
		}
		before := len(w.Samples)
		require.NoError(t, w.Sim.Inject(crashNow(w, subsets(nodes(all), f)[r.IntN(3)]...)))
		if !w.Answered(t, 5*time.Minute, before+100) {
			w.dump(t)
			require.Fail(t, "the cluster makes no progress", "seed %d", seed)
		}
		require.Empty(t, w.Sim.Finish(), "seed %d", seed)
	}
}
