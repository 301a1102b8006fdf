// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/divergence"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// checkpoints is what a replica knows of states.
type checkpoints struct {
	stable   Mark
	own      []Mark // above it, ascending
	passed   int    // other replicas that have reached own[0]
	diverged bool
	tallies  map[protocols.Digest]*tally // by a digest of the whole mark
	vouched  []*tally                    // of f+1 replicas, ascending
}

// tally is a mark with the replicas that have sent it.
type tally struct {
	Mark
	key     protocols.Digest
	senders smr.Bitset
	holds   int // peers among whose last marks it is
}

// vouchedKept bounds the vouched marks above the state. A transfer may outlast many checkpoints, and needs the note of its own in the end.
const vouchedKept = 256

// marksKept is how many marks of each replica count: all that it can have from its stable one on.
func (b *Base) marksKept() int { return int(b.Window/b.Interval) + 1 }

// Stable returns the last stable checkpoint; its slot is 0 before the first.
func (b *Base) Stable() *Mark { return &b.stable }

// Checkpoint implements smr.Orderer.
func (b *Base) Checkpoint(slot uint64, digest protocols.Digest) {
	e := b.at(slot)
	if e == nil || slot <= b.stable.Slot {
		return
	}
	m := Mark{Slot: slot, Digest: digest, Note: e.note}
	if b.own = append(b.own, m); len(b.own) == 1 {
		b.countPassed()
	}
	if b.replaying {
		return
	}
	b.Settle() // others drop their slots on the strength of it
	b.Env.Multicast(b.Replicas, &m)
	for _, t := range b.vouched {
		b.compare(t)
	}
	b.stabilise()
	b.watch()
}

// onMark handles CHECKPOINT.
func (b *Base) onMark(from protocols.NodeID, m *Mark) {
	if m.Slot <= min(b.stable.Slot, b.delivered) || m.Slot%b.Interval != 0 || len(m.Note) > b.NoteMax {
		return
	}
	p := &b.peers[from]
	at, known := slices.BinarySearchFunc(p.marks, m.Slot, bySlot)
	if known || at == 0 && len(p.marks) == b.marksKept() {
		return
	}
	if len(b.own) > 0 && p.top() < b.own[0].Slot && m.Slot >= b.own[0].Slot {
		b.passed++
	}
	key := b.Env.Auth().Digest(slices.Concat(binary.BigEndian.AppendUint64(nil, m.Slot), m.Digest[:], m.Note))
	t := b.tallies[key]
	if t == nil {
		t = &tally{Mark: *m, key: key}
		b.tallies[key] = t
	}
	t.holds++
	if p.marks = slices.Insert(p.marks, at, t); len(p.marks) > b.marksKept() {
		if p.marks[0].holds--; p.marks[0].holds == 0 {
			delete(b.tallies, p.marks[0].key)
		}
		p.marks = slices.Delete(p.marks, 0, 1)
	}
	if t.senders.Add(int(from)) && t.senders.Len() == b.F+1 {
		b.vouch(t)
	}
	b.stabilise()
}

func bySlot(t *tally, slot uint64) int { return cmp.Compare(t.Slot, slot) }

// vouch takes a mark that a correct replica has.
func (b *Base) vouch(t *tally) {
	at, known := slices.BinarySearchFunc(b.vouched, t.Slot, bySlot)
	if known {
		return
	}
	if b.vouched = slices.Insert(b.vouched, at, t); len(b.vouched) > vouchedKept {
		b.vouched = slices.Delete(b.vouched, 0, 1)
	}
	switch {
	case t.Slot <= b.floor:
		b.adopt(t.Mark)
	case b.Lost():
		b.fetchState()
	default:
		b.compare(t)
	}
}

// compare finds out whether the own state is wrong.
func (b *Base) compare(t *tally) {
	for _, m := range b.own {
		if m.Slot == t.Slot && m.Digest != t.Digest && !b.diverged {
			b.diverged = true
			b.Env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: m.Slot, Digest: m.Digest, Note: protocols.NoteWrongState})
		}
	}
}

