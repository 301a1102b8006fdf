// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// readinessTTLRounds is the number of rounds for which a relay counts as ready after its ping. The value tolerates
	// one lost ping.
	readinessTTLRounds = 2 * pingIntervalRounds
	// maxStrikes caps the number of departures from the roster (strikes) that count against a relay. Each strike doubles
	// the wait to rejoin, so the longest wait is 16 terms. A term is the period for which one roster is valid.
	maxStrikes = 5
	// strikeDecayTerms is the number of consecutive terms that a relay must stay in the roster for one earlier departure
	// (strike) to stop counting against it.
	strikeDecayTerms = 8
)

// applicant is a source agent's record of one relay. The agent uses it to decide whether to admit the relay to the
// roster, the list of relays that gossip. The record is kept only in memory.
type applicant struct {
	readyUntil protocols.Time // monotonic time until which the relay's last ping marks it as ready
	// neededRoundLength is the length of a gossip round that the relay has asked for. This demand expires at
	// demandExpiry.
	neededRoundLength time.Duration
	demandExpiry      protocols.Time
	// unresponsiveUntilTerm is set when the relay is proved unresponsive. It is the first term for which the relay may be
	// kept in the roster again.
	unresponsiveUntilTerm uint64
	// strikes counts the relay's recent departures from the roster. memberTerms counts its terms as a member since
	// strikes last changed. firstRejoinTerm is the first term in which it may rejoin.
	strikes, memberTerms int
	firstRejoinTerm      uint64
	// suspendedBy and barredBy list the agents that have sent proof of an offence by this relay in an earlier epoch, for
	// offences that lead to a suspension and to a bar respectively. The penalty takes effect only once f+1 agents have
	// sent such a proof.
	suspendedBy, barredBy protocols.Group
}

func (s *Source) onPing(from protocols.NodeID, m *Ping) {
	g, t := &s.gossip, s.gossip.tier
	a, reply := &s.applicants[t.relayIndex(from)], &Pong{Sent: m.Sent, Clock: g.env.Clock()}
	a.readyUntil, a.demandExpiry = 0, g.env.Now().Add(2*TermRounds*t.roundLength)
	if m.Record == t.id() {
		if m.Ready {
			a.readyUntil = g.env.Now().Add(readinessTTLRounds * t.roundLength)
		}
		if c := g.rosters.latest(); c != nil && c.Roster.Term > m.Term {
			reply.Roster = c
		}
	}
	g.env.Send(from, reply)
}

// isEligible reports whether relay i may be in the roster of a term. It does not consider convictions.
func (s *Source) isEligible(i int, term uint64) bool {
	a, current := &s.applicants[i], s.gossip.rosters.at(term-1)
	if s.gossip.env.Now() >= a.readyUntil {
		return false
	}
	if current != nil && hasBit(current.Roster.Members, i) {
		return term >= a.unresponsiveUntilTerm
	}
	return term >= a.firstRejoinTerm
}

// penalizeDepartures penalizes each relay that leaves the roster, by doubling its wait before it may rejoin. A member's
// last rounds are not audited, so a free rider could otherwise profit from leaving often. If gossip ends for all
// relays, that is an outage, and no relay is penalized.
func (s *Source) penalizeDepartures(previous, next *Roster) {
	if t := s.gossip.tier; !t.hasEnoughMembers(previous) || !t.hasEnoughMembers(next) {
		return
	}
	for i := range s.applicants {
		switch a := &s.applicants[i]; {
		case !hasBit(previous.Members, i):
		case !hasBit(next.Members, i):
			a.strikes, a.memberTerms = min(a.strikes+1, maxStrikes), 0
			a.firstRejoinTerm = next.Term + 1<<(a.strikes-1)
		default:
			if a.memberTerms++; a.memberTerms == strikeDecayTerms {
				a.strikes, a.memberTerms = max(a.strikes-1, 0), 0
			}
		}
	}
}
