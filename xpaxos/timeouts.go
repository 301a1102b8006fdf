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
	adaptive   backoff.Timeout // timer_req, adapted to the time between executions
	meter      probe.Meter     // measures round trips to the other replicas
	progress   probe.Progress  // tracks the order and rate at which requests are served
	progressAt protocols.Time  // when a new request was last executed
	lag        time.Duration   // the longest delay in this replica's send queues since a view failed; see sampleLag
	lagAt      protocols.Time  // when lag last changed

	netTimerStart, vcTimerStart protocols.Time // when timer_net and timer_vc of the current view started
}

// withBackoff doubles the timeout d for each full cycle of groups that committed nothing new. It does not double per
// view, because t faulty replicas can make nearly all groups fail.
func (x *Replica) withBackoff(d time.Duration) time.Duration {
	return min(d<<min(x.views.failures/x.groups.Period(), 16), max(d, x.opt.maxTimeout))
}

// withBackoffAndLag returns withBackoff(d) plus lagFactor times the delay of this replica's send queues.
func (x *Replica) withBackoffAndLag(d time.Duration, lagFactor time.Duration) time.Duration {
	return x.withBackoff(d) + lagFactor*min(x.timing.lag, x.opt.maxTimeout)
}

// requestTimeout returns timer_req: how long the view may go without progress while a re-sent request waits.
func (x *Replica) requestTimeout() time.Duration {
	return x.withBackoffAndLag(x.timing.baseRequestTimeout(), 4)
}

// minTimeoutRoundTrips is the minimum of timer_req in measured round trips.
const minTimeoutRoundTrips = 8

// baseRequestTimeout returns the option request_timeout, raised for a slow network.
func (t *timingState) baseRequestTimeout() time.Duration {
	return t.adaptive.AtLeast(minTimeoutRoundTrips * t.meter.Trip())
}

// silenceTimeout returns the time within which every correct replica should send a message for a new view.
func (x *Replica) silenceTimeout() time.Duration {
	return x.withBackoffAndLag(2*max(x.opt.delta, x.timing.meter.Trip()), 4)
}

// viewChangeTimeout returns timer_vc. One replica may receive all VIEW-CHANGEs at once, while another enters the view Δ
// later and waits for 2Δ. VC-FINAL, NEW-VIEW and the new COMMITs then take Δ each. That makes 6Δ, and the minimum of 7Δ
// adds a margin. Fault detection adds Δ for VC-CONFIRM and 2Δ for FORK-II-QUERY. When timer_req grows, timer_vc grows
// by twice as much.
func (x *Replica) viewChangeTimeout() time.Duration {
	minimum := 7 * x.opt.delta
	if x.opt.detect {
		minimum += 3 * x.opt.delta
	}
	return x.withBackoffAndLag(max(x.opt.viewChangeTimeout, minimum)+2*(x.timing.baseRequestTimeout()-x.opt.requestTimeout), 8)
}

// lagHalfLife is the half-life of the measured send queue delay, as a multiple of that delay.
const lagHalfLife = 128

// sampleLag measures the delay of this replica's send queues between the end of a view and the next progress. A view
// change sends whole logs, which on a slow link takes longer than timer_vc, and each failed attempt would queue more
// logs. A view that was so costly to start also deserves a longer timer_req. Only a delay of at least Δ to more than t
// peers counts, so faulty replicas cannot cause it.
func (x *Replica) sampleLag() {
	now := x.env.Now()
	for x.timing.lag > 0 && now.Sub(x.timing.lagAt)/lagHalfLife >= x.timing.lag {
		x.timing.lag, x.timing.lagAt = x.timing.lag/2, x.timing.lagAt.Add(lagHalfLife*x.timing.lag)
	}
	if x.views.failures > 0 {
		if d := backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, x.opt.delta); d > x.timing.lag {
			x.timing.lag, x.timing.lagAt = d, now
		}
	}
}

// noteProgress adapts the timeouts after new requests were executed. A follower cannot distinguish an idle primary from
// a slow one, so idle time counts as waiting; the ceiling of backoff.Timeout limits the effect.
func (x *Replica) noteProgress() {
	if x.wal.replaying {
		return
	}
	now := x.env.Now()
	if x.timing.adaptive.Get() > x.opt.requestTimeout &&
		backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, x.opt.delta/8) > 0 {
		// This replica's link is slow, not only the primary, so the ceiling must not decay.
		x.timing.adaptive.Raise(now, x.timing.adaptive.Get())
	}
	x.timing.adaptive.Progress(now, now.Sub(x.timing.progressAt))
	x.timing.meter.NoteProgress()
	x.timing.progressAt = now
}
