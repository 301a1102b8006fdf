// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// heartbeat is how long a primary may pause while a request waits.
type heartbeat struct {
	least, most time.Duration
	period      time.Duration
	floor       time.Duration  // that the measured round trip demands
	last        protocols.Time // beat, or when the wait for one began
	excused     protocols.Time // no beat is missed before
	longest     time.Duration  // pause in this view
}

// leastHeartbeat is the option, and what a correct primary may wait for a batch to fill.
func leastHeartbeat(o protocols.Options, prefix string) time.Duration {
	return o.Duration(prefix+"heartbeat") + max(o.Duration(prefix+"batch_delay"), o.Duration(prefix+"idle_delay"))
}

// wait returns the pause that is allowed now.
func (h *heartbeat) wait() time.Duration { return max(h.period, h.floor) }

// beat notes a sign of life of the primary.
func (h *heartbeat) beat(now protocols.Time) {
	h.longest, h.last = max(h.longest, now.Sub(h.last)), now
}

// late notes by how much a tick was delayed. A replica that is too busy for its timers may have the beat in its inbox, and
// the primary has the same requests to check. So the primary gets that time again, and a whole period.
func (h *heartbeat) late(now protocols.Time, by time.Duration) {
	if by > h.wait()/4 {
		h.excused = max(h.excused, now.Add(by+h.wait()))
	}
}

// missed reports whether the time has run out, and then allows twice as much: the network may just be that slow.
func (h *heartbeat) missed(now protocols.Time) bool {
	if now.Sub(h.last) < h.wait() || now < h.excused {
		return false
	}
	h.beat(now)
	h.period = min(2*h.wait(), h.most)
	return true
}

// nextView takes one doubling back if the last view was long enough to show that it is not needed.
func (h *heartbeat) nextView(now protocols.Time, shown bool) {
	if shown && h.longest < h.period/4 {
		h.period = max(h.period/2, h.least)
	}
	h.last, h.longest = now, 0
}
