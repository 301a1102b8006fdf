// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Orderer is Tendermint without an application: see the package comment.
type Orderer struct {
	slots.Base
	kit *kit.Replica
	// now is the height, the round and what this replica has signed there; its Valid is empty.
	now     Promise
	valid   *value
	logged  *value // the valid value in the log
	told    uint64 // the round whose proposer has it
	at      *height
	next    *height
	earlier Promise // of an earlier life, for a height that this one has not reached
	timers  [steps]*kit.Timer
	pause   *kit.Timer
	skipper kit.FastSkip
}

// Steps of a round.
const (
	stepPropose uint8 = iota
	stepPrevote
	stepPrecommit
	steps
)

// value is one with its id; its votes are a polka, or none.
type value struct {
	Certified
	id protocols.Digest
}

var (
	_ smr.Orderer       = (*Orderer)(nil)
	_ protocols.Bounded = (*Orderer)(nil)
)

func newProtocol(r *kit.Replica) kit.Protocol {
	o := &Orderer{kit: r, now: Promise{Height: 1, Round: 1}, at: newHeight(r.N), next: newHeight(r.N)}
	slots.Embed(r, &o.Base, o)
	for step := range steps {
		o.timers[step] = r.NewTimer(func() { o.expire(step) })
	}
	o.pause, o.skipper = r.NewTimer(nil), kit.NewFastSkip(r.Config)
	return (*protocol)(o)
}

// newOrderer returns the orderer of a new replica, for the zoo and for tests.
func newOrderer(c *protocols.Config) *Orderer {
	_, p := kit.Spec{New: newProtocol}.NewNode(c)
	return (*Orderer)(p.(*protocol))
}

// Start implements kit.Protocol.
func (p *protocol) Start(votes []protocols.Record) {
	o := (*Orderer)(p)
	for _, r := range votes {
		if m, ok := r.Message.(*Promise); ok {
			before := o.earlier
			if o.earlier = *m; len(m.Valid) == 0 && before.Height == m.Height {
				o.earlier.Valid = before.Valid
			}
		}
	}
	o.resume()
}

// resume takes up the promises of an earlier life when their height has come.
func (o *Orderer) resume() {
	if o.earlier.Height != o.now.Height {
		return
	}
	o.now, o.earlier = o.earlier, Promise{}
	for _, c := range o.now.Valid {
		o.valid = &value{c, idOf(o.Env.Auth(), c.Height, c.Requests)}
	}
	o.now.Valid, o.logged = nil, o.valid
	if o.now.Step >= stepPrevote {
		o.cast(TagPrevote, o.now.Prevoted)
	}
	if o.now.Step >= stepPrecommit {
		o.cast(TagPrecommit, o.now.Committed)
	}
}

// View implements smr.Orderer. It is the number whose remainder names the proposer.
func (o *Orderer) View() uint64 { return o.now.Height + o.now.Round - 2 }

// Primary implements smr.Orderer.
func (o *Orderer) Primary() protocols.NodeID { return proposer(o.now.Height, o.now.Round, o.N) }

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

// mute reports whether this replica may sign nothing at its height.
func (o *Orderer) mute() bool { return o.kit.Recovering() || o.earlier.Height > o.now.Height }

// begun reports whether the height is under way, here or at a correct replica.
func (o *Orderer) begun() bool {
	return o.now.Round > 1 || o.now.Step > stepPropose || o.at.heard > o.F || o.next.heard > o.F || o.earlier.Height > o.now.Height
}

// promise logs what this replica is about to sign.
func (o *Orderer) promise() {
	m := o.now
	whole := func() protocols.WireMessage {
		if o.valid != nil {
			m.Valid = []Certified{o.valid.Certified}
		}
		return &m
	}
	if o.logged != o.valid {
		whole()
	}
	o.logged = o.valid
	o.kit.Persist(&m, whole)
}

// graduate ends the silence of a replica that lost its disk.
func (o *Orderer) graduate() {
	if horizon, ok := o.kit.RecoveryHorizon(); ok && o.now.Height-1 > horizon {
		o.kit.FinishRecovery()
	}
}

// Bounds implements protocols.Bounded.
func (o *Orderer) Bounds(dst []protocols.Bound) []protocols.Bound {
	return append(o.Base.Bounds(dst), slots.Bound("rounds with votes", len(o.at.rounds)+len(o.next.rounds), roundsKept+3))
}

// protocol is the Orderer as a kit.Protocol.
type protocol Orderer

func (p *protocol) Step()      { (*Orderer)(p).step() }
func (p *protocol) Busy() bool { return (*Orderer)(p).begun() }

func (p *protocol) View() (uint64, protocols.NodeID) {
	return (*Orderer)(p).View(), (*Orderer)(p).Primary()
}

func (p *protocol) Position() (uint64, [2]uint64) {
	proposed := uint64(0)
	if r := p.at.round(p.now.Round); r != nil && r.proposal != nil {
		proposed = 1
	}
	return p.now.Height, [2]uint64{p.now.Round, proposed}
}

func (p *protocol) Retransmit(to protocols.NodeID, s kit.Status) { (*Orderer)(p).help(to, s) }
func (*protocol) Checkpoint() []byte                             { return nil }
func (*protocol) NewDecision() protocols.WireMessage             { return new(Decision) }

func (p *protocol) Restore([]byte) {
	p.next = newHeight(p.N)
	(*Orderer)(p).begin(p.kit.Decided() + 1)
}

func (p *protocol) Replay(record protocols.WireMessage) {
	if m, ok := record.(*Decision); ok && m.Value.Height == p.now.Height {
		(*Orderer)(p).decide(m, idOf(p.Env.Auth(), m.Value.Height, m.Value.Requests))
	}
}
