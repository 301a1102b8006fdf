// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

// Changes of view. Those after checkpoints are in checkpoint_test.go.

// detection is how long it takes until a view ends in which requests are not answered: the
// client's patience, RE-SEND, and the replica's patience.
const detection = patience + hop + patience

// crashDetection replaces detection if an active replica does not answer pings: one tick of timer_req follows RE-SEND.
const crashDetection = patience + hop + patience/ticks

// The follower crashes. The next view has begun 2Δ after the SUSPECT, and some messages.
func TestCrashedFollower(t *testing.T) {
	w := play(t, setup{Clients: 1, PerClient: 200}, crash(100*hop, 0, 1))
	w.finish(t, time.Minute)
	require.Equal(t, []uint64{1}, w.views[0])
	require.Equal(t, []uint64{1}, w.views[2])
	// SUSPECT, VC-FINAL, NEW-VIEW and COMMIT, then PREPARE, COMMIT and REPLY.
	require.Equal(t, []time.Duration{crashDetection + 2*delta + 7*hop}, w.outages(patience))
}

// The primary crashes. The next group has it, too, and is skipped without a wait.
func TestCrashedPrimary(t *testing.T) {
	w := play(t, setup{Clients: 1, PerClient: 200}, crash(100*hop, 0, 0))
	w.finish(t, time.Minute)
	require.Equal(t, []uint64{1, 2}, w.views[1])
	require.Equal(t, []uint64{1, 2}, w.views[2])
	gaps := w.outages(patience)
	require.Len(t, gaps, 1)
	require.InDelta(t, crashDetection+2*delta, gaps[0], float64(15*hop))
}

// The published experiment: one after the other crashes and comes back, and the views
// follow each other. Between regions each outage is shorter than ten seconds.
func TestOneAfterTheOther(t *testing.T) {
	ec2, err := topology.Load("ec2")
	require.NoError(t, err)
	const s = time.Second
	w := play(t, setup{Topology: ec2, Clients: 2, PerClient: 8000, Options: map[string]int64{"delta": int64(1250 * time.Millisecond), "client_timeout": int64(1500 * time.Millisecond)}},
		crash(180*s, 20*s, 1), crash(300*s, 20*s, 0), crash(420*s, 20*s, 2))
	w.Run(t, 179*s)
	require.Empty(t, w.views)
	w.Run(t, 361*s)
	for i := range protocols.NodeID(3) {
		require.Equal(t, []uint64{1, 2, 3}, slices.Compact(slices.Clone(w.views[i])), "s%d", i)
	}
	gaps := w.outages(2 * s)
	require.Len(t, gaps, 3)
	for _, d := range gaps {
		require.Less(t, d, 10*s)
	}
	w.finish(t, time.Hour)
}

// Of the groups of t = 2 only the last one has neither s0 nor s1. A client that was
// away all the time gets there with its first probe.
func TestOnlyGoodGroupIsTheLast(t *testing.T) {
	const late = time.Hour
	w := play(t, setup{F: 2, Plan: []shift{{Ops: 50}, {Begin: late, Ops: 20}}}, crash(50*hop, 0, 0, 1))
	w.Run(t, late-time.Second)
	require.Len(t, w.Samples, 50)
	require.Len(t, w.begun, 1)
	require.Contains(t, w.begun, uint64(9))
	w.finish(t, time.Minute)
	require.Equal(t, patience/2+6*hop, w.Samples[50].Finished.Sub(w.Samples[50].Sent), "PROBE, BUSY, REPLICATE, PREPARE, COMMIT, REPLY")
	for _, s := range w.Samples[51:] {
		require.Equal(t, 4*hop, s.Finished.Sub(s.Sent))
	}
}

// Without Byzantine replicas nothing diverges, however slow the network is and whoever
// crashes with its disk; and when it is over, things go on.
func TestSlowAndCrashing(t *testing.T) {
	for seed := range testenv.Size[uint64](5, 20) {
		r := rand.New(rand.NewPCG(seed, 12))
		f := 1 + r.IntN(2)
		all := protocols.Replicas(2*f + 1)
		var faults []netsim.Fault
		for _, from := range all { // nobody is timely
			for _, to := range all {
				if from != to {
					x := slow(delta+time.Duration(r.Int64N(int64(2*delta))), nodes{from}, nodes{to})
					x.For, x.Jitter = 30*time.Second, delta
					faults = append(faults, x)
				}
			}
		}
		for range 1 + r.IntN(6) {
			faults = append(faults, crash(time.Duration(r.Int64N(int64(25*time.Second))), time.Duration(1+r.Int64N(int64(5*time.Second))), all[r.IntN(len(all))]))
		}
		w := play(t, setup{F: f, Seed: seed, Clients: 3, PerClient: 60, Options: map[string]int64{"checkpoint": 8, "view_change_timeout_max": int64(10 * time.Second)}}, faults...)
		w.finish(t, time.Hour)
	}
}

