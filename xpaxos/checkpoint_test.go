// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/protocols"
)

// Checkpoints, and what replicas that restart or were away go on from.

// frequent makes checkpoints every so many slots, with one request each.
func frequent(slots int64) map[string]int64 {
	return map[string]int64{"checkpoint": slots, "batch_max": 1}
}

// Logs are dropped when all active replicas have signed a state, and not before.
func TestLogsGoWithAProof(t *testing.T) {
	for f := 1; f <= 3; f++ {
		held := true
		w := play(t, setup{F: f, Clients: 1, PerClient: 12, Options: frequent(8), Taps: actors{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if held && (m.Tag() == TagCheckpoint || m.Tag() == TagLazyCheckpoint) {
				return nil
			}
			return m
		})}})
		w.finish(t, time.Minute)
		w.Run(t, time.Second)
		for i := range protocols.NodeID(w.N) {
			if i != 1 {
				require.Zero(t, w.replica(i).base.Seq, "s%d knows %d signatures", i, f)
				require.Len(t, w.replica(i).log, 12)
			}
		}
		held = false
		w.Run(t, 10*time.Second) // passive replicas ask now and then
		for i := range protocols.NodeID(w.N) {
			x := w.replica(i)
			require.EqualValues(t, 8, x.base.Seq, "s%d", i)
			require.Equal(t, protocols.Replicas(f+1), protocols.Group(x.base.Signers))
			require.Len(t, x.log, 4)
			require.Len(t, x.bodies, 4)
		}
		require.Empty(t, w.views)
	}
}

// An active replica that has another state at a checkpoint ends the view. One that signs for
// another state keeps logs from being dropped, and the view ends when they are full.
func TestStatesThatDiffer(t *testing.T) {
	for why, tag := range map[string]protocols.Tag{"states differ at a checkpoint": TagPreCheck, "a request took too long": TagCheckpoint} {
		w := play(t, setup{Clients: 1, PerClient: 50, Options: frequent(8), Liars: actors{1: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *PreCheck:
				if tag == TagPreCheck {
					lie := *m
					lie.Digest[0] ^= 1
					return &lie
				}
			case *Checkpoint:
				lie := *m
				lie.Digest[0] ^= 1
				return resigned(env, &lie)
			case *LazyCheckpoint: // it has all signatures
				return nil
			}
			return m
		})}})
		w.finish(t, time.Minute)
		require.Equal(t, "replica 0, view 0: "+why, w.suspects[0])
		require.EqualValues(t, 1, w.replica(0).base.View, "there is none of view 0")
	}
}

// A proof has the signatures of all t+1 active replicas of its view and no others.
func TestProofsThatAreNone(t *testing.T) {
	signed := func(view uint64, who ...protocols.NodeID) *Proof {
		return &Proof{View: view, Seq: 8, Signers: who, Signatures: make([][]byte, len(who))}
	}
	g := groupsOf(2)
	require.True(t, new(Proof).valid(g))
	require.True(t, signed(0, 0, 1, 2).valid(g))
	require.True(t, signed(1, 0, 1, 3).valid(g))
	for why, p := range map[string]*Proof{
		"t signatures":              signed(0, 0, 1),
		"one is not active":         signed(0, 0, 1, 3),
		"one twice":                 signed(0, 0, 1, 1),
		"one more":                  signed(0, 0, 1, 2, 3),
		"that is another view's":    signed(1, 0, 1, 2),
		"none":                      signed(0),
		"genesis with another root": {Digest: protocols.Digest{1}},
	} {
		require.False(t, p.valid(g), why)
		m := &ViewChange{View: 2, Stable: *p}
		require.False(t, m.valid(g), why)
	}
	require.False(t, (&ViewChange{View: 1, Stable: *signed(1, 0, 1, 3)}).valid(g), "a view that has not begun")
}

