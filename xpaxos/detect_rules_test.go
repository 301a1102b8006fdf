// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

func confirmOf(id protocols.NodeID, view uint64, d protocols.Digest) *Confirm {
	return signAs(id, &Confirm{View: view, Digest: d, Replica: id})
}

// viewChangeAfterSlot1 returns the VIEW-CHANGE of a replica that has prepared and committed batch 1 in view 0.
func viewChangeAfterSlot1(id protocols.NodeID, view uint64) *ViewChange {
	return signAs(id, viewChangeOf(id, view, committedEntryAt(1)), func(m *ViewChange) {
		m.Prepares = newViewOf(0, 0, 1).Chosen
	})
}

// replicaThatConfirmedView1 returns replica 2 of three after it has confirmed that view 1 begins with batch 1.
func replicaThatConfirmedView1(t *testing.T) *fixture {
	return newFixture(t, 2, 3, withDetection).enterView(1).exchangeViewChanges(viewChangeAfterSlot1(0, 1),
		viewChangeAfterSlot1(1, 1))
}

// forkedViewChange returns a VIEW-CHANGE for view 2, in which replica 0 claims that view 1 began with batch 7.
func forkedViewChange(t *testing.T, edits ...func(*ViewChange)) *ViewChange {
	c := sentOnce[*Confirm](replicaThatConfirmedView1(t))
	return signAs(0, &ViewChange{
		View: 2, Pre: 1, Prepares: newViewOf(0, 1, 7).Chosen, Batches: []Batch{{Requests: batchOf(7)}},
		Confirms: []Confirm{*confirmOf(0, 1, c.Digest), *c},
	}, edits...)
}

func queryOf(m *ViewChange) *ForkQuery { return &ForkQuery{View: m.View, Seq: 1, Change: *m} }

func forkAccusation(t *testing.T) *Accusation {
	return sentOnce[*Accusation](replicaThatConfirmedView1(t).receive(1, queryOf(forkedViewChange(t))))
}

// primaryOfView2 returns replica 1 of three, which has committed batch 1 in view 0 and was passive in view 1.
func primaryOfView2(t *testing.T) *fixture {
	return newFixture(t, 1, 3, withDetection).receive(0, prepareOf(1, 1)).enterView(2)
}

func TestInvalidPrepareLogIsIgnored(t *testing.T) {
	changes, queries := messageCases{}, messageCases{}
	for name, edit := range map[string]func(*ViewChange){
		"not the primary":            func(m *ViewChange) { m.Primary, m.Prepares = 1, newViewOf(1, 1, 7).Chosen },
		"forged proposal":            func(m *ViewChange) { m.Prepares = newViewOf(1, 1, 7).Chosen },
		"gap":                        func(m *ViewChange) { m.Prepares = newViewOf(0, 1, 7, 7).Chosen[1:] },
		"unconfirmed":                func(m *ViewChange) { m.Confirms = nil },
		"VC-CONFIRM of another view": func(m *ViewChange) { m.Confirms[1] = *confirmOf(2, 4, m.Confirms[0].Digest) },
		"repeated VC-CONFIRM":        func(m *ViewChange) { m.Confirms[1] = m.Confirms[0] },
		"VC-CONFIRMs differ":         func(m *ViewChange) { m.Confirms[1] = *confirmOf(2, 1, protocols.Digest{1}) },
		"malformed commit log":       func(m *ViewChange) { m.Log = []Entry{entryOf(0, 1, digestOf(1), 0)} },
		"log of the new view": func(m *ViewChange) {
			m.Pre, m.Primary, m.Prepares = 2, 1, nil
			m.Confirms = []Confirm{*confirmOf(1, 2, protocols.Digest{}), *confirmOf(2, 2, protocols.Digest{})}
		},
	} {
		m := forkedViewChange(t, edit)
		changes["VIEW-CHANGE, "+name], queries["query, "+name] = m, queryOf(m)
	}
	requireIgnored(t, primaryOfView2, 0, forkedViewChange(t), changes)
	requireIgnored(t, replicaThatConfirmedView1, 1, queryOf(forkedViewChange(t)), queries)
}

func TestForkQueryWithoutAForkIsIgnored(t *testing.T) {
	requireIgnored(t, replicaThatConfirmedView1, 1, queryOf(forkedViewChange(t)), messageCases{
		"other view":  &ForkQuery{View: 3, Seq: 1, Change: *forkedViewChange(t)},
		"correct log": queryOf(forkedViewChange(t, func(m *ViewChange) { m.Prepares = newViewOf(0, 1, 1).Chosen })),
		"log pruned at a checkpoint": queryOf(forkedViewChange(t, func(m *ViewChange) {
			m.Stable, m.Prepares = proofOf(2, protocols.Digest{1}).Proof, nil
		})),
	})
}

// A replica that has recovered from a lost disk has the VC-CONFIRMs of a view, but not its VC-FINALs.
func TestAnsweringForkQueryRequiresVCFinals(t *testing.T) {
	f, m := newFixture(t, 2, 3, withDetection), forkedViewChange(t)
	f.replica.storeViewOrigin(&Origin{View: 1, Confirms: m.Confirms})
	require.False(t, f.reacts(1, queryOf(m)))
}

