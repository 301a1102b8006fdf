// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/consensus/scripted"
	"github.com/edgebft/edgebft/protocols"
)

// newTestTransfer returns a transfer that was asked to fetch the checkpoints at slots 4, 5 and 6 from replica 1. Its
// lowest useful slot is 5.
func newTestTransfer() (*Transfer, *scripted.Host) {
	h, _ := newHost(0)
	x := NewTransfer(h.Env(""), time.Second, func() uint64 { return 5 })
	for slot := uint64(4); slot <= 6; slot++ {
		x.Fetch(slot, protocols.Digest{}, []int{1})
	}
	h.Sends = nil
	return x, h
}

func TestTransferIgnoresInvalidChunks(t *testing.T) {
	data, junk := bytes.Repeat([]byte{1}, chunkSize), make([]byte, chunkSize+1)
	for name, m := range map[string]*StateChunk{
		"older state":  {Slot: 5, Chunk: 0, Chunks: 3, Data: junk[:chunkSize]},
		"duplicate":    {Slot: 6, Chunk: 0, Chunks: 3, Data: junk[:chunkSize]},
		"out of range": {Slot: 6, Chunk: 3, Chunks: 3, Data: junk[:chunkSize]},
		"too long":     {Slot: 6, Chunk: 1, Chunks: 3, Data: junk},
		"too short":    {Slot: 6, Chunk: 1, Chunks: 3, Data: junk[:chunkSize-1]},
		"empty":        {Slot: 6, Chunk: 2, Chunks: 3, Data: junk[:0]},
	} {
		x, _ := newTestTransfer()
		x.OnState(1, &StateChunk{Slot: 6, Chunk: 0, Chunks: 3, Data: data})
		x.OnState(1, m)
		x.OnState(1, &StateChunk{Slot: 6, Chunk: 1, Chunks: 3, Data: data})
		_, _, got, _ := x.OnStateChunk(1, &StateChunk{Slot: 6, Chunk: 2, Chunks: 3, Data: data})
		require.True(t, bytes.Equal(bytes.Repeat(data, 3), got), name)
	}
}

func TestTransferAcceptsOnlyUsefulVouchedStates(t *testing.T) {
	for name, m := range map[string]*StateChunk{
		"valid":               {Slot: 5, Chunks: 1, Data: []byte{1}},
		"already ordered":     {Slot: 4, Chunks: 1, Data: []byte{1}},
		"other digest":        {Slot: 5, Chunks: 1, Data: []byte{1}, Digest: digest(1)},
		"unrequested batches": {Slot: 5, Chunks: 1, Data: []byte(batchesMagic)},
	} {
		x, _ := newTestTransfer()
		_, _, _, complete := x.OnStateChunk(1, m)
		require.Equal(t, name == "valid", complete, name)
	}
}

func TestTransferRestartsWhenItsSourceSwitchesToANewerState(t *testing.T) {
	x, h := newTestTransfer()
	x.OnState(1, &StateChunk{Slot: 5, Chunk: 0, Chunks: 3, Data: make([]byte, chunkSize)})
	require.Empty(t, h.Sends)
	x.OnState(1, &StateChunk{Slot: 6, Chunk: 1, Chunks: 3, Data: make([]byte, chunkSize)})
	require.Equal(t, []*FetchState{{Slot: 5, Chunk: 0}}, scripted.Sent[*FetchState](h))
}

func TestFailpointSwitchesTheSourceOfATransfer(t *testing.T) {
	x, h := newTestTransfer()
	x.failpoints = protocols.NewPoints(func(p *protocols.Point) bool { return p == &pointSwitchSource })
	x.Fetch(7, protocols.Digest{}, []int{1, 2})
	_, _, _, complete := x.OnStateChunk(1, &StateChunk{Slot: 7, Chunks: 1, Data: []byte{1}})
	require.False(t, complete)
	require.Equal(t, protocols.Group{2}, h.Sends[0].To)
}

