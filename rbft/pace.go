// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// This file scales the monitor's limits to the network and the load. The options are lower bounds. Only measurements of
// the backups raise the master's limits. While the master's primary is faulty, at least one backup has a correct
// primary, so the master cannot gain time by being slow.

const (
	// timeoutFactor is the ratio of a timeout to the usual interval between decisions.
	timeoutFactor = 4
	// minDecisionIntervalsPerPeriod is the minimum length of a period, in usual intervals between decisions. It limits
	// the effect of a burst at the period's boundary.
	minDecisionIntervalsPerPeriod = 32
	// maxStallFactor bounds, in multiples of option new_view_timeout, the wait for any decision.
	maxStallFactor = 64
	// busyStallFactor multiplies the wait for a decision while copies of requests keep arriving.
	busyStallFactor = 8
)

// paceEstimates holds the measurements from which the monitor derives its timeouts. They survive instance changes.
type paceEstimates struct {
	instances []decisionPace
	// overall is the pace of all instances together. A request counts only when the first instance orders it.
	overall decisionPace
	// linkDelay is the longest send queue delay seen while no instance ordered anything. A decision lowers it to the
	// usual decision interval.
	linkDelay time.Duration
}

// decisionPace measures the intervals between decisions while requests wait.
type decisionPace struct {
	lastDecision      protocols.Time
	intervalEstimator backoff.Timeout
}

// record records a decision. waited is the age of its oldest request.
func (p *decisionPace) record(now protocols.Time, waited time.Duration) {
	p.intervalEstimator.Max = time.Hour
	p.intervalEstimator.Progress(now, min(now.Sub(p.lastDecision), waited))
	p.lastDecision = now
}

func (p *decisionPace) usualInterval() time.Duration { return p.intervalEstimator.Usual() }

// recordDecisionInterval records a decision in the pace of its instance. If the decision contains a request that no
// other instance has ordered, it also counts for the overall pace.
func (x *monitor) recordDecisionInterval(m *orderedPost, now protocols.Time) {
	var own, first time.Duration
	for _, id := range m.idents {
		if t := x.tracker.requests[id.key()]; t != nil && t.orderedBy&(1<<m.instance) == 0 {
			if own = max(own, now.Sub(t.start)); t.orderedBy == 0 {
				first = max(first, now.Sub(t.start))
			}
		}
	}
	if own > 0 {
		x.pace.instances[m.instance].record(now, own)
	}
	if first > 0 {
		x.pace.overall.record(now, first)
		x.pace.linkDelay = min(x.pace.linkDelay, x.pace.overall.usualInterval())
	}
}

// backupDecisionInterval returns the usual decision interval of the backup that has ordered most in this period, or 0
// if none has ordered anything.
func (x *monitor) backupDecisionInterval() (pause time.Duration) {
	most := uint64(0)
	for k := 1; k < x.instanceCount; k++ {
		if x.period.orderedCounts[k] > most {
			most, pause = x.period.orderedCounts[k], x.pace.instances[k].usualInterval()
		}
	}
	return pause
}

// requestLatencyLimit returns Λ for a request from the time that the given backup took to order it.
func (x *monitor) requestLatencyLimit(backup int, took time.Duration) time.Duration {
	return max(x.limits.maxRequestLatency, 2*took+timeoutFactor*x.pace.instances[backup].usualInterval())
}

// latencyGapLimit returns Ω for a client, given the client's mean latency in the best backup.
func (x *monitor) latencyGapLimit(backup time.Duration) time.Duration {
	return max(x.limits.maxLatencyGap, backup)
}

// progressTimeout returns how long a node waits for a decision. It doubles with each view that fails.
func (x *monitor) progressTimeout() time.Duration {
	return backoff.Doubled(max(x.limits.newViewTimeout, timeoutFactor*x.pace.linkDelay,
		min(timeoutFactor*x.pace.overall.usualInterval(), x.maxProgressTimeout())), x.view.failedViews,
		x.maxProgressTimeout())
}

// viewStartTimeout returns how long the master may take to begin a view, given the time that the fastest backup took.
// That time reflects the current load, so the timeout can be shorter than progressTimeout.
func (x *monitor) viewStartTimeout(backup time.Duration) time.Duration {
	return backoff.Doubled(max(x.limits.newViewTimeout/2, timeoutFactor*backup), x.view.failedViews,
		x.maxProgressTimeout())
}

// maxProgressTimeout bounds the wait for any decision. It grows with the link delay, because on a slow link votes are
// queued after all propagated requests.
func (x *monitor) maxProgressTimeout() time.Duration {
	return max(maxStallFactor*x.limits.newViewTimeout, timeoutFactor*x.pace.linkDelay)
}

// congested reports whether long queues explain why no instance orders anything. f faulty nodes cannot silence f+1
// instances, so an instance change would rarely help, and would add to the queues.
func (x *monitor) congested(now protocols.Time) bool {
	silence, wait := now.Sub(x.view.allIdleSince), x.progressTimeout()
	if x.instanceCount <= x.cfg.F || silence < wait || silence >= x.maxProgressTimeout() {
		return false
	}
	return sendQueueDelay(x.env, x.cfg) > wait/busyStallFactor ||
		now.Sub(x.view.lastCopyAt) < wait && silence < busyStallFactor*wait
}

// voteRepeatInterval returns the time between two repetitions of a vote: the usual decision interval, as long as the
// master makes progress.
func (x *monitor) voteRepeatInterval(now protocols.Time) time.Duration {
	if now.Sub(x.view.masterIdleSince) >= x.progressTimeout() {
		return x.pace.linkDelay
	}
	return x.pace.overall.usualInterval()
}
