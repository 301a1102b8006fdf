// SPDX-License-Identifier: Apache-2.0

package smr

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// A replica that lacks the last batches only gets these in place of a whole state. Where a state takes longer to send than the orderers' logs reach back,
// nobody could catch up under load otherwise.
//
//	FETCH-STATE, withBatches   the batches of a span, or else a state behind its beginning
//	STATE                      pieces of the batches, or of that state. Slot and digest are those of the checkpoint at the end, which f+1 replicas vouch for
//
// The receiver executes the batches. If that does not lead to the digest, it takes them back and turns to another holder. Releases that do not know
// withBatches answer nothing; then the same holder is asked once more without it.

// Hasty is implemented by applications that expose a request as soon as it is executed. They must never execute
// unverified batches from a possibly Byzantine peer, so their replicas catch up only by full snapshots.
type Hasty interface{ ActsAtOnce() }

// withBatches marks the chunk of a FETCH-STATE whose slot is a span.
const withBatches = 1 << 31

// span is the slots after one up to another.
type span struct{ after, to uint64 }

// spanShift is where the length of a span is in the slot of a FETCH-STATE, above its beginning.
const spanShift = 40

// slot returns the span as a number, 0 if it has none.
func (s span) slot() uint64 {
	if s.to <= s.after || s.to >= 1<<spanShift || s.to-s.after >= 1<<(64-spanShift) {
		return 0
	}
	return s.after | (s.to-s.after)<<spanShift
}

func spanOf(slot uint64) span {
	after := slot & (1<<spanShift - 1)
	return span{after, after + slot>>spanShift}
}

// First is the lowest slot whose state, or batch, is still useful.
func (m *FetchState) First() uint64 {
	if m.Chunk&withBatches != 0 && m.Chunk < dropState {
		return spanOf(m.Slot).after + 1
	}
	return m.Slot
}

// batchesMagic begins batches where a state has snapshotMagic.
const batchesMagic = "edgebftB"

// requestHead is what a request has before its operation, among batches: client u32, timestamp u64, lengths of Ident u8 and of the operation u32.
const requestHead = 4 + 8 + 1 + 4

func sizeAmong(r *protocols.Request) int { return requestHead + len(r.Ident) + len(r.Op) }

// appendAmong appends a request to batches, without its authenticator.
func appendAmong(b []byte, r *protocols.Request) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(r.Client))
	b = binary.BigEndian.AppendUint64(b, r.Timestamp)
	b = append(b, byte(len(r.Ident)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(r.Op)))
	return append(append(b, r.Ident...), r.Op...)
}

