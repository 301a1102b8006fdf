// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/test/cluster"
)

// Replicas 0, 1 and 2 of five commit a request, which no passive replica gets. Replica 1 then turns Byzantine: it drops
// its log, ends two views, stalls the third, and answers the recovery of replica 2 with a false Last. After that
// recovery replica 0 crashes, so only replica 2 can report the request.
func TestRecoveredReplicaPreservesARequestDespiteAFalseRecall(t *testing.T) {
	const lossAt, crashAt = time.Second, time.Second + 1100*hop
	for name, c := range map[string]struct {
		last    uint64
		options map[string]int64
		then    []netsim.Fault
	}{
		"highest view":     {last: math.MaxUint64},
		"too low":          {last: 0},
		"detect":           {last: math.MaxUint64, options: map[string]int64{"detect": 1}},
		"edge":             {last: math.MaxUint64, options: map[string]int64{"edge": 1}},
		"detect and edge":  {last: math.MaxUint64, options: map[string]int64{"detect": 1, "edge": 1}},
		"second disk loss": {last: math.MaxUint64, then: []netsim.Fault{diskLossAt(lossAt+500*hop, 2)}},
		"restart":          {last: math.MaxUint64, then: []netsim.Fault{crash(lossAt+500*hop, hop, 2)}},
	} {
		t.Run(name, func(t *testing.T) {
			noLazy := hook(func(env protocols.Env, _ protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
				if (m.Tag() == TagLazy || m.Tag() == tagPackedLazy) && env.Now() < protocols.Time(10*time.Second) {
					return nil
				}
				return m
			})
			byzantine := scriptedAdversary{
				hook: func(env protocols.Env, to protocols.NodeID, m protocols.WireMessage) protocols.WireMessage {
					if r, ok := m.(*Recall); ok {
						return &Recall{Change: r.Change, Last: c.last}
					}
					if f, ok := m.(*VCFinal); ok && f.View == 2 {
						return nil
					}
					return noLazy(env, to, m)
				},
				actions: []action{{hop, func(env protocols.Env, _ protocols.Node) {
					if env.Now() > protocols.Time(lossAt) {
						env.Multicast(protocols.Replicas(5), signedSuspect(env, 0))
						env.Multicast(protocols.Replicas(5), signedSuspect(env, 1))
					}
				}}, {crashAt - lossAt, func(env protocols.Env, _ protocols.Node) {
					env.Multicast(protocols.Replicas(5), signedSuspect(env, 2))
				}}},
			}
			// The crash that precedes a plain restart is over long before replica 0 crashes.
			anarchy, err := observe.NewAnarchy(observe.AnarchyConfig{
				N: 5, T: 2, Delta: 250 * hop, Grace: 100 * hop, Recovers: true,
				Adversary: func(id protocols.NodeID) bool { return id == 1 },
			})
			require.NoError(t, err)
			amnesia, loss := diskLossAt(lossAt, 1), diskLossAt(lossAt, 2)
			amnesia.Amnesia, loss.For = true, 20*hop
			w := cluster.New(t, setup{
				Entry: Protocol(), F: 2, Options: c.options,
				Plan:  []clientPlan{{Begin: lossAt - 10*hop, Ops: 1}, {Begin: 20 * time.Second, Ops: 1}},
				Liars: adversaries{1: byzantine}, Taps: adversaries{0: noLazy, 2: noLazy},
				Config: func(k *netsim.Config) {
					k.Faults = append(c.then, amnesia, loss, crash(crashAt, 0, 0))
					k.Observers = append(k.Observers, anarchy)
				},
			})
			w.Run(t, time.Minute)
			violations := w.Sim.Finish()
			_, void := anarchy.Void()
			require.False(t, void, "anarchy")
			require.Empty(t, violations)
			require.Len(t, w.Samples, 2)
			for _, id := range (nodes{2, 3, 4}) {
				require.EqualValues(t, 2, replicaOf(w.Nodes[id][0]).exec.Executed(), "replica %d", id)
			}
		})
	}
}

func diskLossAt(at time.Duration, who protocols.NodeID) netsim.Fault {
	f := crash(at, hop, who)
	f.Wipe = true
	return f
}

// recoveredPassiveReplica returns replica 4 of five after it has recovered slot 1 in view 0. Replica 1 has reported the
// given Last.
func recoveredPassiveReplica(t *testing.T, last uint64) *fixture {
	f := wipedPassiveReplica(t).receive(2, lazyOf(entryOf(0, 1, digestOf(1), 0, 1, 2), batchOf(1)))
	for id := range protocols.NodeID(4) {
		m := recallOf(id, 1)
		if id == 1 {
			m.Last = last
		}
		f.receive(id, m)
	}
	require.False(t, f.replica.diskLoss.recovering())
	return f
}

