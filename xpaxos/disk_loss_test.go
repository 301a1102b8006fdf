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

// A replica that lost its disk signs nothing in the view that it was active in, but that it has to
// end. In the next one it is as good as any other, and it leads the view after that. (That is beyond
// the model, in which who lost its log counts as Byzantine for ever.)
func TestLostDisk(t *testing.T) {
	var said []string
	w := play(t, setup{
		Clients: 2, PerClient: 500, Options: frequent(8),
		Taps: actors{0: liar{acts: []act{{20*hop + hop/2, func(_ protocols.Env, x protocols.Node) { x.(*Replica).sendVotes(1, new(Status)) }}}}, 1: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if env.Now() < protocols.Time(20*hop) {
				return m
			}
			switch m := m.(type) {
			case *Suspect:
				said = append(said, fmt.Sprint("SUSPECT ", m.View))
			case *ViewChange:
				said = append(said, fmt.Sprint("VIEW-CHANGE ", m.View, " ", m.Forgot))
			case *Commit, *PreCheck, *Checkpoint, *Signed:
				said = append(said, fmt.Sprintf("%T", m))
			}
			return m
		})},
	}, netsim.Fault{Kind: netsim.FaultCrash, At: protocols.Time(10 * hop), For: 10 * hop, Nodes: nodes{1}, Wipe: true})
	w.Run(t, 1500*hop)
	require.Equal(t, []string{"SUSPECT 0"}, slices.Compact(said))
	require.Contains(t, w.begun, uint64(1))
	require.Equal(t, lost{from: 2}, w.replica(1).lost)
	require.NoError(t, w.Sim.Inject(crashNow(w, 0)))
	w.World.Finish(t, time.Minute)
	require.Contains(t, w.begun, uint64(2))
	require.True(t, w.replica(1).leads())
}

// crashNow stops replicas for good.
func crashNow(w *world, who ...protocols.NodeID) netsim.Fault {
	return crash(time.Duration(w.Sim.Now()), 0, who...)
}

// wipe has a replica come back with a new disk after a while.
func (w *world) wipe(t testing.TB, who protocols.NodeID, length time.Duration) {
	t.Helper()
	require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultCrash, At: w.Sim.Now(), For: length, Nodes: nodes{who}, Wipe: true}))
	w.Run(t, length+hop/2)
}

// whole waits until a replica is a full member again.
func (w *world) whole(t testing.TB, who protocols.NodeID) {
	t.Helper()
	for range 200 {
		if !w.replica(who).lost.partly() {
			return
		}
		w.Run(t, 50*time.Millisecond)
	}
	w.dump(t)
	require.Fail(t, "no member", "s%d, %s: %+v", who, time.Duration(w.Sim.Now()), w.replica(who).lost)
}

// subsets of size k of some replicas.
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

// A replica with a new disk is a full member again without any load, whatever it was in its view: then t
// others may crash for good, whichever they are. It may be killed before it is one. Only active replicas know what
// was committed: nobody gets it by lazy replication.
func TestReplacedDisk(t *testing.T) {
	const late = 20 * time.Second
	for f := 1; f <= 2; f++ {
		all, taps := protocols.Replicas(2*f+1), actors{}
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
				for ops := range 3 { // none, below a checkpoint, above one
					w := play(t, setup{F: f, Taps: taps, Options: map[string]int64{"detect": int64(i+ops) % 2, "batch_max": 1}, Plan: []shift{{Ops: 3 * ops}, {Begin: late, Ops: 20}}})
					w.Run(t, time.Second)
					w.wipe(t, who, 100*hop)
					if i%2 == 0 {
						w.Run(t, 3*hop/2)
						require.NoError(t, w.Sim.Inject(netsim.Fault{Kind: netsim.FaultCrash, At: w.Sim.Now(), For: 100 * hop, Nodes: nodes{who}}))
						w.Run(t, 200*hop)
					}
					w.whole(t, who)
					require.NoError(t, w.Sim.Inject(crashNow(w, down...)))
					require.Less(t, w.Sim.Now(), protocols.Time(late))
					w.World.Finish(t, 5*time.Minute)
				}
			}
		}
	}
}

// Disks may be lost one after the other, until none is the first one, at any time and while messages are
// late and others restart. What clients were told stays.
func TestDisksLostInTurn(t *testing.T) {
	for seed := range testenv.Size[uint64](2, 25) {
		r := rand.New(rand.NewPCG(seed, 27))
		f := 1 + r.IntN(2)
		all := protocols.Replicas(2*f + 1)
		w := play(t, setup{
			F: f, Seed: seed, Clients: 2, PerClient: 1 << 20,
			Options: map[string]int64{"checkpoint": 1 << r.IntN(6), "detect": int64(r.IntN(2)), "batch_max": 4, "snapshot_every": 50},
		})
		for range 6 * f {
			w.Run(t, time.Duration(1+r.Int64N(int64(500*hop))))
			for range r.IntN(3) {
				x := slow(time.Duration(1+r.Int64N(int64(3*delta))), nodes{all[r.IntN(len(all))]}, nil)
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
			w.whole(t, who)
		}
		before := len(w.Samples)
		require.NoError(t, w.Sim.Inject(crashNow(w, subsets(nodes(all), f)[r.IntN(3)]...)))
		if !w.Answered(t, 5*time.Minute, before+100) {
			w.dump(t)
			require.Fail(t, "nobody is served", "seed %d", seed)
		}
		require.Empty(t, w.Sim.Finish(), "seed %d", seed)
	}
}
