// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func chainOf(s *Suspect) *Chain { return &Chain{Suspects: []Suspect{*s}} }

// followerOfView1 returns replica 2 of three when it has just entered view 1.
func followerOfView1(t *testing.T) *fixture { return newFixture(t, 2, 3).enterView(1) }

// exchangeViewChanges delivers the VIEW-CHANGEs of the other two replicas, and a VC-FINAL with the same set as the
// replica's own.
func (f *fixture) exchangeViewChanges(a, b *ViewChange) *fixture {
	final := *sentOnce[*VCFinal](f.receive(a.Replica, a).receive(b.Replica, b))
	final.Replica = f.replica.group.Members.Without(final.Replica)[0]
	return f.receive(final.Replica, signAs(final.Replica, &final))
}

// awaitingNewView returns the follower of view 1 after it has selected batches 1 and 2.
func awaitingNewView(t *testing.T) *fixture {
	return passiveAtSlot2(t).enterView(1).exchangeViewChanges(viewChangeOf(0, 1), viewChangeOf(1, 1))
}

func TestReplicaIgnoresInvalidSuspects(t *testing.T) {
	invalid := messageCases{}
	for name, s := range map[string]*Suspect{
		"forged signature": signAs(1, suspectOf(0, 1)),
		"passive replica":  suspectOf(1, 1),
		"earlier view":     suspectOf(0, 0),
		"too far ahead":    suspectOf(groupOfThree(maxFutureViews+2).Primary, maxFutureViews+2),
	} {
		invalid[name], invalid[name+" in a chain"] = s, chainOf(s)
	}
	requireIgnored(t, followerOfView1, 0, chainOf(suspectOf(0, 1)), invalid)
}

func TestReplicaIgnoresInvalidViewChanges(t *testing.T) {
	unsigned := committedEntryAt(1)
	unsigned.Signatures = unsigned.Signatures[:1]
	requireIgnored(t, followerOfView1, 0, viewChangeOf(0, 1, committedEntryAt(1), committedEntryAt(2)), messageCases{
		"forged signature":              signAs(1, viewChangeOf(0, 1)),
		"not a member":                  viewChangeOf(3, 1),
		"second of a replica":           viewChangeOf(2, 1, committedEntryAt(1)),
		"repeated slot":                 viewChangeOf(0, 1, committedEntryAt(1), committedEntryAt(1)),
		"slot beyond any window":        viewChangeOf(0, 1, committedEntryAt(2*MaxWindow+1)),
		"entry of the new view":         viewChangeOf(0, 1, entryOf(1, 1, digestOf(1), 0, 2)),
		"entry of another group":        viewChangeOf(0, 1, entryOf(0, 1, digestOf(1), 0, 2)),
		"entry without a signature":     viewChangeOf(0, 1, unsigned),
		"entry without signers":         viewChangeOf(0, 1, Entry{Seq: 1}),
		"checkpoint without signatures": signAs(0, &ViewChange{View: 1, Stable: Proof{Seq: 2, Signers: nodes{0, 1}}}),
	})
}

// Without fault detection, a VIEW-CHANGE with a prepare log is rejected. Nothing would verify that log, so an invented
// one could override the entries committed in earlier views.
func TestPrepareLogCannotReplaceCommitsWithoutDetection(t *testing.T) {
	invented := signAs(1, &ViewChange{View: 1, Replica: 1, Pre: 9, Primary: 1, Prepares: newViewOf(1, 9, 2).Chosen})
	f := passiveAtSlot2(t).enterView(1)
	f.receive(1, invented).receive(0, viewChangeOf(0, 1), vcFinalOf(0, 1, viewChangeOf(0, 1), viewChangeOf(1, 1))).waitTwoDelta()
	require.Equal(t, []protocols.Digest{digestOf(1), digestOf(2)}, f.replica.viewChange.selection.batchDigests)

	f = followerOfView1(t).receive(0, vcFinalOf(0, 1, viewChangeOf(0, 1), invented))
	require.Equal(t, []string{"a VC-FINAL with an invalid VIEW-CHANGE"}, f.notes(protocols.EventSuspect))
}

func TestReplicaIgnoresUnauthorizedVCFinals(t *testing.T) {
	a, b := viewChangeOf(0, 1), viewChangeOf(1, 1)
	requireIgnored(t, followerOfView1, 0, vcFinalOf(0, 1, a, b), messageCases{
		"forged signature": signAs(1, vcFinalOf(0, 1, a, b)),
		"passive replica":  vcFinalOf(1, 1, a, b),
	})
	f := followerOfView1(t).receive(0, vcFinalOf(0, 1, a, b))
	require.False(t, f.reacts(0, vcFinalOf(0, 1, a, viewChangeOf(2, 1))), "second VC-FINAL")
}

