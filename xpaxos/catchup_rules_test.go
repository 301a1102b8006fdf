// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/scripted"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

func TestStatusIsAnsweredOnlyWithinTheView(t *testing.T) {
	status := func(view uint64) *Status { return &Status{View: view, Changes: nodes{2}} }
	for view, answer := range []protocols.WireMessage{&Chain{}, &ViewChange{}, &Status{}} {
		f := followerOfView1(t).receive(0, status(uint64(view)))
		require.Len(t, f.Sends, 1, "view %d", view)
		require.IsType(t, answer, f.Sends[0].Message)
		require.False(t, f.reacts(0, status(uint64(view))), "answers are rate-limited")
	}
}

func TestStatusIsAnsweredWithMissingCommitsOnly(t *testing.T) {
	for committed, votes := range map[uint64]int{0: 2, 1: 1, 2: 0, math.MaxUint64: 0} {
		f := followerAtSlot2(t).receive(0, &Status{Committed: committed})
		require.Len(t, scripted.Sent[*Commit](f.Host), votes, "committed %d", committed)
	}
}

func TestCheckpointNeedsAllActiveReplicas(t *testing.T) {
	f := followerAtSlot2(t)
	pre := sentOnce[*PreCheck](f)
	vote := func(id protocols.NodeID) *Checkpoint {
		return signAs(id, &Checkpoint{Seq: 2, Digest: pre.Digest, Replica: id})
	}
	require.False(t, f.reacts(2, pre), "PRECHK of a passive replica")
	sentOnce[*Checkpoint](f.receive(0, pre))
	require.False(t, f.reacts(2, vote(2)), "CHKPT of a passive replica")
	require.False(t, f.reacts(0, signAs(2, vote(0))), "forged signature")
	sentOnce[*LazyCheckpoint](f.receive(0, vote(0)))
}

func TestPassiveReplicaComparesItsStateWithCheckpoints(t *testing.T) {
	f := passiveAtSlot2(t)
	require.False(t, f.reacts(0, proofOf(1, protocols.Digest{1})), "no local checkpoint at that slot")
	sentOnce[*smr.FetchState](f.receive(0, proofOf(2, protocols.Digest{1})))
	require.Zero(t, f.replica.log.stable.Seq)
}

func TestStableCheckpointIsNotATransferTarget(t *testing.T) {
	f := passiveAtSlot2(t).stabilize()
	f.boot(f.Crash())
	require.False(t, f.reacts(0, &LazyCheckpoint{Proof: f.replica.log.stable}))
	require.Zero(t, f.replica.checkpoints.highestProof)
	require.EqualValues(t, 4, f.receive(0, proofOf(4, protocols.Digest{1})).replica.checkpoints.highestProof.Seq)
}

func TestStateIsServedUpToTheCheckpointWithinABudget(t *testing.T) {
	f := followerAtSlot2(t).stabilize()
	require.False(t, f.reacts(2, &smr.FetchState{Slot: 3}))
	m := &smr.FetchState{Slot: 2}
	sentOnce[*smr.StateChunk](f.receive(2, m))
	require.False(t, f.receive(2, m, m, m, m).reacts(2, m))
}

func TestStateIsRestoredOnlyWithItsProof(t *testing.T) {
	source := followerAtSlot2(t).stabilize()
	chunk := sentOnce[*smr.StateChunk](source.receive(2, &smr.FetchState{}))
	for _, evicted := range []bool{false, true} {
		f := newFixture(t, 2, 3)
		f.replica.fetchState(&source.replica.log.stable)
		if evicted {
			f.replica.fetch.targets = nil
		}
		f.receive(f.Sends[0].To[0], chunk)
		require.Equal(t, evicted, f.replica.exec.Executed() == 0)
	}
}

func TestPassiveReplicaIgnoresInvalidEntries(t *testing.T) {
	const far = 2 + fixtureHighWatermark + 1
	forged := entryOf(0, 3, digestOf(3), 1, 1)
	forged.Signers[0] = 0
	start := func(t *testing.T) *fixture { return passiveAtSlot2(t).stabilize() }
	requireIgnored(t, start, 1, lazyOf(committedEntryAt(3), batchOf(3)), messageCases{
		"forged signature":     lazyOf(forged, batchOf(3)),
		"without the primary":  lazyOf(entryOf(0, 3, digestOf(3), 1, 1), batchOf(3)),
		"below the checkpoint": lazyOf(committedEntryAt(2), batchOf(2)),
	})
	requireIgnored(t, start, 1, lazyOf(committedEntryAt(far), batchOf(far)), messageCases{
		"other batch":                       lazyOf(committedEntryAt(far), batchOf(3)),
		"malformed batch for an empty slot": lazyOf(entryOf(0, far, protocols.Digest{}, 0, 1), []protocols.Request{{}}),
	})
}

func TestActiveReplicaBuffersNoEntries(t *testing.T) {
	for id, buffered := range map[protocols.NodeID]int{1: 0, 2: 1} {
		x := newFixture(t, id, 3).replica
		x.onLazy(0, lazyOf(committedEntryAt(fixtureHighWatermark+1), batchOf(fixtureHighWatermark+1)))
		require.Len(t, x.lazyBuffer.entries, buffered, "replica %d", id)
	}
}

func TestReplicaStoresOnlyMissingBatches(t *testing.T) {
	start := func(t *testing.T) *fixture {
		return passiveAtSlot2(t).receive(1, &Lazy{Entries: []Entry{committedEntryAt(3)}})
	}
	fetched := func(batches ...[]protocols.Request) *Fetched {
		m := new(Fetched)
		for _, b := range batches {
			m.Batches = append(m.Batches, Batch{Requests: b})
		}
		return m
	}
	requireIgnored(t, start, 1, fetched(batchOf(3)), messageCases{
		"known batch":    fetched(batchOf(2)),
		"unwanted batch": fetched(batchOf(4)),
		"empty batch":    fetched(nil),
		"forged request": fetched(batchOf(3), []protocols.Request{*signAs(1, requestOf(c0, 1))}),
	})
}
