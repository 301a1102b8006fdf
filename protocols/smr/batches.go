// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// This file lets a replica that lacks only recent batches fetch them instead of a snapshot. Otherwise a replica could
// never catch up under load if a snapshot transfer takes longer than the orderers retain their logs.
//
//	FETCH-STATE, flagWithBatches  requests the batches of a slot range, or else a snapshot from after its start
//	STATE                         carries chunks of either; Slot and Digest identify the resulting checkpoint,
//	                              for which f+1 replicas must vouch
//
// The receiver executes the batches. If the resulting digest differs, it rolls them back and tries another source.
// Releases without support for flagWithBatches do not respond, so a silent source is retried once without the flag.

// Hasty is implemented by applications that expose a request as soon as it is executed. They must never execute
// unverified batches from a possibly Byzantine peer, so their replicas catch up only by full snapshots.
type Hasty interface{ ActsAtOnce() }

// batchCatchUp is a replica's state for catching up with fetched batches.
//
// Invariant: replayBuffer is empty once the log has been replayed.
type batchCatchUp struct {
	failedSourceCount int // sources whose batches failed since the last successful transfer
	// replayBuffer collects the requests of consecutive BatchesRecords until the last record of their sequence is
	// replayed.
	replayBuffer   []protocols.Request
	logHasTornTail bool // the log ends with an incomplete sequence of BatchesRecords
}

// flagWithBatches is a flag in FetchState.Chunk that requests batches. FetchState.Slot then holds an encoded slotRange.
const flagWithBatches = 1 << 31

// slotRange is the half-open interval of slots (after, to].
type slotRange struct{ after, to uint64 }

// rangeLengthShift is the bit offset of the length in an encoded slotRange. The lower bits hold the start.
const rangeLengthShift = 40

// encode packs the range into a value for FetchState.Slot. It returns 0 if the range is empty or does not fit.
func (s slotRange) encode() uint64 {
	if s.to <= s.after || s.to >= 1<<rangeLengthShift || s.to-s.after >= 1<<(64-rangeLengthShift) {
		return 0
	}
	return s.after | (s.to-s.after)<<rangeLengthShift
}

func decodeSlotRange(slot uint64) slotRange {
	after := slot & (1<<rangeLengthShift - 1)
	return slotRange{after, after + slot>>rangeLengthShift}
}

// First is the lowest slot whose state, or batch, is still useful.
func (m *FetchState) First() uint64 {
	if m.Chunk&flagWithBatches != 0 && m.Chunk < opSignAndSnapshotTentative {
		return decodeSlotRange(m.Slot).after + 1
	}
	return m.Slot
}

// batchesMagic is the prefix that distinguishes transferred batches from a snapshot.
const batchesMagic = "edgebftB"

// requestHeaderSize is the size of a request's header in transferred batches: client u32, timestamp u64, length of
// Ident u8, length of the operation u32.
const requestHeaderSize = 4 + 8 + 1 + 4

// encodedRequestSize returns the size of a request in transferred batches. A bare identifier is left out: it stands for
// a duplicate, which changes no state.
func encodedRequestSize(r *protocols.Request) int {
	if hasIdentifier(*r) {
		return 0
	}
	return requestHeaderSize + len(r.Op)
}

// appendRequest appends the transfer encoding of a request, which omits the authenticator.
func appendRequest(b []byte, r *protocols.Request) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(r.Client))
	b = binary.BigEndian.AppendUint64(b, r.Timestamp)
	b = append(b, byte(len(r.Ident)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.Op)))
	return append(append(b, r.Ident...), r.Op...)
}

// readRequest decodes the first request of b, which it aliases, and returns the remaining bytes.
func readRequest(b []byte) (r protocols.Request, rest []byte, ok bool) {
	if len(b) < requestHeaderSize {
		return r, nil, false
	}
	r.Client, r.Timestamp = protocols.NodeID(binary.BigEndian.Uint32(b)), binary.BigEndian.Uint64(b[4:])
	ident, op := int(b[12]), int64(binary.BigEndian.Uint32(b[13:]))
	b = b[requestHeaderSize:]
	if ident > protocols.DigestSize || op > protocols.MaxOperation || int64(len(b)) < int64(ident)+op {
		return r, nil, false
	}
	if ident > 0 {
		r.Ident = b[:ident:ident]
	}
	end := ident + int(op)
	r.Op = b[ident:end:end]
	return r, b[end:], true
}