func TestInvalidVCFinalEndsTheView(t *testing.T) {
	a, b := viewChangeOf(0, 1), viewChangeOf(1, 1)
	require.EqualValues(t, 1, followerOfView1(t).receive(0, vcFinalOf(0, 1, a, b)).replica.view)
	for name, set := range map[string][]*ViewChange{
		"other view":              {a, viewChangeOf(1, 2)},
		"repeated replica":        {a, a},
		"not a member":            {a, viewChangeOf(3, 1)},
		"without its sender":      {b, viewChangeOf(2, 1)},
		"one short of a quorum":   {a},
		"quorum with a lost disk": {a, signAs(1, &ViewChange{View: 1, Replica: 1, Forgot: true})},
		"forged VIEW-CHANGE":      {a, signAs(0, viewChangeOf(1, 1))},
		"malformed VIEW-CHANGE":   {a, viewChangeOf(1, 1, entryOf(0, 1, digestOf(1), 0))},
	} {
		require.EqualValues(t, 2, followerOfView1(t).receive(0, vcFinalOf(0, 1, set...)).replica.view, name)
	}
}

func TestViewChangeIsVerifiedOnce(t *testing.T) {
	f := followerOfView1(t).exchangeViewChanges(viewChangeOf(0, 1), viewChangeOf(1, 1))
	require.Equal(t, 4, f.keys.verifications, "SUSPECT, two VIEW-CHANGEs and VC-FINAL")
}

func TestFollowerIgnoresUnauthorizedNewViews(t *testing.T) {
	f := awaitingNewView(t)
	require.False(t, f.reacts(0, signAs(1, newViewOf(0, 1, 1, 2))), "forged signatures")
	require.False(t, f.reacts(1, newViewOf(1, 1, 1, 2)), "not the primary")
	require.False(t, f.reacts(1, newViewOf(0, 1, 1)), "truncated and relayed")
	require.Len(t, scripted.Sent[*Commit](f.receive(0, newViewOf(0, 1, 1, 2)).Host), 2)
}

func TestNewViewMustMatchTheSelection(t *testing.T) {
	for name, edit := range map[string]func(*NewView){
		"other base":   func(m *NewView) { m.Base, m.Chosen[0].Seq, m.Chosen[1].Seq = 1, 2, 3 },
		"other slot":   func(m *NewView) { m.Chosen[1].Seq++ },
		"other batch":  func(m *NewView) { m.Chosen[1].Digest = digestOf(1) },
		"missing slot": func(m *NewView) { m.Chosen = m.Chosen[:1] },
	} {
		f := awaitingNewView(t).receive(0, signAs(0, newViewOf(0, 1, 1, 2), edit))
		require.Equal(t, []string{"NEW-VIEW proposes something else"}, f.notes(protocols.EventSuspect), name)
		require.Empty(t, scripted.Sent[*Commit](f.Host), name)
	}
}

func TestSuspectIsBufferedUpToTheLimitOfFutureViews(t *testing.T) {
	for view, buffered := range map[uint64]bool{maxFutureViews: true, maxFutureViews + 1: false} {
		m := suspectOf(groupOfThree(view).Primary, view)
		require.Equal(t, buffered, newFixture(t, 2, 3).reacts(0, m), "view %d", view)
	}
}

func TestEachSenderHasAnEqualShareOfTheDeferredMessages(t *testing.T) {
	f, m := newFixture(t, 1, 3), &PreCheck{View: 1}
	for range maxDeferred / 3 {
		require.True(t, f.reacts(0, m))
	}
	require.False(t, f.reacts(0, m))
	require.True(t, f.reacts(2, m))
}

func TestMessageThatOvertakesNewViewCausesNoStatus(t *testing.T) {
	for view, want := range map[uint64]int{1: 0, 2: 1} {
		f := followerOfView1(t).exchangeViewChanges(viewChangeOf(0, 1), viewChangeOf(1, 1))
		f.receive(0, &PreCheck{View: view}, newViewOf(0, 1)).Advance(f.replica, time.Minute)
		require.Len(t, scripted.Sent[*Status](f.Host), want, "view %d", view)
	}
}

func TestSuspectIsForwardedOnceAndLaggingPeersGetTheChain(t *testing.T) {
	f := followerOfView1(t).receive(0, &Status{View: 1}, &Status{View: 0}).receive(0, suspectOf(0, 1))
	require.Equal(t, []scripted.Send{
		{To: nodes{1}, Message: &Chain{Suspects: []Suspect{*suspectOf(0, 0), *suspectOf(0, 1)}}},
		{To: nodes{0}, Message: suspectOf(0, 1)},
		{To: nodes{1}, Message: viewChangeOf(2, 2)},
	}, f.Sends)
}