// A transfer records the sources that have answered in a bitmap indexed by node ID. It must ignore clients, whose large
// IDs would grow the bitmap to as much as 128 MiB.
func TestTransferDoesNotRecordClientsAsSources(t *testing.T) {
	x, _ := newTestTransfer()
	x.batches.startSlot = func() (uint64, bool) { return 4, true }
	// Force a backoff. After that, the transfer also records senders other than its current source, since their chunks
	// may be late answers.
	for range 3 {
		x.Next()
	}
	for _, from := range []protocols.NodeID{1, 2, clientID} {
		x.OnState(from, &StateChunk{})
	}
	require.Equal(t, []int{1, 2}, x.batches.supportedBy.AppendMembers(nil))
}

func TestFetchStateFirstDecodesOnlySlotRanges(t *testing.T) {
	require.EqualValues(t, 5, (&FetchState{Slot: 5, Chunk: 1}).First())
	require.EqualValues(t, 5, (&FetchState{Slot: 5, Chunk: opSignState}).First())
	for _, op := range []uint32{opSignState, opReleaseSnapshot, opSignTentative, opSignAndSnapshotTentative} {
		require.EqualValues(t, 5, (&FetchState{Slot: 5, Chunk: op}).First())
	}
	require.EqualValues(t, 5, (&FetchState{Slot: slotRange{4, 9}.encode(), Chunk: flagWithBatches}).First())
}

func TestDurableCheckpointIsServedAfterACrash(t *testing.T) {
	x := newTestReplica(0, ReplicaOptions{SnapshotEvery: 1})
	x.commit(request(0, 1))
	require.True(t, x.stabilize())
	want := x.stateDigest()
	x.restart()
	require.Equal(t, want, x.stateDigest())
	require.Empty(t, x.handle(1, &FetchState{Slot: 2}), "a later state")
	require.Empty(t, x.handle(4, &FetchState{Slot: 1}), "not a member")
	require.Empty(t, x.handle(clientID, &FetchState{Slot: 1}), "a client")
	x.requireRateLimited(t, 1, &FetchState{Slot: 1})
}

var catchUpOptions = ReplicaOptions{Recent: minRecentBytes, SnapshotEvery: 100}

// caughtUpReplica returns a replica that has fetched two batches, each of which fills a log record.
func caughtUpReplica(t *testing.T) *testReplica {
	t.Helper()
	x, source := newTestReplica(0, catchUpOptions), newTestReplica(1, catchUpOptions)
	for timestamp := range uint64(2) {
		source.commit(&protocols.Request{Client: clientID, Timestamp: timestamp + 1, Op: make([]byte, maxBlockPieceBytes)})
	}
	source.stabilize()
	x.Behind(2, source.stateDigest(), []int{1})
	for _, m := range source.handle(0, x.host.Sends[0].Message) {
		require.Zero(t, x.stub.slot, "the source sends nothing after the batches")
		x.handle(1, m)
	}
	require.Equal(t, source.stateDigest(), x.stateDigest())
	return x
}

func TestFetchedBatchesAreDurable(t *testing.T) {
	x := caughtUpReplica(t)
	want := x.stateDigest()
	x.restart()
	require.Equal(t, want, x.stateDigest())
	require.EqualValues(t, 2, x.stub.slot)
}

func TestIncompleteBatchRecordsAreNotExecuted(t *testing.T) {
	for name, c := range map[string]struct {
		kept  int
		unfit bool
	}{
		"a torn tail is ignored":         {0, false},
		"a missing record is corruption": {1, true},
	} {
		x := caughtUpReplica(t)
		require.Len(t, x.host.Records, 2)
		x.host.Records = x.host.Records[c.kept : c.kept+1]
		x.restart()
		require.Zero(t, x.Executor().Executed(), name)
		require.Equal(t, c.unfit, hasEmitted(x.host, protocols.EventUnfit), name)
	}
}

