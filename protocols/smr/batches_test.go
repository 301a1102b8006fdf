// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func TestSlotRangeEncodingRoundTrips(t *testing.T) {
	for _, s := range []slotRange{{0, 1}, {1, 2}, {1000, 1 << 20}, {1<<rangeLengthShift - 2, 1<<rangeLengthShift - 1}} {
		require.NotZero(t, s.encode())
		require.Equal(t, s, decodeSlotRange(s.encode()))
	}
	for _, s := range []slotRange{{}, {5, 5}, {6, 5}, {1, 1 << rangeLengthShift}, {0, 1 << (64 - rangeLengthShift)}} {
		require.Zero(t, s.encode(), "%v", s)
	}
}

// recentBatches.between succeeds exactly when both bounds are at the boundaries of retained entries.
func TestRecentBatchesReturnsOnlyRetainedRanges(t *testing.T) {
	x := recentBatches{maxBytes: 1 << 20, targetBytes: 1 << 20, baseSlot: 7}
	for slot := uint64(8); slot < 40; slot++ {
		x.add(slot, make([]protocols.Request, slot%3))
	}
	x.trim(x.bytes / 2)
	require.Greater(t, x.baseSlot, uint64(20))
	for after := uint64(0); after < 45; after++ {
		for to := after; to < 45; to++ {
			list, ok := x.between(after, to)
			require.Equal(t, after >= x.baseSlot && to < 40, ok, "%d to %d", after, to)
			if ok {
				require.Len(t, list, int(to-after))
			}
		}
	}
	x.add(50, nil) // one entry that covers slots 40 to 50
	_, ok := x.between(39, 50)
	require.True(t, ok)
	_, ok = x.between(39, 45)
	require.False(t, ok)
}

// FuzzBatches checks that accepted input re-encodes to the same bytes and stays within the memory limit.
func FuzzBatches(f *testing.F) {
	head := binary.BigEndian.AppendUint64([]byte(batchesMagic), 5)
	f.Add(head)
	f.Add(appendRequest(appendRequest(head[:len(head):len(head)], request(1, 2)), &protocols.Request{Client: 9, Timestamp: 1, Ident: make([]byte, 32)}))
	f.Fuzz(func(t *testing.T, b []byte) {
		const most = 2000
		after, requests, err := readBatches(newMemoryState(b), most)
		if err != nil {
			return
		}
		require.LessOrEqual(t, len(requests), most/requestOverhead)
		again := binary.BigEndian.AppendUint64(append([]byte(nil), b[:len(batchesMagic)]...), after)
		for i := range requests {
			again = appendRequest(again, &requests[i])
		}
		require.Equal(t, b, again)
	})
}

func TestSlotRangeRejectsAnOverflowOfEitherField(t *testing.T) {
	require.Zero(t, slotRange{1<<40 - 1, 1 << 40}.encode(), "end")
	require.Zero(t, slotRange{1, 1<<24 + 1}.encode(), "length")
	require.NotZero(t, slotRange{1, 1 << 24}.encode())
}

func encodeBatches(after uint64, requests ...*protocols.Request) []byte {
	b := binary.BigEndian.AppendUint64([]byte(batchesMagic), after)
	for _, r := range requests {
		b = appendRequest(b, r)
	}
	return b
}

func fetchOfBatches(after, to uint64) *FetchState {
	return &FetchState{Slot: slotRange{after, to}.encode(), Chunk: flagWithBatches}
}

func TestReadBatchesChecksLengths(t *testing.T) {
	for name, c := range map[string]struct {
		data  []byte
		valid bool
	}{
		"no requests":      {encodeBatches(5), true},
		"truncated header": {encodeBatches(5)[:15], false},
		"identifier":       {encodeBatches(5, identifierOf(request(0, 1))), true},
		"long identifier":  {encodeBatches(5, &protocols.Request{Ident: make([]byte, protocols.DigestSize+1)}), false},
	} {
		_, _, err := readBatches(newMemoryState(c.data), minRecentBytes)
		require.Equal(t, c.valid, err == nil, name)
	}
}

