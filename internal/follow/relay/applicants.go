// SPDX-License-Identifier: Apache-2.0

package relay

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// readyRounds is how long a ping counts. One ping may be lost.
	readyRounds = 2 * pingRounds
	// maxStrikes limits the wait after a departure to 16 terms.
	maxStrikes = 5
	// redeemTerms is the number of consecutive terms of membership that cancel one strike.
	redeemTerms = 8
)

// applicant is an agent's volatile knowledge of one relay.
type applicant struct {
	readyTill protocols.Time // monotonic
	// demand is the round that the relay needs. It counts until heardTill.
	demand    time.Duration
	heardTill protocols.Time
	// unresponsiveTill is the first term that the relay may continue into after a verdict of unresponsiveness.
	unresponsiveTill uint64
	// strikes counts recent departures, served the terms since it last changed, and notBefore is the first term that
	// the relay may join.
	strikes, served int
	notBefore       uint64
	// suspendedBy and barredBy are the agents that have sent such a conviction from an earlier record.
	suspendedBy, barredBy protocols.Group
}

func (s *Source) onPing(from protocols.NodeID, m *Ping) {
	g, t := &s.gossip, s.gossip.tier
	a, reply := &s.applicants[t.index(from)], &Pong{Sent: m.Sent, Clock: g.env.Clock()}
	a.readyTill, a.heardTill = 0, g.env.Now().Add(2*TermRounds*t.round)
	if m.Record == t.id() {
		if m.Ready {
			a.readyTill = g.env.Now().Add(readyRounds * t.round)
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
	if s.gossip.env.Now() >= a.readyTill {
		return false
	}
	if current != nil && bit(current.Roster.Members, i) {
		return term >= a.unresponsiveTill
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
			a.strikes, a.served = min(a.strikes+1, maxStrikes), 0
			a.notBefore = next.Term + 1<<(a.strikes-1)
		default:
			if a.served++; a.served == redeemTerms {
				a.strikes, a.served = max(a.strikes-1, 0), 0
			}
		}
	}
}