// What a client was told may be lost in anarchy. The oracle says so, and before the loss.
func TestLossInAnarchy(t *testing.T) {
	w := play(t, setup{
		Plan: []shift{{Ops: 20}, {Begin: 2 * time.Second, Ops: 20}}, Options: map[string]int64{"checkpoint": 128},
		Liars: actors{0: liar{acts: []act{{time.Second, func(env protocols.Env, x protocols.Node) {
			r := x.(*Replica)
			*r = *NewReplica(r.cfg) // it forgets everything, and does not say so
			r.Start(env, protocols.Boot{})
			r.suspect("a lie", protocols.Nobody)
		}}}}},
		Taps: actors{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if m.Tag() == TagLazy { // a follower may be slow with it
				return nil
			}
			return m
		})},
	}, cut(990*time.Millisecond, 4*time.Second, nodes{1}))
	w.Run(t, 10*time.Second)
	require.Contains(t, w.begun, uint64(1))
	found := w.Sim.Finish()
	require.NotEmpty(t, found)
	void, ok := w.oracle.Void()
	require.True(t, ok)
	for _, v := range found {
		require.GreaterOrEqual(t, v.At, void, "%+v", v)
	}
}

// The published example. s0 and s1 prepare r0, r1 and r2 in view 0, and s1 commits them, but
// only the first gets through. s1 is cut off until view 1 of s0 and s2 has committed r0 and r3.
// Then s0 turns Byzantine and reports r0 only (observers take it for correct, which it was when
// s1 was cut off). View 2 has r2 where s1 had committed it, and
// r1, which r3 has displaced, comes last: s1 takes r1 and r2 back.
func TestPublishedExample(t *testing.T) {
	w := publishedExample(t, nil)
	w.Run(t, 10*hop)
	require.Equal(t, []string{"0/1", "1/1", "2/1"}, w.orders[1])
	w.Run(t, detection+3*delta)
	require.Contains(t, w.begun, uint64(1))
	require.Equal(t, []string{"0/1", "3/1"}, w.orders[2])
	w.World.Finish(t, time.Minute)
	want := []string{"0/1", "3/1", "2/1", "1/1"}
	require.Equal(t, want, w.orders[1])
	require.Equal(t, want, w.orders[2])
	require.Equal(t, 2, w.undone)
	require.Contains(t, w.begun, uint64(2))
}

// A faulty active replica tells one other that the view is over, and shows it an empty log. That one
// has to tell the third, which knows what was answered, before its 2Δ are over: by itself it asks too
// late.
func TestSuspectThatOneIsTold(t *testing.T) {
	turned := false
	tap := func(_ protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
		switch m := m.(type) {
		case *Suspect:
			if to == 1 {
				return nil
			}
			return &Chain{Suspects: []Suspect{*m}}
		case *Chain, *Status:
			return nil
		}
		if turned && to == 1 {
			return nil
		}
		return m
	}
	w := play(t, setup{
		Plan: []shift{{Ops: 5}, {Begin: 3 * time.Second, Ops: 5}},
		Liars: actors{0: liar{hook: tap, acts: []act{lapse(21*hop, func(_ protocols.Auth, x *Replica) {
			turned = true
			lose(0)(nil, x)
		})}}},
		Taps: actors{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if m.Tag() == TagLazy {
				return nil
			}
			return m
		})},
	}, slow(60*hop, nodes{1}, nodes{2}), slow(60*hop, nodes{2}, nodes{1}))
	w.finish(t, time.Minute)
	require.NotEmpty(t, w.views[1])
}