// Proofs that a liar forges move nobody, in LAZYCHK or in VIEW-CHANGE.
func TestForgedProofs(t *testing.T) {
	var lies []*LazyCheckpoint
	forge := func(env protocols.Env, _ protocols.Node) {
		auth := env.Auth()
		own := auth.Sign(TagCheckpoint, checked(auth, 0, 64, protocols.Digest{1}))
		for _, who := range [][]protocols.NodeID{{0}, {0, 0}, {0, 1}, {0, 2}} {
			p := Proof{Seq: 64, Digest: protocols.Digest{1}, Signers: who, Signatures: slices.Repeat([][]byte{own}, len(who))}
			lies = append(lies, &LazyCheckpoint{Proof: p})
			env.Multicast(protocols.Replicas(3), lies[len(lies)-1])
		}
	}
	w := play(t, setup{
		Clients: 1, PerClient: 100, Options: frequent(32),
		Liars: actors{0: liar{
			hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if v, ok := m.(*ViewChange); ok && v.View == 1 {
					lie := *v
					lie.Log, lie.Stable = nil, lies[2].Proof
					return resigned(env, &lie)
				}
				return m
			},
			acts: []act{{50 * hop, forge}, {52 * hop, func(_ protocols.Env, x protocols.Node) { x.(*Replica).suspect("a lie", protocols.Nobody) }}},
		}},
	})
	w.Run(t, 52*hop+hop/2)
	for i := protocols.NodeID(1); i < 3; i++ {
		require.Zero(t, w.replica(i).target.Seq)
		require.Zero(t, w.replica(i).base.Seq)
	}
	w.Run(t, 3*hop)
	require.Nil(t, w.replica(2).change.set[0])
	w.finish(t, time.Minute)
	require.Zero(t, w.sent("FETCH-STATE"))
}

// The view changes right when logs were dropped, at one active replica first. Nothing that
// was answered is lost.
func TestViewChangeAfterGarbageCollection(t *testing.T) {
	for f := 1; f <= 2; f++ {
		for who := range protocols.NodeID(f + 1) {
			for nth := range uint64(3) {
				w := play(t, setup{F: f, Clients: 4, PerClient: 60, Options: frequent(8)}, netsim.Fault{
					Kind: netsim.FaultCrash, On: &netsim.Trigger{Event: protocols.EventCheckpoint, Node: who, Nth: nth + 1}, Nodes: nodes{who},
				})
				w.finish(t, time.Minute)
				require.NotEmpty(t, w.begun, "t=%d, s%d crashes at its checkpoint %d", f, who, nth+1)
			}
		}
	}
}

// A replica that was passive, and away, becomes active when the log that it lacks is gone:
// it begins with the state that the proof names. It also does if it crashes as soon as it has it.
func TestPassiveReplicaBecomesActive(t *testing.T) {
	for f := 1; f <= 2; f++ {
		for _, again := range []bool{false, true} {
			next := protocols.NodeID(f + 1)
			faults := []netsim.Fault{cut(10*hop, 190*hop, nodes{next}), crash(200*hop, 0, protocols.NodeID(f))}
			if again {
				faults = append(faults, netsim.Fault{
					Kind: netsim.FaultCrash, On: &netsim.Trigger{Event: protocols.EventNewView, Node: next, Nth: 1}, Nodes: nodes{next}, For: 10 * hop,
				})
			}
			// Where it asked as soon as it could, it would have the state before the view ends.
			options := frequent(8)
			options["resend"] = int64(10 * time.Second)
			w := play(t, setup{F: f, Clients: 1, PerClient: 200, Options: options}, faults...)
			w.Run(t, 300*hop)
			require.LessOrEqual(t, w.replica(next).executed, uint64(3))
			require.GreaterOrEqual(t, w.replica(0).base.Seq, uint64(40))
			w.finish(t, time.Minute)
			require.Contains(t, w.begun, uint64(1))
			require.NotZero(t, w.sent("STATE"))
			require.Equal(t, w.replica(0).exec.Executed(), w.replica(next).exec.Executed())
		}
	}
}

// sizes are those of everything in a replica that time could let grow.
func sizes(x *Replica) map[string]int {
	declared := 0
	for _, b := range x.Bounds(nil) {
		declared += int(b.Value)
	}
	return map[string]int{
		"log": len(x.log), "bodies": len(x.bodies), "chain": len(x.chain), "resent": len(x.resent.by), "order of resent": len(x.resent.order),
		"checks": len(x.checks), "flight": len(x.flight), "early": len(x.early), "future": len(x.future), "marks": len(x.marks),
		"tallies": len(x.tallies), "held": len(x.held), "origins": len(x.origins), "what is declared": declared,
	}
}