func TestRecoveredReplicaReportsItsLogInEveryView(t *testing.T) {
	for last, firstSafeView := range map[uint64]uint64{0: 1, 1: 3, 4: 6, math.MaxUint64: 7} {
		f := recoveredPassiveReplica(t, last)
		require.Equal(t, firstSafeView, f.replica.diskLoss.firstSafeView, "Last %d", last)
		for view := uint64(1); view < 9; view++ {
			name := fmt.Sprintf("Last %d, view %d", last, view)
			m := sentOnce[*ViewChange](f.enterView(view))
			require.Len(t, m.Log, 1, name)
			require.Equal(t, view < firstSafeView, m.Forgot, name)

			f.recommitSlot1(view) // a later entry must not change the message
			f.boot(f.Crash()).receive(f.replica.group.Primary, &Status{View: view, Changes: nodes{4}})
			require.Equal(t, firstSafeView, f.replica.diskLoss.firstSafeView, name)
			require.Equal(t, encode(m), encode(sentOnce[*ViewChange](f)), name)
		}
	}
}

// recommitSlot1 replaces the entry of slot 1 at replica 4 with one of the given view, unless the replica is active in
// it.
func (f *fixture) recommitSlot1(view uint64) {
	if g := f.replica.groups.At(view); !g.Has(4) {
		f.receive(0, lazyOf(entryOf(view, 1, digestOf(1), g.Members...), batchOf(1)))
		f.replica.persistPeerEntries(1)
	}
}

func TestBarredReplicaCastsNoVote(t *testing.T) {
	f := recoveredPassiveReplica(t, 5).enterView(2) // the group is {0, 1, 4}
	f.receive(0, viewChangeOf(0, 2)).waitTwoDelta()
	require.Empty(t, scripted.Sent[*VCFinal](f.Host))
	f.receive(1, viewChangeOf(1, 2))
	require.Empty(t, scripted.Sent[*VCFinal](f.Host))
	require.EqualValues(t, 3, f.replica.view, "it ends the view once n-t replicas have entered")
}

// A correct replica passes its bar on in its RECALLs. The bar must not grow with each recovery.
func TestRelayedBarIsCapped(t *testing.T) {
	last := uint64(math.MaxUint64)
	for range 3 {
		f := recoveredPassiveReplica(t, last).receive(3, &Status{Forgot: true, Changes: nodes{4}})
		last = sentOnce[*Recall](f).Last
		require.EqualValues(t, 6, last)
	}
}

// The change to view 1 is still in progress when the replica recovers in that view. It joins at once, and on request
// if it has lost that VIEW-CHANGE.
func TestRecoveredReplicaJoinsAPendingViewChange(t *testing.T) {
	recovered := func() *fixture {
		f := wipedPassiveReplica(t).enterView(1)
		for id := range protocols.NodeID(4) {
			f.receive(id, recallOf(id, 2))
		}
		require.False(t, f.replica.diskLoss.recovering())
		require.True(t, sentOnce[*ViewChange](f).Forgot)
		f.replica.viewChange = nil // as after a crash before the message was logged
		f.Now = f.Now.Add(time.Second)
		return f
	}
	request := &Status{View: 1, Changes: nodes{4}}
	f := recovered().receive(0, request)
	m := sentOnce[*ViewChange](f)
	require.True(t, m.Forgot)
	f.receive(0, lazyOf(entryOf(0, 1, digestOf(1), 0, 1, 2), batchOf(1))).replica.persistPeerEntries(1)
	require.Equal(t, encode(m), encode(sentOnce[*ViewChange](f.boot(f.Crash()).receive(1, request))))

	started := recovered().receive(0, lazyOf(entryOf(1, 1, digestOf(1), 0, 1, 3), batchOf(1)))
	for name, f := range map[string]*fixture{
		"request from a passive replica": recovered().receive(2, request),
		"request for a RECALL":           recovered().receive(0, &Status{View: 1, Forgot: true, Changes: nodes{4}}),
		"the view has started":           started.receive(0, request),
		"still recovering":               wipedPassiveReplica(t).enterView(1).receive(0, request),
	} {
		require.Empty(t, scripted.Sent[*ViewChange](f.Host), name)
	}
}

func setForgot(m *ViewChange) { m.Forgot = true }

// mergeWith runs the change to view 1 at replica 2 of three, up to fault detection. The replica gets the VIEW-CHANGE
// own from replica 1, and the VC-FINAL of the primary holds other instead.
func mergeWith(t *testing.T, primary, own, other *ViewChange) *fixture {
	f := newFixture(t, 2, 3, withDetection).enterView(1)
	final := sentOnce[*VCFinal](f.receive(0, primary).receive(1, own))
	return f.receive(0, vcFinalOf(0, 1, primary, other, &final.Set[2]))
}

