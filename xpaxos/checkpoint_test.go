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

// Tests of checkpoints, and of replicas that resume from them after a restart or a partition.

// checkpointEvery returns options for one request per slot and the given checkpoint interval.
func checkpointEvery(slots int64) map[string]int64 {
	return map[string]int64{"checkpoint": slots, "batch_max": 1}
}

// Logs are dropped when all active replicas have signed a state, and not before.
func TestLogIsPrunedOnlyWithACheckpointProof(t *testing.T) {
	for f := 1; f <= 3; f++ {
		held := true
		w := newTestCluster(t, setup{F: f, Clients: 1, PerClient: 12, Options: checkpointEvery(8), Taps: adversaries{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if held && (m.Tag() == TagCheckpoint || m.Tag() == TagLazyCheckpoint) {
				return nil
			}
			return m
		})}})
		w.finish(t, time.Minute)
		w.Run(t, time.Second)
		for i := range protocols.NodeID(w.N) {
			if i != 1 {
				require.Zero(t, w.replica(i).log.stable.Seq, "s%d has only %d signatures", i, f)
				require.Len(t, w.replica(i).log.slots, 12)
			}
		}
		held = false
		w.Run(t, 10*time.Second) // passive replicas send STATUS periodically
		for i := range protocols.NodeID(w.N) {
			x := w.replica(i)
			require.EqualValues(t, 8, x.log.stable.Seq, "s%d", i)
			require.Equal(t, protocols.Replicas(f+1), protocols.Group(x.log.stable.Signers))
			require.Len(t, x.log.slots, 4)
			require.Len(t, x.log.batches, 4)
		}
		require.Empty(t, w.views)
	}
}

// A PRECHK for a different state ends the view at once. A CHKPT for a different state prevents pruning, and the view
// ends when the log window is full.
func TestCheckpointMismatchEndsTheView(t *testing.T) {
	for why, tag := range map[string]protocols.Tag{"states differ at a checkpoint": TagPreCheck, "a request took too long": TagCheckpoint} {
		w := newTestCluster(t, setup{Clients: 1, PerClient: 50, Options: checkpointEvery(8), Liars: adversaries{1: hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			switch m := m.(type) {
			case *PreCheck:
				if tag == TagPreCheck {
					altered := *m
					altered.Digest[0] ^= 1
					return &altered
				}
			case *Checkpoint:
				altered := *m
				altered.Digest[0] ^= 1
				return signAgain(env, &altered)
			case *LazyCheckpoint: // withhold the proof, which only the Byzantine replica can assemble
				return nil
			}
			return m
		})}})
		w.finish(t, time.Minute)
		require.Equal(t, "replica 0, view 0: "+why, w.suspects[0])
		require.EqualValues(t, 1, w.replica(0).log.stable.View, "view 0 has no stable checkpoint")
	}
}

// A proof has the signatures of all t+1 active replicas of its view and no others.
func TestProofNeedsExactlyTheActiveReplicas(t *testing.T) {
	signed := func(view uint64, who ...protocols.NodeID) *Proof {
		return &Proof{View: view, Seq: 8, Signers: who, Signatures: make([][]byte, len(who))}
	}
	g := groupsOf(2)
	require.True(t, new(Proof).valid(g))
	require.True(t, signed(0, 0, 1, 2).valid(g))
	require.True(t, signed(1, 0, 1, 3).valid(g))
	for why, p := range map[string]*Proof{
		"t signatures":              signed(0, 0, 1),
		"passive signer":            signed(0, 0, 1, 3),
		"repeated signer":           signed(0, 0, 1, 1),
		"extra signer":              signed(0, 0, 1, 2, 3),
		"group of another view":     signed(1, 0, 1, 2),
		"no signers":                signed(0),
		"genesis with another root": {Digest: protocols.Digest{1}},
	} {
		require.False(t, p.valid(g), why)
		m := &ViewChange{View: 2, Stable: *p}
		require.False(t, m.valid(g), why)
	}
	require.False(t, (&ViewChange{View: 1, Stable: *signed(1, 0, 1, 3)}).valid(g), "a view that has not begun")
}