// A run ten times as long needs no more memory, with views that change all the time and a client
// that has to ask again, and no longer log.
func TestMemoryIsFlat(t *testing.T) {
	for _, detect := range testenv.Sample([]int64{0, 1}, 1) {
		whims := actors{}
		for id := range protocols.NodeID(3) {
			var acts []act
			for i := range 400 {
				acts = append(acts, act{time.Duration(3*i+int(id)+1) * 200 * hop, func(_ protocols.Env, x protocols.Node) {
					x.(*Replica).suspect("a whim", protocols.Nobody)
				}})
			}
			whims[id] = liar{acts: acts, hook: func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if r, ok := m.(*Reply); ok && r.Timestamp%64 == 0 {
					return nil
				}
				return m
			}}
		}
		options := map[string]int64{"checkpoint": 4, "batch_max": 2, "snapshot_every": 100, "detect": detect, "client_timeout": int64(30 * hop)}
		w := play(t, setup{
			Clients: 3, PerClient: 2400, Options: options, Taps: whims,
			Config: func(c *netsim.Config) { c.Log = 1000 },
		})
		most := [2]map[string]int{{}, {}}
		for i := range 10 {
			part := min(i, 1)
			for range 20 {
				w.Run(t, 50*hop+hop/2)
				for id := range protocols.NodeID(3) {
					for what, n := range sizes(w.replica(id)) {
						most[part][what] = max(most[part][what], n)
					}
				}
			}
		}
		require.Greater(t, w.replica(0).base.Seq, uint64(1000))
		require.Greater(t, w.replica(0).view, uint64(20))
		require.NotZero(t, w.sent("RE-SEND"))
		for what, n := range most[1] {
			require.LessOrEqual(t, n, most[0][what]+most[0][what]/2+2, "%s, detection %d: %v", what, detect, most)
		}
		w.finish(t, time.Hour)
	}
}

// Replicas may be killed and restarted at any instant, in the middle of a sync of their disks, too.
// Everything is answered as a replay of the order answers it (the history of the cluster checks
// that), all end in one state, and who restarts from its log is in that state again.
func TestKillAndRestart(t *testing.T) {
	pi, err := profile.Load("pi4")
	require.NoError(t, err)
	rapid.Check(t, func(r *rapid.T) {
		f := rapid.IntRange(1, 2).Draw(r, "t")
		options := map[string]int64{"checkpoint": 4, "snapshot_every": 20, "detect": int64(rapid.IntRange(0, 1).Draw(r, "detect"))}
		var faults []netsim.Fault
		for range rapid.IntRange(1, 6).Draw(r, "kills") {
			at := time.Duration(rapid.Int64Range(0, int64(3*time.Second)).Draw(r, "at"))
			length := time.Duration(rapid.Int64Range(int64(hop), int64(2*time.Second)).Draw(r, "length"))
			faults = append(faults, crash(at, length, protocols.NodeID(rapid.IntRange(0, 2*f).Draw(r, "who"))))
		}
		w := play(t, setup{
			F: f, Clients: 3, PerClient: 40, Options: options, Seed: rapid.Uint64().Draw(r, "seed"),
			Config: func(c *netsim.Config) { c.Profile, c.Wire = pi, true },
		}, faults...)
		w.finish(t, time.Hour)
		states := func() (all []protocols.Digest) {
			w.Run(t, 10*time.Second)
			for i := range protocols.NodeID(w.N) {
				x := w.replica(i)
				require.EqualValues(t, w.Want(), x.exec.Executed(), "s%d", i)
				state, _ := x.exec.Digest()
				all = append(all, state)
			}
			return slices.Compact(all)
		}
		before := states()
		require.Len(t, before, 1)
		last := crash(0, hop, protocols.Replicas(w.N)...)
		last.At = w.Sim.Now()
		require.NoError(t, w.Sim.Inject(last))
		require.Equal(t, before, states())
	})
}
