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

func recallOf(id protocols.NodeID, nextView uint64, log ...Entry) *Recall {
	return &Recall{Change: ViewChange{View: nextView, Replica: id, Log: log}}
}

func wipedPassiveReplica(t *testing.T) *fixture {
	return newFixture(t, 4, 5).boot(protocols.Boot{Kind: protocols.Wiped})
}

func TestWipedReplicaIgnoresInvalidRecalls(t *testing.T) {
	forged := entryOf(0, 1, digestOf(1), 0, 0, 0)
	forged.Signers = nodes{0, 1, 2}
	requireIgnored(t, wipedPassiveReplica, 0, recallOf(0, 1, entryOf(0, 1, digestOf(1), 0, 1, 2)), messageCases{
		"other sender":             recallOf(1, 1),
		"earlier view":             recallOf(0, 0),
		"forged entry":             recallOf(0, 1, forged),
		"entry without a follower": recallOf(0, 1, entryOf(0, 1, digestOf(1), 0, 1)),
	})
}

func TestWipedReplicaNeedsAQuorumInItsView(t *testing.T) {
	f := wipedPassiveReplica(t).receive(0, recallOf(0, 1)).receive(1, recallOf(1, 1))
	require.False(t, f.reacts(1, recallOf(1, 1)), "second RECALL")
	sentOnce[*Status](f.receive(2, recallOf(2, 2)))
	f.Advance(f.replica, time.Second)
	require.Empty(t, f.Posts)
	require.Len(t, f.receive(2, recallOf(2, 1)).Posts, 1)
	require.NotContains(t, f.notes(protocols.EventProtocol), protocols.NoteRecovered, "the log is not durable yet")
	f.replica.Receive(&protocols.Envelope{Local: true}, f.Posts[0].Message, protocols.Verdicts{})
	require.Contains(t, f.notes(protocols.EventProtocol), protocols.NoteRecovered)
}

func TestReplayRejectsInconsistentRecords(t *testing.T) {
	source := followerAtSlot2(t).stabilize().replica
	state, err := source.exec.Snapshot()
	require.NoError(t, err)
	good, bad := source.log.stable, Proof{Seq: 2, Digest: protocols.Digest{1}}
	for name, c := range map[string]struct{ valid, invalid protocols.WireMessage }{
		"PREPARE of another view":    {prepareOf(1, 1), signAs(0, prepareOf(1, 1), func(p *Prepare) { p.View++ })},
		"PREPARE after a gap":        {prepareOf(1, 1), prepareOf(2, 2)},
		"checkpoint without a state": {&Summary{Stable: good, Snapshot: state}, &LazyCheckpoint{Proof: good}},
		"summary with another state": {&Summary{Stable: good, Snapshot: state}, &Summary{Stable: bad, Snapshot: state}},
		"NEW-VIEW with another state": {
			&AdoptedRecord{Stable: good, Snapshot: state}, &AdoptedRecord{Stable: bad, Snapshot: state},
		},
		"epoch with another initial state": {
			&Summary{Stable: Proof{Digest: good.Digest}, Snapshot: state},
			&Summary{Stable: Proof{Digest: bad.Digest}, Snapshot: state},
		},
	} {
		for failures, m := range []protocols.WireMessage{c.valid, c.invalid} {
			f := newFixture(t, 1, 3, func(x *Replica) { x.Follow(new(smr.Changes)) })
			f.boot(protocols.Boot{Kind: protocols.Recovered, Records: []protocols.Record{{Message: m}}})
			require.Len(t, f.notes(protocols.EventUnfit), failures, name)
		}
	}
}

func TestReplaySkipsEntriesBelowTheCheckpoint(t *testing.T) {
	f := passiveAtSlot2(t).stabilize()
	for seq := uint64(2); seq <= 3; seq++ {
		f.Env("").Log(&CommittedRecord{Entry: committedEntryAt(seq), Batches: []Batch{{Requests: batchOf(seq)}}})
	}
	require.EqualValues(t, 3, f.boot(f.Crash()).replica.exec.Executed())
}

func TestRestartedReplicaResendsViewChangeAndVCFinal(t *testing.T) {
	f := passiveAtSlot2(t).enterView(1)
	own := sentOnce[*ViewChange](f)
	final := sentOnce[*VCFinal](f.receive(0, viewChangeOf(0, 1)).waitTwoDelta())
	f.boot(f.Crash()).receive(1, viewChangeOf(1, 1)).receive(0, viewChangeOf(0, 1), &Status{View: 1, Changes: nodes{2}, Finals: nodes{2}})
	require.Equal(t, encode(own), encode(sentOnce[*ViewChange](f)))
	require.Equal(t, encode(final), encode(sentOnce[*VCFinal](f)))
}

// A Byzantine replica can obtain a VIEW-CHANGE for a future view from a replica that is about to lose its disk, by
// ending views for that replica only. That message lacks the commits of the next incarnation.
func TestRelayedViewChangeDoesNotDisplaceTheSignersOwn(t *testing.T) {
	f := followerOfView1(t)
	require.False(t, f.reacts(0, viewChangeOf(1, 1)))
	final := sentOnce[*VCFinal](f.receive(0, viewChangeOf(0, 1)).receive(1, viewChangeOf(1, 1, committedEntryAt(1))))
	require.Len(t, final.Set[1].Log, 1)
}

func TestRecallIsSentOnlyWithinTheView(t *testing.T) {
	for view := range 2 {
		f := followerOfView1(t).receive(1, &Status{View: uint64(view), Forgot: true, Changes: nodes{2}})
		require.Len(t, scripted.Sent[*Recall](f.Host), view)
	}
}