// If the batches of f+1 sources do not lead to the checkpoint, the local state is wrong.
func TestDivergedReplicaFallsBackToASnapshot(t *testing.T) {
	x, source := newTestReplica(0, catchUpOptions), newTestReplica(1, catchUpOptions)
	x.commit(request(9, 1))
	source.commit(request(0, 1))
	source.commit(request(0, 2))
	source.stabilize()
	x.Behind(2, source.stateDigest(), []int{1, 2, 3})
	for attempt, batches := range []bool{true, true, false} {
		last := x.host.Sends[len(x.host.Sends)-1]
		require.Equal(t, batches, last.Message.(*FetchState).Chunk&flagWithBatches != 0, "attempt %d", attempt)
		x.host.Deliver(x, last.To[0], "", source.handle(0, last.Message)[0])
	}
	require.Equal(t, source.stateDigest(), x.stateDigest())
}

// fetchBatches has the replica fetch the batches up to the last checkpoint of replica 1.
func (x *testReplica) fetchBatches(source *testReplica) {
	x.host.Sends = nil
	x.Behind(source.stub.slot, source.stateDigest(), []int{1})
	for _, m := range source.handle(0, x.host.Sends[0].Message) {
		x.handle(1, m)
	}
}

// A crash leaves an incomplete sequence of BatchesRecords in the log. The replica then catches up by fewer requests
// than those records hold, and logs a new sequence. The next replay must ignore the incomplete one.
func TestTornBatchRecordsAreNotPartOfTheNextSequence(t *testing.T) {
	x, source := newTestReplica(0, catchUpOptions), newTestReplica(1, catchUpOptions)
	x.env.Log(&BatchesRecord{Requests: []protocols.Request{*request(0, 1), *request(0, 2)}})
	x.restart()
	source.commit(request(0, 1))
	source.stabilize()
	x.fetchBatches(source)
	x.restart()
	require.False(t, hasEmitted(x.host, protocols.EventUnfit))
	require.Equal(t, source.stateDigest(), x.stateDigest())
}

// A source could replace a request by its identifier. If the request has no lasting effect, the checkpoint digest would
// not reveal that, so identifiers must be rejected.
func TestFetchedBatchesMustContainBodies(t *testing.T) {
	body := &protocols.Request{Client: clientID, Timestamp: 1}
	for name, r := range map[string]*protocols.Request{"body": body, "identifier": identifierOf(body)} {
		x, source := newTestReplica(0, catchUpOptions), newTestReplica(1, catchUpOptions)
		source.commit(r)
		source.stabilize()
		x.fetchBatches(source)
		require.Equal(t, name == "body", x.Executor().Executed() == 1, name)
	}
}

func TestRepeatedFetchDoesNotChangeTheSources(t *testing.T) {
	for slot, want := range map[uint64]protocols.Group{6: {1}, 7: {2}} {
		x, h := newTestTransfer()
		x.Fetch(slot, protocols.Digest{}, []int{2})
		x.Next()
		require.Equal(t, want, h.Sends[0].To)
	}
}

func TestOnlyAnOlderUnvouchedStateRaisesTheRequestedSlot(t *testing.T) {
	for slot, want := range map[uint64][]*FetchState{5: {{Slot: 6}}, 6: nil, 7: nil} {
		x, h := newTestTransfer()
		x.OnState(1, &StateChunk{Slot: slot, Digest: digest(1), Chunks: 1, Data: []byte{1}})
		require.Equal(t, want, takeSent[*FetchState](h), "slot %d", slot)
	}
}

func TestTransferRequestsBatchesAgainOnceOnlyTheRaisedSlotIsUseful(t *testing.T) {
	x, h := newTestTransfer()
	x.batches.startSlot = func() (uint64, bool) { return x.minUsefulSlot() - 1, true }
	x.OnState(1, &StateChunk{Slot: 5, Digest: digest(1), Chunks: 1, Data: []byte{1}})
	x.minUsefulSlot = func() uint64 { return 6 }
	x.sendFetch()
	require.Equal(t, []*FetchState{{Slot: 6}, fetchOfBatches(5, 6)}, takeSent[*FetchState](h))
}

