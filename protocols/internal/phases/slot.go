// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// slot has what a replica has heard of one slot.
type slot struct {
	rounds  []*round // in no order
	reached []uint64 // 1 more than the last round in which each replica is known to be
	heard   int      // replicas that have begun it
	merges  []*Merge // the last one of each replica
	early   []early  // proposals that came before the primary was known, one of each replica
}

type early struct {
	from protocols.NodeID
	m    *PrePrepare
}

// round has the first proposal and the first votes of each replica.
type round struct {
	number   uint64
	proposal *PrePrepare
	// value is that of the proposal, whole and good, once id is not zero.
	value             Value
	id                protocols.Digest
	refused           bool
	prepares, commits kit.Votes
	own               [2]*Vote
}

// roundsKept is how many rounds up to the present one a replica counts votes for.
const roundsKept = 4

func newSlot(n int) *slot { return &slot{reached: make([]uint64, n), merges: make([]*Merge, n)} }

func (s *slot) round(number uint64) *round {
	for _, r := range s.rounds {
		if r.number == number {
			return r
		}
	}
	return nil
}

func (r *round) poll(t protocols.Tag) *kit.Votes {
	if t == TagPrepare {
		return &r.prepares
	}
	return &r.commits
}

// place returns where a message belongs, nil if it is of no use.
func (x *Engine) place(number, in uint64) *round {
	s, present := x.at, x.now.Round
	if number == x.now.Slot+1 {
		s, present = x.next, 0
	} else if number != x.now.Slot {
		return nil
	}
	if in > present+1 || in+roundsKept <= present {
		return nil
	}
	r := s.round(in)
	if r == nil {
		r = &round{number: in}
		s.rounds = append(s.rounds, r)
	}
	return r
}

// hear notes that a replica is in a round, and returns the slot if it is one to keep messages for.
func (x *Engine) hear(from protocols.NodeID, number, in uint64) *slot {
	s := x.at
	switch {
	case number > x.now.Slot+1:
		x.kit.CatchUp(from)
		return nil
	case number > x.now.Slot:
		s = x.next
	case number < x.now.Slot:
		return nil
	}
	if in+1 > s.reached[from] {
		if s.reached[from] == 0 {
			s.heard++
		}
		if s.reached[from] = in + 1; s == x.at && in > x.now.Round {
			x.follow()
		}
	}
	return s
}

// follow joins f+1 replicas that are in a later round.
func (x *Engine) follow() {
	if in := kit.KthHighest(x.at.reached, x.F+1); in > x.now.Round+1 {
		x.merge(in - 1)
	}
}

// onPrePrepare handles PRE-PREPARE. One that a quorum of MERGEs justifies takes this replica into its round.
func (x *Engine) onPrePrepare(from protocols.NodeID, m *PrePrepare) {
	switch s := x.hear(from, m.Slot, m.Round); {
	case s == nil:
		return
	case s == x.next:
		if !slices.ContainsFunc(s.early, func(e early) bool { return e.from == from }) {
			s.early = append(s.early, early{from, m})
		}
		return
	}
	if r := x.at.round(m.Round); r != nil && r.proposal != nil || from != x.rules.Leader(m.Round) || !x.Plain(m.Value.Requests) || !x.justified(m) {
		return
	}
	if m.Round > x.now.Round {
		x.enter(m.Round)
	}
	if r := x.place(m.Slot, m.Round); r != nil {
		r.proposal = m
	}
}

func (x *Engine) justified(m *PrePrepare) bool {
	if m.Prepared == 0 && m.Value.Round != m.Round || m.Prepared > m.Round || m.Prepared < m.Merges.Highest() {
		return false
	}
	return m.Round == 0 || x.Reported(TagMerge, func(prepared uint64) protocols.Digest { return mergeSubject(x.Env.Auth(), m.Slot, m.Round, prepared) }, &m.Merges)
}

