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

// Tests of view changes. checkpoint_test.go covers view changes after checkpoints.

// detectionTime is how long it takes to end a view that answers no requests: timer_c, the delivery of RE-SEND, and
// timer_req.
const detectionTime = testTimeout + hop + testTimeout

// crashDetectionTime is how long it takes to end a view in which an active replica does not answer pings: the client's
// timeout, the delivery of RE-SEND, and just one tick of timer_req.
const crashDetectionTime = testTimeout + hop + testTimeout/ticksPerTimeout

// The follower crashes. The next view starts 2Δ plus a few message delays after the SUSPECT.
func TestFollowerCrashCausesOneViewChange(t *testing.T) {
	w := newTestCluster(t, setup{Clients: 1, PerClient: 200}, crash(100*hop, 0, 1))
	w.finish(t, time.Minute)
	require.Equal(t, []uint64{1}, w.views[0])
	require.Equal(t, []uint64{1}, w.views[2])
	// The message delays are SUSPECT, VC-FINAL, NEW-VIEW and COMMIT, followed by PREPARE, COMMIT and REPLY.
	require.Equal(t, []time.Duration{crashDetectionTime + 2*delta + 7*hop}, w.outages(testTimeout))
}

// The primary crashes. The next group also contains it, and is skipped without a wait.
func TestPrimaryCrashSkipsItsNextGroup(t *testing.T) {
	w := newTestCluster(t, setup{Clients: 1, PerClient: 200}, crash(100*hop, 0, 0))
	w.finish(t, time.Minute)
	require.Equal(t, []uint64{1, 2}, w.views[1])
	require.Equal(t, []uint64{1, 2}, w.views[2])
	gaps := w.outages(testTimeout)
	require.Len(t, gaps, 1)
	require.InDelta(t, crashDetectionTime+2*delta, gaps[0], float64(15*hop))
}

// The paper's experiment: each replica in turn crashes and restarts, causing one view change. Across EC2 regions each
// outage is shorter than ten seconds.
func TestRollingCrashesAcrossRegions(t *testing.T) {
	ec2, err := topology.Load("ec2")
	require.NoError(t, err)
	const s = time.Second
	w := newTestCluster(t, setup{
		Topology: ec2, Clients: 2, PerClient: 8000, Options: map[string]int64{"delta": int64(1250 * time.Millisecond), "client_timeout": int64(1500 * time.Millisecond)},
	},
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

// For t = 2, only the last group contains neither s0 nor s1. A client that was idle during the view changes finds that
// group with its first PROBE.
func TestIdleClientCatchesUpManyViews(t *testing.T) {
	const late = time.Hour
	w := newTestCluster(t, setup{F: 2, Plan: []clientPlan{{Ops: 50}, {Begin: late, Ops: 20}}}, crash(50*hop, 0, 0, 1))
	w.Run(t, late-time.Second)
	require.Len(t, w.Samples, 50)
	require.Len(t, w.viewStartedAt, 1)
	require.Contains(t, w.viewStartedAt, uint64(9))
	w.finish(t, time.Minute)
	require.Equal(t, testTimeout/2+6*hop, w.Samples[50].Finished.Sub(w.Samples[50].Sent),
		"PROBE, BUSY, REPLICATE, PREPARE, COMMIT, REPLY")
	for _, s := range w.Samples[51:] {
		require.Equal(t, 4*hop, s.Finished.Sub(s.Sent))
	}
}

// Without Byzantine replicas, no delays and no crashes that preserve the disk make replicas diverge. Progress resumes
// when the faults end.
func TestSafetyUnderDelaysAndCrashes(t *testing.T) {
	for seed := range testenv.Size[uint64](5, 20) {
		r := rand.New(rand.NewPCG(seed, 12))
		f := 1 + r.IntN(2)
		all := protocols.Replicas(2*f + 1)
		var faults []netsim.Fault
		for _, from := range all { // every link is slower than Δ
			for _, to := range all {
				if from != to {
					x := delayLinks(delta+time.Duration(r.Int64N(int64(2*delta))), nodes{from}, nodes{to})
					x.For, x.Jitter = 30*time.Second, delta
					faults = append(faults, x)
				}
			}
		}
		for range 1 + r.IntN(6) {
			faults = append(faults,
				crash(time.Duration(r.Int64N(int64(25*time.Second))), time.Duration(1+r.Int64N(int64(5*time.Second))), all[r.IntN(len(all))]))
		}
		w := newTestCluster(t,
			setup{F: f, Seed: seed, Clients: 3, PerClient: 60, Options: map[string]int64{"checkpoint": 8, "view_change_timeout_max": int64(10 * time.Second)}},
			faults...)
		w.finish(t, time.Hour)
	}
}

// Acknowledged requests may be lost in anarchy. The oracle reports anarchy before any violation occurs.
func TestOracleReportsAnarchyBeforeDataLoss(t *testing.T) {
	w := newTestCluster(t, setup{
		Plan: []clientPlan{{Ops: 20}, {Begin: 2 * time.Second, Ops: 20}}, Options: map[string]int64{"checkpoint": 128},
		Liars: adversaries{0: scriptedAdversary{actions: []action{{time.Second, func(env protocols.Env, x protocols.Node) {
			r := x.(*Replica)
			*r = *NewReplica(r.cfg) // discard all state and conceal the loss
			r.Start(env, protocols.Boot{})
			r.suspect("forced by the test", protocols.Nobody)
		}}}}},
		Taps: adversaries{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if m.Tag() == TagLazy { // even a correct follower may delay lazy replication
				return nil
			}
			return m
		})},
	}, partition(990*time.Millisecond, 4*time.Second, nodes{1}))
	w.Run(t, 10*time.Second)
	require.Contains(t, w.viewStartedAt, uint64(1))
	found := w.Sim.Finish()
	require.NotEmpty(t, found)
	void, ok := w.oracle.Void()
	require.True(t, ok)
	for _, v := range found {
		require.GreaterOrEqual(t, v.At, void, "%+v", v)
	}
}