func TestSourceOfAnOversizedStateIsSkippedUnlessItIsTheOnlyOne(t *testing.T) {
	for _, c := range []struct {
		sources  []int
		failures int
		chunks   uint32
		skipped  bool
	}{
		{[]int{1, 2}, 0, initialChunkLimit, false},
		{[]int{1, 2}, 0, initialChunkLimit + 1, true},
		{[]int{1}, 0, initialChunkLimit + 1, false},
		{[]int{1, 2}, 2, 2 * initialChunkLimit, false},
		{[]int{1, 2}, 2, 2*initialChunkLimit + 1, true},
	} {
		for _, data := range [][]byte{nil, make([]byte, chunkSize)} { // a busy notice, or the first chunk
			x, h := newTestTransfer()
			x.Fetch(7, protocols.Digest{}, c.sources)
			for range c.failures {
				x.Next()
			}
			h.Sends = nil
			x.OnState(1, &StateChunk{Slot: 7, Chunks: c.chunks, Data: data})
			require.Equal(t, c.skipped, len(h.Sends) > 0, "%+v, %d bytes", c, len(data))
		}
	}
}

func TestTransferPeriodDoublesUpToALimit(t *testing.T) {
	x, h := newTestTransfer()
	for _, seconds := range []float64{1, 2, 4, 8, 16, 32, 64, 64} {
		require.Equal(t, seconds, h.Timers[0].At.Sub(h.Now).Seconds())
		x.Next()
	}
}

func TestTransferToleratesALimitedNumberOfSlowPeriods(t *testing.T) {
	data := make([]byte, chunkSize)
	for _, c := range []struct{ failures, firstChunks, periods int }{
		{0, chunksPerFetch - 1, initialSlowPeriods + 1},
		{0, chunksPerFetch, initialSlowPeriods + 2},
		{1, 1, 2*initialSlowPeriods + 1},
	} {
		x, _ := newTestTransfer()
		for range c.failures {
			x.Next()
		}
		skipped, next := false, 0
		x.onSourceSkipped = func() { skipped = true }
		for period := range c.periods {
			require.False(t, skipped, "%+v", c)
			for ; next < c.firstChunks+period; next++ {
				x.OnState(1, &StateChunk{Slot: 6, Chunk: uint32(next), Chunks: initialChunkLimit, Data: data})
			}
			x.OnTimeout()
		}
		require.True(t, skipped, "%+v", c)
	}
}

func TestFailpointFiresOnlyIfItShortensAResponse(t *testing.T) {
	for extra := range 2 {
		x, hits := newTestReplica(0, catchUpOptions), 0
		x.commit(sizedRequest(1, chunkSize+extra-len(encodeBatches(0, request(0, 1)))))
		x.stabilize()
		x.failpoints = protocols.NewPoints(func(p *protocols.Point) bool {
			if p == &pointSendOnlyFirstChunk {
				hits++
			}
			return p == &pointSendOnlyFirstChunk
		})
		x.transfer.failpoints = x.failpoints
		require.Len(t, x.handle(1, fetchOfBatches(0, 1)), 1)
		x.transfer.Send(1, 0, 1, digest(1), make([]byte, chunkSize+extra))
		require.Len(t, x.host.Sends, 1)
		require.Equal(t, 2*extra, hits)
	}
}

func TestFullReorderBufferStillAcceptsTheMissingChunk(t *testing.T) {
	const chunks = maxOutOfOrderChunks + 1
	x, _ := newTestTransfer()
	data := make([]byte, chunkSize)
	x.resetDownload(6, protocols.Digest{}, chunks)
	for i := chunks - 1; i >= 0; i-- {
		_, _, state := x.OnState(1, &StateChunk{Slot: 6, Chunk: uint32(i), Chunks: chunks, Data: data})
		require.Equal(t, i == 0, state != nil, "chunk %d", i)
	}
}
