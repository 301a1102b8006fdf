// SPDX-License-Identifier: Apache-2.0

package relay

import "github.com/edgebft/edgebft/protocols"

// viewRound is the gossip round, within each term, in which each agent sends its [View]: the list of relays that the
// agent would admit to the next term's roster. An agent that was stalled may send its view one round later.
const viewRound = 3

// ballot is an agent's state for the vote on one roster.
type ballot struct {
	term    uint64
	views   []acceptedView     // by rank
	votes   []*Vote            // by rank
	digests []protocols.Digest // by rank: the digest of the roster that each agent voted for

	completedStepCount int               // the steps of the broadcast that have ended
	viewsToEcho        []Witnessed       // the views that were accepted in the current step
	timer              protocols.TimerID // ends the current step
}

func (s *Source) openBallot(term uint64) {
	n := len(s.gossip.tier.agents)
	s.gossip.env.CancelTimer(s.ballot.timer)
	s.ballot = ballot{term: term, views: make([]acceptedView, n), votes: make([]*Vote, n), digests: make([]protocols.Digest, n)}
}

// proposerRank returns the rank of the agent that sends the ROSTER-PROPOSAL, or -1. The search goes through the agents
// in order of rank, from a starting rank that rotates with the term. It picks the first agent whose ROSTER-VIEW has
// been accepted.
func (b *ballot) proposerRank() int {
	n := uint64(len(b.views))
	for i := range n {
		if rank := (b.term + i) % n; b.views[rank].view != nil {
			return int(rank)
		}
	}
	return -1
}

// maySign reports whether the agent may sign in the current ballot. The agent must have started before the current term
// began, because it might otherwise have voted in this ballot before a restart.
func (s *Source) maySign() bool {
	return s.ballot.term == s.gossip.term()+1 && s.startedAt < s.gossip.tier.termStartTime(s.ballot.term-1)
}

// advanceBallot opens a new ballot at the start of each term, and sends this agent's view when it is due. It is called
// once per round.
func (s *Source) advanceBallot() {
	g, b := &s.gossip, &s.ballot
	round := g.tier.roundAt(g.env.Clock())
	if next := round/TermRounds + 1; next != b.term {
		s.openBallot(next)
		clear(s.invalidProofCounts)
		s.reportRoster()
	}
	due := round%TermRounds == viewRound || round%TermRounds == viewRound+1
	if due && b.views[s.rank()].view == nil && s.maySign() {
		s.sendView()
		b.timer = g.env.SetTimer(g.tier.roundLength, timerBroadcast, 0)
	}
}

func (s *Source) sendView() {
	g, t := &s.gossip, s.gossip.tier
	v := &View{Record: t.id(), Term: s.ballot.term, Signature: Signature{Rank: uint32(s.rank())}}
	v.Suspended, v.Barred = s.excludedRelays()
	v.Eligible = newBitmap(len(t.relays), func(i int) bool {
		return s.isEligible(i, v.Term) && !hasBit(v.Suspended, i) && !hasBit(v.Barred, i)
	})
	if c := g.rosters.at(v.Term - 1); c != nil && t.hasEnoughMembers(&c.Roster) {
		v.Continues, v.Away = true, !g.isRunning()
		g.env.Multicast(t.agents, c) // receivers need this roster to compute its successor
	}
	d := v.digest(g.env.Auth())
	v.Signature.Value = g.env.Auth().Sign(tagView, d)
	s.ballot.views[s.rank()] = acceptedView{view: v, digest: d}
	g.env.Multicast(t.agents, v)
}

// proposeToOldAgents sends a ROSTER-PROPOSAL if this agent is the term's proposer. Agents of release 0.3 vote only
// after they receive that message.
func (s *Source) proposeToOldAgents() {
	if g, b := &s.gossip, &s.ballot; b.proposerRank() == s.rank() {
		g.env.Multicast(g.tier.agents, &Proposal{Views: b.agreedViews()})
	}
}

// vote merges the agents' views into a roster, signs it, and sends the vote to all agents.
func (s *Source) vote(views []View) {
	g, t, b := &s.gossip, s.gossip.tier, &s.ballot
	if b.term <= s.lastVotedTerm[t.scale] || !s.maySign() || len(views) < t.quorum() {
		return
	}
	a := g.env.Auth()
	r := t.merge(a, views, g.rosters.at(b.term-1))
	if r == nil {
		return
	}
	s.lastVotedTerm[t.scale] = b.term
	v := &Vote{Roster: *r, Signature: Signature{Rank: uint32(s.rank()), Value: a.Sign(tagVote, r.digest(a))}}
	g.env.Multicast(t.agents, v)
	s.onVote(s.rank(), v)
}

// onVote records a vote, and adopts the roster once a quorum has voted for it. Later votes are still collected, because
// they may prove that the term has no other certified roster.
func (s *Source) onVote(rank int, v *Vote) {
	t, b, a := s.gossip.tier, &s.ballot, s.gossip.env.Auth()
	if b.votes[rank] != nil || v.Roster.Record != t.id() || v.Roster.Term != b.term {
		return
	}
	d := v.Roster.digest(a)
	if v.Signature.Rank != uint32(rank) || !t.isValidSignature(a, tagVote, d, v.Signature) {
		return
	}
	b.votes[rank], b.digests[rank] = v, d
	c := &Certified{Roster: v.Roster}
	for i, vote := range b.votes {
		if vote != nil && b.digests[i] == d {
			c.Votes = append(c.Votes, vote.Signature)
		}
	}
	if len(c.Votes) >= t.quorum() && s.shouldStoreRoster(c) {
		s.adoptRoster(c)
	}
}

func (s *Source) onCertified(c *Certified) {
	if s.shouldStoreRoster(c) && s.gossip.tier.isCertified(s.gossip.env.Auth(), c) {
		s.adoptRoster(c)
	}
}

// shouldStoreRoster reports whether the agent should store c. That is the case if the agent has no roster for c's term,
// or if c reaches uniqueQuorum votes and the stored roster does not.
func (s *Source) shouldStoreRoster(c *Certified) bool {
	if held, unique := s.gossip.rosters.at(c.Roster.Term), s.gossip.tier.uniqueQuorum(); held != nil {
		return len(held.Votes) < unique && len(c.Votes) >= unique
	}
	return s.gossip.rosters.lacks(c.Roster.Term)
}

func (s *Source) adoptRoster(c *Certified) {
	g := &s.gossip
	if previous := g.rosters.at(c.Roster.Term - 1); previous != nil && g.rosters.lacks(c.Roster.Term) {
		s.penalizeDepartures(&previous.Roster, &c.Roster)
	}
	g.rosters.put(c)
	g.prepareNextTerm()
}