// Ahead returns the last mark that is vouched for; its slot is 0 if none lies above the stable one.
func (b *Base) Ahead() *Mark {
	if len(b.vouched) == 0 {
		return &Mark{}
	}
	return &b.vouched[len(b.vouched)-1].Mark
}

// Lost reports whether the others are so far ahead that only a state helps.
func (b *Base) Lost() bool { return b.Ahead().Slot > b.delivered+b.Window }

// fetchState has the shell fetch the last state that is vouched for, if that is ahead.
func (b *Base) fetchState() {
	if b.Ahead().Slot > b.delivered {
		t := b.vouched[len(b.vouched)-1]
		b.shell.Behind(t.Slot, t.Digest, t.senders.AppendMembers(nil))
	}
}

func (b *Base) countPassed() {
	b.passed = 0
	for i := range b.peers {
		if len(b.own) > 0 && b.peers[i].top() >= b.own[0].Slot {
			b.passed++
		}
	}
}

// stabilise makes the own checkpoints stable that a quorum has reached.
func (b *Base) stabilise() {
	for len(b.own) > 0 && b.passed+1 >= b.Quorum && !b.diverged {
		m := b.own[0]
		b.Env.Emit(protocols.Event{Kind: protocols.EventCheckpoint, Seq: m.Slot, Digest: m.Digest})
		if b.Log {
			b.log.LogLazily(&Stable{m})
		}
		if b.decided >= b.low()+b.Window { // the shell may be in the middle of executing
			b.Env.SetTimer(1, timerSoon, 0)
		}
		b.makeStable(m)
	}
}

func (b *Base) makeStable(m Mark) {
	if m.Slot <= b.stable.Slot {
		return
	}
	b.moveTo(m)
	if m.Slot <= b.delivered && b.shell.Stable(m.Slot, m.Digest) {
		b.compact()
	}
}

// moveTo makes a mark the stable one, and forgets what lies below.
func (b *Base) moveTo(m Mark) {
	b.stable = m
	b.own = slices.DeleteFunc(b.own, func(o Mark) bool { return o.Slot <= m.Slot })
	b.vouched = slices.DeleteFunc(b.vouched, func(t *tally) bool { return t.Slot < m.Slot || t.Slot == m.Slot && m.Slot <= b.delivered })
	b.countPassed()
	b.forget()
}

// adopt goes on from a mark at or below a state that is durable.
func (b *Base) adopt(m Mark) {
	if m.Slot <= b.stable.Slot {
		return
	}
	b.skip(&m)
	b.moveTo(m)
	b.compact()
}

// Vouched implements smr.Orderer.
func (b *Base) Vouched(slot uint64, digest protocols.Digest) bool { return b.mark(slot, digest) != nil }

func (b *Base) mark(slot uint64, digest protocols.Digest) *Mark {
	if at, ok := slices.BinarySearchFunc(b.vouched, slot, bySlot); ok && b.vouched[at].Digest == digest {
		return &b.vouched[at].Mark
	}
	return nil
}

// Least implements smr.Orderer.
func (b *Base) Least() uint64 {
	if b.awaits {
		return 0
	}
	return b.delivered + 1
}

// Jump implements smr.Orderer. If the note of the slot is not known any more, the protocol goes on from where it is, or from a later state.
func (b *Base) Jump(slot uint64, digest protocols.Digest) {
	if b.diverged {
		b.Env.Emit(protocols.Event{Kind: protocols.EventProtocol, Seq: slot, Note: divergence.NoteResolved})
	}
	b.awaits, b.diverged = false, false
	b.delivered, b.floor, b.own = slot, slot, nil
	if m := b.mark(slot, digest); m != nil {
		own := *m
		b.adopt(own)
		b.Env.Multicast(b.Replicas, &own)
	}
	b.forgetDone(true)
	b.deliver()
	if b.Lost() {
		b.fetchState()
	}
	b.doubt()
	b.askAll()
	b.Step()
}
