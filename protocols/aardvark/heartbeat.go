// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// heartbeat limits how long a primary may pause while a request is pending.
type heartbeat struct {
	minPeriod, maxPeriod time.Duration
	period               time.Duration
	floor                time.Duration  // the minimum timeout for the measured round trip
	last                 protocols.Time // the last heartbeat, or the start of the wait for one
	extendedUntil        protocols.Time // the timeout does not expire before this time
	longestPause         time.Duration  // in this view
}

// minHeartbeat returns option heartbeat plus the time that a correct primary may wait for a batch to fill.
func minHeartbeat(o protocols.Options, prefix string) time.Duration {
	return o.Duration(prefix+"heartbeat") + max(o.Duration(prefix+"batch_delay"), o.Duration(prefix+"idle_delay"))
}

// timeout returns the pause that is allowed now.
func (h *heartbeat) timeout() time.Duration { return max(h.period, h.floor) }

// beat records a heartbeat of the primary.
func (h *heartbeat) beat(now protocols.Time) {
	h.longestPause, h.last = max(h.longestPause, now.Sub(h.last)), now
}

// noteLateTick extends the timeout after a delayed tick, by the delay plus one period. A replica that is too busy to
// run its timers may have the heartbeat in its inbox, and the primary has the same requests to verify.
func (h *heartbeat) noteLateTick(now protocols.Time, by time.Duration) {
	if by > h.timeout()/4 {
		h.extendedUntil = max(h.extendedUntil, now.Add(by+h.timeout()))
	}
}

// missed reports whether the timeout has expired. If so, it doubles the timeout, because the network may just be slow.
func (h *heartbeat) missed(now protocols.Time) bool {
	if now.Sub(h.last) < h.timeout() || now < h.extendedUntil {
		return false
	}
	h.beat(now)
	h.period = min(2*h.timeout(), h.maxPeriod)
	return true
}

// nextView halves the timeout if the last view was long enough to show that a shorter timeout suffices.
func (h *heartbeat) nextView(now protocols.Time, longEnough bool) {
	if longEnough && h.longestPause < h.period/4 {
		h.period = max(h.period/2, h.minPeriod)
	}
	h.last, h.longestPause = now, 0
}