// complete judges the proposal of a round. A value that was prepared is whole, and a correct replica has checked it.
func (x *Engine) complete(r *round) {
	m := r.proposal
	if m == nil || r.refused || !r.id.IsZero() {
		return
	}
	v := m.Value
	if m.Prepared > 0 {
		if c := x.proven(TagPrepare, &Certified{m.Slot, m.Prepared - 1, v, m.Prepares}); c != nil {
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

// proven returns a value with its id if a quorum has voted for it, else nil.
func (x *Engine) proven(t protocols.Tag, c *Certified) *certified {
	if c.Slot != x.now.Slot || !x.Plain(c.Value.Requests) {
		return nil
	}
	v := Vote{Slot: c.Slot, Round: c.Round, ID: c.Value.id(x.Env.Auth(), c.Slot)}
	if !x.kit.VerifyCertificate(t, v.subject(x.Env.Auth()), &c.Votes, x.Quorum) {
		return nil
	}
	return &certified{*c, v.ID}
}

// onVote handles PREPARE and COMMIT. One that can change nothing is not checked.
func (x *Engine) onVote(from protocols.NodeID, t protocols.Tag, v *Vote) {
	x.hear(from, v.Slot, v.Round)
	r := x.place(v.Slot, v.Round)
	if r == nil || r.poll(t).Has(from) {
		return
	}
	if _, won := r.poll(t).Winner(x.Quorum); !won && x.kit.Verify(t, from, v.subject(x.Env.Auth()), v.Signature) {
		r.poll(t).Add(from, v.ID, v.Signature)
	}
}

// onMerge handles MERGE. Only the primary of its round needs more than that it came.
func (x *Engine) onMerge(from protocols.NodeID, m *Merge) {
	if x.hear(from, m.Slot, m.Round) != x.at || m.Round < x.now.Round || m.Prepared > m.Round || x.rules.Leader(m.Round) != x.Self {
		return
	}
	if old := x.at.merges[from]; (old == nil || old.Round < m.Round) && x.kit.Verify(TagMerge, from, mergeSubject(x.Env.Auth(), m.Slot, m.Round, m.Prepared), m.Signature) {
		x.at.merges[from] = m
	}
	if len(m.Proof) == 1 && m.Proof[0].Round >= x.shown.number() && x.kit.AllowQuery(from) {
		if c := x.proven(TagPrepare, &m.Proof[0]); c != nil {
			x.shown = c
		}
	}
}

// onDecision handles DECISION.
func (x *Engine) onDecision(from protocols.NodeID, m *Decision) {
	if c := x.proven(TagCommit, &m.Certified); c != nil {
		x.decide(m, c.id)
		x.kit.ContinueCatchUp(from)
	}
}

// help sends a replica the decisions that it lacks, or what this one has said in its round.
func (x *Engine) help(to protocols.NodeID, s kit.Status) {
	if s.Position < x.now.Slot {
		x.kit.SendDecisions(to, s.Decided)
	}
	if s.Position != x.now.Slot {
		return
	}
	if s.Detail[0] > 0 {
		x.hear(to, s.Position, s.Detail[0])
	}
	r := x.at.round(x.now.Round)
	if r == nil || s.Detail[0] > r.number {
		return
	}
	if x.now.Merged && r.proposal == nil && x.mayRepeatMerge(to) {
		x.sendMerge(protocols.Group{to})
	}
	if r.proposal != nil && x.Primary() == x.Self && (s.Detail[0] < r.number || s.Detail[1] == 0) {
		x.kit.Resend(to, r.proposal, s.Position, r.number)
	}
	if v := r.own[0]; v != nil {
		x.kit.Resend(to, &Prepare{*v}, s.Position, r.number)
	}
	if v := r.own[1]; v != nil {
		x.kit.Resend(to, &Commit{*v}, s.Position, r.number)
	}
}

// mayRepeatMerge charges the budget of a replica for the own MERGE. The copy for the primary carries the prepared value.
func (x *Engine) mayRepeatMerge(to protocols.NodeID) bool {
	size := new(Merge).Msgsize() + protocols.SignatureSize
	if to == x.Primary() && x.prepared != nil {
		size += x.prepared.Msgsize()
	}
	return x.Budget.Allow(to, budget.Item{Tag: TagMerge, A: x.now.Slot, B: x.now.Round}, size)
}
