// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// The timeouts in this file decide when a view is suspected. They adapt to the network and never fall below their
// configured values. They do not include the wait of 2Δ for VIEW-CHANGEs, on which safety depends.

// timingState holds the measurements from which the timeouts are computed. It affects only liveness.
type timingState struct {
	adaptiveTimeout backoff.Timeout // timer_req, adapted to the time between executions
	roundTripMeter  probe.Meter     // measures round trips to the other replicas
	progress        probe.Progress  // tracks the order and rate at which requests are served
	busyBudget      probe.Budget
	progressAt      protocols.Time // when a new request was last executed
	// queueDelay is the longest delay in this replica's send queues since a view failed; see sampleQueueDelay.
	queueDelay          time.Duration
	queueDelayChangedAt protocols.Time // when queueDelay last changed

	netTimerStart, vcTimerStart protocols.Time // when timer_net and timer_vc of the current view started
}

// withBackoff doubles the timeout d for each full cycle of groups that committed nothing new. It does not double per
// view, because t faulty replicas can make nearly all groups fail.
func (x *Replica) withBackoff(d time.Duration) time.Duration {
	return min(d<<min(x.views.changesSinceCommit/x.groups.Period(), 16), max(d, x.opt.maxTimeout))
}

// withBackoffAndQueueDelay returns withBackoff(d) plus delayFactor times the delay of this replica's send queues.
func (x *Replica) withBackoffAndQueueDelay(d time.Duration, delayFactor time.Duration) time.Duration {
	return x.withBackoff(d) + delayFactor*min(x.timing.queueDelay, x.opt.maxTimeout)
}

// requestTimeout returns timer_req: how long the view may go without progress while a re-sent request waits.
func (x *Replica) requestTimeout() time.Duration {
	return x.withBackoffAndQueueDelay(x.timing.baseRequestTimeout(), 4)
}

// timeoutFor returns timer_req for one request. For a starved request it does not adapt to the time between executions:
// the pauses of a light load would prolong each of the many views that t Byzantine replicas lead.
func (x *Replica) timeoutFor(q *resentRequest) time.Duration {
	if !x.timing.progress.Starved(x.env.Now().Sub(q.receivedAt)) {
		return x.requestTimeout()
	}
	network := max(x.opt.requestTimeout, minTimeoutRoundTrips*x.timing.roundTripMeter.Trip())
	return min(x.requestTimeout(), x.withBackoffAndQueueDelay(network, 4))
}

// minTimeoutRoundTrips is the minimum of timer_req in measured round trips.
const minTimeoutRoundTrips = 8

// baseRequestTimeout returns the option request_timeout, raised for a slow network.
func (t *timingState) baseRequestTimeout() time.Duration {
	return t.adaptiveTimeout.AtLeast(minTimeoutRoundTrips * t.roundTripMeter.Trip())
}

// silenceTimeout returns the time within which every correct replica should send a message for a new view.
func (x *Replica) silenceTimeout() time.Duration {
	return x.withBackoffAndQueueDelay(2*max(x.opt.delta, x.timing.roundTripMeter.Trip()), 4)
}

// viewChangeTimeout returns timer_vc. One replica may receive all VIEW-CHANGEs at once, while another enters the view Δ
// later and waits for 2Δ. VC-FINAL, NEW-VIEW and the new COMMITs then take Δ each. That makes 6Δ, and the minimum of 7Δ
// adds a margin. Fault detection adds Δ for VC-CONFIRM and 2Δ for FORK-II-QUERY. When timer_req grows, timer_vc grows
// by twice as much.
func (x *Replica) viewChangeTimeout() time.Duration {
	minimum := 7 * x.opt.delta
	if x.opt.detectFaults {
		minimum += 3 * x.opt.delta
	}
	return x.withBackoffAndQueueDelay(max(x.opt.viewChangeTimeout,
		minimum)+2*(x.timing.baseRequestTimeout()-x.opt.requestTimeout), 8)
}

// queueDelayHalfLife controls the decay of the measured send queue delay: a delay d is halved after a time of
// queueDelayHalfLife*d.
const queueDelayHalfLife = 128

// sampleQueueDelay measures the delay of this replica's send queues, from the end of a view until the next commit. The
// delay extends timer_vc: on a slow link, sending the logs for a view change would outlast that timer, and each failed
// attempt would queue more logs. It also extends timer_req, so that a view that was costly to start is not ended
// hastily.
//
// A delay counts only if it is at least Δ and affects more than t peers, so faulty replicas cannot cause it.
func (x *Replica) sampleQueueDelay() {
	now := x.env.Now()
	for x.timing.queueDelay > 0 && now.Sub(x.timing.queueDelayChangedAt)/queueDelayHalfLife >= x.timing.queueDelay {
		x.timing.queueDelay, x.timing.queueDelayChangedAt = x.timing.queueDelay/2, x.timing.queueDelayChangedAt.Add(queueDelayHalfLife*x.timing.queueDelay)
	}
	if x.views.changesSinceCommit > 0 {
		if d := backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, x.opt.delta); d > x.timing.queueDelay {
			x.timing.queueDelay, x.timing.queueDelayChangedAt = d, now
		}
	}
}

// noteProgress adapts the timeouts to the time between executions. It is called after new requests were executed. That
// time includes idle periods, because a follower cannot distinguish an idle primary from a slow one. The upper limit in
// backoff.Timeout bounds how far idle periods can raise the timeouts.
func (x *Replica) noteProgress() {
	if x.wal.replaying {
		return
	}
	now := x.env.Now()
	if x.timing.adaptiveTimeout.Get() > x.opt.requestTimeout &&
		backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, x.opt.delta/8) > 0 {
		// This replica's own link is congested, so the long timeout is not just due to a slow primary. Renew the
		// timeout's upper limit, which would otherwise decay.
		x.timing.adaptiveTimeout.Raise(now, x.timing.adaptiveTimeout.Get())
	}
	x.timing.adaptiveTimeout.Progress(now, now.Sub(x.timing.progressAt))
	x.timing.roundTripMeter.NoteProgress()
	x.timing.progressAt = now
}
