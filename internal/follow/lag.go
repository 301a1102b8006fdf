// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// defaultLagGrace is how long the upstream may take to deliver a block that is known to exist.
	defaultLagGrace = 3 * time.Second
	maxSightings    = 16
	// maxAwaitedBytes limits how far a follower may fall behind while it waits for gossip, in estimated bytes of blocks.
	// Beyond this limit, it pulls blocks at once. The limit matters if the ledger grows faster than gossip can deliver
	// it: peers could then evict blocks before the follower has pulled them.
	maxAwaitedBytes = 4 << 20
)

// lagTracker tracks which missing requests are overdue. It uses only verified certificates, so a Byzantine peer cannot
// make the follower appear to be behind.
type lagTracker struct {
	gossipWait  time.Duration
	sightings   []headSighting // ascending
	duePosition uint64         // the position that the follower should have reached
}

// headSighting records when a position was first known to be certified.
type headSighting struct {
	position uint64
	seenAt   protocols.Time
}

// SetPatience sets how long the follower waits for a block to arrive through Offer before it pulls the block. The wait
// begins when the follower learns that the block exists. With 0, the default, the follower pulls continuously.
func (f *Follower) SetPatience(d time.Duration) {
	if f.env != nil && d != f.lag.gossipWait {
		f.wakeAt(f.env.Now())
	}
	f.lag.gossipWait = d
}

func (l *lagTracker) gracePeriod() time.Duration { return cmp.Or(l.gossipWait, defaultLagGrace) }

// noteHead records that a valid certificate has been seen for the given ledger position.
func (f *Follower) noteHead(position uint64) {
	if position <= f.status.Head {
		return
	}
	f.status.Head = position
	l := &f.lag
	if size := f.store.bytesPerRequest(); l.gossipWait > 0 && size > 0 {
		l.duePosition = max(l.duePosition, position-min(position, maxAwaitedBytes/size))
	}
	switch n := len(l.sightings); {
	case position <= f.receivedPosition():
	case n == maxSightings || n > 0 && f.since(l.sightings[n-1].seenAt) < l.gracePeriod()/maxSightings:
		l.sightings[n-1].position = position
	default:
		l.sightings = append(l.sightings, headSighting{position, f.env.Now()})
	}
}

// isOverdue reports whether the follower still lacks ordered requests that should have arrived by now.
func (f *Follower) isOverdue() bool {
	l := &f.lag
	for len(l.sightings) > 0 && (l.sightings[0].position <= f.receivedPosition() ||
		f.since(l.sightings[0].seenAt) >= l.gracePeriod()) {
		l.duePosition, l.sightings = max(l.duePosition, l.sightings[0].position), l.sightings[1:]
	}
	return l.duePosition > f.receivedPosition()
}

// lastOverduePosition returns the position of the last overdue request that is missing. A single PULL covers all gaps
// up to that position, because gossip can leave many gaps per round trip.
func (f *Follower) lastOverduePosition() uint64 {
	last, held := f.lag.duePosition, f.receivedPosition()
	for i := range f.nextBlock.waitingPieces {
		s := &f.nextBlock.waitingPieces[i]
		if s.start > held {
			last = s.start
		}
		if held = max(held, s.end); held >= f.lag.duePosition {
			return min(last, f.lag.duePosition)
		}
	}
	return f.lag.duePosition
}
