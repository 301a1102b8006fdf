// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Rounds of a term in which the agents prepare the roster of the next.
const (
	viewRound    = 3
	proposeRound = 4 // unless all views have arrived earlier
)

// ballot is an agent's part in the signing of one roster. Its lists are indexed by rank.
type ballot struct {
	term     uint64
	views    []*View
	votes    []*Vote
	digests  []protocols.Digest // of the votes' rosters
	proposed bool
}

func newBallot(term uint64, agents int) ballot {
	return ballot{
		term: term, views: make([]*View, agents), votes: make([]*Vote, agents),
		digests: make([]protocols.Digest, agents),
	}
}

// proposer returns the first rank in this term's rotation whose view has arrived, so an agent that is down costs no
// term. It returns -1 if there are no views.
func (b *ballot) proposer() int {
	n := uint64(len(b.views))
	for i := range n {
		if rank := (b.term + i) % n; b.views[rank] != nil {
			return int(rank)
		}
	}
	return -1
}

// maySign reports whether the agent has run for the whole term in which the ballot takes place. If not, an earlier
// incarnation may have voted in it.
func (s *Source) maySign() bool {
	return s.ballot.term == s.gossip.term()+1 && s.started < s.gossip.tier.startOf(s.ballot.term-1)
}

// advanceBallot runs once per round.
func (s *Source) advanceBallot() {
	g, b := &s.gossip, &s.ballot
	round := g.tier.roundAt(g.env.Clock())
	if next := round/TermRounds + 1; next != b.term {
		*b = newBallot(next, len(g.tier.agents))
		clear(s.failures)
		s.report()
	}
	if round%TermRounds >= viewRound && b.views[s.rank()] == nil && s.maySign() {
		s.sendView()
	}
	s.propose(round%TermRounds >= proposeRound)
}

func (s *Source) sendView() {
	g, t := &s.gossip, s.gossip.tier
	v := &View{Record: t.record.Epoch, Term: s.ballot.term, Signature: Signature{Rank: uint32(s.rank())}}
	v.Suspended, v.Barred = s.excluded()
	v.Eligible = bitmap(len(t.relays), func(i int) bool {
		return s.eligible(i, v.Term) && !bit(v.Suspended, i) && !bit(v.Barred, i)
	})
	if c := g.rosters.at(v.Term - 1); c != nil && t.active(&c.Roster) {
		v.Continues, v.Away = true, !g.running()
		g.env.Multicast(t.agents, c) // every receiver of the view can then continue the roster
	}
	v.Signature.Value = g.env.Auth().Sign(tagView, v.digest(g.env.Auth()))
	s.ballot.views[s.rank()] = v
	g.env.Multicast(t.agents, v)
}

func (s *Source) validView(v *View) bool {
	t, a := s.gossip.tier, s.gossip.env.Auth()
	return v.Record == t.record.Epoch && v.Term == s.ballot.term && t.signed(a, tagView, v.digest(a), v.Signature)
}

func (s *Source) onView(rank int, v *View) {
	if s.ballot.views[rank] == nil && v.Signature.Rank == uint32(rank) && s.validView(v) {
		s.ballot.views[rank] = v
		s.shareConviction(rank, v)
		s.propose(false)
	}
}

// propose sends the proposal if this agent is the proposer and has all views, or a quorum of them when it is due.
func (s *Source) propose(due bool) {
	g, b := &s.gossip, &s.ballot
	if b.proposed || b.proposer() != s.rank() || !due && slices.Contains(b.views, nil) {
		return
	}
	p := new(Proposal)
	for _, v := range b.views {
		if v != nil {
			p.Views = append(p.Views, *v)
		}
	}
	if len(p.Views) >= g.tier.quorum() {
		b.proposed = true
		g.env.Multicast(g.tier.agents, p)
		s.onProposal(s.rank(), p)
	}
}

func (s *Source) onProposal(rank int, p *Proposal) {
	g, t, b := &s.gossip, s.gossip.tier, &s.ballot
	if b.term <= s.voted || !s.maySign() || rank != b.proposer() || len(p.Views) < t.quorum() {
		return
	}
	for i := range p.Views {
		if i > 0 && p.Views[i].Signature.Rank <= p.Views[i-1].Signature.Rank || !s.validView(&p.Views[i]) {
			return
		}
	}
	a := g.env.Auth()
	r := t.merge(a, p.Views, g.rosters.at(b.term-1))
	if r == nil {
		return
	}
	s.voted = b.term
	v := &Vote{Roster: *r, Signature: Signature{Rank: uint32(s.rank()), Value: a.Sign(tagVote, r.digest(a))}}
	g.env.Multicast(t.agents, v)
	s.onVote(s.rank(), v)
}

// onVote certifies a roster with a quorum of votes, and adds later votes, which may prove it unique.
func (s *Source) onVote(rank int, v *Vote) {
	t, b, a := s.gossip.tier, &s.ballot, s.gossip.env.Auth()
	if b.votes[rank] != nil || v.Roster.Record != t.record.Epoch || v.Roster.Term != b.term {
		return
	}
	d := v.Roster.digest(a)
	if v.Signature.Rank != uint32(rank) || !t.signed(a, tagVote, d, v.Signature) {
		return
	}
	b.votes[rank], b.digests[rank] = v, d
	c := &Certified{Roster: v.Roster}
	for i, vote := range b.votes {
		if vote != nil && b.digests[i] == d {
			c.Votes = append(c.Votes, vote.Signature)
		}
	}
	if len(c.Votes) >= t.quorum() && s.improves(c) {
		s.adopt(c)
	}
}

func (s *Source) onCertified(c *Certified) {
	if s.improves(c) && s.gossip.tier.certifies(s.gossip.env.Auth(), c) {
		s.adopt(c)
	}
}

// improves reports whether c is the first roster of its term, or the first that is provably unique.
func (s *Source) improves(c *Certified) bool {
	if held, unique := s.gossip.rosters.at(c.Roster.Term), s.gossip.tier.uniqueQuorum(); held != nil {
		return len(held.Votes) < unique && len(c.Votes) >= unique
	}
	return s.gossip.rosters.lacks(c.Roster.Term)
}

func (s *Source) adopt(c *Certified) {
	g := &s.gossip
	if previous := g.rosters.at(c.Roster.Term - 1); previous != nil && g.rosters.lacks(c.Roster.Term) {
		s.countDepartures(&previous.Roster, &c.Roster)
	}
	g.rosters.put(c)
	g.prepare()
}
