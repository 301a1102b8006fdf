// SPDX-License-Identifier: Apache-2.0

package load

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

const (
	// patience is how many times the usual latency nobody may be answered before that is an outage.
	patience = 4
	// patienceIfHalfIdle replaces patience if half of the users were idle during the silence, which shows that the pool
	// was large enough until then.
	patienceIfHalfIdle = 2
	// aftermath is how many times as long as an outage what had to wait may be in the way of later
	// arrivals. If it is longer, there are too few clients, or the system is too slow.
	aftermath = 10
)

// outage tells arrivals that wait for a client because nobody is answered any more from those that
// wait because there are too few clients: the former is what a load measures, the latter its own
// fault.
type outage struct {
	waiting bool           // arrivals wait
	since   protocols.Time // when they began to
	last    protocols.Time // answer
	usual   time.Duration  // latency of requests, smoothed; 0 before the first answer
	until   protocols.Time // up to when arrivals that had to wait did so for an outage

	halfIdle bool // half of the users have been idle since the last answer
}

// waits is told that an arrival has to wait.
func (o *outage) waits(now protocols.Time) {
	if !o.waiting {
		o.waiting, o.since = true, now
	}
}

// passed is called when no arrival waits. The aftermath of an outage ends only when half of the users are idle: when
// the queue first empties, the cluster still holds a request of almost every user, so the next arrivals may wait again.
func (o *outage) passed(idle, users int) {
	if o.waiting = false; 2*idle >= users {
		o.until, o.halfIdle = 0, true
	}
}

// answer is told of an answer to a request that was sent at a time, and sent again so many times.
// due is when this process has something to do by its own clock: if that has passed, it is late itself,
// and answers may have waited for it.
func (o *outage) answer(now, due, sent protocols.Time, again int) {
	// The silence counts from the request, because a large pool fills only late in an outage, or just after it.
	silence := min(now, due).Sub(max(sent, o.last))
	limit := patience * o.usual
	if o.halfIdle {
		limit = patienceIfHalfIdle * o.usual
	}
	stalled := silence > limit && o.usual > 0 || o.waiting && o.usual == 0 && again > 0
	if stalled {
		o.until = max(o.until, now.Add(aftermath*silence))
	}
	switch took := max(now.Sub(sent), 1); {
	case o.usual == 0:
		o.usual = took
	case !stalled || !o.waiting:
		o.usual = (7*o.usual + took) / 8
	}
	o.last, o.halfIdle = now, false
}

// silence returns how long arrivals have waited without any answer.
func (o *outage) silence(now protocols.Time) time.Duration {
	return now.Sub(max(o.since, o.last))
}

// stalls reports whether an outage keeps arrivals from being sent.
func (o *outage) stalls(now protocols.Time) bool {
	return now < o.until || o.waiting && (o.usual == 0 || o.silence(now) > patience*o.usual)
}
