// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// delaysPerRound is the round length that a relay asks for, as a multiple of its one-way delay. It leaves a margin
	// above toleranceDivisor.
	delaysPerRound = 25
	// A round trip to a monitor of at least round/congestionDivisor indicates a standing queue.
	congestionDivisor = 5
	// congestionTerms is how long a relay remembers that a round was too short for its links. Only another attempt
	// can show that this has changed.
	congestionTerms = 64
	// holdTerms is the number of terms for which a shorter round must suffice before an agent asks for it.
	holdTerms = 16
	// At least 1/outlierDivisor of the relays must need a longer round before it grows. If fewer need it, they stay out
	// of the roster.
	outlierDivisor = 4
	// busyRoundBytes is the volume of blocks per round above which queues are attributed to the ledger's load rather than
	// to PAG's fixed overhead. A longer round would then carry a larger burst, and only add delay.
	busyRoundBytes = roundBytes / 4
)

// roundClaims holds the latest ROUND-LENGTH of each agent.
type roundClaims map[protocols.NodeID]time.Duration

// scale returns the scale of the longest round that f+1 agents claim, which lies between the claims of two correct
// agents. An agent that has made no claim counts for the shortest round.
func (c roundClaims) scale(t *tier) uint8 {
	rounds := make([]time.Duration, len(t.agents))
	for rank, id := range t.agents {
		rounds[rank] = c[id]
	}
	slices.Sort(rounds)
	return t.scaleFor(rounds[len(rounds)-t.weakQuorum()])
}

// demand holds the measurements from which a relay derives the round length that its links need.
type demand struct {
	delay time.Duration // to a majority of the agents, at the previous ping
	// queued holds the monitors whose answer has shown a queue since the latest tick. congestedUntil is one term after
	// the latest round in which most monitors did so.
	queued         protocols.Group
	congestedUntil protocols.Time
	// floor is the minimum length to demand: twice the latest round that was too short. It expires at floorUntil.
	floor      time.Duration
	floorUntil protocols.Time
	// blockBytes holds the size of the applied blocks in each of the latest rounds.
	blockBytes [TermRounds]int
}

func (d *demand) ledgerIsBusy() bool {
	sum := 0
	for _, n := range d.blockBytes {
		sum += n
	}
	return sum >= busyRoundBytes*TermRounds
}

// sendDemand tells the agents the shortest round that suits this relay. A delay counts once it has been measured
// twice, because the first pings wait for the connection, and not while the relay's own download fills its link.
func (r *Relay) sendDemand() {
	g, d := &r.gossip, &r.demand
	delay := r.timing.delay(g.env.Now(), g.tier.round)
	if r.follower.AwaitsState() {
		delay = min(delay, d.delay)
	}
	round := delaysPerRound * min(delay, d.delay)
	if toleranceDivisor*min(delay, d.delay) < g.tier.maxRound {
		round = min(round, g.tier.maxRound) // maxRound is long enough, although without the margin
	}
	if d.delay = delay; g.env.Now() < d.floorUntil {
		round = max(round, d.floor)
	}
	g.env.Multicast(g.tier.agents, &RoundLength{Nanoseconds: int64(round)})
}

// noteQueue asks for a longer round if, twice within a term, the links to most monitors were still busy at the tick.
func (r *Relay) noteQueue(monitor protocols.NodeID, roundTrip time.Duration) {
	g, d := &r.gossip, &r.demand
	if roundTrip < g.tier.round/congestionDivisor || d.queued.Index(monitor) >= 0 {
		return
	}
	if d.queued = append(d.queued, monitor); len(d.queued) == r.config.Gossip.Monitors/2+1 {
		if g.env.Now() < d.congestedUntil {
			r.demandLongerRound()
		}
		d.congestedUntil = g.env.Now().Add(TermRounds * g.tier.round)
	}
}

func (r *Relay) demandLongerRound() {
	g, d := &r.gossip, &r.demand
	if d.ledgerIsBusy() {
		return
	}
	d.floor = min(2*g.tier.round, g.tier.maxRound)
	d.floorUntil = g.env.Now().Add(congestionTerms * TermRounds * d.floor)
}

// onAgentRound records an agent's round length, and switches to the longest length that f+1 agents use.
func (r *Relay) onAgentRound(from protocols.NodeID, m *RoundLength) {
	t := r.gossip.tier
	if t.agents.Index(from) < 0 {
		return
	}
	r.claims[from] = time.Duration(m.Nanoseconds)
	if scale := r.claims.scale(t); scale != t.scale {
		r.startTier(t.scaled(scale))
		r.gossip.reportRound()
		r.pingAgents()
		r.update()
	}
}

// onDemand records the round that a relay needs, and answers with the current one.
func (s *Source) onDemand(from protocols.NodeID, m *RoundLength) {
	g := &s.gossip
	s.applicants[g.tier.index(from)].demand = time.Duration(m.Nanoseconds)
	g.env.Send(from, &RoundLength{Nanoseconds: int64(g.tier.round)})
}

// demandedRound returns the shortest round that suits enough relays to gossip, and more than three quarters of those
// that any round can suit. It returns 0 if there are too few.
func (s *Source) demandedRound() time.Duration {
	g, t := &s.gossip, s.gossip.tier
	_, barred := s.excluded()
	var demands []time.Duration
	for i := range s.applicants {
		if a := &s.applicants[i]; g.env.Now() < a.demandUntil && a.demand <= t.maxRound && !bit(barred, i) {
			demands = append(demands, a.demand)
		}
	}
	if len(demands) < t.MinMembers() {
		return 0
	}
	slices.Sort(demands)
	suited := max(len(demands)-(len(demands)-1)/outlierDivisor, t.MinMembers())
	return t.minRound << t.scaleFor(demands[suited-1])
}

// claimRound runs once per round, and tells the other agents the longest round that the relays have needed recently.
// The claim must not depend on the current round: a faulty agent could then keep the correct agents' claims apart.
func (s *Source) claimRound() {
	g := &s.gossip
	round := s.claims[g.env.Self()]
	if demanded := s.demandedRound(); demanded >= round || g.env.Now() >= s.holdClaimUntil {
		round, s.holdClaimUntil = demanded, g.env.Now().Add(holdTerms*TermRounds*demanded)
	}
	m := &RoundLength{Nanoseconds: int64(round)}
	g.env.Multicast(g.tier.agents, m)
	s.onClaim(g.env.Self(), m)
}

// onClaim changes to the round length that f+1 agents support.
func (s *Source) onClaim(from protocols.NodeID, m *RoundLength) {
	g := &s.gossip
	s.claims[from] = time.Duration(m.Nanoseconds)
	scale := s.claims.scale(g.tier)
	if scale == g.tier.scale {
		return
	}
	s.startTier(g.tier.scaled(scale))
	for i, a := range s.applicants { // reset the other fields, which depend on the old round length
		s.applicants[i] = applicant{demandUntil: a.demandUntil, demand: a.demand}
	}
	g.env.Multicast(g.tier.relays, &RoundLength{Nanoseconds: int64(g.tier.round)})
	g.reportRound()
	s.report()
}

func (g *gossip) reportRound() {
	note := fmt.Sprintf("gossip rounds now take %v", g.tier.round)
	g.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: protocols.Nobody, Note: note})
}
