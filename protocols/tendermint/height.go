// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// height has what a replica has heard of one height.
type height struct {
	rounds  []*round // in no order
	reached []uint64 // the last round in which each replica is known to be
	heard   int      // replicas that have begun it
}

// round has the first proposal and the first votes of each replica.
type round struct {
	number               uint64
	proposal             *Proposal
	id                   protocols.Digest // of its value
	prevotes, precommits kit.Votes
	own                  [2]*Vote
}

// roundsKept is how many rounds up to the present one a replica counts votes for.
const roundsKept = 4

func newHeight(n int) *height { return &height{reached: make([]uint64, n)} }

func (h *height) round(number uint64) *round {
	for _, r := range h.rounds {
		if r.number == number {
			return r
		}
	}
	return nil
}

func (r *round) poll(t protocols.Tag) *kit.Votes {
	if t == TagPrevote {
		return &r.prevotes
	}
	return &r.precommits
}

// place returns where a message belongs, nil if it is of no use.
func (o *Orderer) place(number, in uint64) *round {
	h, present := o.at, o.now.Round
	if number == o.now.Height+1 {
		h, present = o.next, 1
	} else if number != o.now.Height {
		return nil
	}
	if in == 0 || in > present+1 || in+roundsKept <= present {
		return nil
	}
	r := h.round(in)
	if r == nil {
		r = &round{number: in}
		h.rounds = append(h.rounds, r)
	}
	return r
}

// hear notes that a replica is in a round, and follows f+1 that are in a later one.
func (o *Orderer) hear(from protocols.NodeID, number, in uint64) {
	h := o.at
	switch {
	case number > o.now.Height+1:
		o.kit.CatchUp(from)
		return
	case number > o.now.Height:
		h = o.next
	case number < o.now.Height:
		return
	}
	if in <= h.reached[from] {
		return
	}
	if h.reached[from] == 0 {
		h.heard++
	}
	if h.reached[from] = in; h == o.at && in > o.now.Round {
		o.follow()
	}
}

func (o *Orderer) follow() {
	if in := kit.KthHighest(o.at.reached, o.F+1); in > o.now.Round {
		o.enter(in)
	}
}

// onProposal handles PROPOSAL.
func (o *Orderer) onProposal(from protocols.NodeID, m *Proposal) {
	o.skipper.Heard(from)
	o.hear(from, m.Height, m.Round)
	r := o.place(m.Height, m.Round)
	if r == nil || r.proposal != nil || from != proposer(m.Height, m.Round, o.N) || m.Valid >= m.Round || !o.kit.WellFormed(m.Requests) {
		return
	}
	id := idOf(o.Env.Auth(), m.Height, m.Requests)
	if m.Valid == 0 || o.certifies(TagPrevote, &Certified{Height: m.Height, Round: m.Valid, Votes: m.Polka}, id) {
		r.proposal, r.id = m, id
	}
}

// onVote handles PREVOTE and PRECOMMIT. One that can change nothing is not checked.
func (o *Orderer) onVote(from protocols.NodeID, t protocols.Tag, v *Vote) {
	o.skipper.Heard(from)
	o.hear(from, v.Height, v.Round)
	r := o.place(v.Height, v.Round)
	if r == nil || r.poll(t).Has(from) {
		return
	}
	if _, won := r.poll(t).Winner(o.Quorum); !won && o.kit.Verify(t, from, v.subject(o.Env.Auth()), v.Signature) {
		r.poll(t).Add(from, v.ID, v.Signature)
	}
}

func (o *Orderer) certifies(t protocols.Tag, c *Certified, id protocols.Digest) bool {
	v := Vote{Height: c.Height, Round: c.Round, ID: id}
	return o.kit.VerifyCertificate(t, v.subject(o.Env.Auth()), &c.Votes, o.Quorum)
}

// onPolka handles POLKA. A valid value only says what to propose, so any later one will do.
func (o *Orderer) onPolka(from protocols.NodeID, c *Certified) {
	if c.Height != o.now.Height || o.valid != nil && c.Round <= o.valid.Round || !o.kit.WellFormed(c.Requests) || !o.kit.AllowQuery(from) {
		return
	}
	if id := idOf(o.Env.Auth(), c.Height, c.Requests); o.certifies(TagPrevote, c, id) {
		o.valid = &value{*c, id}
	}
}

// onDecision handles DECISION.
func (o *Orderer) onDecision(from protocols.NodeID, m *Decision) {
	if c := &m.Value; c.Height == o.now.Height && o.kit.WellFormed(c.Requests) {
		if id := idOf(o.Env.Auth(), c.Height, c.Requests); o.certifies(TagPrecommit, c, id) {
			o.decide(m, id)
			o.kit.ContinueCatchUp(from)
		}
	}
}

// requestsOf returns the value with an id, if it is here.
func (o *Orderer) requestsOf(id protocols.Digest) ([]protocols.Request, bool) {
	if o.valid != nil && o.valid.id == id {
		return o.valid.Requests, true
	}
	if at := slices.IndexFunc(o.at.rounds, func(r *round) bool { return r.proposal != nil && r.id == id }); at >= 0 {
		return o.at.rounds[at].proposal.Requests, true
	}
	return nil, false
}

// help sends a replica the decisions that it lacks, or what this one has said in its round.
func (o *Orderer) help(to protocols.NodeID, s kit.Status) {
	if s.Position < o.now.Height {
		o.kit.SendDecisions(to, s.Decided)
	}
	if s.Position != o.now.Height {
		return
	}
	if s.Detail[0] > 1 {
		o.hear(to, s.Position, s.Detail[0])
	}
	r := o.at.round(o.now.Round)
	if r == nil || s.Detail[0] > r.number {
		return
	}
	if r.proposal != nil && o.Primary() == o.Self && (s.Detail[0] < r.number || s.Detail[1] == 0) {
		o.kit.Resend(to, r.proposal, s.Position, r.number)
	}
	if v := r.own[0]; v != nil {
		o.kit.Resend(to, &Prevote{*v}, s.Position, r.number)
	}
	if v := r.own[1]; v != nil {
		o.kit.Resend(to, &Precommit{*v}, s.Position, r.number)
	}
}
