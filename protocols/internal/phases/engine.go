// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Rules is the protocol-specific part of an Engine. All methods refer to the current slot. Their results depend only on
// the decided values, unless documented otherwise.
type Rules interface {
	// Leader returns the primary of a round. ViewOf returns the view number under which observers see the round.
	Leader(round uint64) protocols.NodeID
	ViewOf(round uint64) uint64
	// Due reports whether this replica expects the primary to propose a value.
	Due() bool
	// Make creates a value for the primary to propose. It returns the complete value and the part of it that is
	// transmitted, or false if no value is available yet. If the argument is true, the slot must be decided even without
	// requests, so the value may be empty.
	Make(needed bool) (whole, sent Value, ok bool)
	// Judge validates a newly proposed value. It also reconstructs the parts of the value that were not transmitted.
	Judge(v *Value) Verdict
	// Apply updates the protocol's state with a decided value.
	Apply(v *Value)

	// Act runs the protocol's own rules in each step. The next three methods have counterparts in package kit:
	//   - Active is like Protocol.Busy.
	//   - Assist is like Protocol.Retransmit.
	//   - Period is like Replica.OnTick.
	Act()
	Active() bool
	Assist(to protocols.NodeID, s *slots.Status)
	Period()
	// Save returns the protocol's data for a checkpoint. Load resumes from such data.
	Save() []byte
	Load(note []byte)
}

// Verdict is the result of validating a value.
type Verdict uint8

// The possible verdicts. If the verdict is [Later], the Engine validates the value again in each step.
const (
	Good Verdict = iota
	Bad
	Later
)

// Engine is an smr.Orderer that decides slots with PBFT's three phases. A protocol with its own log records overrides
// Start and calls [Engine.Begun] there. A protocol with its own messages overrides Receive and calls [Engine.Hear]
// there.
type Engine struct {
	slots.Base
	kit   *kit.Replica
	rules Rules
	// state holds the current slot and round, and the messages that this replica has signed in that round. The field
	// state.Prepared is always empty.
	state                 Promise
	recoveredVotes        Promise         // logged before a restart, for a slot that this incarnation has not reached
	lastPrepared          *certifiedValue // the value that this replica prepared last
	loggedPrepared        *certifiedValue
	mergeProof            *certifiedValue // the latest prepared value whose proof came in a MERGE
	currentSlot, nextSlot *slotState
	roundTimer            *kit.Timer
}

type certifiedValue struct {
	Certified
	id protocols.Digest
}