func TestSentBatchesOmitIdentifiersOfDuplicates(t *testing.T) {
	x := newTestReplica(0, catchUpOptions)
	x.commit(request(0, 1))
	x.commit(identifierOf(request(0, 1)))
	x.commit(request(0, 2))
	x.stabilize()
	chunk := x.handle(1, fetchOfBatches(0, 3))[0].(*StateChunk)
	require.Equal(t, encodeBatches(0, request(0, 1), request(0, 2)), chunk.Data)
}

func TestOnlyASmallerAndNewerSnapshotIsSentInsteadOfBatches(t *testing.T) {
	batches := encodeBatches(1, request(0, 2))
	for _, c := range []struct {
		slot    uint64
		size    int
		batches bool
	}{{2, len(batches) - 1, false}, {2, len(batches), true}, {1, 1, true}} {
		x := newTestReplica(0, catchUpOptions)
		x.commit(request(0, 1))
		x.commit(request(0, 2))
		x.stabilize()
		x.transfer.setServedSnapshot(c.slot, digest(1), newMemoryState(make([]byte, c.size)))
		chunk := x.handle(1, fetchOfBatches(1, 2))[0].(*StateChunk)
		require.Equal(t, c.batches, bytes.Equal(batches, chunk.Data), "%+v", c)
	}
}

func TestFetchedBatchesMustAdvanceTheReplica(t *testing.T) {
	x, empty := newTestReplica(0, catchUpOptions), newMemoryState(encodeBatches(1))
	x.commit(request(0, 1))
	require.ErrorContains(t, x.applyFetchedBatches(empty, 1, x.stateDigest()), "the last local slot is 1")
	require.NoError(t, x.applyFetchedBatches(empty, 2, x.stateDigest()))
}

func TestFetchedBatchesDoNotWaitForALargeSnapshot(t *testing.T) {
	source := newTestReplica(1, catchUpOptions)
	source.commit(request(0, 1))
	for size, want := range map[int]protocols.Tag{largeStateBytes - 1: TagStateRecord, largeStateBytes: TagBatches} {
		x := newTestReplica(0, ReplicaOptions{Recent: minRecentBytes, SnapshotEvery: 1})
		x.exec.snapshotSize = size
		batches := newMemoryState(encodeBatches(0, request(0, 1)))
		require.NoError(t, x.applyFetchedBatches(batches, 1, source.stateDigest()))
		require.Equal(t, want, x.host.Records[0].Message.Tag())
	}
}

func TestBatchesRecordIsFilledToItsByteLimit(t *testing.T) {
	for extra := range 2 {
		x := newTestReplica(0, catchUpOptions)
		requests := []protocols.Request{*sizedRequest(1, maxBlockPieceBytes-1), *sizedRequest(2, 1+extra)}
		x.logBatches(nil, requests, 1, digest(1))
		require.Len(t, x.host.Records, 1+extra)
	}
}

func TestRetentionOfBatchesFollowsTheStateSizeWithinLimits(t *testing.T) {
	op := make([]byte, 1<<20-1024) // a batch takes slightly less than 1 MiB
	for _, c := range []struct{ stateMiB, batches int }{{-1, 1}, {0, 1}, {2, 2}, {9, 3}} {
		x := newTestReplica(0, ReplicaOptions{Recent: 3 << 20})
		if c.stateMiB >= 0 { // otherwise no snapshot has been taken
			x.recentBatches.adaptToSnapshotSize(&State{stored: statePrefix{size: int64(c.stateMiB) << 20}})
		}
		for slot := range uint64(10) {
			x.retainBatch(slot+1, []protocols.Request{{Op: op}})
		}
		require.True(t, x.recentBatches.hasAllAfter(uint64(10-c.batches)), "%+v", c)
		require.False(t, x.recentBatches.hasAllAfter(uint64(9-c.batches)), "%+v", c)
		require.Less(t, len(x.recentBatches.list), 2*c.batches, "pruned entries take less than half of the list")
	}
}