// Correct replicas ignore forged checkpoint proofs, both in LAZYCHK and in VIEW-CHANGE.
func TestForgedProofsAreIgnored(t *testing.T) {
	var proofs []*LazyCheckpoint
	forge := func(env protocols.Env, _ protocols.Node) {
		auth := env.Auth()
		own := auth.Sign(TagCheckpoint, checkpointDigest(auth, 0, 64, protocols.Digest{1}))
		for _, who := range [][]protocols.NodeID{{0}, {0, 0}, {0, 1}, {0, 2}} {
			p := Proof{
				Seq: 64, Digest: protocols.Digest{1}, Signers: who, Signatures: slices.Repeat([][]byte{own}, len(who)),
			}
			proofs = append(proofs, &LazyCheckpoint{Proof: p})
			env.Multicast(protocols.Replicas(3), proofs[len(proofs)-1])
		}
	}
	w := newTestCluster(t, setup{
		Clients: 1, PerClient: 100, Options: checkpointEvery(32),
		Liars: adversaries{0: scriptedAdversary{
			hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if v, ok := m.(*ViewChange); ok && v.View == 1 {
					altered := *v
					altered.Log, altered.Stable = nil, proofs[2].Proof
					return signAgain(env, &altered)
				}
				return m
			},
			actions: []action{{50 * hop, forge}, {52 * hop, func(_ protocols.Env, x protocols.Node) { x.(*Replica).suspect("forced by the test", protocols.Nobody) }}},
		}},
	})
	w.Run(t, 52*hop+hop/2)
	for i := protocols.NodeID(1); i < 3; i++ {
		require.Zero(t, w.replica(i).checkpoints.highestProof.Seq)
		require.Zero(t, w.replica(i).log.stable.Seq)
	}
	w.Run(t, 3*hop)
	require.Nil(t, w.replica(2).viewChange.vcSet[0])
	w.finish(t, time.Minute)
	require.Zero(t, w.sentCount("FETCH-STATE"))
}

// An active replica crashes right after it has pruned its log, possibly before the others have. No acknowledged request
// is lost.
func TestViewChangeAfterGarbageCollection(t *testing.T) {
	for f := 1; f <= 2; f++ {
		for who := range protocols.NodeID(f + 1) {
			for nth := range uint64(3) {
				w := newTestCluster(t, setup{F: f, Clients: 4, PerClient: 60, Options: checkpointEvery(8)},
					netsim.Fault{
						Kind: netsim.FaultCrash,
						On:   &netsim.Trigger{Event: protocols.EventCheckpoint, Node: who, Nth: nth + 1}, Nodes: nodes{who},
					})
				w.finish(t, time.Minute)
				require.NotEmpty(t, w.viewStartedAt, "t=%d, s%d crashes at its checkpoint %d", f, who, nth+1)
			}
		}
	}
}

// A partitioned passive replica becomes active after the others have pruned the entries that it lacks. It must start
// from the state of the proven checkpoint, even if it crashes right after the transfer.
func TestPassiveReplicaBecomesActive(t *testing.T) {
	for f := 1; f <= 2; f++ {
		for _, again := range []bool{false, true} {
			next := protocols.NodeID(f + 1)
			faults := []netsim.Fault{partition(10*hop, 190*hop, nodes{next}), crash(200*hop, 0, protocols.NodeID(f))}
			if again {
				faults = append(faults, netsim.Fault{
					Kind: netsim.FaultCrash, On: &netsim.Trigger{Event: protocols.EventNewView, Node: next, Nth: 1},
					Nodes: nodes{next}, For: 10 * hop,
				})
			}
			// A long resend interval keeps the replica from fetching the state before the view ends.
			options := checkpointEvery(8)
			options["resend"] = int64(10 * time.Second)
			w := newTestCluster(t, setup{F: f, Clients: 1, PerClient: 200, Options: options}, faults...)
			w.Run(t, 300*hop)
			require.LessOrEqual(t, w.replica(next).log.lastExecuted, uint64(3))
			require.GreaterOrEqual(t, w.replica(0).log.stable.Seq, uint64(40))
			w.finish(t, time.Minute)
			require.Contains(t, w.viewStartedAt, uint64(1))
			require.NotZero(t, w.sentCount("STATE"))
			require.Equal(t, w.replica(0).exec.Executed(), w.replica(next).exec.Executed())
		}
	}
}