// sendBatches sends some chunks of the batches of a span. It reports whether it has them, and no state that is smaller.
func (x *Replica) sendBatches(to protocols.NodeID, first uint32, s span) bool {
	list, ok := x.recent.between(s.after, s.to)
	if !ok || len(list) == 0 || list[len(list)-1].digest == (protocols.Digest{}) {
		return false
	}
	size := len(batchesMagic) + 8
	for i := range list {
		for j := range list[i].requests {
			size += sizeAmong(&list[i].requests[j])
		}
	}
	if have := x.transfer.snapshot; first == 0 && have != nil && x.transfer.slot > s.after && have.Size() < int64(size) {
		return false
	}
	if !x.budget.AllowState(to, s.to, first, int64(size)) {
		return true
	}
	x.transfer.askedAt = x.env.Now()
	begin, at := int(first)*chunkSize, len(batchesMagic)+8
	end := min(size, begin+chunksPerFetch*chunkSize)
	if end > begin+chunkSize && x.points.Hit(&pointServeLess) {
		end = begin + chunkSize
	}
	var b []byte
	from := 0 // where b begins
	if first == 0 {
		b = binary.BigEndian.AppendUint64([]byte(batchesMagic), s.after)
	}
	for i := 0; i < len(list) && at < end; i++ {
		for j := range list[i].requests {
			r := &list[i].requests[j]
			next := at + sizeAmong(r)
			if next > begin && at < end {
				if b == nil {
					from = at
				}
				b = appendAmong(b, r)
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

var errBatches = errors.New("batches: invalid format, or more batches than replicas retain")

// readBatches returns requests that others sent, and the slot that they follow on. most bounds what they take in memory.
func readBatches(s *State, most int) (after uint64, requests []protocols.Request, err error) {
	b, err := s.piece(0, s.Size())
	if err != nil {
		return 0, nil, err
	}
	if len(b) < len(batchesMagic)+8 {
		return 0, nil, errBatches
	}
	after, b = binary.BigEndian.Uint64(b[len(batchesMagic):]), b[len(batchesMagic)+8:]
	for len(b) > 0 {
		if len(b) < requestHead {
			return 0, nil, errBatches
		}
		r := protocols.Request{Client: protocols.NodeID(binary.BigEndian.Uint32(b)), Timestamp: binary.BigEndian.Uint64(b[4:])}
		ident, op := int(b[12]), int64(binary.BigEndian.Uint32(b[13:]))
		if b = b[requestHead:]; ident > protocols.DigestSize || op > protocols.MaxOperation || int64(len(b)) < int64(ident)+op {
			return 0, nil, errBatches
		}
		if ident > 0 {
			r.Ident = b[:ident:ident]
		}
		r.Op, b = b[ident:ident+int(op):ident+int(op)], b[ident+int(op):]
		if most -= len(r.Op) + overhead; most < 0 {
			return 0, nil, errBatches
		}
		requests = append(requests, r)
	}
	return after, requests, nil
}

// catchUp executes batches that others sent, up to the checkpoint that they lead to, and makes that durable. If it fails, nothing has changed.
func (x *Replica) catchUp(s *State, slot uint64, digest protocols.Digest) error {
	after, requests, err := readBatches(s, recentBusy*x.recent.most)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(requests, hasIdentifier) {
		return errBatches
	}
	if after > x.slot || slot <= x.slot || x.lacksState() {
		return fmt.Errorf("batches: they start after slot %d and end at slot %d, but the last local slot is %d", after, slot, x.slot)
	}
	var all []protocols.Request // with those that are delivered, and not executed
	for i := x.head; i < len(x.queue); i++ {
		all = append(all, x.queue[i].batch...)
	}
	all = append(all, requests...)
	begin := x.exec.Executed()
	if err := x.exec.replay(all, digest); err != nil {
		return err
	}
	x.work += uint64(len(all))
	if known, ok := x.recent.between(x.savedSlot, x.executedSlot()); ok && x.work-x.saved < x.opt.SnapshotEvery {
		x.logBatches(known, all, slot, digest)
		x.savedSlot = slot
	} else if s, err := x.exec.snapshot(x.env); err == nil {
		x.adopt(checkpoint{slot: slot, digest: digest, index: x.exec.Executed(), work: x.work, known: true, snapshot: s})
	} else {
		return errors.Join(err, x.exec.rewind(begin))
	}
	x.remember(slot, all)
	x.recent.mark(slot, digest)
	return nil
}

// lacks returns the last slot that was delivered here; ok is false if batches after it are of no use. What was executed so far has to be right: if more
// than f holders sent batches that did not lead where they should, it is not.
func (x *Replica) lacks() (after uint64, ok bool) {
	return x.slot, !x.lacksState() && x.orderer.Least() == x.slot+1 && x.astray <= x.cfg.F
}

// executedSlot is the last slot that was executed.
func (x *Replica) executedSlot() uint64 {
	if x.head < len(x.queue) {
		return x.queue[x.head].slot - 1
	}
	return x.slot
}

// logBatches logs what leads from the durable state to another one: batches that are known, and the requests after them.
func (x *Replica) logBatches(known []recentBatch, requests []protocols.Request, slot uint64, digest protocols.Digest) {
	if x.torn {
		x.env.Log(&BatchesRecord{})
		x.torn = false
	}
	var list []protocols.Request
	size := 0
	add := func(more []protocols.Request) {
		for i := range more {
			r := more[i]
			r.Signed, r.Auth = false, nil
			if size += len(r.Op); size > pieceBytes && len(list) > 0 || len(list) == maxPiece {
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

// maxPiece is the most requests in a BatchesRecord.
const maxPiece = 4096

// recall executes what logBatches has logged, when its last piece is read. It reports whether it could.
func (x *Replica) recall(m *BatchesRecord) bool {
	x.logged = append(x.logged, m.Requests...)
	if m.Slot == 0 {
		if len(m.Requests) == 0 {
			x.logged = nil
		}
		return true
	}
	if x.cfg.Inherited != nil && !x.stable.known && !x.inherit() {
		return false
	}
	if err := x.exec.replay(x.logged, m.Digest); err != nil {
		x.env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: m.Slot, Note: fmt.Sprintf("the state at slot %d cannot be reached: %v", m.Slot, err)})
		return false
	}
	x.exec.Release(x.exec.Executed())
	x.work += uint64(len(x.logged))
	x.remember(m.Slot, x.logged)
	x.recent.mark(m.Slot, m.Digest)
	x.logged, x.savedSlot = nil, m.Slot
	x.stable = checkpoint{slot: m.Slot, digest: m.Digest, index: x.exec.Executed(), work: x.work, known: true}
	return true
}
