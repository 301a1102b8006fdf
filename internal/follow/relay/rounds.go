// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// delaysPerRound is the round length that a relay asks for, in multiples of its one-way network delay. PAG needs a
	// ratio of at least toleranceDivisor; the excess is a safety margin.
	delaysPerRound = 25
	// If the round trip to a monitor takes at least 1/congestionDivisor of a gossip round, the link has a standing queue.
	congestionDivisor = 5
	// congestionMemoryTerms is the number of terms for which a relay keeps asking for a longer round after congestion.
	// The request must expire, because only trying the shorter round again can show that the congestion is over.
	congestionMemoryTerms = 64
	// termsBeforeShortening is the number of terms for which a shorter round must suffice before an agent asks for it.
	termsBeforeShortening = 16
	// The round grows only if at least 1/outlierDivisor of the relays need a longer round. If fewer relays need it,
	// those relays stay out of the roster.
	outlierDivisor = 4
	// busyRoundBytes is the volume of blocks per round above which a congested relay does not ask for a longer round.
	// Above this volume, the congestion comes from the blocks rather than from PAG's fixed overhead per round. A longer
	// round would then only make the bursts larger and add delay.
	busyRoundBytes = maxBytesPerRound / 4
)

// roundLengthsByAgent maps each agent to the round length that it last announced in a ROUND-LENGTH message.
type roundLengthsByAgent map[protocols.NodeID]time.Duration

// scale returns how many times the minimum round length must be doubled to reach the (f+1)-th longest announced length.
// That length lies between the announcements of two correct agents. An agent that has announced nothing counts as
// asking for the minimum.
func (c roundLengthsByAgent) scale(t *tier) uint8 {
	rounds := make([]time.Duration, len(t.agents))
	for rank, id := range t.agents {
		rounds[rank] = c[id]
	}
	slices.Sort(rounds)
	return t.scaleFor(rounds[len(rounds)-t.weakQuorum()])
}

// linkMeasurements holds the measurements from which a relay derives the round length that its links need.
type linkMeasurements struct {
	delay time.Duration // one-way delay to a majority of the agents, as of the previous ping
	// congestedMonitors lists the monitors whose ping replies have shown congestion since the latest tick. congestedUntil
	// is the last time that this list held a majority of the monitors, plus one term.
	congestedMonitors protocols.Group
	congestedUntil    protocols.Time
	// minRound is the minimum round length to ask for: twice the latest length that proved too short. It applies until
	// minRoundExpiry.
	minRound       time.Duration
	minRoundExpiry protocols.Time
	// blockBytes holds the size of the applied blocks in each of the latest rounds.
	blockBytes [TermRounds]int
}

func (d *linkMeasurements) isLedgerBusy() bool {
	sum := 0
	for _, n := range d.blockBytes {
		sum += n
	}
	return sum >= busyRoundBytes*TermRounds
}

// sendDemand tells the agents the shortest gossip round that this relay's network delay allows.
//
// It uses the lower of the last two measured delays, because the first pings include the connection setup. It also
// ignores any increase during a state download, which saturates the relay's link.
func (r *Relay) sendDemand() {
	g, d := &r.gossip, &r.linkStats
	delay := r.agentPings.majorityDelay(g.env.Now(), g.tier.roundLength)
	if r.follower.AwaitsState() {
		delay = min(delay, d.delay)
	}
	round := delaysPerRound * min(delay, d.delay)
	if toleranceDivisor*min(delay, d.delay) < g.tier.maxRound {
		round = min(round, g.tier.maxRound) // maxRound suffices for this delay, though with a smaller safety margin
	}
	if d.delay = delay; g.env.Now() < d.minRoundExpiry {
		round = max(round, d.minRound)
	}
	g.env.Multicast(g.tier.agents, &RoundLength{Nanoseconds: int64(round)})
}

// noteCongestion records whether the round trip to a monitor shows congestion. If most monitors show congestion twice
// within one term, the relay asks for a longer round.
func (r *Relay) noteCongestion(monitor protocols.NodeID, roundTrip time.Duration) {
	g, d := &r.gossip, &r.linkStats
	if roundTrip < g.tier.roundLength/congestionDivisor || d.congestedMonitors.Index(monitor) >= 0 {
		return
	}
	if d.congestedMonitors = append(d.congestedMonitors, monitor); len(d.congestedMonitors) == r.config.Gossip.Monitors/2+1 {
		if g.env.Now() < d.congestedUntil {
			r.demandLongerRound()
		}
		d.congestedUntil = g.env.Now().Add(TermRounds * g.tier.roundLength)
	}
}

