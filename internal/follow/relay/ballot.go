// SPDX-License-Identifier: Apache-2.0

package relay

import "github.com/edgebft/edgebft/protocols"

// viewRound is the round of a term in which the agents begin to prepare the roster of the next. An agent that was
// stalled can begin one round later.
const viewRound = 3

// ballot is an agent's state for the vote on one roster.
type ballot struct {
	term    uint64
	views   []acceptedView     // by rank
	votes   []*Vote            // by rank
	digests []protocols.Digest // of the votes' rosters

	steps  int               // the steps of the broadcast that have ended
	unsent []Witnessed       // the views that were accepted in the current step
	timer  protocols.TimerID // ends the current step
}

func (s *Source) openBallot(term uint64) {
	n := len(s.gossip.tier.agents)
	s.gossip.env.CancelTimer(s.ballot.timer)
	s.ballot = ballot{term: term, views: make([]acceptedView, n), votes: make([]*Vote, n), digests: make([]protocols.Digest, n)}
}

// proposer returns the first rank in this term's rotation whose view has arrived, or -1.
func (b *ballot) proposer() int {
	n := uint64(len(b.views))
	for i := range n {
		if rank := (b.term + i) % n; b.views[rank].view != nil {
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
		s.openBallot(next)
		clear(s.failures)
		s.report()
	}
	due := round%TermRounds == viewRound || round%TermRounds == viewRound+1
	if due && b.views[s.rank()].view == nil && s.maySign() {
		s.sendView()
		b.timer = g.env.SetTimer(g.tier.round, timerBroadcast, 0)
	}
}

func (s *Source) sendView() {
	g, t := &s.gossip, s.gossip.tier
	v := &View{Record: t.id(), Term: s.ballot.term, Signature: Signature{Rank: uint32(s.rank())}}
	v.Suspended, v.Barred = s.excluded()
	v.Eligible = bitmap(len(t.relays), func(i int) bool {
		return s.eligible(i, v.Term) && !bit(v.Suspended, i) && !bit(v.Barred, i)
	})
	if c := g.rosters.at(v.Term - 1); c != nil && t.active(&c.Roster) {
		v.Continues, v.Away = true, !g.running()
		g.env.Multicast(t.agents, c) // every receiver of the view can then continue the roster
	}
	d := v.digest(g.env.Auth())
	v.Signature.Value = g.env.Auth().Sign(tagView, d)
	s.ballot.views[s.rank()] = acceptedView{view: v, digest: d}
	g.env.Multicast(t.agents, v)
}

// proposeToOldAgents obtains the votes of agents of release 0.3, which take their views from a rotating proposer.
func (s *Source) proposeToOldAgents() {
	if g, b := &s.gossip, &s.ballot; b.proposer() == s.rank() {
		g.env.Multicast(g.tier.agents, &Proposal{Views: b.agreed()})
	}
}

// vote signs the roster that follows from the views.
func (s *Source) vote(views []View) {
	g, t, b := &s.gossip, s.gossip.tier, &s.ballot
	if b.term <= s.voted[t.scale] || !s.maySign() || len(views) < t.quorum() {
		return
	}
	a := g.env.Auth()
	r := t.merge(a, views, g.rosters.at(b.term-1))
	if r == nil {
		return
	}
	s.voted[t.scale] = b.term
	v := &Vote{Roster: *r, Signature: Signature{Rank: uint32(s.rank()), Value: a.Sign(tagVote, r.digest(a))}}
	g.env.Multicast(t.agents, v)
	s.onVote(s.rank(), v)
}

// onVote certifies a roster with a quorum of votes, and adds later votes, which may prove it unique.
func (s *Source) onVote(rank int, v *Vote) {
	t, b, a := s.gossip.tier, &s.ballot, s.gossip.env.Auth()
	if b.votes[rank] != nil || v.Roster.Record != t.id() || v.Roster.Term != b.term {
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
