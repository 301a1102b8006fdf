// SPDX-License-Identifier: Apache-2.0

package load

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// outageLatencyFactor defines an outage: no reply for more than this multiple of the smoothed latency.
	outageLatencyFactor = 4
	// halfIdleOutageLatencyFactor replaces outageLatencyFactor if half of the users have been idle since the last
	// reply. Idle users show that the client pool was large enough, so a shorter time without replies suffices to
	// detect an outage.
	halfIdleOutageLatencyFactor = 2
	// recoveryFactor bounds how long an outage's backlog may delay later arrivals, as a multiple of the outage's
	// duration. Delays beyond that period mean that the pool has too few clients or the system is too slow.
	recoveryFactor = 10
)

// outageDetector determines why arrivals are queued. If the cluster has stopped replying, the delay is part of the
// measurement. If the pool has too few clients, the delay is an artifact of the load.
type outageDetector struct {
	hasQueuedArrivals bool           // whether arrivals are queued
	queuedSince       protocols.Time // when queueing began
	lastReplyAt       protocols.Time // the time of the last reply
	smoothedLatency   time.Duration  // smoothed request latency; 0 before the first reply
	recoveryUntil     protocols.Time // queueing before this time is attributed to an outage

	halfOfUsersWereIdle bool // half of the users have been idle since the last reply
}

// onQueued is called when an arrival has to wait.
func (o *outageDetector) onQueued(now protocols.Time) {
	if !o.hasQueuedArrivals {
		o.hasQueuedArrivals, o.queuedSince = true, now
	}
}

// onQueueEmpty is called when no arrival is queued. It ends the recovery from an outage only if half of the users are
// idle. An empty queue is not enough: the cluster may still hold a request of almost every user, so the next arrivals
// may have to wait again.
func (o *outageDetector) onQueueEmpty(idle, users int) {
	if o.hasQueuedArrivals = false; 2*idle >= users {
		o.recoveryUntil, o.halfOfUsersWereIdle = 0, true
	}
}

// onReply is called for each reply, with the request's send time and number of retransmissions. The parameter due is
// the time of this process's next scheduled event. If that time has passed, the process itself is running late, and may
// have left replies unread.
func (o *outageDetector) onReply(now, due, sent protocols.Time, retransmissions int) {
	// Measure the time without replies from when the request was sent. The start of queueing would be too late, because
	// a large client pool runs out of idle users only near the end of an outage.
	silence := min(now, due).Sub(max(sent, o.lastReplyAt))
	limit := outageLatencyFactor * o.smoothedLatency
	if o.halfOfUsersWereIdle {
		limit = halfIdleOutageLatencyFactor * o.smoothedLatency
	}
	stalled := silence > limit && o.smoothedLatency > 0 || o.hasQueuedArrivals && o.smoothedLatency == 0 && retransmissions > 0
	if stalled {
		o.recoveryUntil = max(o.recoveryUntil, now.Add(recoveryFactor*silence))
	}
	switch took := max(now.Sub(sent), 1); {
	case o.smoothedLatency == 0:
		o.smoothedLatency = took
	case !stalled || !o.hasQueuedArrivals:
		o.smoothedLatency = (7*o.smoothedLatency + took) / 8
	}
	o.lastReplyAt, o.halfOfUsersWereIdle = now, false
}

// silenceDuration returns how long arrivals have been queued without any reply.
func (o *outageDetector) silenceDuration(now protocols.Time) time.Duration {
	return now.Sub(max(o.queuedSince, o.lastReplyAt))
}

// isStalled reports whether an outage keeps arrivals from being sent.
func (o *outageDetector) isStalled(now protocols.Time) bool {
	return now < o.recoveryUntil || o.hasQueuedArrivals &&
		(o.smoothedLatency == 0 || o.silenceDuration(now) > outageLatencyFactor*o.smoothedLatency)
}