// The paper's example. In view 0, s0 proposes r0, r1 and r2, and s1 commits all three, but only the COMMIT for r0
// reaches s0. s1 is partitioned until s0 and s2 have committed r0 and r3 in view 1. Then s0 turns Byzantine and reports
// only r0; the observers treat it as correct, which it was during the partition. In view 2, r2 keeps its slot, and r1,
// which r3 replaced, comes last. s1 therefore rolls back r1 and r2.
func TestPublishedExample(t *testing.T) {
	w := publishedExample(t, nil)
	w.Run(t, 10*hop)
	require.Equal(t, []string{"0/1", "1/1", "2/1"}, w.executionOrders[1])
	w.Run(t, detectionTime+3*delta)
	require.Contains(t, w.viewStartedAt, uint64(1))
	require.Equal(t, []string{"0/1", "3/1"}, w.executionOrders[2])
	w.World.Finish(t, time.Minute)
	want := []string{"0/1", "3/1", "2/1", "1/1"}
	require.Equal(t, want, w.executionOrders[1])
	require.Equal(t, want, w.executionOrders[2])
	require.Equal(t, 2, w.rolledBackRequests)
	require.Contains(t, w.viewStartedAt, uint64(2))
}

// The Byzantine s0 sends its SUSPECT and an empty log only to s2. s2 must forward the SUSPECT to s1, which holds the
// acknowledged requests, so that s1 answers within 2Δ. The periodic STATUS of s1 would come too late.
func TestSuspectSentToOneReplicaIsForwarded(t *testing.T) {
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
	w := newTestCluster(t, setup{
		Plan: []clientPlan{{Ops: 5}, {Begin: 3 * time.Second, Ops: 5}},
		Liars: adversaries{0: scriptedAdversary{hook: tap, actions: []action{corruptAt(21*hop, func(_ protocols.Auth, x *Replica) {
			turned = true
			dropSlotsAbove(0)(nil, x)
		})}}},
		Taps: adversaries{1: hook(func(_ protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
			if m.Tag() == TagLazy {
				return nil
			}
			return m
		})},
	}, delayLinks(60*hop, nodes{1}, nodes{2}), delayLinks(60*hop, nodes{2}, nodes{1}))
	w.finish(t, time.Minute)
	require.NotEmpty(t, w.views[1])
}