func TestViewChangesOfTwoIncarnationsAreNoEquivocation(t *testing.T) {
	earlier, later := viewChangeAfterSlot1(1, 1), signAs(1, viewChangeAfterSlot1(1, 1), setForgot)
	f := mergeWith(t, viewChangeAfterSlot1(0, 1), later, earlier)
	sentOnce[*Confirm](f)
	require.Empty(t, scripted.Sent[*Accusation](f.Host))
	require.Len(t, f.replica.viewChange.unaccusedViewChanges, 2, "older releases exclude both messages too")

	for _, pair := range [][]ViewChange{{*earlier, *later}, {*later, *earlier}} {
		require.False(t, f.reacts(0, &Accusation{Kind: Equivocation, View: 1, Accused: 1, Changes: pair}))
	}
}

func TestForgotHidesNoFault(t *testing.T) {
	honest, empty := viewChangeAfterSlot1(1, 1), viewChangeOf(1, 1)
	flagged := signAs(1, viewChangeAfterSlot1(1, 1), setForgot)
	for name, c := range map[string]struct {
		set  []*ViewChange
		kind uint8
	}{
		"between two messages": {[]*ViewChange{honest, flagged, empty}, Equivocation},
		"before a lie":         {[]*ViewChange{flagged, empty}, StateLoss},
		"on a lie":             {[]*ViewChange{honest, signAs(1, viewChangeOf(1, 1), setForgot)}, StateLoss},
	} {
		proven, _ := findFaults(1, c.set)
		require.True(t, slices.ContainsFunc(proven, func(a Accusation) bool {
			return a.Kind == c.kind && !a.spansIncarnations()
		}), name)
	}
}

func TestSelectionReportsTheCommitsThatAnExclusionDrops(t *testing.T) {
	entry := func(view, seq uint64) Entry {
		return entryOf(view, seq, digestOf(seq+view), groupOfThree(view).Members...)
	}
	checkpoint := proofInView(2, 2, protocols.Digest{1}).Proof
	for name, c := range map[string]struct {
		excluded, kept ViewChange
		drops          bool
	}{
		"missing entry":              {ViewChange{Log: []Entry{entry(2, 1)}}, ViewChange{}, true},
		"older entry":                {ViewChange{Log: []Entry{entry(2, 1)}}, ViewChange{Log: []Entry{entry(0, 1)}}, true},
		"same entry":                 {ViewChange{Log: []Entry{entry(2, 1)}}, ViewChange{Log: []Entry{entry(2, 1)}}, false},
		"newer entry":                {ViewChange{Log: []Entry{entry(2, 1)}}, ViewChange{Log: []Entry{entry(3, 1)}}, false},
		"prepared entry":             {ViewChange{Log: []Entry{entry(0, 1)}}, ViewChange{Prepares: newViewOf(0, 0, 1).Chosen}, false},
		"entry below the checkpoint": {ViewChange{Log: []Entry{entry(2, 2)}}, ViewChange{Stable: checkpoint}, false},
		"missing checkpoint":         {ViewChange{Stable: checkpoint}, ViewChange{Log: []Entry{entry(2, 1)}}, true},
		"checkpoint of newer slots":  {ViewChange{Stable: checkpoint}, ViewChange{Log: []Entry{entry(0, 1), entry(2, 2)}}, true},
		"slots of the checkpoint":    {ViewChange{Stable: checkpoint}, ViewChange{Log: []Entry{entry(2, 1), entry(2, 2)}}, false},
	} {
		kept := []*ViewChange{&c.kept}
		require.Equal(t, c.drops, selectLog(kept).dropsCommitOf(append(kept, &c.excluded), kept), name)
	}
}

// Both messages of replica 2 are excluded, and no other replica reports its checkpoint or the slots before it.
func TestViewDoesNotStartWithoutTheCommitsOfAnExcludedReplica(t *testing.T) {
	proof := Proof{Seq: 2, Digest: protocols.Digest{1}, Signers: nodes{0, 1, 2}}
	for _, id := range proof.Signers {
		proof.Signatures = append(proof.Signatures, signAs(id, &Checkpoint{Seq: 2, Digest: proof.Digest}).Signature)
	}
	earlier := signAs(2, &ViewChange{View: 1, Replica: 2, Stable: proof})
	later := signAs(2, &ViewChange{View: 1, Replica: 2, Stable: proof}, setForgot)
	f := newFixture(t, 3, 5, withDetection).enterView(1)
	f.receive(0, viewChangeOf(0, 1)).receive(1, viewChangeOf(1, 1)).receive(2, later).waitTwoDelta()
	f.receive(0, vcFinalOf(0, 1, viewChangeOf(0, 1), viewChangeOf(1, 1), earlier))
	f.receive(1, vcFinalOf(1, 1, viewChangeOf(0, 1), viewChangeOf(1, 1), earlier))
	require.Empty(t, scripted.Sent[*Confirm](f.Host))
	require.Equal(t, []string{"only an excluded replica reports a commit"}, f.notes(protocols.EventSuspect))
}