// A replica that was away while one view ended and hears that the next one does has to be heard
// within 2Δ, though messages take more than Δ/2: it may be the only correct one that knows what
// was answered. s0 misses the end of view 0, view 1 cannot begin without it, and then s1 lies.
func TestLateReplicaIsHeard(t *testing.T) {
	w := play(t, setup{
		Plan:    []shift{{Ops: 5}, {Begin: 3 * time.Second, Ops: 5}},
		Options: map[string]int64{"resend": int64(time.Minute)},
		Taps: actors{1: liar{
			hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				switch m := m.(type) {
				case *Lazy:
					return nil
				case *ViewChange:
					if m.View == 2 {
						lie := *m
						lie.Log = nil
						return resigned(env, &lie)
					}
				case *VCFinal:
					lie := *m
					lie.Set = slices.Clone(m.Set)
					for i := range lie.Set {
						if lie.Set[i].Replica == 1 {
							lie.Set[i].Log = nil
							lie.Set[i] = *resigned(env, &lie.Set[i]).(*ViewChange)
						}
					}
					return resigned(env, &lie)
				}
				return m
			},
			acts: []act{{660 * hop, whim}},
		}},
	}, cut(650*hop, 150*hop, nodes{0}), slow(60*hop, nodes{0}, nodes{1, 2}), slow(60*hop, nodes{1, 2}, nodes{0}))
	w.World.Finish(t, time.Minute)
	require.Contains(t, w.begun, uint64(2))
	require.NotContains(t, w.begun, uint64(1))
}

// Who is not active may hold batches that others took the place of while it was away. When it hears
// of later ones, it first asks what comes before them.
func TestPassiveReplicaHasTheSameOrder(t *testing.T) {
	const back = detection + 4*delta
	w := play(t, setup{
		Options: map[string]int64{"checkpoint": 128},
		Plan:    []shift{{Ops: 1}, {Begin: 2 * hop, Ops: 1}, {Begin: 2*hop + hop/4, Ops: 1}, {Begin: back - 50*hop, Ops: 1}, {Begin: back + 50*hop, Ops: 20}},
	}, cut(3*hop+hop/2, back-3*hop, nodes{1}))
	w.Run(t, 10*hop)
	require.Len(t, w.orders[1], 3)
	w.finish(t, time.Minute)
	w.Run(t, 10*time.Second)
	require.Equal(t, w.orders[0], w.orders[1])
	require.Len(t, w.orders[1], 24)
}

func publishedExample(t *testing.T, replica func(*protocols.Config) []protocols.Node) *world {
	healed := false
	return play(t, setup{
		Replica: replica,
		Options: map[string]int64{"batch_max": 1, "resend": int64(time.Minute)},
		Plan:    []shift{{Ops: 1}, {Begin: 2 * hop, Ops: 1}, {Begin: 2*hop + hop/4, Ops: 1}, {Begin: detection + delta, Ops: 1}},
		Taps: actors{0: liar{
			hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				switch m := m.(type) {
				case *Prepare:
					if healed && m.View == 1 && m.Seq > 2 {
						return nil
					}
				case *ViewChange:
					if m.View == 2 {
						lie := *m
						lie.Log = lie.Log[:1]
						return resigned(env, &lie)
					}
				}
				return m
			},
			acts: []act{{detection + 2*delta, func(protocols.Env, protocols.Node) { healed = true }}},
		}},
	}, cut(3*hop+hop/2, detection+2*delta-10*hop, nodes{1}))
}

// A VIEW-CHANGE with an entry that the liar has signed for the others does not count, and
// who puts it into VC-FINAL is suspected.
func TestForgedEntry(t *testing.T) {
	forge := func(env protocols.Env, v ViewChange) *ViewChange {
		v.Log = slices.Clone(v.Log)
		e := &v.Log[0]
		e.Digest[0] ^= 1
		e.Signatures = [][]byte{
			env.Auth().Sign(TagPrepare, proposed(env.Auth(), e.View, e.Seq, e.Digest)),
			env.Auth().Sign(TagCommit, voted(env.Auth(), e.View, e.Seq, e.Digest, e.Replies)),
		}
		return resigned(env, &v).(*ViewChange)
	}
	w := play(t, setup{
		Clients: 1, PerClient: 300,
		Liars: actors{0: liar{
			hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				switch m := m.(type) {
				case *ViewChange:
					if m.View == 1 {
						return forge(env, *m)
					}
				case *VCFinal:
					lie := *m
					lie.Set = slices.Clone(m.Set)
					lie.Set[0] = *forge(env, m.Set[0])
					return resigned(env, &lie)
				}
				return m
			},
			acts: []act{{100 * hop, func(_ protocols.Env, x protocols.Node) { x.(*Replica).suspect("a lie", protocols.Nobody) }}},
		}},
	})
	w.Run(t, 102*hop+hop/2)
	require.Equal(t, uint64(1), w.replica(2).view)
	require.Nil(t, w.replica(2).change.set[0])
	require.NotNil(t, w.replica(2).change.set[1])
	w.finish(t, time.Minute)
	require.Contains(t, w.suspects, "replica 2, view 1: a VC-FINAL with an invalid VIEW-CHANGE")
	require.NotContains(t, w.begun, uint64(1))
}

