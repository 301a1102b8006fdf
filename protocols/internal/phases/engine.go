// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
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

	// Act is a step of the protocol's own part; Active, Assist and Period are its Busy, Retransmit and OnTick.
	Act()
	Active() bool
	Assist(to protocols.NodeID, s *slots.Status)
	Period()
	// Save and Load are its Checkpoint and Restore.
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

// Engine is an smr.Orderer. A protocol with records or messages of its own overrides Start and Receive, and calls Begun
// and Hear from them.
type Engine struct {
	slots.Base
	kit   *kit.Replica
	rules Rules
	// now is the slot, the round and what this replica has signed there; its Prepared is empty.
	now      Promise
	earlier  Promise    // of an earlier life, for a slot that this one has not reached
	prepared *certified // by this replica
	logged   *certified
	shown    *certified // the last that a MERGE has proven
	at, next *slot
	timer    *kit.Timer
}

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

// Orderer is a protocol that embeds an Engine.
type Orderer interface {
	smr.Orderer
	Rules
}

// New initialises x, the Engine that o embeds, and returns it as the result for kit.Spec.New.
func New(r *kit.Replica, x *Engine, o Orderer) kit.Protocol {
	slots.Embed(r, &x.Base, o)
	x.Prepare(x.Config, o)
	x.kit, x.timer, r.OnTick = r, r.NewTimer(func() { x.Leave("no decision in time") }), o.Period
	return (*protocol)(x)
}

// NewOrderer returns the orderer of a new replica, for the zoo and for tests. build must return the result of New.
func NewOrderer[O Orderer](c *protocols.Config, build func(*kit.Replica) kit.Protocol) O {
	_, p := kit.Spec{New: build}.NewNode(c)
	return p.(*protocol).rules.(O)
}

// Prepare sets the rules and the first slot.
func (x *Engine) Prepare(c slots.Config, r Rules) {
	x.rules, x.now, x.at, x.next = r, Promise{Slot: 1}, newSlot(c.N), newSlot(c.N)
}

// Begun reads the log. The protocol then reads its own, and calls Started.
func (x *Engine) Begun(env protocols.Env, boot protocols.Boot) { x.start(x.Open(env, boot)) }

func (x *Engine) start(votes []protocols.Record) {
	for _, r := range votes {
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
	known := x.receive(e.From, m)
	if known {
		x.Step()
	}
	return known
}

func (x *Engine) receive(from protocols.NodeID, m protocols.Message) bool {
	switch m := m.(type) {
	case *PrePrepare:
		x.onPrePrepare(from, m)
	case *Prepare:
		x.onVote(from, TagPrepare, &m.Vote)
	case *Commit:
		x.onVote(from, TagCommit, &m.Vote)
	case *Merge:
		x.onMerge(from, m)
	case *Decision:
		x.onDecision(from, m)
	default:
		return false
	}
	return true
}

// Fired handles a timer, and reports whether it was known. Timeout does the same; Fired is a released name.
func (x *Engine) Fired(t protocols.Timer) bool { return x.Expire(t) }

// mute reports whether this replica may sign nothing in its slot.
func (x *Engine) mute() bool { return x.kit.Recovering() || x.earlier.Slot > x.now.Slot }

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
	x.kit.Persist(&m, whole)
}

// Gradual is implemented by Rules that need more than slots to go by before a replica that lost its disk takes part again.
type Gradual interface {
	// Forgotten reports whether nothing counts any more that was signed while a slot was the present one.
	Forgotten(slot uint64) bool
}

// graduate ends the silence of a replica that lost its disk.
func (x *Engine) graduate() {
	horizon, ok := x.kit.RecoveryHorizon()
	if g, gradual := x.rules.(Gradual); ok && x.now.Slot-1 > horizon && (!gradual || g.Forgotten(horizon+1)) {
		x.kit.FinishRecovery()
	}
}

// Bounds implements protocols.Bounded.
func (x *Engine) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(x.Base.Bounds(dst), slots.Bound("rounds with votes", len(x.at.rounds)+len(x.next.rounds), roundsKept+3))
}

// protocol is the Engine as a kit.Protocol.
type protocol Engine

func (p *protocol) Step()      { (*Engine)(p).step() }
func (p *protocol) Busy() bool { return (*Engine)(p).begun() || p.rules.Due() || p.rules.Active() }

func (p *protocol) Start(votes []protocols.Record)                     { (*Engine)(p).start(votes) }
func (p *protocol) Receive(from protocols.NodeID, m protocols.Message) { (*Engine)(p).receive(from, m) }

func (p *protocol) View() (uint64, protocols.NodeID) {
	return (*Engine)(p).View(), (*Engine)(p).Primary()
}

func (p *protocol) Position() (uint64, [2]uint64) {
	proposed := uint64(0)
	if r := p.at.round(p.now.Round); r != nil && r.proposal != nil {
		proposed = 1
	}
	return p.now.Slot, [2]uint64{p.now.Round, proposed}
}

func (p *protocol) Retransmit(to protocols.NodeID, s kit.Status) {
	(*Engine)(p).help(to, s)
	p.rules.Assist(to, &slots.Status{Decided: s.Decided, Position: s.Position, Detail: s.Detail, Learns: s.Recovering})
}

func (p *protocol) Checkpoint() []byte               { return p.rules.Save() }
func (*protocol) NewDecision() protocols.WireMessage { return new(Decision) }

func (p *protocol) Restore(note []byte) {
	p.rules.Load(note)
	p.next = newSlot(p.N)
	(*Engine)(p).begin(p.kit.Decided() + 1)
}

func (p *protocol) Replay(record protocols.WireMessage) {
	if m, ok := record.(*Decision); ok && m.Certified.Slot == p.now.Slot {
		(*Engine)(p).decide(m, m.Certified.Value.id(p.Env.Auth(), p.now.Slot))
	}
}
