// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// readyRounds is the number of rounds for which a ping marks its relay as ready. It tolerates one lost ping.
	readyRounds = 2 * pingRounds
	// maxStrikes caps the number of departures that count against a relay, so it waits at most 16 terms to rejoin.
	maxStrikes = 5
	// strikeDecayTerms is the number of consecutive terms of membership that cancel one strike.
	strikeDecayTerms = 8
)

// applicant is an agent's in-memory state for one relay.
type applicant struct {
	readyUntil protocols.Time // monotonic
	// demand is the round length that the relay needs. It expires at demandUntil.
	demand      time.Duration
	demandUntil protocols.Time
	// unresponsiveUntil is set by a verdict of unresponsiveness. The relay's membership is not extended into any term
	// before it.
	unresponsiveUntil uint64
	// strikes counts the relay's recent departures from the roster. memberTerms counts its terms as a member since
	// strikes last changed. notBefore is the first term in which it may rejoin.
	strikes, memberTerms int
	notBefore            uint64
	// suspendedBy and barredBy are the agents that have sent a conviction from an earlier epoch record that suspends or
	// bars the relay.
	suspendedBy, barredBy protocols.Group
}

func (s *Source) onPing(from protocols.NodeID, m *Ping) {
	g, t := &s.gossip, s.gossip.tier
	a, reply := &s.applicants[t.index(from)], &Pong{Sent: m.Sent, Clock: g.env.Clock()}
	a.readyUntil, a.demandUntil = 0, g.env.Now().Add(2*TermRounds*t.round)
	if m.Record == t.id() {
		if m.Ready {
			a.readyUntil = g.env.Now().Add(readyRounds * t.round)
		}
		if c := g.rosters.latest(); c != nil && c.Roster.Term > m.Term {
			reply.Roster = c
		}
	}
	g.env.Send(from, reply)
}

// eligible reports whether a relay that has no conviction belongs in the roster of a term.
func (s *Source) eligible(i int, term uint64) bool {
	a, current := &s.applicants[i], s.gossip.rosters.at(term-1)
	if s.gossip.env.Now() >= a.readyUntil {
		return false
	}
	if current != nil && bit(current.Roster.Members, i) {
		return term >= a.unresponsiveUntil
	}
	return term >= a.notBefore
}

// countDepartures doubles the wait of each relay that leaves the roster, because a member's last rounds are not
// checked. A term in which gossip ends for all is an outage, and is not held against any relay.
func (s *Source) countDepartures(previous, next *Roster) {
	if t := s.gossip.tier; !t.active(previous) || !t.active(next) {
		return
	}
	for i := range s.applicants {
		switch a := &s.applicants[i]; {
		case !bit(previous.Members, i):
		case !bit(next.Members, i):
			a.strikes, a.memberTerms = min(a.strikes+1, maxStrikes), 0
			a.notBefore = next.Term + 1<<(a.strikes-1)
		default:
			if a.memberTerms++; a.memberTerms == strikeDecayTerms {
				a.strikes, a.memberTerms = max(a.strikes-1, 0), 0
			}
		}
	}
}