// Five replicas. With up to two that lie or are cut off, all goes well and goes on, even
// where BFT would need seven; one more is anarchy.
func TestTwoOfFive(t *testing.T) {
	silent := hook(func(protocols.Env, protocols.NodeID, protocols.WireMessage) protocols.WireMessage { return nil })
	suspicious := func() protocols.Adversary { // it ends all views that it can
		var acts []act
		for i := range 200 {
			acts = append(acts, act{time.Duration(i+1) * 100 * time.Millisecond, func(_ protocols.Env, x protocols.Node) { x.(*Replica).suspect("a lie", protocols.Nobody) }})
		}
		return liar{acts: acts}
	}
	for _, c := range []struct {
		name    string
		liars   actors
		faults  []netsim.Fault
		anarchy bool
	}{
		{"one lies and one is cut off", actors{4: silent}, []netsim.Fault{cut(10*hop, 0, nodes{3}, 0, 1, 2, 4)}, false},
		{"the group that works comes last", actors{0: silent}, []netsim.Fault{cut(10*hop, 0, nodes{1}, 0, 2, 3, 4)}, false},
		{"two lie", actors{0: silent, 1: suspicious()}, nil, false},
		{"two lie, and one is cut off", actors{3: silent, 4: silent}, []netsim.Fault{cut(10*hop, 0, nodes{2}, 0, 1, 3, 4)}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := play(t, setup{F: 2, Clients: 2, PerClient: 50, Liars: c.liars}, c.faults...)
			if !c.anarchy {
				w.finish(t, time.Hour)
				return
			}
			w.Run(t, time.Minute)
			w.Sim.Finish()
			_, void := w.oracle.Void()
			require.True(t, void)
			require.Less(t, len(w.Samples), w.Want(), "no group works")
		})
	}
}

// Who has its own VIEW-CHANGE only when 2Δ are over waits for more, for as long as it takes.
func TestAloneInAView(t *testing.T) {
	w := play(t, setup{Clients: 1, PerClient: 50}, crash(50*hop, 0, 1), cut(60*hop, time.Minute, nodes{2}))
	w.Run(t, time.Minute)
	require.Equal(t, []uint64{1}, w.views[0])
	require.Zero(t, w.sent("VC-FINAL"))
	require.Nil(t, w.replica(0).change.final)
	require.True(t, w.replica(0).change.expired)
	w.finish(t, time.Minute)
	require.Equal(t, []uint64{1}, w.views[0])
}

// The new view commits the requests of all 100 clients again, but these clients already have their replies.
func TestNewViewRepeatsOnlyRecentReplies(t *testing.T) {
	const clients, pipeline = 100, 2
	w := play(t, setup{
		Clients: clients, PerClient: 1, Plan: []shift{{Begin: 2 * time.Second, Ops: 1}},
		Options: map[string]int64{"checkpoint": 128, "batch_max": 1, "pipeline": pipeline},
	}, crash(time.Second, 0, 0))
	w.finish(t, time.Minute)
	require.Equal(t, clients+2*pipeline+1, w.sent("REPLY"))
}

// A follower crashes, and then the primary, right after it has answered the request that waited through the first outage.
func TestOutageDoesNotRaiseTheClientTimeout(t *testing.T) {
	const second = crashDetection + 2*delta + 6*hop + hop/2
	w := play(t, setup{F: 2, Plan: []shift{{Begin: time.Second, Ops: 20}}},
		crash(hop, 0, 2), crash(time.Second+second, 0, 0))
	w.finish(t, time.Minute)
	require.Greater(t, w.Samples[1].Finished.Sub(w.Samples[1].Sent), patience)
	for _, s := range w.Samples {
		require.Less(t, s.Finished.Sub(s.Sent), detection+2*delta+50*hop)
	}
}