// reportedRound returns the Merge.Prepared field for this value: the value's round plus 1, or 0 if c is nil.
func (c *certifiedValue) reportedRound() uint64 {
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

// New initialises the Engine x, which o must embed. It returns the kit.Protocol that kit.Spec.New should return.
func New(r *kit.Replica, x *Engine, o Orderer) kit.Protocol {
	slots.Embed(r, &x.Base, o)
	x.Prepare(x.Config, o)
	x.kit, x.roundTimer, r.OnTick = r, r.NewTimer(func() { x.Leave("no decision in time") }), o.Period
	return (*protocol)(x)
}

// NewOrderer returns the orderer of a new replica, for tests and for the variants with injected bugs. The callback must
// return the result of [New].
func NewOrderer[O Orderer](c *protocols.Config, build func(*kit.Replica) kit.Protocol) O {
	_, p := kit.Spec{New: build}.NewNode(c)
	return p.(*protocol).rules.(O)
}

// Prepare sets the rules and the first slot.
func (x *Engine) Prepare(c slots.Config, r Rules) {
	x.rules, x.state, x.currentSlot, x.nextSlot = r, Promise{Slot: 1}, newSlot(c.N), newSlot(c.N)
}

// Begun replays the Engine's log records at startup. The embedding protocol must then replay its own records, and call
// Started.
func (x *Engine) Begun(env protocols.Env, boot protocols.Boot) { x.start(x.Open(env, boot)) }

func (x *Engine) start(votes []protocols.Record) {
	for _, r := range votes {
		if m, ok := r.Message.(*Promise); ok {
			before := x.recoveredVotes
			if x.recoveredVotes = *m; len(m.Prepared) == 0 && before.Slot == m.Slot {
				x.recoveredVotes.Prepared = before.Prepared
			}
		}
	}
	x.restoreVotes()
}

// restoreVotes restores the votes of an earlier incarnation once the replica has reached their slot.
func (x *Engine) restoreVotes() {
	if x.recoveredVotes.Slot != x.state.Slot {
		return
	}
	x.state, x.recoveredVotes = x.recoveredVotes, Promise{}
	for _, c := range x.state.Prepared {
		x.lastPrepared = &certifiedValue{c, c.Value.id(x.Env.Auth(), c.Slot)}
	}
	x.state.Prepared, x.loggedPrepared = nil, x.lastPrepared
	if x.state.Merged {
		x.signMerge()
	}
	if !x.state.Voted.IsZero() {
		x.castVote(TagPrepare, x.state.Voted)
	}
	if x.state.Committed {
		x.castVote(TagCommit, x.lastPrepared.id)
	}
}

// Round returns the current round of the current slot.
func (x *Engine) Round() uint64 { return x.state.Round }

// View implements smr.Orderer.
func (x *Engine) View() uint64 { return x.rules.ViewOf(x.state.Round) }

// Primary implements smr.Orderer.
func (x *Engine) Primary() protocols.NodeID { return x.rules.Leader(x.state.Round) }

// Hear handles the messages of this package and of package slots. It reports whether m was such a message.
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

// Fired handles a timer, and reports whether it recognised the timer. It duplicates Timeout, and is kept for API
// compatibility.
func (x *Engine) Fired(t protocols.Timer) bool { return x.Expire(t) }

// mustNotVote reports whether this replica must not sign anything in the current slot.
func (x *Engine) mustNotVote() bool {
	return x.kit.Recovering() || x.recoveredVotes.Slot > x.state.Slot
}

// slotStarted reports whether this replica or another correct replica has started work on the current slot.
func (x *Engine) slotStarted() bool {
	return x.state.Round > 0 || !x.state.Voted.IsZero() || x.currentSlot.participantCount > x.F || x.nextSlot.participantCount > x.F ||
		x.recoveredVotes.Slot > x.state.Slot
}

// persist logs the voting state before this replica signs a message.
func (x *Engine) persist() {
	m := x.state
	whole := func() protocols.WireMessage {
		if x.lastPrepared != nil {
			m.Prepared = []Certified{x.lastPrepared.Certified}
		}
		return &m
	}
	if x.loggedPrepared != x.lastPrepared {
		whole()
	}
	x.loggedPrepared = x.lastPrepared
	x.kit.Persist(&m, whole)
}

// Gradual is an optional extension of [Rules]. It adds a condition that a replica must meet before it votes again after
// a disk loss. By default, only the number of decided slots matters.
type Gradual interface {
	// Forgotten reports whether all messages that were signed during the given slot have become obsolete.
	Forgotten(slot uint64) bool
}

// tryFinishRecovery lets a replica that lost its disk resume voting, once that is safe.
func (x *Engine) tryFinishRecovery() {
	horizon, ok := x.kit.RecoveryHorizon()
	if g, gradual := x.rules.(Gradual); ok && x.state.Slot-1 > horizon && (!gradual || g.Forgotten(horizon+1)) {
		x.kit.FinishRecovery()
	}
}

// Bounds implements protocols.Bounded.
func (x *Engine) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(x.Base.Bounds(dst), slots.Bound("rounds with votes", len(x.currentSlot.rounds)+len(x.nextSlot.rounds), roundsKept+3))
}

// protocol adapts an Engine to the interface kit.Protocol.
type protocol Engine

func (p *protocol) Step() { (*Engine)(p).step() }
func (p *protocol) Busy() bool {
	return (*Engine)(p).slotStarted() || p.rules.Due() || p.rules.Active()
}

func (p *protocol) Start(votes []protocols.Record)                     { (*Engine)(p).start(votes) }
func (p *protocol) Receive(from protocols.NodeID, m protocols.Message) { (*Engine)(p).receive(from, m) }

func (p *protocol) View() (uint64, protocols.NodeID) {
	return (*Engine)(p).View(), (*Engine)(p).Primary()
}

func (p *protocol) Position() (uint64, [2]uint64) {
	proposed := uint64(0)
	if r := p.currentSlot.round(p.state.Round); r != nil && r.proposal != nil {
		proposed = 1
	}
	return p.state.Slot, [2]uint64{p.state.Round, proposed}
}

func (p *protocol) Retransmit(to protocols.NodeID, s kit.Status) {
	(*Engine)(p).retransmit(to, s)
	p.rules.Assist(to, &slots.Status{Decided: s.Decided, Position: s.Position, Detail: s.Detail, Learns: s.Recovering})
}

func (p *protocol) Checkpoint() []byte               { return p.rules.Save() }
func (*protocol) NewDecision() protocols.WireMessage { return new(Decision) }

func (p *protocol) Restore(note []byte) {
	p.rules.Load(note)
	p.nextSlot = newSlot(p.N)
	(*Engine)(p).beginSlot(p.kit.Decided() + 1)
}

func (p *protocol) Replay(record protocols.WireMessage) {
	if m, ok := record.(*Decision); ok && m.Certified.Slot == p.state.Slot {
		(*Engine)(p).decide(m, m.Certified.Value.id(p.Env.Auth(), p.state.Slot))
	}
}
