// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
)

// Rules is what an Engine asks of its protocol. Everything is about the present slot, and depends on the decided values alone unless it says otherwise.
type Rules interface {
	// Leader returns the primary of a round, and ViewOf the number by which observers know that.
	Leader(round uint64) protocols.NodeID
	ViewOf(round uint64) uint64
	// Due reports whether this replica waits for a value.
	Due() bool
	// Make returns a new value for the primary, with what of it is sent. A needed one may be empty. ok is false if there is none yet.
	Make(needed bool) (whole, sent Value, ok bool)
	// Judge checks what was sent of a new value, and adds the rest.
	Judge(v *Value) Verdict
	// Apply goes on after a decided value.
	Apply(v *Value)

	// Act is a step of the protocol's own part; Active, Assist and Period are its slots.Protocol.Busy, Help and Tick.
	Act()
	Active() bool
	Assist(to protocols.NodeID, s *slots.Status)
	Period()
	// Save and Load are its Note and Skip.
	Save() []byte
	Load(note []byte)
}

// Verdict is what a replica thinks of a value.
type Verdict uint8

// Verdicts. Later asks to be shown the value again with each step.
const (
	Good Verdict = iota
	Bad
	Later
)

// Engine is an smr.Orderer but for Start, Receive and Timeout, in which its protocol calls Begun, Hear and Fired.
type Engine struct {
	slots.Base
	rules Rules
	// now is the slot, the round and what this replica has signed there; its Prepared is empty.
	now      Promise
	earlier  Promise    // of an earlier life, for a slot that this one has not reached
	prepared *certified // by this replica
	logged   *certified
	shown    *certified // the last that a MERGE has proven
	at, next *slot
	timer    slots.Timer
}

// Kinds of timer. Those of a protocol begin at FirstTimer.
const (
	timerRound = slots.FirstTimer + iota
	FirstTimer
)

type certified struct {
	Certified
	id protocols.Digest
}

// number is what MERGE says of it.
func (c *certified) number() uint64 {
	if c == nil {
		return 0
	}
	return c.Round + 1
}

// Prepare prepares the Engine of a protocol.
func (x *Engine) Prepare(c slots.Config, r Rules) {
	x.rules, x.now, x.at, x.next = r, Promise{Slot: 1}, newSlot(c.N), newSlot(c.N)
	x.Init(c, (*protocol)(x))
}

// Begun reads the log. The protocol then reads its own, and calls Started.
func (x *Engine) Begun(env protocols.Env, boot protocols.Boot) {
	for _, r := range x.Open(env, boot) {
		if m, ok := r.Message.(*Promise); ok {
			before := x.earlier
			if x.earlier = *m; len(m.Prepared) == 0 && before.Slot == m.Slot {
				x.earlier.Prepared = before.Prepared
			}
		}
	}
	x.resume()
}

// resume takes up the promises of an earlier life when their slot has come.
func (x *Engine) resume() {
	if x.earlier.Slot != x.now.Slot {
		return
	}
	x.now, x.earlier = x.earlier, Promise{}
	for _, c := range x.now.Prepared {
		x.prepared = &certified{c, c.Value.id(x.Env.Auth(), c.Slot)}
	}
	x.now.Prepared, x.logged = nil, x.prepared
	if x.now.Merged {
		x.signMerge()
	}
	if !x.now.Voted.IsZero() {
		x.cast(TagPrepare, x.now.Voted)
	}
	if x.now.Committed {
		x.cast(TagCommit, x.prepared.id)
	}
}

// Round is the present round of the present slot.
func (x *Engine) Round() uint64 { return x.now.Round }

// View implements smr.Orderer.
func (x *Engine) View() uint64 { return x.rules.ViewOf(x.now.Round) }

// Primary implements smr.Orderer.
func (x *Engine) Primary() protocols.NodeID { return x.rules.Leader(x.now.Round) }