// sendBatches sends the batches of a slot range, starting at chunk first. It returns false if the caller should send a
// snapshot instead, because the batches are unavailable or the snapshot is smaller.
func (x *Replica) sendBatches(to protocols.NodeID, first uint32, s slotRange) bool {
	list, ok := x.recentBatches.between(s.after, s.to)
	if !ok || len(list) == 0 || list[len(list)-1].digest == (protocols.Digest{}) {
		return false
	}
	size := len(batchesMagic) + 8
	for i := range list {
		for j := range list[i].requests {
			size += encodedRequestSize(&list[i].requests[j])
		}
	}
	if have := x.transfer.servedSnapshots.snapshot; first == 0 && have != nil && x.transfer.servedSnapshots.slot > s.after &&
		have.Size() < int64(size) {
		return false
	}
	if !x.budget.AllowState(to, s.to, first, int64(size)) {
		return true
	}
	x.transfer.servedSnapshots.lastFetchAt = x.env.Now()
	begin, at := int(first)*chunkSize, len(batchesMagic)+8
	end := min(size, begin+chunksPerFetch*chunkSize)
	if end > begin+chunkSize && x.failpoints.Hit(&pointSendOnlyFirstChunk) {
		end = begin + chunkSize
	}
	var b []byte
	from := 0 // offset of b in the complete encoding
	if first == 0 {
		b = binary.BigEndian.AppendUint64([]byte(batchesMagic), s.after)
	}
	for i := 0; i < len(list) && at < end; i++ {
		for j := range list[i].requests {
			r := &list[i].requests[j]
			next := at + encodedRequestSize(r)
			if next > max(begin, at) && at < end {
				if b == nil {
					from = at
				}
				b = appendRequest(b, r)
			}
			at = next
		}
	}
	for c := first; begin < end; c, begin = c+1, begin+chunkSize {
		x.env.Send(to, &StateChunk{
			Slot: s.to, Digest: list[len(list)-1].digest, Chunk: c, Chunks: uint32((size + chunkSize - 1) / chunkSize),
			Data: b[begin-from : min(begin+chunkSize, end)-from],
		})
	}
	return true
}

var errInvalidBatches = errors.New("batches: invalid format, or more batches than replicas retain")

// readBatches decodes transferred batches, and returns the slot that precedes them and their requests. maxBytes bounds
// the memory of the decoded requests.
func readBatches(s *State, maxBytes int) (after uint64, requests []protocols.Request, err error) {
	b, err := s.readRange(0, s.Size())
	if err != nil {
		return 0, nil, err
	}
	if len(b) < len(batchesMagic)+8 {
		return 0, nil, errInvalidBatches
	}
	after, b = binary.BigEndian.Uint64(b[len(batchesMagic):]), b[len(batchesMagic)+8:]
	for len(b) > 0 {
		r, rest, ok := readRequest(b)
		b = rest
		maxBytes -= len(r.Op) + requestOverhead
		if !ok || maxBytes < 0 {
			return 0, nil, errInvalidBatches
		}
		requests = append(requests, r)
	}
	return after, requests, nil
}

// applyFetchedBatches executes fetched batches up to the given checkpoint and makes the result durable. On error the
// state is unchanged.
func (x *Replica) applyFetchedBatches(s *State, slot uint64, digest protocols.Digest) error {
	after, requests, err := readBatches(s, transferRetentionFactor*x.recentBatches.targetBytes)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(requests, hasIdentifier) {
		return errInvalidBatches
	}
	if after > x.lastDeliveredSlot || slot <= x.lastDeliveredSlot || x.lacksState() {
		return fmt.Errorf("batches: they start after slot %d and end at slot %d, but the last local slot is %d", after,
			slot, x.lastDeliveredSlot)
	}
	var all []protocols.Request // delivered requests that await execution, then the fetched ones
	for i := x.queue.head; i < len(x.queue.batches); i++ {
		all = append(all, x.queue.batches[i].batch...)
	}
	all = append(all, requests...)
	begin := x.exec.Executed()
	if err := x.exec.replay(all, digest); err != nil {
		return err
	}
	x.checkpoints.logLength += x.exec.logWeight(all)
	// Waiting for a large snapshot here would put the replica behind again. The caller starts one instead.
	if known, ok := x.recentBatches.between(x.checkpoints.savedSlot, x.executedSlot()); ok &&
		(!x.snapshotDue() || x.exec.snapshotSize >= largeStateBytes) {
		x.logBatches(known, all, slot, digest)
		x.checkpoints.savedSlot = slot
	} else if s, err := x.exec.snapshot(x.env); err == nil {
		x.persistSnapshot(checkpoint{
			slot: slot, digest: digest, executedCount: x.exec.Executed(), logLength: x.checkpoints.logLength,
			reached:  true,
			snapshot: s,
		})
	} else {
		defer x.exec.stateChanged()
		return errors.Join(err, x.exec.rewind(begin))
	}
	x.retainBatch(slot, all)
	x.recentBatches.setDigest(slot, digest)
	return nil
}

