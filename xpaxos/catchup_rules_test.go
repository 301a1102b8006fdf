// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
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

func TestAnswerToFetchIsLimitedInBatchesAndBytes(t *testing.T) {
	for _, c := range []struct{ wanted, size, sent int }{
		{MaxBatch + 1, 1, MaxBatch}, {9, maxFetchedBytes/8 - 1, 9}, {9, maxFetchedBytes / 8, 8},
	} {
		f, m, batch := newFixture(t, 1, 3), new(Fetch), []protocols.Request{{Op: make([]byte, c.size)}}
		for i := range c.wanted {
			m.Digests = append(m.Digests, protocols.Digest{1, byte(i), byte(i >> 8)})
			f.replica.log.batches[m.Digests[i]] = &storedBatch{requests: batch}
		}
		require.Equal(t, c.sent, len(sentOnce[*Fetched](f.receive(2, m)).Batches), "%+v", c)
	}
}

func TestActiveReplicaSendsStatusOnlyIfItMayLackMessages(t *testing.T) {
	restarted := newFixture(t, 1, 3)
	for name, c := range map[string]struct {
		f    *fixture
		want int
	}{
		"idle":                    {newFixture(t, 1, 3), 0},
		"restarted":               {restarted.boot(restarted.Crash()), 3},
		"message of a later view": {newFixture(t, 1, 3).receive(0, &PreCheck{View: 1}), 1},
	} {
		c.f.Advance(c.f.replica, time.Minute)
		require.Len(t, scripted.Sent[*Status](c.f.Host), c.want, name)
	}
}

func TestIdlePassiveReplicaSendsStatusFromItsFifthCheck(t *testing.T) {
	f := newFixture(t, 2, 3).nextTimer()
	require.EqualValues(t, f.replica.opt.resendInterval, f.Now)
	for range 4 {
		require.Empty(t, f.Sends)
		f.nextTimer()
	}
	sentOnce[*Status](f)
}

// congestedLinks is an environment in which the send queues to some peers do not drain.
type congestedLinks struct {
	protocols.Env
	peers nodes
}

func (e congestedLinks) QueueDelay(to protocols.NodeID) time.Duration {
	if slices.Contains(e.peers, to) {
		return time.Hour
	}
	return 0
}

func TestStatusIsWithheldOnlyIfAllLinksAreCongested(t *testing.T) {
	for sent, peers := range []nodes{{0, 2}, {2}} {
		f := newFixture(t, 1, 3).receive(0, prepareOf(2, 2))
		f.replica.env = congestedLinks{f.replica.env, peers}
		require.Len(t, scripted.Sent[*Status](f.nextTimer().Host), sent, "congested: %v", peers)
	}
}

func TestPassiveReplicaFetchesALaterStateAtItsSecondCheckWithoutProgress(t *testing.T) {
	f := newFixture(t, 2, 3).receive(0, proofOf(2, protocols.Digest{1}))
	require.Empty(t, scripted.Sent[*smr.FetchState](f.nextTimer().Host))
	sentOnce[*smr.FetchState](f.nextTimer())

	f = passiveAtSlot2(t).stabilize().receive(1, lazyOf(committedEntryAt(4), batchOf(4)))
	f.Advance(f.replica, time.Minute)
	require.NotEmpty(t, scripted.Sent[*Status](f.Host))
	require.False(t, f.replica.fetch.running, "only an entry is missing")
}

func TestStatusOfAPassiveReplicaIsAnsweredWithMissingEntriesOnly(t *testing.T) {
	for committed, entries := range []int{2, 1} {
		f := followerAtSlot2(t).receive(2, &Status{Committed: uint64(committed)})
		require.Len(t, sentOnce[*Lazy](f).Entries, entries)
	}
}

func TestPrimaryRetransmitsOnlyMissingPreparesAfterTheInitialLog(t *testing.T) {
	for _, c := range []struct {
		prepared, initialLogEnd uint64
		want                    int
	}{{0, 0, 2}, {1, 0, 1}, {2, 0, 0}, {0, 1, 1}} {
		f := newFixture(t, 0, 3).submit(1, 2)
		f.replica.log.initialLogEnd = c.initialLogEnd
		require.Len(t, scripted.Sent[*Prepare](f.receive(1, &Status{Prepared: c.prepared}).Host), c.want, "%+v", c)
	}
}

func TestRetransmissionStopsAtTheSizeLimit(t *testing.T) {
	for free, want := range []int{1, 2} {
		op := make([]byte, maxCatchUpBytes-protocols.SignatureSize-free)
		r := signAs(c0, &protocols.Request{Client: c0, Timestamp: 1, Op: op, Signed: true})
		f := newFixture(t, 0, 3).receive(c0, r)
		require.Equal(t, want, len(scripted.Sent[*Prepare](f.submit(1).receive(1, &Status{}).Host)))
	}
}

func TestPreCheckIsRetransmittedUntilThePeersCheckpointIsStable(t *testing.T) {
	for stable, want := range map[uint64]int{0: 1, 2: 0} {
		require.Len(t, scripted.Sent[*PreCheck](followerAtSlot2(t).receive(0, &Status{Stable: stable}).Host), want)
	}
}

func TestStableCheckpointReleasesAllDataUpToItsSlot(t *testing.T) {
	f := followerAtSlot2(t)
	x := f.replica
	require.Len(t, x.log.batches, 2)
	f.stabilize()
	require.Empty(t, x.log.batches)
	require.Empty(t, x.checkpoints.local)
	require.Empty(t, x.checkpoints.votes)
}

