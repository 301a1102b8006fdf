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
	roundTripFloor       time.Duration  // a lower bound on the timeout, derived from the measured round trip
	lastBeatAt           protocols.Time // the time of the last heartbeat, or when the wait for a heartbeat began
	extendedUntil        protocols.Time // the timeout does not expire before this time
	longestPause         time.Duration  // the longest gap between heartbeats in this view
}

// minHeartbeatTimeout returns the shortest heartbeat timeout: the option "heartbeat", plus the time that a correct
// primary may wait for a batch to fill.
func minHeartbeatTimeout(o protocols.Options, prefix string) time.Duration {
	return o.Duration(prefix+"heartbeat") + max(o.Duration(prefix+"batch_delay"), o.Duration(prefix+"idle_delay"))
}

// timeout returns the longest gap between two heartbeats that is currently allowed.
func (h *heartbeat) timeout() time.Duration { return max(h.period, h.roundTripFloor) }

// recordBeat records a heartbeat of the primary.
func (h *heartbeat) recordBeat(now protocols.Time) {
	h.longestPause, h.lastBeatAt = max(h.longestPause, now.Sub(h.lastBeatAt)), now
}

// noteLateTick extends the timeout if this replica's own timer fired late. The time left until expiry is then at least
// one full timeout plus the timer's lateness. A late timer means that the replica is overloaded, so the heartbeat may
// be waiting in its inbox. The primary is probably overloaded too, since it verifies the same requests.
func (h *heartbeat) noteLateTick(now protocols.Time, by time.Duration) {
	if by > h.timeout()/4 {
		h.extendedUntil = max(h.extendedUntil, now.Add(by+h.timeout()))
	}
}

// checkExpired reports whether the timeout has expired. If so, it doubles the timeout, because the network may just be
// slow.
func (h *heartbeat) checkExpired(now protocols.Time) bool {
	if now.Sub(h.lastBeatAt) < h.timeout() || now < h.extendedUntil {
		return false
	}
	h.recordBeat(now)
	h.period = min(2*h.timeout(), h.maxPeriod)
	return true
}

// startNextView resets the measurements. It also halves the timeout if the last view was long enough to be
// representative, and all its gaps between heartbeats were shorter than a quarter of the timeout.
func (h *heartbeat) startNextView(now protocols.Time, longEnough bool) {
	if longEnough && h.longestPause < h.period/4 {
		h.period = max(h.period/2, h.minPeriod)
	}
	h.lastBeatAt, h.longestPause = now, 0
}