func TestViewChangeTimesOutOnlyOnceAQuorumHasEnteredTheView(t *testing.T) {
	for peerView, want := range []uint64{1, 2} {
		f := followerOfView1(t).receive(0, &Status{View: uint64(peerView)})
		f.Advance(f.replica, time.Minute)
		require.Equal(t, want, f.replica.view)
	}
}

func TestChainStartsAtTheViewOfTheLatestCheckpoint(t *testing.T) {
	f := passiveAtSlot2(t).enterView(3).receive(0, proofInView(2, 2, stateAtSlot2(t))).commit(3).commit(4)
	state, _ := f.replica.exec.Digest()
	latest := proofInView(2, 4, state)
	f.receive(0, latest)
	suspects := []Suspect{*suspectOf(1, 2)}
	require.Equal(t, &Chain{latest.Proof, suspects}, sentOnce[*Chain](f.receive(0, &Status{View: 1})))
	require.Equal(t, &Chain{Suspects: suspects}, sentOnce[*Chain](f.receive(1, &Status{View: 2})))
}

func TestBufferedSuspectEndsTheViewThatACheckpointSkipsTo(t *testing.T) {
	for suspected, want := range map[uint64]uint64{1: 3, 3: 4} {
		f := newFixture(t, 2, 3).receive(0, suspectOf(0, suspected), proofInView(3, 2, protocols.Digest{1}))
		require.Equal(t, want, f.replica.view)
		require.Empty(t, f.replica.views.futureSuspects)
	}
}

func TestVCFinalWithoutAQuorumOfIntactLogsNeedsAllReplicas(t *testing.T) {
	lost := func(m *ViewChange) { m.Forgot = true }
	set := []*ViewChange{signAs(0, viewChangeOf(0, 1), lost), signAs(1, viewChangeOf(1, 1), lost), viewChangeOf(2, 1)}
	require.EqualValues(t, 1, followerOfView1(t).receive(0, vcFinalOf(0, 1, set...)).replica.view)
	require.EqualValues(t, 2, followerOfView1(t).receive(0, vcFinalOf(0, 1, set[0], set[2])).replica.view)
}

func TestFollowerFetchesTheInitialCheckpointOnlyIfItHasNotExecutedIt(t *testing.T) {
	change := signAs(0, &ViewChange{View: 1, Stable: proofOf(2, stateAtSlot2(t)).Proof})
	for fetches, f := range []*fixture{passiveAtSlot2(t), newFixture(t, 2, 3).commit(1)} {
		f.enterView(1).exchangeViewChanges(change, viewChangeOf(1, 1)).receive(0, &NewView{View: 1, Base: 2})
		require.Len(t, scripted.Sent[*smr.FetchState](f.Host), fetches)
		require.Len(t, f.notes(protocols.EventNewView), 1-fetches)
	}
}

func TestNewViewIsInstalledAboveTheStableCheckpoint(t *testing.T) {
	for name, c := range map[string]struct {
		batches  []uint64
		executed uint64
	}{
		"same log":    {[]uint64{1, 2, 3, 4}, 4},
		"shorter log": {[]uint64{1, 2, 3}, 3},
		"other batch": {[]uint64{1, 2, 7, 4}, 2},
	} {
		x := passiveAtSlot2(t).stabilize().commit(3).commit(4).enterView(1).replica
		x.installNewView(newViewOf(0, 1, c.batches...))
		require.Equal(t, c.executed, x.exec.Executed(), name)
		require.EqualValues(t, len(c.batches), x.status().Prepared, name)
	}
}

func TestCheckpointKeepsABatchThatNewViewRepeatsInALaterSlot(t *testing.T) {
	f := passiveAtSlot2(t).enterView(1)
	f.exchangeViewChanges(viewChangeOf(0, 1, entryOf(0, 3, digestOf(1), 0, 1)), viewChangeOf(1, 1))
	f.receive(0, newViewOf(0, 1, 1, 2, 1), proofInView(1, 2, stateAtSlot2(t)))
	require.Empty(t, f.receive(1, &Fetch{Digests: []protocols.Digest{digestOf(2)}}).Sends)
	sentOnce[*Fetched](f.receive(1, &Fetch{Digests: []protocols.Digest{digestOf(1)}}))
}

func TestFollowerSendsReplyMACsOnlyAfterTheInitialLog(t *testing.T) {
	f := awaitingNewView(t)
	withEdge(f.replica)
	require.Empty(t, scripted.Sent[*replyMACs](f.receive(0, newViewOf(0, 1, 1, 2)).Host))
	p := signAs(0, &Prepare{View: 1, Seq: 3, Requests: f.replica.committedForm(batchOf(3))})
	p.Requests = batchOf(3)
	sentOnce[*replyMACs](f.receive(0, p))
}
