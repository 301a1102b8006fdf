// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// journal has the last slots that were decided. The shell's state may be ahead of them, if it came from others.
type journal struct {
	entries   []entry // up to decided, without a gap
	decided   uint64
	delivered uint64
	floor     uint64 // the slot of the state that this life began with, or that came from others
	awaits    bool   // the shell has no state at all

	delivering, replaying bool
}

type entry struct {
	view   uint64
	digest protocols.Digest
	batch  []protocols.Request
	record protocols.WireMessage
	note   []byte // where a checkpoint is due
}

// Decided is the last slot that was decided.
func (b *Base) Decided() uint64 { return b.decided }

// Room reports whether a replica may vote for more: for requests, or for an empty slot. Checkpoints make room.
func (b *Base) Room(requests bool) bool {
	limit := b.low() + b.Window
	if !requests {
		limit += b.Slack
	}
	return b.decided < limit
}

func (b *Base) low() uint64 { return max(b.stable.Slot, b.floor) }

// at returns the entry of a slot, or nil.
func (b *Base) at(slot uint64) *entry {
	if slot > b.decided || b.decided-slot >= uint64(len(b.entries)) {
		return nil
	}
	return &b.entries[uint64(len(b.entries))-1-(b.decided-slot)]
}

// Kept returns the record of a decided slot and its digest; nil if it is not kept any more.
func (b *Base) Kept(slot uint64) (protocols.WireMessage, protocols.Digest) {
	if e := b.at(slot); e != nil {
		return e.record, e.digest
	}
	return nil, protocols.Digest{}
}

// Decide decides the next slot. The protocol has moved on already, so that its Note is that of the slot. The record is logged, and is
// what Protocol.Recall gets.
func (b *Base) Decide(view uint64, digest protocols.Digest, batch []protocols.Request, record protocols.WireMessage) {
	b.decided++
	e := entry{view: view, digest: digest, batch: batch, record: record}
	if b.decided%b.Interval == 0 {
		if e.note = b.p.Note(); len(e.note) > b.NoteMax { // the peers would drop the checkpoint
			Refuse(b, fmt.Sprintf("Protocol.Checkpoint returned %d bytes; the limit is %d", len(e.note), b.NoteMax))
		}
	}
	b.entries, b.urged = append(b.entries, e), false
	if b.pending.Len() > 0 {
		for i := range batch {
			b.pending.Remove(batch[i].Key())
		}
	}
	if !b.replaying {
		b.Env.Emit(protocols.Event{Kind: protocols.EventCommitted, View: view, Seq: b.decided, Digest: digest})
		if b.Log {
			b.log.LogLazily(record) // a quorum has logged what leads to it
		}
		b.Budget.Ordered(batch...)
		b.timeSlot()
		b.hurry()
	}
	b.deliver()
}

// deliver hands decided slots to the shell, up to a window above the stable checkpoint.
func (b *Base) deliver() {
	if b.delivering {
		return
	}
	b.delivering = true
	for !b.awaits && !b.diverged && b.delivered < b.low()+b.Window {
		e := b.at(b.delivered + 1)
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

// AwaitState says, after Begin, that the shell has no state yet, not even that of slot 0. Until Jump brings one the replica votes, and delivers nothing.
func (b *Base) AwaitState() { b.awaits = true }

// Settle makes what was decided durable before anything else leaves.
func (b *Base) Settle() {
	if b.Log && !b.replaying {
		b.log.Log(&Standing{Learns: b.learns})
	}
}

// forget drops the slots that lie more than an interval below the stable checkpoint. The others serve replicas that are a little late.
func (b *Base) forget() {
	keep := b.decided - min(b.decided, b.stable.Slot-min(b.stable.Slot, b.Interval))
	if n := uint64(len(b.entries)); n > keep {
		b.entries = slices.Delete(b.entries, 0, int(n-keep))
	}
}

// skip lets the protocol go on after a checkpoint that lies ahead of it.
func (b *Base) skip(m *Mark) {
	if m.Slot > b.decided {
		b.decided, b.entries = m.Slot, nil
		b.p.Skip(m.Note)
	}
}

// compact replaces the log of decisions. The state at the stable checkpoint, or a later one, must be durable.
func (b *Base) compact() {
	if !b.Log || b.replaying {
		return
	}
	s := &Summary{Mark: b.stable, Learns: b.learns}
	for slot := b.stable.Slot + 1; slot <= b.decided; slot++ {
		record, _ := b.at(slot).record.MarshalMsg(nil) // generated codecs do not fail
		s.Decided = append(s.Decided, Encoded{record})
	}
	b.log.Compact(s)
}

// replay decides again what an earlier life has logged.
func (b *Base) replay(log []protocols.Record) {
	b.replaying = true
	for _, r := range log {
		switch m := r.Message.(type) {
		case *Summary:
			b.learns, b.stable = m.Learns, m.Mark
			b.skip(&m.Mark)
			for _, e := range m.Decided {
				record := b.p.NewRecord()
				if _, err := record.UnmarshalMsg(e.Record); err != nil {
					b.Env.Emit(protocols.Event{Kind: protocols.EventUnfit, Seq: b.decided + 1, Note: "a decision in the log cannot be read: " + err.Error()})
					return
				}
				b.p.Recall(record)
			}
		case *Stable:
			b.makeStable(m.Mark)
			b.deliver()
		case *Standing:
			b.learns = m.Learns
		default:
			b.p.Recall(m)
		}
	}
	b.replaying = false
}
