// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// journal holds the most recently decided slots. After a state transfer, the application state may be ahead of these
// slots.
type journal struct {
	entries         []entry // consecutive slots, up to the last decided slot
	decided         uint64
	delivered       uint64
	loadedStateSlot uint64 // the slot of the state that was loaded at startup or by state transfer
	awaitingState   bool   // the replica has no application state yet

	delivering, replaying bool
}

type entry struct {
	view   uint64
	digest protocols.Digest
	batch  []protocols.Request
	record protocols.WireMessage
	note   []byte // set only in checkpoint slots
}

// Decided is the last slot that was decided.
func (b *Base) Decided() uint64 { return b.decided }

// Room reports whether the next slot is close enough to the stable checkpoint to vote for it. The argument states
// whether the slot contains requests; empty slots may be further ahead.
func (b *Base) Room(requests bool) bool {
	limit := b.lowWatermark() + b.Window
	if !requests {
		limit += b.Slack
	}
	return b.decided < limit
}

func (b *Base) lowWatermark() uint64 { return max(b.stable.Slot, b.loadedStateSlot) }

// entryAt returns the entry of a slot, or nil.
func (b *Base) entryAt(slot uint64) *entry {
	if slot > b.decided || b.decided-slot >= uint64(len(b.entries)) {
		return nil
	}
	return &b.entries[uint64(len(b.entries))-1-(b.decided-slot)]
}

// Kept returns the record and digest of a decided slot. The record is nil if the slot has been pruned.
func (b *Base) Kept(slot uint64) (protocols.WireMessage, protocols.Digest) {
	if e := b.entryAt(slot); e != nil {
		return e.record, e.digest
	}
	return nil, protocols.Digest{}
}

// Decide decides the next slot. The protocol must update its own state first, because Decide may call Protocol.Note for
// the slot's checkpoint data. The record is logged, and passed to Protocol.Recall after a restart.
func (b *Base) Decide(view uint64, digest protocols.Digest, batch []protocols.Request, record protocols.WireMessage) {
	b.decided++
	e := entry{view: view, digest: digest, batch: batch, record: record}
	if b.decided%b.Interval == 0 {
		// Stop the replica if its checkpoint data is too large, because the peers would drop its CHECKPOINT.
		if e.note = b.protocol.Note(); len(e.note) > b.NoteMax {
			Refuse(b, fmt.Sprintf("Protocol.Checkpoint returned %d bytes; the limit is %d", len(e.note), b.NoteMax))
		}
	}
	b.entries, b.peerWaiting = append(b.entries, e), false
	if b.pending.Len() > 0 {
		for i := range batch {
			b.pending.Remove(batch[i].Key())
		}
	}
	if !b.replaying {
		b.Env.Emit(protocols.Event{Kind: protocols.EventCommitted, View: view, Seq: b.decided, Digest: digest})
		if b.Log {
			b.decisionLog.LogLazily(record) // no sync is needed: a quorum has already logged its votes
		}
		b.Budget.Ordered(batch...)
		b.recordSlotDuration()
		b.resetBackoff()
	}
	b.deliver()
}

// deliver passes decided slots on for execution, up to Config.Window slots above the stable checkpoint.
func (b *Base) deliver() {
	if b.delivering {
		return
	}
	b.delivering = true
	for !b.awaitingState && !b.diverged && b.delivered < b.lowWatermark()+b.Window {
		e := b.entryAt(b.delivered + 1)
		if e == nil {
			break
		}
		b.delivered++
		b.shell.Deliver(b.delivered, e.view, e.digest, e.batch)
		if b.delivered%b.Interval == 0 {
			b.shell.CheckpointDue(b.delivered)
		}
	}
	b.delivering = false
}

// AwaitState is called after Begin if the replica has no application state, not even the initial state. Until a state
// transfer completes (see [Base.Jump]), the replica votes but passes nothing on for execution.
func (b *Base) AwaitState() { b.awaitingState = true }

// Settle makes all decisions durable before any further message is sent.
func (b *Base) Settle() {
	if b.Log && !b.replaying {
		b.decisionLog.Log(&Standing{Learns: b.recovering})
	}
}

// prune drops the slots that are more than one checkpoint interval below the stable checkpoint. The remaining slots
// serve replicas that lag slightly.
func (b *Base) prune() {
	keep := b.decided - min(b.decided, b.stable.Slot-min(b.stable.Slot, b.Interval))
	if n := uint64(len(b.entries)); n > keep {
		b.entries = slices.Delete(b.entries, 0, int(n-keep))
	}
}

// skipToCheckpoint advances the protocol to a checkpoint that is beyond the last decided slot.
func (b *Base) skipToCheckpoint(m *Mark) {
	if m.Slot > b.decided {
		b.decided, b.entries = m.Slot, nil
		b.protocol.Skip(m.Note)
	}
}

// compact replaces the log of decisions with a single [Summary] record. The state at the stable checkpoint, or a later
// state, must be durable.
func (b *Base) compact() {
	if !b.Log || b.replaying {
		return
	}
	s := &Summary{Mark: b.stable, Learns: b.recovering}
	for slot := b.stable.Slot + 1; slot <= b.decided; slot++ {
		record, _ := b.entryAt(slot).record.MarshalMsg(nil) // generated codecs do not fail
		s.Decided = append(s.Decided, Encoded{record})
	}
	b.decisionLog.Compact(s)
}

// replay restores the decisions that earlier incarnations have logged.
func (b *Base) replay(log []protocols.Record) {
	b.replaying = true
	for _, r := range log {
		switch m := r.Message.(type) {
		case *Summary:
			b.recovering, b.stable = m.Learns, m.Mark
			b.skipToCheckpoint(&m.Mark)
			for _, e := range m.Decided {
				record := b.protocol.NewRecord()
				if _, err := record.UnmarshalMsg(e.Record); err != nil {
					b.Env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: b.decided + 1, Note: "a decision in the log cannot be read: " + err.Error()})
					return
				}
				b.protocol.Recall(record)
			}
		case *Stable:
			b.makeStable(m.Mark)
			b.deliver()
		case *Standing:
			b.recovering = m.Learns
		default:
			b.protocol.Recall(m)
		}
	}
	b.replaying = false
}