// beginView2 runs the view change between the two correct replicas, given the forked VIEW-CHANGE of replica 0.
func beginView2(primary, witness *fixture, fork *ViewChange) *NewView {
	query := sentOnce[*ForkQuery](primary.exchangeViewChanges(fork, witness.replica.viewChange.ownViewChange))
	witness.exchangeViewChanges(fork, primary.replica.viewChange.ownViewChange).receive(1, query)
	for _, a := range scripted.Sent[*Accusation](witness.Host) {
		primary.receive(2, a)
	}
	return sentOnce[*NewView](primary.waitTwoDelta().receive(2, sentOnce[*Confirm](witness.waitTwoDelta())))
}

// A Byzantine replica provokes the FORK-II accusation against itself early, before the primary can use it. Its forked
// prepare log must still be excluded from the view change.
func TestForkIsExcludedDespiteAnEarlierAccusation(t *testing.T) {
	fork := forkedViewChange(t)
	for name, early := range map[string]*ViewChange{
		"same VIEW-CHANGE":  fork,
		"other VIEW-CHANGE": forkedViewChange(t, func(m *ViewChange) { m.Prepares = nil }),
	} {
		t.Run(name, func(t *testing.T) {
			witness, primary := replicaThatConfirmedView1(t).enterView(2), primaryOfView2(t)
			primary.receive(2, sentOnce[*Accusation](witness.receive(0, queryOf(early))))
			require.Equal(t, newViewOf(1, 2, 1), beginView2(primary, witness, fork))
		})
	}
}

// Replica 0 withholds its CHKPT, so that no other replica has the checkpoint's proof. It includes the proof in its
// VIEW-CHANGE for view 1, which is confirmed but never starts. For view 2 it omits the proof, and reports a different
// batch in a slot below the checkpoint. That batch must not be selected.
func TestForkBelowTheInitialCheckpointIsExcluded(t *testing.T) {
	primary := newFixture(t, 1, 3, withDetection).receive(0, prepareOf(1, 1), prepareOf(2, 2))
	shown := signAs(0, &ViewChange{View: 1, Stable: proofOf(2, sentOnce[*PreCheck](primary).Digest).Proof})
	witness := newFixture(t, 2, 3, withDetection).enterView(1).exchangeViewChanges(shown,
		sentOnce[*ViewChange](primary.enterView(1)))
	c := sentOnce[*Confirm](witness)
	fork := forkedViewChange(t, func(m *ViewChange) { m.Confirms = []Confirm{*confirmOf(0, 1, c.Digest), *c} })
	require.Equal(t, newViewOf(1, 2, 1, 2), beginView2(primary.enterView(2), witness.enterView(2), fork))
}

func TestVerifyNamesTheDefectOfAnAccusation(t *testing.T) {
	verify := func(a *Accusation) error {
		h := authOf(1)
		return a.Verify(h, "", func(p *protocols.Part) bool { return h.VerifyPart(p, 0, 3) }, &Groups{N: 3, T: 1})
	}
	equivocation := func(second *ViewChange) func(*Accusation) {
		return func(a *Accusation) { a.Kind, a.Changes = Equivocation, append(a.Changes, *second) }
	}
	valid := forkAccusation(t)
	require.NoError(t, verify(valid))
	equivocation(viewChangeOf(0, 2))(valid)
	require.NoError(t, verify(valid))
	for name, c := range map[string]struct {
		edit func(*Accusation)
		want string
	}{
		"other view":               {func(a *Accusation) { a.View++ }, "no VIEW-CHANGE of the accused"},
		"two views":                {equivocation(viewChangeOf(0, 3)), "not well-formed"},
		"malformed commit log":     {equivocation(viewChangeOf(0, 2, entryOf(0, 1, digestOf(1), 0))), "not well-formed"},
		"malformed prepare log":    {equivocation(signAs(0, &ViewChange{View: 2, Pre: 1})), "not well-formed"},
		"missing VC-FINAL":         {func(a *Accusation) { a.Finals = a.Finals[:1] }, "no proof of the initial log"},
		"VC-FINAL of another view": {func(a *Accusation) { a.Finals[0] = *vcFinalOf(0, 4) }, "not from an active replica"},
		"unconfirmed VC-FINAL":     {func(a *Accusation) { a.Finals[0] = *vcFinalOf(0, 1, viewChangeOf(0, 1)) }, "do not match"},
		"fork of view 0": {func(a *Accusation) {
			a.Changes[0] = *viewChangeOf(0, 2)
			a.Confirms = []Confirm{*confirmOf(0, 0, protocols.Digest{}), *confirmOf(1, 0, protocols.Digest{})}
		}, "no proof of the initial log"},
	} {
		a := forkAccusation(t)
		c.edit(a)
		require.ErrorContains(t, verify(a), c.want, name)
	}
}

