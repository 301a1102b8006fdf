// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"cmp"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// defaultPatience is how long an upstream may lack a block that is known to exist.
	defaultPatience = 3 * time.Second
	maxMarks        = 16
	// maxAwaitedBytes bounds the estimated size of the blocks that a follower leaves to gossip. If the ledger grows faster
	// than gossip carries it, the peers might otherwise evict blocks before they are overdue.
	maxAwaitedBytes = 4 << 20
)

// lag tracks which missing requests are overdue. Only verified certificates count, so no peer can invent a lag.
type lag struct {
	patience time.Duration
	marks    []mark // ascending
	due      uint64 // the position that the follower should have reached
}

// mark records when a position was first known to be certified.
type mark struct {
	position uint64
	seen     protocols.Time
}

// SetPatience makes the follower wait for Offer, and pull only what is still missing d after it is known to exist. With
// 0, the default, the follower pulls continuously.
func (f *Follower) SetPatience(d time.Duration) {
	if f.env != nil && d != f.lag.patience {
		f.wakeAt(f.env.Now())
	}
	f.lag.patience = d
}

func (l *lag) grace() time.Duration { return cmp.Or(l.patience, defaultPatience) }

// noteHead records the position of a valid certificate.
func (f *Follower) noteHead(position uint64) {
	if position <= f.status.Head {
		return
	}
	f.status.Head = position
	l := &f.lag
	if size := f.store.bytesPerRequest(); l.patience > 0 && size > 0 {
		l.due = max(l.due, position-min(position, maxAwaitedBytes/size))
	}
	switch n := len(l.marks); {
	case position <= f.position():
	case n == maxMarks || n > 0 && f.since(l.marks[n-1].seen) < l.grace()/maxMarks:
		l.marks[n-1].position = position
	default:
		l.marks = append(l.marks, mark{position, f.env.Now()})
	}
}

// overdue reports whether requests are missing that should have arrived by now.
func (f *Follower) overdue() bool {
	l := &f.lag
	for len(l.marks) > 0 && (l.marks[0].position <= f.position() || f.since(l.marks[0].seen) >= l.grace()) {
		l.due, l.marks = max(l.due, l.marks[0].position), l.marks[1:]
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
