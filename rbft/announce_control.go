// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// bodyWaitDivisor divides the usual latency to give the wait for a client's copy of an announced request. A client that
// sends its copies late can impose this wait on every request.
const bodyWaitDivisor = 8

// maxBodyWait returns the longest wait for such a copy, which also applies until the first request is ordered.
func maxBodyWait(c *protocols.Config) time.Duration { return c.Options.Duration("lambda") / 4 }

// announceControl is the part of the monitor that keeps the delays of ANNOUNCE out of the comparison of the instances.
type announceControl struct {
	enabled bool // option edge
	// This node sends full bodies to all peers from suspendedSince to suspendedUntil.
	suspendedSince, suspendedUntil protocols.Time
	// fastestLatency is a moving average of the time until any instance orders a request.
	fastestLatency time.Duration
	bodyWait       time.Duration // the value in the last bodyWaitPost
}

// updateBodyWait takes the latency of the first instance to order a batch, and posts the wait for missing bodies if that
// has changed by more than an eighth. One of the f+1 primaries is correct, so a slow master cannot lengthen the wait.
func (x *monitor) updateBodyWait(latency time.Duration) {
	a := &x.announce
	if !a.enabled {
		return
	}
	if a.fastestLatency == 0 {
		a.fastestLatency = latency
	}
	a.fastestLatency += (latency - a.fastestLatency) / 8
	wait := min(a.fastestLatency/bodyWaitDivisor, maxBodyWait(x.cfg))
	if (wait - a.bodyWait).Abs() > a.bodyWait/8 {
		a.bodyWait = wait
		x.env.Post(lanePropagation, &bodyWaitPost{wait})
	}
}

// propagatedDuring reports whether this node sent full bodies to all peers throughout a window. The master's
// primary itself cannot tell whether it was waiting for bodies that the backups already had.
func (x *monitor) propagatedDuring(start, end protocols.Time) bool {
	a := &x.announce
	return !a.enabled || a.suspendedSince <= start && end < a.suspendedUntil && primary(x.cfg, 0, x.votes.view) != x.cfg.Self
}

// precedesSuspension reports whether a request that is ordered now may have been announced before the suspension that
// covers its window. The request's latency also serves as the estimate of the time from ANNOUNCE to dispatch.
func (x *monitor) precedesSuspension(windowStart, now protocols.Time, latency time.Duration) bool {
	return x.announce.enabled && x.propagatedDuring(windowStart, now) && now.Sub(x.announce.suspendedSince) < 2*latency
}

// suspensionPeriods is a number of monitoring periods for which ANNOUNCE is suspended. It limits the cost of a slow
// latency window that was chance. It also limits a master that is slow only between suspensions to one period in 65.
const suspensionPeriods = 64

// suspendAnnounceAfter suspends ANNOUNCE for four times the length of a slow window, so that the next windows can
// decide the vote. A single slow window may be chance, and costs at most suspensionPeriods.
func (x *monitor) suspendAnnounceAfter(l *latencyWindows, now protocols.Time) {
	length := 4 * now.Sub(l.start)
	if !l.wasSlow {
		length = min(length, suspensionPeriods*x.limits.period)
	}
	x.extendSuspension(now, length)
}

// extendSuspension suspends ANNOUNCE for at least the given time.
func (x *monitor) extendSuspension(now protocols.Time, length time.Duration) {
	if now >= x.announce.suspendedUntil {
		x.announce.suspendedSince = now
	}
	x.suspendAnnounce(max(x.announce.suspendedUntil, now.Add(length)))
}

// suspendAnnounce makes this node send full bodies to all peers until the given time. If only the master's primary got
// them, they would fill its link and no other, and a correct master would appear slow.
func (x *monitor) suspendAnnounce(until protocols.Time) {
	if a := &x.announce; a.enabled && until != a.suspendedUntil {
		a.suspendedUntil = until
		x.env.Post(lanePropagation, &slowMasterPost{until})
	}
}
