// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// laneTimer wakes a lane at a deadline, optionally with a high-resolution timer. Go's timers can be a millisecond late
// in an idle process. That is negligible for replica timeouts. It matters for clients that send on a schedule, because
// a whole request also takes about a millisecond.
type laneTimer struct {
	fired       <-chan time.Time
	coarseTimer *time.Timer

	// Used if a high-resolution timer is available.
	preciseTimer *preciseTimer
	deadline     protocols.Time // the expiry time to which the high-resolution timer was last set
}

// newLaneTimer creates a timer. If exact is true, it uses a high-resolution timer where available.
func newLaneTimer(exact bool) *laneTimer {
	b := new(laneTimer)
	if exact {
		b.preciseTimer = newPreciseTimer()
	}
	if b.preciseTimer == nil {
		b.coarseTimer = time.NewTimer(time.Hour)
		b.fired = b.coarseTimer.C
		return b
	}
	fired, f := make(chan time.Time, 1), b.preciseTimer
	b.fired = fired
	go func() {
		for f.wait() {
			select {
			case fired <- time.Time{}:
			default: // the lane has not consumed the previous expiry yet
			}
		}
	}()
	return b
}

// set makes the timer fire no later than the given deadline. The timer may fire sooner because of a previous deadline.
func (b *laneTimer) set(now, at protocols.Time) {
	switch {
	case b.preciseTimer == nil:
		b.coarseTimer.Reset(at.Sub(now))
	case b.deadline <= now || at < b.deadline:
		b.deadline = at
		b.preciseTimer.set(max(at.Sub(now), 1))
	}
}

func (b *laneTimer) close() {
	if b.preciseTimer != nil {
		b.preciseTimer.close()
		return
	}
	b.coarseTimer.Stop()
}
