// SPDX-License-Identifier: Apache-2.0

package tendermint

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// heightState holds the messages that a replica has received for one height.
type heightState struct {
	rounds           []*round // unordered
	peerRounds       []uint64 // per replica: its highest known round
	participantCount int      // the number of replicas that have started the height
}

// round holds the first proposal of a round, and each replica's first PREVOTE and first PRECOMMIT in that round.
type round struct {
	number               uint64
	proposal             *Proposal
	valueID              protocols.Digest // the ID of the proposed value
	prevotes, precommits kit.Votes
	ownVotes             [2]*Vote
}

// roundsKept is the number of most recent rounds, including the current round, whose votes a replica keeps.
const roundsKept = 4

func newHeightState(n int) *heightState { return &heightState{peerRounds: make([]uint64, n)} }

func (h *heightState) round(number uint64) *round {
	for _, r := range h.rounds {
		if r.number == number {
			return r
		}
	}
	return nil
}

func (r *round) votesOf(t protocols.Tag) *kit.Votes {
	if t == TagPrevote {
		return &r.prevotes
	}
	return &r.precommits
}

// roundFor returns the state of a round at a height, creating it if necessary. It returns nil if messages for that
// round are not kept.
func (o *Orderer) roundFor(number, in uint64) *round {
	h, currentRound := o.currentHeight, o.state.Round
	if number == o.state.Height+1 {
		h, currentRound = o.nextHeight, 1
	} else if number != o.state.Height {
		return nil
	}
	if in == 0 || in > currentRound+1 || in+roundsKept <= currentRound {
		return nil
	}
	r := h.round(in)
	if r == nil {
		r = &round{number: in}
		h.rounds = append(h.rounds, r)
	}
	return r
}

// notePeerRound records that a replica has reached a round, and joins a later round that f+1 replicas have reached.
func (o *Orderer) notePeerRound(from protocols.NodeID, number, in uint64) {
	h := o.currentHeight
	switch {
	case number > o.state.Height+1:
		o.kit.CatchUp(from)
		return
	case number > o.state.Height:
		h = o.nextHeight
	case number < o.state.Height:
		return
	}
	if in <= h.peerRounds[from] {
		return
	}
	if h.peerRounds[from] == 0 {
		h.participantCount++
	}
	if h.peerRounds[from] = in; h == o.currentHeight && in > o.state.Round {
		o.joinLaterRound()
	}
}

func (o *Orderer) joinLaterRound() {
	if in := kit.KthHighest(o.currentHeight.peerRounds, o.F+1); in > o.state.Round {
		o.enterRound(in)
	}
}

// onProposal handles PROPOSAL.
func (o *Orderer) onProposal(from protocols.NodeID, m *Proposal) {
	o.fastSkip.Heard(from)
	o.notePeerRound(from, m.Height, m.Round)
	r := o.roundFor(m.Height, m.Round)
	if r == nil || r.proposal != nil || from != proposer(m.Height, m.Round, o.N) || m.Valid >= m.Round || !o.kit.WellFormed(m.Requests) {
		return
	}
	id := valueID(o.Env.Auth(), m.Height, m.Requests)
	if m.Valid == 0 || o.verifyCertificate(TagPrevote, &Certified{Height: m.Height, Round: m.Valid, Votes: m.Polka}, id) {
		r.proposal, r.valueID = m, id
	}
}

// onVote handles PREVOTE and PRECOMMIT. It skips verification if the vote cannot affect the outcome.
func (o *Orderer) onVote(from protocols.NodeID, t protocols.Tag, v *Vote) {
	o.fastSkip.Heard(from)
	o.notePeerRound(from, v.Height, v.Round)
	r := o.roundFor(v.Height, v.Round)
	if r == nil || r.votesOf(t).Has(from) {
		return
	}
	if _, won := r.votesOf(t).Winner(o.Quorum); !won && o.kit.Verify(t, from, v.signedDigest(o.Env.Auth()), v.Signature) {
		r.votesOf(t).Add(from, v.ID, v.Signature)
	}
}

func (o *Orderer) verifyCertificate(t protocols.Tag, c *Certified, id protocols.Digest) bool {
	v := Vote{Height: c.Height, Round: c.Round, ID: id}
	return o.kit.VerifyCertificate(t, v.signedDigest(o.Env.Auth()), &c.Votes, o.Quorum)
}

// onPolka handles POLKA, a value with a quorum of PREVOTEs. A polka from a later round replaces validValue. That is
// always safe, because validValue only determines the next proposal.
func (o *Orderer) onPolka(from protocols.NodeID, c *Certified) {
	if c.Height != o.state.Height || o.validValue != nil && c.Round <= o.validValue.Round ||
		!o.kit.WellFormed(c.Requests) || !o.kit.AllowQuery(from) {
		return
	}
	if id := valueID(o.Env.Auth(), c.Height, c.Requests); o.verifyCertificate(TagPrevote, c, id) {
		o.validValue = &value{*c, id}
	}
}

// onDecision handles DECISION.
func (o *Orderer) onDecision(from protocols.NodeID, m *Decision) {
	if c := &m.Value; c.Height == o.state.Height && o.kit.WellFormed(c.Requests) {
		if id := valueID(o.Env.Auth(), c.Height, c.Requests); o.verifyCertificate(TagPrecommit, c, id) {
			o.decide(m, id)
			o.kit.ContinueCatchUp(from)
		}
	}
}

// requestsOf returns the requests of the value with the given ID, if this replica has them.
func (o *Orderer) requestsOf(id protocols.Digest) ([]protocols.Request, bool) {
	if o.validValue != nil && o.validValue.id == id {
		return o.validValue.Requests, true
	}
	if at := slices.IndexFunc(o.currentHeight.rounds, func(r *round) bool { return r.proposal != nil && r.valueID == id }); at >= 0 {
		return o.currentHeight.rounds[at].proposal.Requests, true
	}
	return nil, false
}

// retransmit sends a peer the decisions that it lacks, or this replica's messages of the current round.
func (o *Orderer) retransmit(to protocols.NodeID, s kit.Status) {
	if s.Position < o.state.Height {
		o.kit.SendDecisions(to, s.Decided)
	}
	if s.Position != o.state.Height {
		return
	}
	if s.Detail[0] > 1 {
		o.notePeerRound(to, s.Position, s.Detail[0])
	}
	r := o.currentHeight.round(o.state.Round)
	if r == nil || s.Detail[0] > r.number {
		return
	}
	if r.proposal != nil && o.Primary() == o.Self && (s.Detail[0] < r.number || s.Detail[1] == 0) {
		o.kit.Resend(to, r.proposal, s.Position, r.number)
	}
	if v := r.ownVotes[0]; v != nil {
		o.kit.Resend(to, &Prevote{*v}, s.Position, r.number)
	}
	if v := r.ownVotes[1]; v != nil {
		o.kit.Resend(to, &Precommit{*v}, s.Position, r.number)
	}
}
