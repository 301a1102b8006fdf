// SPDX-License-Identifier: Apache-2.0

package load

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// silenceFactor defines an outage: no reply for more than this multiple of the smoothed latency.
	silenceFactor = 4
	// silenceFactorIfHalfIdle replaces silenceFactor if half of the users were idle during the silence, which shows that
	// the pool was large enough until then.
	silenceFactorIfHalfIdle = 2
	// recoveryFactor bounds how long an outage's backlog may delay later arrivals, as a multiple of the outage's
	// duration. Delays after that mean that the pool has too few clients or the system is too slow.
	recoveryFactor = 10
)

// outage detects why arrivals are queued: because the cluster has stopped replying, or because the pool has too few
// clients. The first is part of the measurement; the second is an artifact of the load.
type outage struct {
	waiting   bool           // whether arrivals are queued
	since     protocols.Time // when queueing began
	lastReply protocols.Time // the time of the last reply
	latency   time.Duration  // smoothed request latency; 0 before the first reply
	until     protocols.Time // queueing before this time is attributed to an outage

	halfIdle bool // half of the users have been idle since the last reply
}

// onQueued is called when an arrival has to wait.
func (o *outage) onQueued(now protocols.Time) {
	if !o.waiting {
		o.waiting, o.since = true, now
	}
}

// onQueueEmpty is called when no arrival waits. Recovery from an outage ends only when half of the users are idle: when
// the queue first empties, the cluster still holds a request of almost every user, so the next arrivals may wait again.
func (o *outage) onQueueEmpty(idle, users int) {
	if o.waiting = false; 2*idle >= users {
		o.until, o.halfIdle = 0, true
	}
}

// onReply is called for each reply, with the request's send time and number of retransmissions. due is the time of this
// process's next scheduled event. If due has passed, the process itself is running late, and may have left replies
// unread.
func (o *outage) onReply(now, due, sent protocols.Time, retransmissions int) {
	// The silence counts from the request, because a large pool fills only late in an outage, or just after it.
	silence := min(now, due).Sub(max(sent, o.lastReply))
	limit := silenceFactor * o.latency
	if o.halfIdle {
		limit = silenceFactorIfHalfIdle * o.latency
	}
	stalled := silence > limit && o.latency > 0 || o.waiting && o.latency == 0 && retransmissions > 0
	if stalled {
		o.until = max(o.until, now.Add(recoveryFactor*silence))
	}
	switch took := max(now.Sub(sent), 1); {
	case o.latency == 0:
		o.latency = took
	case !stalled || !o.waiting:
		o.latency = (7*o.latency + took) / 8
	}
	o.lastReply, o.halfIdle = now, false
}

// silence returns how long arrivals have been queued without any reply.
func (o *outage) silence(now protocols.Time) time.Duration {
	return now.Sub(max(o.since, o.lastReply))
}

// stalls reports whether an outage keeps arrivals from being sent.
func (o *outage) stalls(now protocols.Time) bool {
	return now < o.until || o.waiting && (o.latency == 0 || o.silence(now) > silenceFactor*o.latency)
}