// batchCatchUpStart returns the last delivered slot, and whether the replica can catch up by executing the batches
// after it. That works only if the local state is correct. If the batches of f+1 sources have all led to a wrong
// digest, the local state is at fault, because one of those sources is correct.
func (x *Replica) batchCatchUpStart() (after uint64, ok bool) {
	return x.lastDeliveredSlot, !x.lacksState() && x.orderer.Least() == x.lastDeliveredSlot+1 &&
		x.catchUp.failedSourceCount <= x.cfg.F
}

// executedSlot is the last slot that was executed.
func (x *Replica) executedSlot() uint64 {
	if x.queue.len() > 0 {
		return x.queue.batches[x.queue.head].slot - 1
	}
	return x.lastDeliveredSlot
}

// logBatches logs the requests between the last durable state and the given checkpoint. It logs the locally executed
// batches first, followed by the given requests.
func (x *Replica) logBatches(known []recentBatch, requests []protocols.Request, slot uint64, digest protocols.Digest) {
	if x.catchUp.logHasTornTail {
		x.env.Log(&BatchesRecord{})
		x.catchUp.logHasTornTail = false
	}
	var list []protocols.Request
	size := 0
	add := func(more []protocols.Request) {
		for i := range more {
			r := more[i]
			r.Signed, r.Auth = false, nil
			size += len(r.Op)
			if size > maxBlockPieceBytes && len(list) > 0 || len(list) == maxRequestsPerRecord {
				x.env.Log(&BatchesRecord{Requests: list})
				list, size = nil, len(r.Op)
			}
			list = append(list, r)
		}
	}
	for i := range known {
		add(known[i].requests)
	}
	add(requests)
	x.env.Log(&BatchesRecord{Slot: slot, Digest: digest, Requests: list})
}

// maxRequestsPerRecord is the maximum number of requests in a BatchesRecord.
const maxRequestsPerRecord = 4096

// replayBatchesRecord replays a record of logBatches. It buffers the requests and executes them at the last record of
// the sequence. It returns false if the logged state cannot be reproduced.
func (x *Replica) replayBatchesRecord(m *BatchesRecord) bool {
	x.catchUp.replayBuffer = append(x.catchUp.replayBuffer, m.Requests...)
	if m.Slot == 0 {
		if len(m.Requests) == 0 {
			x.catchUp.replayBuffer = nil
		}
		return true
	}
	if x.cfg.Inherited != nil && !x.checkpoints.stable.reached && !x.loadInheritedState() {
		return false
	}
	if err := x.exec.replay(x.catchUp.replayBuffer, m.Digest); err != nil {
		x.env.Emit(protocols.Event{
			Kind: protocols.EventUnfit, Seq: m.Slot,
			Note: fmt.Sprintf("the state at slot %d cannot be reached: %v", m.Slot, err),
		})
		return false
	}
	x.exec.Release(x.exec.Executed())
	x.checkpoints.logLength += x.exec.logWeight(x.catchUp.replayBuffer)
	x.retainBatch(m.Slot, x.catchUp.replayBuffer)
	x.recentBatches.setDigest(m.Slot, m.Digest)
	x.catchUp.replayBuffer, x.checkpoints.savedSlot = nil, m.Slot
	x.checkpoints.stable = checkpoint{
		slot: m.Slot, digest: m.Digest, executedCount: x.exec.Executed(), logLength: x.checkpoints.logLength,
		reached: true,
	}
	return true
}