func TestBarredViewsSurviveARestart(t *testing.T) {
	var replayed diskLoss
	replayed.replay((&diskLoss{firstSafeView: 5}).record())
	require.True(t, replayed.barredFrom(4))
	require.False(t, replayed.barredFrom(5))
}

func TestWipedReplicaJoinsItsFirstSafeViewWithTheDeferredMessages(t *testing.T) {
	f := newFixture(t, 2, 3)
	f.replica.diskLoss = diskLoss{logIncomplete: true, firstSafeView: 1}
	f.enterView(1).receive(1, viewChangeOf(1, 1)).receive(0, viewChangeOf(0, 1), recallOf(0, 2))
	require.Empty(t, f.Sends)
	require.Len(t, sentOnce[*VCFinal](f.receive(1, recallOf(1, 2))).Set, 3)
}

func TestWipedReplicaRejoinsOnlyIfTheRecalledEntriesFitItsLog(t *testing.T) {
	for seq, recovering := range map[uint64]bool{fixtureHighWatermark: false, fixtureHighWatermark + 1: true} {
		f := newFixture(t, 2, 3).boot(protocols.Boot{Kind: protocols.Wiped})
		f.receive(0, recallOf(0, 1, entryOf(0, seq, protocols.Digest{}, 0, 1))).receive(1, recallOf(1, 1))
		require.Equal(t, recovering, f.replica.diskLoss.recovering(), "slot %d", seq)
	}
}

func TestWipedReplicaAdoptsTheMostRecentPrepareLogWithinItsWindow(t *testing.T) {
	recall := func(view uint64, slots int) *Recall {
		return &Recall{Change: ViewChange{
			Pre: view, Prepares: newViewOf(0, view, make([]uint64, slots)...).Chosen, Batches: []Batch{{Requests: batchOf(0)}},
		}}
	}
	for name, c := range map[string]struct {
		recalls    []*Recall
		view, last uint64
	}{
		"longer log first":  {[]*Recall{recall(0, 4), recall(0, 3)}, 0, 4},
		"longer log second": {[]*Recall{recall(0, 3), recall(0, 4)}, 0, 4},
		"later view":        {[]*Recall{recall(0, 4), recall(1, 3)}, 1, 3},
		"beyond the window": {[]*Recall{recall(0, 3+fixtureHighWatermark)}, 0, 2 + fixtureHighWatermark},
	} {
		x := newFixture(t, 2, 3, withDetection).commit(1).commit(2).stabilize().replica
		x.diskLoss.recalls = c.recalls
		x.adoptPrepareLog()
		m := x.buildViewChange(2)
		require.Equal(t, c.view, m.Pre, name)
		require.Equal(t, recall(c.view, int(c.last)).Change.Prepares[2:], m.Prepares, name)
	}
}

// Replica 2 of five has voted for batches 1 and 2, of which follower 1 has committed the first. The primary's RECALL
// arrives first, and has a longer prepare log.
func TestWipedReplicaRejectsAForgedPrepareLog(t *testing.T) {
	recall := func(id protocols.NodeID, log []Entry, batches ...uint64) *Recall {
		m := recallOf(id, 3, log...)
		m.Change.Prepares = newViewOf(0, 0, batches...).Chosen
		for _, b := range batches {
			m.Change.Batches = append(m.Change.Batches, Batch{Requests: batchOf(b)})
		}
		return m
	}
	committed := []Entry{entryOf(0, 1, digestOf(1), 0, 1, 2)}
	withoutBatch := recall(0, nil, 1, 2, 3)
	withoutBatch.Change.Batches = withoutBatch.Change.Batches[:2]
	laterView := recall(0, nil)
	laterView.Change.Pre = 1
	for _, id := range (nodes{0, 1, 3}) {
		laterView.Change.Confirms = append(laterView.Change.Confirms, *confirmOf(id, 1, protocols.Digest{1}))
	}
	for name, c := range map[string]struct {
		primary *Recall
		want    []uint64
	}{
		"true log":                  {recall(0, nil, 1, 2, 3), []uint64{1, 2, 3}},
		"other committed batch":     {recall(0, nil, 7, 2, 3), []uint64{1, 2}},
		"other prepared batch":      {recall(0, nil, 1, 7, 3), []uint64{1, 2}},
		"batch that does not exist": {withoutBatch, []uint64{1, 2}},
		"empty log of a later view": {laterView, []uint64{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, 2, 5, withDetection).boot(protocols.Boot{Kind: protocols.Wiped}).enterView(2)
			f.receive(0, c.primary).receive(3, recall(3, nil)).receive(4, recall(4, nil))
			f.receive(3, lazyOf(entryOf(1, 4, digestOf(4), 0, 1, 3), batchOf(4))) // unknown to all RECALLs
			f.replica.continueDiskRecovery(true)
			f.receive(1, recall(1, committed, 1, 2))
			require.False(t, f.replica.diskLoss.recovering())
			require.Equal(t, newViewOf(0, 0, c.want...).Chosen, f.replica.buildViewChange(3).Prepares)
		})
	}
}

func TestReplayCountsAMissingBatchUpToTheCheckpointAsDiskLoss(t *testing.T) {
	for missing, lost := range map[uint64]bool{1: true, 2: true, 3: false} {
		f := newFixture(t, 2, 3)
		for seq := uint64(1); seq < missing; seq++ {
			f.commit(seq)
		}
		f.receive(1, &Lazy{Entries: []Entry{committedEntryAt(missing)}}).Env("").Log(proofOf(2, stateAtSlot2(t)))
		require.Empty(t, f.boot(f.Crash()).notes(protocols.EventUnfit), "slot %d", missing)
		require.Equal(t, lost, f.replica.diskLoss.recovering(), "slot %d", missing)
	}
}
