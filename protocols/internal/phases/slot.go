// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// slotState holds the messages that a replica has received for one slot.
type slotState struct {
	rounds           []*round        // unordered
	peerRounds       []uint64        // per replica: its highest known round plus 1
	participantCount int             // the number of replicas that have started the slot
	merges           []*Merge        // the latest MERGE of each replica
	earlyProposals   []earlyProposal // proposals received before the primary was known, at most one per replica
}

type earlyProposal struct {
	from protocols.NodeID
	m    *PrePrepare
}

// round holds the first proposal of a round, and each replica's first PREPARE and first COMMIT in that round.
type round struct {
	number   uint64
	proposal *PrePrepare
	// value is the complete, validated value of the proposal. It is valid only if id is nonzero.
	value             Value
	id                protocols.Digest
	refused           bool
	prepares, commits kit.Votes
	ownVotes          [2]*Vote
}

// roundsKept is the number of most recent rounds, including the current round, whose votes a replica keeps.
const roundsKept = 4

func newSlot(n int) *slotState {
	return &slotState{peerRounds: make([]uint64, n), merges: make([]*Merge, n)}
}

func (s *slotState) round(number uint64) *round {
	for _, r := range s.rounds {
		if r.number == number {
			return r
		}
	}
	return nil
}

func (r *round) votesOf(t protocols.Tag) *kit.Votes {
	if t == TagPrepare {
		return &r.prepares
	}
	return &r.commits
}

// roundFor returns the state of a round in a slot, creating it if necessary. It returns nil if messages for that round
// are not kept.
func (x *Engine) roundFor(number, in uint64) *round {
	s, currentRound := x.currentSlot, x.state.Round
	if number == x.state.Slot+1 {
		s, currentRound = x.nextSlot, 0
	} else if number != x.state.Slot {
		return nil
	}
	if in > currentRound+1 || in+roundsKept <= currentRound {
		return nil
	}
	r := s.round(in)
	if r == nil {
		r = &round{number: in}
		s.rounds = append(s.rounds, r)
	}
	return r
}

// notePeerRound records that a replica has reached a round. It returns the slot's state, or nil if messages for that
// slot are not kept.
func (x *Engine) notePeerRound(from protocols.NodeID, number, in uint64) *slotState {
	s := x.currentSlot
	switch {
	case number > x.state.Slot+1:
		x.kit.CatchUp(from)
		return nil
	case number > x.state.Slot:
		s = x.nextSlot
	case number < x.state.Slot:
		return nil
	}
	if in+1 > s.peerRounds[from] {
		if s.peerRounds[from] == 0 {
			s.participantCount++
		}
		if s.peerRounds[from] = in + 1; s == x.currentSlot && in > x.state.Round {
			x.joinLaterRound()
		}
	}
	return s
}

// joinLaterRound advances to a later round if f+1 replicas have reached it.
func (x *Engine) joinLaterRound() {
	if in := kit.KthHighest(x.currentSlot.peerRounds, x.F+1); in > x.state.Round+1 {
		x.enterRoundWithMerge(in - 1)
	}
}

// onPrePrepare handles PRE-PREPARE. If a quorum of MERGEs justifies the proposal, this replica enters its round.
func (x *Engine) onPrePrepare(from protocols.NodeID, m *PrePrepare) {
	switch s := x.notePeerRound(from, m.Slot, m.Round); {
	case s == nil:
		return
	case s == x.nextSlot:
		if !slices.ContainsFunc(s.earlyProposals, func(e earlyProposal) bool { return e.from == from }) {
			s.earlyProposals = append(s.earlyProposals, earlyProposal{from, m})
		}
		return
	}
	if r := x.currentSlot.round(m.Round); r != nil && r.proposal != nil || from != x.rules.Leader(m.Round) ||
		!x.Plain(m.Value.Requests) || !x.isJustified(m) {
		return
	}
	if m.Round > x.state.Round {
		x.enterRound(m.Round)
	}
	if r := x.roundFor(m.Slot, m.Round); r != nil {
		r.proposal = m
	}
}

func (x *Engine) isJustified(m *PrePrepare) bool {
	if m.Prepared == 0 && m.Value.Round != m.Round || m.Prepared > m.Round || m.Prepared < m.Merges.Highest() {
		return false
	}
	return m.Round == 0 || x.Reported(TagMerge, func(prepared uint64) protocols.Digest { return mergeSubject(x.Env.Auth(), m.Slot, m.Round, prepared) }, &m.Merges)
}

