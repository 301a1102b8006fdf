// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// defaultLagGrace is how long an upstream may lack a block that is known to exist.
	defaultLagGrace = 3 * time.Second
	maxSightings    = 16
	// maxAwaitedBytes bounds the estimated size of the blocks that a follower awaits from gossip instead of pulling them.
	// Without it, if the ledger grew faster than gossip delivers it, peers could evict blocks before they became overdue.
	maxAwaitedBytes = 4 << 20
)

// lag tracks which missing requests are overdue. Only verified certificates count, so no peer can invent a lag.
type lag struct {
	gossipWait time.Duration
	sightings  []headSighting // ascending
	due        uint64         // the position that the follower should have reached
}

// headSighting records when a position was first known to be certified.
type headSighting struct {
	position uint64
	seen     protocols.Time
}

// SetPatience makes the follower wait for Offer, and pull only what is still missing d after it is known to exist. With
// 0, the default, the follower pulls continuously.
func (f *Follower) SetPatience(d time.Duration) {
	if f.env != nil && d != f.lag.gossipWait {
		f.wakeAt(f.env.Now())
	}
	f.lag.gossipWait = d
}

func (l *lag) grace() time.Duration { return cmp.Or(l.gossipWait, defaultLagGrace) }

// noteHead records the position of a valid certificate.
func (f *Follower) noteHead(position uint64) {
	if position <= f.status.Head {
		return
	}
	f.status.Head = position
	l := &f.lag
	if size := f.store.bytesPerRequest(); l.gossipWait > 0 && size > 0 {
		l.due = max(l.due, position-min(position, maxAwaitedBytes/size))
	}
	switch n := len(l.sightings); {
	case position <= f.position():
	case n == maxSightings || n > 0 && f.since(l.sightings[n-1].seen) < l.grace()/maxSightings:
		l.sightings[n-1].position = position
	default:
		l.sightings = append(l.sightings, headSighting{position, f.env.Now()})
	}
}

// overdue reports whether requests are missing that should have arrived by now.
func (f *Follower) overdue() bool {
	l := &f.lag
	for len(l.sightings) > 0 && (l.sightings[0].position <= f.position() || f.since(l.sightings[0].seen) >= l.grace()) {
		l.due, l.sightings = max(l.due, l.sightings[0].position), l.sightings[1:]
	}
	return l.due > f.position()
}

// lastOverdue returns the position of the last overdue request that is missing. One PULL covers all gaps up to there,
// since gossip can leave many of them per round trip.
func (f *Follower) lastOverdue() uint64 {
	last, held := f.lag.due, f.position()
	for i := range f.next.waiting {
		s := &f.next.waiting[i]
		if s.start > held {
			last = s.start
		}
		if held = max(held, s.end); held >= f.lag.due {
			return min(last, f.lag.due)
		}
	}
	return f.lag.due
}