// A replica that missed one view change must deliver its next VIEW-CHANGE within 2Δ, even if messages take more than
// Δ/2, because it may be the only correct replica with an acknowledged request. Here s0 misses the end of view 0, view
// 1 cannot start without it, and then s1 hides its log.
func TestLaggingReplicaAnswersWithinTwoDelta(t *testing.T) {
	w := newTestCluster(t, setup{
		Plan:    []clientPlan{{Ops: 5}, {Begin: 3 * time.Second, Ops: 5}},
		Options: map[string]int64{"resend": int64(time.Minute)},
		Taps: adversaries{1: scriptedAdversary{
			hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				switch m := m.(type) {
				case *Lazy:
					return nil
				case *ViewChange:
					if m.View == 2 {
						altered := *m
						altered.Log = nil
						return signAgain(env, &altered)
					}
				case *VCFinal:
					altered := *m
					altered.Set = slices.Clone(m.Set)
					for i := range altered.Set {
						if altered.Set[i].Replica == 1 {
							altered.Set[i].Log = nil
							altered.Set[i] = *signAgain(env, &altered.Set[i]).(*ViewChange)
						}
					}
					return signAgain(env, &altered)
				}
				return m
			},
			actions: []action{{660 * hop, forceViewChange}},
		}},
	}, partition(650*hop, 150*hop, nodes{0}), delayLinks(60*hop, nodes{0}, nodes{1, 2}), delayLinks(60*hop, nodes{1, 2}, nodes{0}))
	w.World.Finish(t, time.Minute)
	require.Contains(t, w.viewStartedAt, uint64(2))
	require.NotContains(t, w.viewStartedAt, uint64(1))
}

// A passive replica may hold batches that were replaced while it was partitioned. When it receives entries of a later
// view, it first requests the preceding entries again.
func TestPassiveReplicaHasTheSameOrder(t *testing.T) {
	const back = detectionTime + 4*delta
	w := newTestCluster(t, setup{
		Options: map[string]int64{"checkpoint": 128},
		Plan:    []clientPlan{{Ops: 1}, {Begin: 2 * hop, Ops: 1}, {Begin: 2*hop + hop/4, Ops: 1}, {Begin: back - 50*hop, Ops: 1}, {Begin: back + 50*hop, Ops: 20}},
	}, partition(3*hop+hop/2, back-3*hop, nodes{1}))
	w.Run(t, 10*hop)
	require.Len(t, w.executionOrders[1], 3)
	w.finish(t, time.Minute)
	w.Run(t, 10*time.Second)
	require.Equal(t, w.executionOrders[0], w.executionOrders[1])
	require.Len(t, w.executionOrders[1], 24)
}

func publishedExample(t *testing.T, replica func(*protocols.Config) []protocols.Node) *testCluster {
	healed := false
	return newTestCluster(t, setup{
		Replica: replica,
		Options: map[string]int64{"batch_max": 1, "resend": int64(time.Minute)},
		Plan:    []clientPlan{{Ops: 1}, {Begin: 2 * hop, Ops: 1}, {Begin: 2*hop + hop/4, Ops: 1}, {Begin: detectionTime + delta, Ops: 1}},
		Taps: adversaries{0: scriptedAdversary{
			hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				switch m := m.(type) {
				case *Prepare:
					if healed && m.View == 1 && m.Seq > 2 {
						return nil
					}
				case *ViewChange:
					if m.View == 2 {
						altered := *m
						altered.Log = altered.Log[:1]
						return signAgain(env, &altered)
					}
				}
				return m
			},
			actions: []action{{detectionTime + 2*delta, func(protocols.Env, protocols.Node) { healed = true }}},
		}},
	}, partition(3*hop+hop/2, detectionTime+2*delta-10*hop, nodes{1}))
}

// A VIEW-CHANGE with a forged commit log entry is ignored, and a VC-FINAL that contains it ends the view.
func TestViewChangeWithAForgedEntryIsRejected(t *testing.T) {
	forge := func(env protocols.Env, v ViewChange) *ViewChange {
		v.Log = slices.Clone(v.Log)
		e := &v.Log[0]
		e.Digest[0] ^= 1
		e.Signatures = [][]byte{
			env.Auth().Sign(TagPrepare, prepareDigest(env.Auth(), e.View, e.Seq, e.Digest)),
			env.Auth().Sign(TagCommit, commitDigest(env.Auth(), e.View, e.Seq, e.Digest, e.Replies)),
		}
		return signAgain(env, &v).(*ViewChange)
	}
	w := newTestCluster(t, setup{
		Clients: 1, PerClient: 300,
		Liars: adversaries{0: scriptedAdversary{
			hook: func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				switch m := m.(type) {
				case *ViewChange:
					if m.View == 1 {
						return forge(env, *m)
					}
				case *VCFinal:
					altered := *m
					altered.Set = slices.Clone(m.Set)
					altered.Set[0] = *forge(env, m.Set[0])
					return signAgain(env, &altered)
				}
				return m
			},
			actions: []action{{100 * hop, func(_ protocols.Env, x protocols.Node) { x.(*Replica).suspect("forced by the test", protocols.Nobody) }}},
		}},
	})
	w.Run(t, 102*hop+hop/2)
	require.Equal(t, uint64(1), w.replica(2).view)
	require.Nil(t, w.replica(2).viewChange.vcSet[0])
	require.NotNil(t, w.replica(2).viewChange.vcSet[1])
	w.finish(t, time.Minute)
	require.Contains(t, w.suspects, "replica 2, view 1: a VC-FINAL with an invalid VIEW-CHANGE")
	require.NotContains(t, w.viewStartedAt, uint64(1))
}