// validateProposal validates the proposal of a round. A previously prepared value needs only a valid certificate: such
// a value is transmitted in full, and a correct replica has already validated it.
func (x *Engine) validateProposal(r *round) {
	m := r.proposal
	if m == nil || r.refused || !r.id.IsZero() {
		return
	}
	v := m.Value
	if m.Prepared > 0 {
		if c := x.verifyCertified(TagPrepare, &Certified{m.Slot, m.Prepared - 1, v, m.Prepares}); c != nil {
			r.value, r.id = v, c.id
		}
		r.refused = r.id.IsZero()
		return
	}
	switch x.rules.Judge(&v) {
	case Good:
		r.value, r.id = v, v.id(x.Env.Auth(), m.Slot)
	case Bad:
		r.refused = true
	}
}

// verifyCertified returns the value with its ID if a quorum has voted for it, or else nil.
func (x *Engine) verifyCertified(t protocols.Tag, c *Certified) *certifiedValue {
	if c.Slot != x.state.Slot || !x.Plain(c.Value.Requests) {
		return nil
	}
	v := Vote{Slot: c.Slot, Round: c.Round, ID: c.Value.id(x.Env.Auth(), c.Slot)}
	if !x.kit.VerifyCertificate(t, v.subject(x.Env.Auth()), &c.Votes, x.Quorum) {
		return nil
	}
	return &certifiedValue{*c, v.ID}
}

// onVote handles PREPARE and COMMIT. It skips verification if the vote cannot affect the outcome.
func (x *Engine) onVote(from protocols.NodeID, t protocols.Tag, v *Vote) {
	x.notePeerRound(from, v.Slot, v.Round)
	r := x.roundFor(v.Slot, v.Round)
	if r == nil || r.votesOf(t).Has(from) {
		return
	}
	if _, won := r.votesOf(t).Winner(x.Quorum); !won && x.kit.Verify(t, from, v.subject(x.Env.Auth()), v.Signature) {
		r.votesOf(t).Add(from, v.ID, v.Signature)
	}
}

// onMerge handles MERGE. Only the primary of the new round needs its content; the others just record the sender's
// round.
func (x *Engine) onMerge(from protocols.NodeID, m *Merge) {
	if x.notePeerRound(from, m.Slot, m.Round) != x.currentSlot || m.Round < x.state.Round || m.Prepared > m.Round || x.rules.Leader(m.Round) != x.Self {
		return
	}
	if old := x.currentSlot.merges[from]; (old == nil || old.Round < m.Round) && x.kit.Verify(TagMerge, from, mergeSubject(x.Env.Auth(), m.Slot, m.Round, m.Prepared), m.Signature) {
		x.currentSlot.merges[from] = m
	}
	if len(m.Proof) == 1 && m.Proof[0].Round >= x.mergeProof.reportedRound() && x.kit.AllowQuery(from) {
		if c := x.verifyCertified(TagPrepare, &m.Proof[0]); c != nil {
			x.mergeProof = c
		}
	}
}

// onDecision handles DECISION.
func (x *Engine) onDecision(from protocols.NodeID, m *Decision) {
	if c := x.verifyCertified(TagCommit, &m.Certified); c != nil {
		x.decide(m, c.id)
		x.kit.ContinueCatchUp(from)
	}
}

// retransmit sends a peer the decisions that it lacks, or this replica's messages of the current round.
func (x *Engine) retransmit(to protocols.NodeID, s kit.Status) {
	if s.Position < x.state.Slot {
		x.kit.SendDecisions(to, s.Decided)
	}
	if s.Position != x.state.Slot {
		return
	}
	if s.Detail[0] > 0 {
		x.notePeerRound(to, s.Position, s.Detail[0])
	}
	r := x.currentSlot.round(x.state.Round)
	if r == nil || s.Detail[0] > r.number {
		return
	}
	if x.state.Merged && r.proposal == nil && x.mayRepeatMerge(to) {
		x.sendMerge(protocols.Group{to})
	}
	if r.proposal != nil && x.Primary() == x.Self && (s.Detail[0] < r.number || s.Detail[1] == 0) {
		x.kit.Resend(to, r.proposal, s.Position, r.number)
	}
	if v := r.ownVotes[0]; v != nil {
		x.kit.Resend(to, &Prepare{*v}, s.Position, r.number)
	}
	if v := r.ownVotes[1]; v != nil {
		x.kit.Resend(to, &Commit{*v}, s.Position, r.number)
	}
}

// mayRepeatMerge reports whether a peer's retransmission budget allows resending this replica's MERGE, and charges the
// budget. The MERGE for the primary is larger, because it carries the prepared value.
func (x *Engine) mayRepeatMerge(to protocols.NodeID) bool {
	size := new(Merge).Msgsize() + protocols.SignatureSize
	if to == x.Primary() && x.lastPrepared != nil {
		size += x.lastPrepared.Msgsize()
	}
	return x.Budget.Allow(to, budget.Item{Tag: TagMerge, A: x.state.Slot, B: x.state.Round}, size)
}