func TestAccusationIsVerifiedAndForwardedOnce(t *testing.T) {
	f, forged := replicaThatConfirmedView1(t), forkAccusation(t)
	signAs(1, &forged.Changes[0])
	require.False(t, f.reacts(1, forged))
	a := sentOnce[*Accusation](f.receive(1, forkAccusation(t)))
	f.keys.verifications = 0
	require.False(t, f.reacts(1, a))
	require.Zero(t, f.keys.verifications)
	sentOnce[*Accusation](f.receive(1, queryOf(forkedViewChange(t))))
	require.Equal(t, protocols.Group{1}, f.Sends[0].To, "only the sender of a later query gets it again")
}

func TestRepeatedAccusationWithoutEvidenceIsIgnored(t *testing.T) {
	f := primaryOfView2(t).receive(2, forkAccusation(t)).exchangeViewChanges(forkedViewChange(t), viewChangeOf(2, 2))
	require.False(t, f.reacts(0, &Accusation{Kind: ForkII, View: 2}))
}

func TestReplicaIgnoresUnauthorizedConfirms(t *testing.T) {
	d := sentOnce[*Confirm](replicaThatConfirmedView1(t)).Digest
	requireIgnored(t, replicaThatConfirmedView1, 0, confirmOf(0, 1, d), messageCases{
		"forged signature":    signAs(1, confirmOf(0, 1, d)),
		"passive replica":     confirmOf(1, 1, d),
		"second of a replica": confirmOf(2, 1, protocols.Digest{1}),
	})
}

func TestConfirmNeedsAQuorumThatIsNotAccused(t *testing.T) {
	stateLoss := func(id protocols.NodeID) *ViewChange { return viewChangeOf(id, 1, committedEntryAt(1)) }
	sentOnce[*Confirm](newFixture(t, 2, 3, withDetection).enterView(1).exchangeViewChanges(stateLoss(0),
		viewChangeAfterSlot1(1, 1)))
	f := newFixture(t, 2, 3, withDetection).enterView(1).exchangeViewChanges(stateLoss(0), stateLoss(1))
	require.Empty(t, scripted.Sent[*Confirm](f.Host))
	require.EqualValues(t, 2, f.replica.view)
	require.Contains(t, f.notes(protocols.EventSuspect), "too few VIEW-CHANGEs of replicas that are not accused")
}

func TestViewChangeMustSupplyItsUncommittedBatchesAndFitTheWindow(t *testing.T) {
	prepared := func(slots int) *ViewChange {
		return forkedViewChange(t, func(m *ViewChange) {
			m.Prepares = newViewOf(0, 1, slices.Repeat([]uint64{7}, slots)...).Chosen
		})
	}
	requireIgnored(t, primaryOfView2, 0, prepared(fixtureHighWatermark), messageCases{
		"beyond the window": prepared(fixtureHighWatermark + 1),
		"missing batch":     forkedViewChange(t, func(m *ViewChange) { m.Batches = nil }),
	})
}

func TestInitialLogIsContradictedOnlyAboveTheSendersCheckpoint(t *testing.T) {
	initial := &selectedLog{checkpoint: Proof{Seq: 2}, batchDigests: []protocols.Digest{digestOf(3), digestOf(4)}}
	complete := &ViewChange{Prepares: newViewOf(0, 1, 1, 2, 3, 4).Chosen}
	require.True(t, initial.contradictedBy(complete, 2), "the log starts below the initial checkpoint")
	require.False(t, initial.contradictedBy(complete, 3))
	pruned := &ViewChange{Stable: Proof{Seq: 3}}
	require.False(t, initial.contradictedBy(pruned, 3))
	require.True(t, initial.contradictedBy(pruned, 4), "the slot is missing")
}

func TestAccusationNameAcceptsUnknownKinds(t *testing.T) {
	for kind, name := range map[uint8]string{0: "?", StateLoss: "state loss", Equivocation: "equivocation", 255: "?"} {
		require.Equal(t, name, AccusationName(kind))
	}
}

func TestOriginOfAnOldViewIsKeptUntilItsInitialLogIsStable(t *testing.T) {
	for end, kept := range map[uint64]int{2: 0, 3: 1} {
		f := passiveAtSlot2(t).enterView(3)
		f.replica.storeViewOrigin(&Origin{View: 1, End: end})
		require.Len(t, f.stabilize().replica.detection.viewOrigins, kept, "the initial log ends at %d", end)
	}
}

// Replica 0 accuses itself for many views. A fault of replica 1 must still be reported.
func TestAccusationsAgainstOneReplicaDoNotSilenceOthers(t *testing.T) {
	equivocation := func(id protocols.NodeID, view uint64) *Accusation {
		changes := []ViewChange{*viewChangeOf(id, view), *viewChangeAfterSlot1(id, view)}
		return &Accusation{Kind: Equivocation, View: view, Accused: id, Changes: changes}
	}
	f := newFixture(t, 2, 3, withDetection)
	for view := range uint64(maxAccusations) {
		f.receive(0, equivocation(0, view+1))
	}
	require.Len(t, f.replica.detection.accusations, maxAccusations/3)
	sentOnce[*Accusation](f.receive(0, equivocation(1, 1)))
}
