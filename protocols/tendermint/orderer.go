// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer orders requests with Tendermint; it does not execute them. See the package comment.
type Orderer struct {
	slots.Base
	kit *kit.Replica
	// state holds the current height and round, and the messages that this replica has signed in that round. The field
	// state.Valid is always empty.
	state              Promise
	validValue         *value
	loggedValidValue   *value // the validValue that was logged last
	lastPolkaSentRound uint64 // the last round for which this replica sent POLKA to the proposer
	currentHeight      *heightState
	nextHeight         *heightState
	recoveredVotes     Promise // logged before a restart, for a height that this incarnation has not reached
	stepTimers         [stepCount]*kit.Timer
	pauseTimer         *kit.Timer
	fastSkip           kit.FastSkip
}

// Steps of a round.
const (
	stepPropose uint8 = iota
	stepPrevote
	stepPrecommit
	stepCount
)

// value is a proposed value with its ID. It holds either a quorum of PREVOTEs (a polka) or no votes.
type value struct {
	Certified
	id protocols.Digest
}

var (
	_ smr.Orderer       = (*Orderer)(nil)
	_ protocols.Bounded = (*Orderer)(nil)
)

func newProtocol(r *kit.Replica) kit.Protocol {
	o := &Orderer{kit: r, state: Promise{Height: 1, Round: 1}, currentHeight: newHeightState(r.N), nextHeight: newHeightState(r.N)}
	slots.Embed(r, &o.Base, o)
	for step := range stepCount {
		o.stepTimers[step] = r.NewTimer(func() { o.onStepTimeout(step) })
	}
	o.pauseTimer, o.fastSkip = r.NewTimer(nil), kit.NewFastSkip(r.Config)
	return (*protocol)(o)
}

// newOrderer returns the orderer of a new replica, for tests and for the variants with injected bugs.
func newOrderer(c *protocols.Config) *Orderer {
	_, p := kit.Spec{New: newProtocol}.NewNode(c)
	return (*Orderer)(p.(*protocol))
}

// Start implements kit.Protocol.
func (p *protocol) Start(votes []protocols.Record) {
	o := (*Orderer)(p)
	for _, r := range votes {
		if m, ok := r.Message.(*Promise); ok {
			before := o.recoveredVotes
			if o.recoveredVotes = *m; len(m.Valid) == 0 && before.Height == m.Height {
				o.recoveredVotes.Valid = before.Valid
			}
		}
	}
	o.restoreVotes()
}

// restoreVotes restores the votes of an earlier incarnation once the replica has reached their height.
func (o *Orderer) restoreVotes() {
	if o.recoveredVotes.Height != o.state.Height {
		return
	}
	o.state, o.recoveredVotes = o.recoveredVotes, Promise{}
	for _, c := range o.state.Valid {
		o.validValue = &value{c, valueID(o.Env.Auth(), c.Height, c.Requests)}
	}
	o.state.Valid, o.loggedValidValue = nil, o.validValue
	if o.state.Step >= stepPrevote {
		o.castVote(TagPrevote, o.state.Prevoted)
	}
	if o.state.Step >= stepPrecommit {
		o.castVote(TagPrecommit, o.state.Committed)
	}
}

// View implements smr.Orderer. The view modulo n is the proposer.
func (o *Orderer) View() uint64 { return o.state.Height + o.state.Round - 2 }

// Primary implements smr.Orderer.
func (o *Orderer) Primary() protocols.NodeID { return proposer(o.state.Height, o.state.Round, o.N) }

func proposer(height, round uint64, n int) protocols.NodeID {
	return protocols.NodeID((height + round - 2) % uint64(n))
}

// Receive implements kit.Protocol.
func (p *protocol) Receive(from protocols.NodeID, m protocols.Message) {
	o := (*Orderer)(p)
	switch m := m.(type) {
	case *Proposal:
		o.onProposal(from, m)
	case *Prevote:
		o.onVote(from, TagPrevote, &m.Vote)
	case *Precommit:
		o.onVote(from, TagPrecommit, &m.Vote)
	case *Polka:
		o.onPolka(from, &m.Value)
	case *Decision:
		o.onDecision(from, m)
	}
}

// mustNotVote reports whether this replica must not sign anything at the current height.
func (o *Orderer) mustNotVote() bool {
	return o.kit.Recovering() || o.recoveredVotes.Height > o.state.Height
}

// heightStarted reports whether this replica or another correct replica has started work on the current height.
func (o *Orderer) heightStarted() bool {
	return o.state.Round > 1 || o.state.Step > stepPropose || o.currentHeight.participantCount > o.F ||
		o.nextHeight.participantCount > o.F || o.recoveredVotes.Height > o.state.Height
}

// persist logs the voting state before this replica signs a message.
func (o *Orderer) persist() {
	m := o.state
	whole := func() protocols.WireMessage {
		if o.validValue != nil {
			m.Valid = []Certified{o.validValue.Certified}
		}
		return &m
	}
	if o.loggedValidValue != o.validValue {
		whole()
	}
	o.loggedValidValue = o.validValue
	o.kit.Persist(&m, whole)
}

// tryFinishRecovery lets a replica that lost its disk resume voting, once that is safe.
func (o *Orderer) tryFinishRecovery() {
	if horizon, ok := o.kit.RecoveryHorizon(); ok && o.state.Height-1 > horizon {
		o.kit.FinishRecovery()
	}
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(o.Base.Bounds(dst), slots.Bound("rounds with votes", len(o.currentHeight.rounds)+len(o.nextHeight.rounds), roundsKept+3))
}

// protocol adapts an Orderer to the interface kit.Protocol.
type protocol Orderer

func (p *protocol) Step()      { (*Orderer)(p).step() }
func (p *protocol) Busy() bool { return (*Orderer)(p).heightStarted() }

func (p *protocol) View() (uint64, protocols.NodeID) {
	return (*Orderer)(p).View(), (*Orderer)(p).Primary()
}

func (p *protocol) Position() (uint64, [2]uint64) {
	proposed := uint64(0)
	if r := p.currentHeight.round(p.state.Round); r != nil && r.proposal != nil {
		proposed = 1
	}
	return p.state.Height, [2]uint64{p.state.Round, proposed}
}

func (p *protocol) Retransmit(to protocols.NodeID, s kit.Status) { (*Orderer)(p).retransmit(to, s) }
func (*protocol) Checkpoint() []byte                             { return nil }
func (*protocol) NewDecision() protocols.WireMessage             { return new(Decision) }

func (p *protocol) Restore([]byte) {
	p.nextHeight = newHeightState(p.N)
	(*Orderer)(p).beginHeight(p.kit.Decided() + 1)
}

func (p *protocol) Replay(record protocols.WireMessage) {
	if m, ok := record.(*Decision); ok && m.Value.Height == p.state.Height {
		(*Orderer)(p).decide(m, valueID(p.Env.Auth(), m.Value.Height, m.Value.Requests))
	}
}
