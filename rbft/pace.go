// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// This file adapts the monitor's timeouts and latency limits to the network and the load. The configured options are
// their minimum values.
//
// The limits that the master must meet are derived only from measurements of the backup instances. If the master's
// primary is faulty, at least one backup has a correct primary. A faulty master therefore cannot relax its own limits
// by being slow.

const (
	// timeoutFactor is the ratio of a timeout to the usual interval between decisions.
	timeoutFactor = 4
	// minDecisionsPerPeriod is the number of decisions that must fit into a monitoring period at the usual rate. In a
	// shorter period, one burst near the start or end would distort the throughput.
	minDecisionsPerPeriod = 32
	// maxTimeoutMultiplier times the option new_view_timeout is the longest wait for a decision, unless links are very
	// slow.
	maxTimeoutMultiplier = 64
	// congestedTimeoutMultiplier lengthens the wait for a decision while PROPAGATE messages keep arriving, which
	// suggests congestion.
	congestedTimeoutMultiplier = 8
	// inheritedLatencyFactor times Λ is the time in which a new master must order the backlog of its predecessor.
	inheritedLatencyFactor = 8
)

// timingEstimates holds the measurements from which the monitor derives its timeouts. They survive instance changes.
type timingEstimates struct {
	instances []decisionIntervals
	// overall measures the decisions of all instances together. Each request counts once, when it is first ordered.
	overall decisionIntervals
	// linkDelay estimates how long this node's messages wait in its send queues. While ordering is stalled, it rises to
	// the longest delay observed. When ordering resumes, it is capped at the usual interval between decisions.
	linkDelay time.Duration
}

// decisionIntervals measures the intervals between decisions while requests wait.
type decisionIntervals struct {
	lastDecision      protocols.Time
	intervalEstimator backoff.Timeout
}

// record records a decision. waited is the age of its oldest request.
func (p *decisionIntervals) record(now protocols.Time, waited time.Duration) {
	p.intervalEstimator.Max = time.Hour
	p.intervalEstimator.Progress(now, min(now.Sub(p.lastDecision), waited))
	p.lastDecision = now
}

func (p *decisionIntervals) usualInterval() time.Duration { return p.intervalEstimator.Usual() }

// recordDecisionInterval updates an instance's usual interval between decisions after the instance has ordered a batch.
// If it is the first instance to order one of the requests, the estimate for all instances together is updated too.
func (x *monitor) recordDecisionInterval(m *orderedPost, now protocols.Time) {
	var own, first time.Duration
	for _, id := range m.idents {
		if t := x.tracker.requests[id.key()]; t != nil && t.orderedBy&(1<<m.instance) == 0 {
			own = max(own, now.Sub(t.start))
			if t.orderedBy == 0 {
				first = max(first, now.Sub(t.start))
			}
		}
	}
	if own > 0 {
		x.timing.instances[m.instance].record(now, own)
	}
	if first > 0 {
		x.timing.overall.record(now, first)
		x.updateBodyWait(first)
		x.timing.linkDelay = min(x.timing.linkDelay, x.timing.overall.usualInterval())
	}
}

// backupDecisionInterval returns the usual decision interval of the backup that has ordered most in this period, or 0
// if none has ordered anything.
func (x *monitor) backupDecisionInterval() (pause time.Duration) {
	most := uint64(0)
	for k := 1; k < x.instanceCount; k++ {
		if x.period.orderedCounts[k] > most {
			most, pause = x.period.orderedCounts[k], x.timing.instances[k].usualInterval()
		}
	}
	return pause
}

// requestLatencyLimit returns how long the master may take to order a request (Λ in the paper). The limit grows with
// the time that the given backup instance took to order the same request.
func (x *monitor) requestLatencyLimit(backup int, took time.Duration) time.Duration {
	return max(x.limits.maxRequestLatency, 2*took+timeoutFactor*x.timing.instances[backup].usualInterval())
}

// latencyGapLimit returns how much higher a client's mean latency may be in the master than in the best backup (Ω in
// the paper). The argument is the mean latency in that backup.
func (x *monitor) latencyGapLimit(backup time.Duration) time.Duration {
	return max(x.limits.maxLatencyGap, backup)
}

// progressTimeout returns how long a node waits for a decision. It doubles with each view that fails.
func (x *monitor) progressTimeout() time.Duration {
	return backoff.Doubled(max(x.limits.newViewTimeout, timeoutFactor*x.timing.linkDelay,
		min(timeoutFactor*x.timing.overall.usualInterval(), x.maxProgressTimeout())), x.view.failedViews,
		x.maxProgressTimeout())
}

// viewStartTimeout returns how long the master may take to begin a new view. The argument is the time that the fastest
// backup took to begin it. This measurement reflects the current load, so it allows a tighter limit than
// progressTimeout.
func (x *monitor) viewStartTimeout(backup time.Duration) time.Duration {
	return backoff.Doubled(max(x.limits.newViewTimeout/2, timeoutFactor*backup), x.view.failedViews,
		x.maxProgressTimeout())
}

// maxProgressTimeout returns the upper bound on how long a node waits for an instance to order a batch. The bound grows
// with the link delay, because on a slow link votes wait in the send queue behind PROPAGATE messages.
func (x *monitor) maxProgressTimeout() time.Duration {
	return max(maxTimeoutMultiplier*x.limits.newViewTimeout, timeoutFactor*x.timing.linkDelay)
}

// congested reports whether all instances are stalled because of long network queues. An instance change would then
// rarely help: at least one of the f+1 primaries is correct, so faulty primaries cannot be the only cause. The change
// would also add messages to the queues.
func (x *monitor) congested(now protocols.Time) bool {
	silence, wait := now.Sub(x.view.allInstancesIdleSince), x.progressTimeout()
	if x.instanceCount <= x.cfg.F || silence < wait || silence >= x.maxProgressTimeout() {
		return false
	}
	return sendQueueDelay(x.env, x.cfg) > wait/congestedTimeoutMultiplier ||
		now.Sub(x.view.lastPropagateAt) < wait && silence < congestedTimeoutMultiplier*wait
}

// voteRepeatInterval returns the time between retransmissions of this node's INSTANCE_CHANGE vote. While the master
// makes progress, this is the usual interval between ordered batches. Once the master has stalled, it is the delay of
// this node's send queues.
func (x *monitor) voteRepeatInterval(now protocols.Time) time.Duration {
	if now.Sub(x.view.masterIdleSince) >= x.progressTimeout() {
		return x.timing.linkDelay
	}
	return x.timing.overall.usualInterval()
}