// Five replicas stay safe and live with up to two Byzantine or partitioned replicas, for which BFT would need seven. A
// third fault means anarchy.
func TestFiveReplicasTolerateTwoFaults(t *testing.T) {
	silent := hook(func(protocols.Env, protocols.NodeID, protocols.WireMessage) protocols.WireMessage { return nil })
	suspicious := func() protocols.Adversary { // ends every view in which it is active
		var acts []action
		for i := range 200 {
			acts = append(acts,
				action{time.Duration(i+1) * 100 * time.Millisecond, func(_ protocols.Env, x protocols.Node) { x.(*Replica).suspect("forced by the test", protocols.Nobody) }})
		}
		return scriptedAdversary{actions: acts}
	}
	for _, c := range []struct {
		name    string
		liars   adversaries
		faults  []netsim.Fault
		anarchy bool
	}{
		{"one Byzantine, one partitioned", adversaries{4: silent}, []netsim.Fault{partition(10*hop, 0, nodes{3}, 0, 1, 2, 4)}, false},
		{"the group that works comes last", adversaries{0: silent}, []netsim.Fault{partition(10*hop, 0, nodes{1}, 0, 2, 3, 4)}, false},
		{"two Byzantine", adversaries{0: silent, 1: suspicious()}, nil, false},
		{"two Byzantine, one partitioned", adversaries{3: silent, 4: silent}, []netsim.Fault{partition(10*hop, 0, nodes{2}, 0, 1, 3, 4)}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newTestCluster(t, setup{F: 2, Clients: 2, PerClient: 50, Liars: c.liars}, c.faults...)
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

// A replica that has only its own VIEW-CHANGE after 2Δ waits indefinitely for n-t of them.
func TestVCFinalWaitsForAQuorum(t *testing.T) {
	w := newTestCluster(t, setup{Clients: 1, PerClient: 50}, crash(50*hop, 0, 1),
		partition(60*hop, time.Minute, nodes{2}))
	w.Run(t, time.Minute)
	require.Equal(t, []uint64{1}, w.views[0])
	require.Zero(t, w.sentCount("VC-FINAL"))
	require.Nil(t, w.replica(0).viewChange.ownVCFinal)
	require.True(t, w.replica(0).viewChange.netTimerExpired)
	w.finish(t, time.Minute)
	require.Equal(t, []uint64{1}, w.views[0])
}

// The new view commits the requests of all 100 clients again, but these clients already have their replies.
func TestNewViewRepeatsOnlyRecentReplies(t *testing.T) {
	const clients, pipeline = 100, 2
	w := newTestCluster(t, setup{
		Clients: clients, PerClient: 1, Plan: []clientPlan{{Begin: 2 * time.Second, Ops: 1}},
		Options: map[string]int64{"checkpoint": 128, "batch_max": 1, "pipeline": pipeline},
	}, crash(time.Second, 0, 0))
	w.finish(t, time.Minute)
	require.Equal(t, clients+2*pipeline+1, w.sentCount("REPLY"))
}

// A follower crashes, and then the primary, right after it has answered the request that waited through the first
// outage.
func TestOutageDoesNotRaiseTheClientTimeout(t *testing.T) {
	const second = crashDetectionTime + 2*delta + 6*hop + hop/2
	w := newTestCluster(t, setup{F: 2, Plan: []clientPlan{{Begin: time.Second, Ops: 20}}},
		crash(hop, 0, 2), crash(time.Second+second, 0, 0))
	w.finish(t, time.Minute)
	require.Greater(t, w.Samples[1].Finished.Sub(w.Samples[1].Sent), testTimeout)
	for _, s := range w.Samples {
		require.Less(t, s.Finished.Sub(s.Sent), detectionTime+2*delta+50*hop)
	}
}