// collectionSizes returns the sizes of all collections in a replica that could grow over time.
func collectionSizes(x *Replica) map[string]int {
	declared := 0
	for _, b := range x.Bounds(nil) {
		declared += int(b.Value)
	}
	return map[string]int{
		"log.slots":         len(x.log.slots),
		"log.batches":       len(x.log.batches),
		"log.checks":        len(x.log.batchByCheckID),
		"views.chain":       len(x.views.suspectChain),
		"views.future":      len(x.views.futureSuspects),
		"resends.byClient":  len(x.resends.byClient),
		"resends.order":     len(x.resends.evictionOrder),
		"normal.inFlight":   len(x.normal.inFlight),
		"normal.outOfOrder": len(x.normal.earlyPrepares),
		"checkpoints.local": len(x.checkpoints.local),
		"checkpoints.votes": len(x.checkpoints.votes),
		"deferred.messages": len(x.deferred.messages),
		"detection.origins": len(x.detection.viewOrigins),
		"declared bounds":   declared,
	}
}

// A run ten times as long needs no more memory and no longer log, despite frequent view changes and retransmissions.
func TestMemoryIsFlat(t *testing.T) {
	for _, detect := range testenv.Sample([]int64{0, 1}, 1) {
		taps := adversaries{}
		for id := range protocols.NodeID(3) {
			var acts []action
			for i := range 400 {
				acts = append(acts, action{time.Duration(3*i+int(id)+1) * 200 * hop, func(_ protocols.Env, x protocols.Node) {
					x.(*Replica).suspect("forced by the test", protocols.Nobody)
				}})
			}
			taps[id] = scriptedAdversary{actions: acts, hook: func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if r, ok := m.(*Reply); ok && r.Timestamp%64 == 0 {
					return nil
				}
				return m
			}}
		}
		options := map[string]int64{"checkpoint": 4, "batch_max": 2, "snapshot_every": 100, "detect": detect, "client_timeout": int64(30 * hop)}
		w := newTestCluster(t, setup{
			Clients: 3, PerClient: 2400, Options: options, Taps: taps,
			Config: func(c *netsim.Config) { c.Log = 1000 },
		})
		peak := [2]map[string]int{{}, {}}
		for i := range 10 {
			part := min(i, 1)
			for range 20 {
				w.Run(t, 50*hop+hop/2)
				for id := range protocols.NodeID(3) {
					for name, n := range collectionSizes(w.replica(id)) {
						peak[part][name] = max(peak[part][name], n)
					}
				}
			}
		}
		require.Greater(t, w.replica(0).log.stable.Seq, uint64(1000))
		require.Greater(t, w.replica(0).view, uint64(20))
		require.NotZero(t, w.sentCount("RE-SEND"))
		for name, n := range peak[1] {
			require.LessOrEqual(t, n, peak[0][name]+peak[0][name]/2+2, "%s, detection %d: %v", name, detect, peak)
		}
		w.finish(t, time.Hour)
	}
}

// Replicas may be killed and restarted at any instant, even during a disk sync. All replies match a replay of the total
// order (checked by the cluster's history), all replicas end in the same state, and a restart from the log restores
// that state.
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
		w := newTestCluster(t, setup{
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