// Hear takes the messages of this package and of package slots. It reports whether m was one of these.
func (x *Engine) Hear(e *protocols.Envelope, m protocols.Message) bool {
	if x.Handle(e, m) {
		return true
	}
	switch m := m.(type) {
	case *PrePrepare:
		x.onPrePrepare(e.From, m)
	case *Prepare:
		x.onVote(e.From, TagPrepare, &m.Vote)
	case *Commit:
		x.onVote(e.From, TagCommit, &m.Vote)
	case *Merge:
		x.onMerge(e.From, m)
	case *Decision:
		x.onDecision(e.From, m)
	default:
		return false
	}
	x.Step()
	return true
}

// Fired takes the timers of this package and of package slots, and reports whether t was one.
func (x *Engine) Fired(t protocols.Timer) bool {
	if t.Kind != timerRound {
		return x.Expire(t)
	}
	if !x.Extend(&x.timer, timerRound, x.timeout) {
		x.Leave("no decision in time")
	}
	x.Step()
	return true
}

// mute reports whether this replica may sign nothing in its slot.
func (x *Engine) mute() bool { return x.Learns() || x.earlier.Slot > x.now.Slot }

// begun reports whether the slot is under way, here or at a correct replica.
func (x *Engine) begun() bool {
	return x.now.Round > 0 || !x.now.Voted.IsZero() || x.at.heard > x.F || x.next.heard > x.F || x.earlier.Slot > x.now.Slot
}

// promise logs what this replica is about to sign.
func (x *Engine) promise() {
	m := x.now
	whole := func() protocols.WireMessage {
		if x.prepared != nil {
			m.Prepared = []Certified{x.prepared.Certified}
		}
		return &m
	}
	if x.logged != x.prepared {
		whole()
	}
	x.logged = x.prepared
	x.Promise(&m, whole)
}

// Gradual is implemented by Rules that need more than slots to go by before a replica that lost its disk takes part again.
type Gradual interface {
	// Forgotten reports whether nothing counts any more that was signed while a slot was the present one.
	Forgotten(slot uint64) bool
}

// graduate ends the silence of a replica that lost its disk.
func (x *Engine) graduate() {
	if !x.Learns() {
		return
	}
	horizon, ok := x.Horizon()
	if g, gradual := x.rules.(Gradual); ok && x.now.Slot-1 > horizon && (!gradual || g.Forgotten(horizon+1)) {
		x.Graduate(x.View(), x.Primary())
	}
}

// Bounds implements protocols.Bounded.
func (x *Engine) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(x.Base.Bounds(dst), slots.Bound("rounds with votes", len(x.at.rounds)+len(x.next.rounds), roundsKept+3))
}

// protocol is the Engine as its Base sees it.
type protocol Engine

func (p *protocol) Step()      { (*Engine)(p).step() }
func (p *protocol) Busy() bool { return (*Engine)(p).begun() || p.rules.Due() || p.rules.Active() }
func (p *protocol) Tick()      { p.rules.Period() }

func (p *protocol) Position() (uint64, [2]uint64) {
	proposed := uint64(0)
	if r := p.at.round(p.now.Round); r != nil && r.proposal != nil {
		proposed = 1
	}
	return p.now.Slot, [2]uint64{p.now.Round, proposed}
}

func (p *protocol) Help(to protocols.NodeID, s *slots.Status) {
	(*Engine)(p).help(to, s)
	p.rules.Assist(to, s)
}

func (p *protocol) Note() []byte                   { return p.rules.Save() }
func (*protocol) NewRecord() protocols.WireMessage { return new(Decision) }

func (p *protocol) Skip(note []byte) {
	p.rules.Load(note)
	p.next = newSlot(p.N)
	(*Engine)(p).begin(p.Decided() + 1)
}

func (p *protocol) Recall(record protocols.WireMessage) {
	if m, ok := record.(*Decision); ok && m.Certified.Slot == p.now.Slot {
		(*Engine)(p).decide(m, m.Certified.Value.id(p.Env.Auth(), p.now.Slot))
	}
}