func (r *Relay) demandLongerRound() {
	g, d := &r.gossip, &r.linkStats
	if d.isLedgerBusy() {
		return
	}
	d.minRound = min(2*g.tier.roundLength, g.tier.maxRound)
	d.minRoundExpiry = g.env.Now().Add(congestionMemoryTerms * TermRounds * d.minRound)
}

// onAgentRoundLength records an agent's round length, and switches to the longest length that f+1 agents use.
func (r *Relay) onAgentRoundLength(from protocols.NodeID, m *RoundLength) {
	t := r.gossip.tier
	if t.agents.Index(from) < 0 {
		return
	}
	r.announcedRoundLengths[from] = time.Duration(m.Nanoseconds)
	if scale := r.announcedRoundLengths.scale(t); scale != t.scale {
		r.startTier(t.withScale(scale))
		r.gossip.reportRoundLength()
		r.pingAgents()
		r.updateStanding()
	}
}

// onDemand records the round length that a relay needs, and replies with the current round length.
func (s *Source) onDemand(from protocols.NodeID, m *RoundLength) {
	g := &s.gossip
	s.applicants[g.tier.relayIndex(from)].neededRoundLength = time.Duration(m.Nanoseconds)
	g.env.Send(from, &RoundLength{Nanoseconds: int64(g.tier.roundLength)})
}

// demandedRoundLength returns the shortest round length that is enough for more than three quarters of the relays, and
// at least MinMembers relays. Relays that need more than maxRound are ignored. It returns 0 if fewer than MinMembers
// relays remain.
func (s *Source) demandedRoundLength() time.Duration {
	g, t := &s.gossip, s.gossip.tier
	_, barred := s.excludedRelays()
	var demands []time.Duration
	for i := range s.applicants {
		if a := &s.applicants[i]; g.env.Now() < a.demandExpiry && a.neededRoundLength <= t.maxRound &&
			!hasBit(barred, i) {
			demands = append(demands, a.neededRoundLength)
		}
	}
	if len(demands) < t.MinMembers() {
		return 0
	}
	slices.Sort(demands)
	suited := max(len(demands)-(len(demands)-1)/outlierDivisor, t.MinMembers())
	return t.minRound << t.scaleFor(demands[suited-1])
}

// announceRoundLength tells the other agents the longest round length that the relays have needed recently. It is
// called once per round.
//
// The announced value must not depend on the round length in use. Otherwise a faulty agent could prevent the correct
// agents from converging on one length.
func (s *Source) announceRoundLength() {
	g := &s.gossip
	round := s.announcedRoundLengths[g.env.Self()]
	if demanded := s.demandedRoundLength(); demanded >= round || g.env.Now() >= s.mayShortenRoundAt {
		round, s.mayShortenRoundAt = demanded, g.env.Now().Add(termsBeforeShortening*TermRounds*demanded)
	}
	m := &RoundLength{Nanoseconds: int64(round)}
	g.env.Multicast(g.tier.agents, m)
	s.onAnnouncedRoundLength(g.env.Self(), m)
}

// onAnnouncedRoundLength records the round length that an agent has announced. It then switches to the longest length
// that f+1 agents support.
func (s *Source) onAnnouncedRoundLength(from protocols.NodeID, m *RoundLength) {
	g := &s.gossip
	s.announcedRoundLengths[from] = time.Duration(m.Nanoseconds)
	scale := s.announcedRoundLengths.scale(g.tier)
	if scale == g.tier.scale {
		return
	}
	s.startTier(g.tier.withScale(scale))
	for i, a := range s.applicants { // reset the other fields, which depend on the old round length
		s.applicants[i] = applicant{demandExpiry: a.demandExpiry, neededRoundLength: a.neededRoundLength}
	}
	g.env.Multicast(g.tier.relays, &RoundLength{Nanoseconds: int64(g.tier.roundLength)})
	g.reportRoundLength()
	s.reportRoster()
}

func (g *gossip) reportRoundLength() {
	note := fmt.Sprintf("gossip rounds now take %v", g.tier.roundLength)
	g.env.Emit(protocols.Event{Kind: protocols.EventProtocol, Peer: protocols.Nobody, Note: note})
}