func TestRestoredStateSupersedesEarlyPreparesUpToItsSlot(t *testing.T) {
	x := newFixture(t, 1, 3).receive(0, prepareOf(2, 2), prepareOf(4, 4)).replica
	x.onStateRestored(&Proof{Seq: 2})
	require.Equal(t, &Status{Stable: 2, Committed: 2, Prepared: 2}, x.status())
	require.NotContains(t, x.normal.earlyPrepares, uint64(2))
	require.Contains(t, x.normal.earlyPrepares, uint64(4))
}

func TestCheckpointVotesAreStoredOnlyWithinTheWindow(t *testing.T) {
	requireIgnored(t, followerOfFive, 0, &PreCheck{Seq: 2 + fixtureHighWatermark}, messageCases{
		"stable slot":         &PreCheck{Seq: 2},
		"between checkpoints": &PreCheck{Seq: 3},
		"beyond the window":   &PreCheck{Seq: 4 + fixtureHighWatermark},
	})
}

// A later view may have replaced the batches that the replica executed.
func TestDifferentCheckpointShowsDivergenceOnlyInTheViewOfTheEntries(t *testing.T) {
	for view, diverged := range map[uint64]bool{0: true, 3: false} {
		f := passiveAtSlot2(t).receive(0, proofInView(view, 2, protocols.Digest{1}))
		sentOnce[*smr.FetchState](f)
		require.Equal(t, diverged, f.replica.checkpoints.monitor.Diverged(), "view %d", view)
	}
}

func TestRollbackKeepsTheCheckpointOfTheLastRemainingSlot(t *testing.T) {
	for replaced, stable := range map[uint64]uint64{2: 0, 3: 2} {
		f := passiveAtSlot2(t).commit(3).receive(1, &Lazy{Entries: []Entry{entryOf(3, replaced, digestOf(7), 0, 1)}})
		require.Equal(t, replaced-1, f.replica.exec.Executed())
		require.Equal(t, stable, f.receive(0, proofOf(2, stateAtSlot2(t))).replica.log.stable.Seq)
	}
}

func TestPassiveReplicaIgnoresABatchWithoutAnEntry(t *testing.T) {
	m := lazyOf(committedEntryAt(1), batchOf(1))
	m.Batches = append(m.Batches, Batch{Requests: batchOf(2)})
	require.Len(t, newFixture(t, 2, 3).receive(1, m).replica.log.batches, 1)
}

func TestOnlyAnEntryOfALaterViewPromptsStatus(t *testing.T) {
	for view, want := range map[uint64]int{0: 0, 3: 1} {
		f := newFixture(t, 2, 3).receive(1, lazyOf(entryOf(view, 1, digestOf(1), 0, 1), batchOf(1)))
		require.Len(t, scripted.Sent[*Status](f.Host), want, "view %d", view)
	}
}

func TestEntryIsLoggedWithItsBatchOnceTheHighWatermarkReachesIt(t *testing.T) {
	f := passiveAtSlot2(t)
	requireLastLogged := func(seq uint64) {
		r, ok := f.Records[len(f.Records)-1].Message.(*CommittedRecord)
		require.True(t, ok)
		require.Equal(t, seq, r.Entry.Seq)
		require.Len(t, r.Batches, 1)
	}
	for seq := uint64(fixtureHighWatermark); seq <= fixtureHighWatermark+3; seq++ {
		f.receive(1, lazyOf(committedEntryAt(seq), batchOf(seq)))
	}
	requireLastLogged(fixtureHighWatermark)
	f.stabilize()
	requireLastLogged(fixtureHighWatermark + 2)
}

func TestBufferedProofBecomesStableWhenItsSlotIsExecuted(t *testing.T) {
	f := newFixture(t, 2, 3).receive(0, proofOf(2, stateAtSlot2(t)), proofOf(4, protocols.Digest{1}))
	require.Zero(t, f.commit(1).replica.log.stable.Seq)
	require.EqualValues(t, 2, f.commit(2).replica.log.stable.Seq)
}

func TestBufferedBatchIsDroppedIfARestoredStateCoversIt(t *testing.T) {
	const restored = fixtureHighWatermark + 2
	for seq, kept := range map[uint64]bool{restored: false, restored + 1: true} {
		x := newFixture(t, 2, 3).receive(1, lazyOf(committedEntryAt(seq), batchOf(seq))).replica
		x.onStateRestored(&Proof{Seq: restored})
		x.drainLazyBuffer()
		require.Equal(t, kept, x.log.hasBatch(digestOf(seq)), "slot %d", seq)
	}
}

func TestOldestTransferTargetIsDroppedAtTheLimit(t *testing.T) {
	x := newFixture(t, 2, 3).replica
	for seq := range uint64(maxFetchTargets + 1) {
		x.fetchState(&Proof{Seq: 1 + seq})
	}
	require.EqualValues(t, 2, x.fetch.targets[0].Seq)
}

func TestSnapshotOutlivesItsCheckpointWhileItIsBeingFetched(t *testing.T) {
	for pause, served := range map[time.Duration]uint64{time.Second: 2, time.Minute: 4} {
		m := &smr.FetchState{Slot: 2}
		f := followerAtSlot2(t).stabilize().receive(2, m).commit(3).commit(4)
		f.receive(0, proofOf(4, sentOnce[*PreCheck](f).Digest)).Advance(f.replica, pause)
		require.Equal(t, served, sentOnce[*LazyCheckpoint](f.receive(2, m)).Proof.Seq, "after %v", pause)
	}
}
