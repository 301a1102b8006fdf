// SPDX-License-Identifier: Apache-2.0

package rbft

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
	"github.com/edgebft/edgebft/protocols"
)

// This file scales the monitor's limits to the network and the load. The options are lower bounds. Only what the backups
// need raises a limit of the master: while the master's primary is faulty, one backup has a correct primary, so the
// master cannot gain time by being slow.

const (
	// margin is the ratio of a timeout to the usual pause.
	margin = 4
	// periodPauses is how many usual pauses a period lasts at least, so that a burst at its edge changes little.
	periodPauses = 32
	// maxStall bounds, in multiples of option new_view_timeout, the wait for any decision.
	maxStall = 64
	// busyStall is how many times longer that wait is while the node sees the network at work.
	busyStall = 8
)

// pace measures the pauses between decisions while requests wait.
type pace struct {
	last   protocols.Time
	pauses backoff.Timeout
}

// decided notes a decision whose oldest request has waited so long.
func (p *pace) decided(now protocols.Time, waited time.Duration) {
	p.pauses.Max = time.Hour
	p.pauses.Progress(now, min(now.Sub(p.last), waited))
	p.last = now
}

func (p *pace) usual() time.Duration { return p.pauses.Usual() }

// measurePause notes a decision of an instance. It counts for all instances together if it is the first for a request.
func (x *monitor) measurePause(m *ordered, now protocols.Time) {
	var own, first time.Duration
	for _, id := range m.idents {
		if t := x.requests[id.key()]; t != nil && t.by&(1<<m.instance) == 0 {
			if own = max(own, now.Sub(t.at)); t.by == 0 {
				first = max(first, now.Sub(t.at))
			}
		}
	}
	if own > 0 {
		x.paces[m.instance].decided(now, own)
	}
	if first > 0 {
		x.any.decided(now, first)
		x.lag = min(x.lag, x.any.usual())
	}
}

// backupPause returns the usual pause of the backup that has ordered most in this period, or 0 if none has ordered anything.
func (x *monitor) backupPause() (pause time.Duration) {
	most := uint64(0)
	for k := 1; k < x.instances; k++ {
		if x.counts[k] > most {
			most, pause = x.counts[k], x.paces[k].usual()
		}
	}
	return pause
}

// mayCatchUp reports whether a period continues although the master has ordered too little. One lost packet at the end of
// a period stalls an instance for less than option resend. If that explains the shortfall, the master has twice that
// time, once, to reach Δ over the whole period.
func (x *monitor) mayCatchUp(now protocols.Time, reference uint64) bool {
	if now.Sub(x.began)/time.Duration(reference)*time.Duration(reference-x.counts[0]) > x.votes.resend {
		return false
	}
	if x.short <= x.began {
		x.short = now
	}
	return now.Sub(x.short) < 2*x.votes.resend
}

// lambda returns Λ for a request for which a backup took so long.
func (x *monitor) lambda(backup int, took time.Duration) time.Duration {
	return max(x.limits.lambda, 2*took+margin*x.paces[backup].usual())
}

// omega returns Ω for a client for which the best backup takes so long on average.
func (x *monitor) omega(backup time.Duration) time.Duration { return max(x.limits.omega, backup) }

// overdue reports whether the master has had its time for a request that a backup has ordered.
func (t *timed) overdue(now protocols.Time) bool { return t.limit > 0 && now.Sub(t.at) > t.limit }

// silenceTimeout returns how long a node waits for a decision. It doubles with each view that fails.
func (x *monitor) silenceTimeout() time.Duration {
	return backoff.Doubled(max(x.limits.stall, margin*x.lag, min(margin*x.any.usual(), x.maxSilence())), x.failed, x.maxSilence())
}

// beginTimeout returns how long the master may take to begin a view for which the fastest backup took so long. That
// backup has measured a view change under the current load, so the wait can be shorter than silenceTimeout.
func (x *monitor) beginTimeout(backup time.Duration) time.Duration {
	return backoff.Doubled(max(x.limits.stall/2, margin*backup), x.failed, x.maxSilence())
}

// maxSilence bounds the wait for any decision. On a thin link the votes wait behind all propagated requests.
func (x *monitor) maxSilence() time.Duration { return max(maxStall*x.limits.stall, margin*x.lag) }

// congested reports whether long queues explain that no instance orders anything. f faulty nodes cannot silence f+1
// instances, so a change is rarely the remedy, and it adds to the queues.
func (x *monitor) congested(now protocols.Time) bool {
	silence, wait := now.Sub(x.silent), x.silenceTimeout()
	if x.instances <= x.cfg.F || silence < wait || silence >= x.maxSilence() {
		return false
	}
	return congestion(x.env, x.cfg) > wait/busyStall || now.Sub(x.received) < wait && silence < busyStall*wait
}

// votePeriod returns the time between two repetitions of a vote: the usual pause, as long as the master makes progress.
func (x *monitor) votePeriod(now protocols.Time) time.Duration {
	if now.Sub(x.idle) >= x.silenceTimeout() {
		return x.lag
	}
	return x.any.usual()
}
