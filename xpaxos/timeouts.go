// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"time"

	"github.com/edgebft/edgebft/internal/consensus/backoff"
)

// The timeouts in this file decide when a view is given up. They adapt to the network and never fall below their
// options. The wait of 2Δ for VIEW-CHANGEs, on which safety rests, is not among them.

// patience is how long something may take that began with a timeout of d. It doubles when all groups have had their turn
// and committed nothing new: with t faulty replicas nearly all of them may have to go by.
func (x *Replica) patience(d time.Duration) time.Duration {
	return min(d<<min(x.fails/x.groups.Period(), 16), max(d, x.opt.most))
}

// stretched returns patience(d), lengthened by so many times the lag of the own link.
func (x *Replica) stretched(d time.Duration, lags time.Duration) time.Duration {
	return x.patience(d) + lags*min(x.lag, x.opt.most)
}

// requestTimeout is timer_req: how long the view may go without progress while a request that was sent again waits.
func (x *Replica) requestTimeout() time.Duration { return x.stretched(x.adapted(), 4) }

// timeoutTrips is the minimum of timer_req in measured round trips.
const timeoutTrips = 8

// adapted returns the option request_timeout, raised for a slow network.
func (x *Replica) adapted() time.Duration { return x.timeouts.AtLeast(timeoutTrips * x.meter.Trip()) }

// silenceTimeout is the time in which every correct replica should have spoken of a view.
func (x *Replica) silenceTimeout() time.Duration {
	return x.stretched(2*max(x.opt.delta, x.meter.Trip()), 4)
}

// changeTimeout is timer_vc. One replica may have all VIEW-CHANGEs at once where another begins up to Δ later and waits
// for 2Δ; VC-FINAL, NEW-VIEW and the new COMMITs take one Δ each. That is 6, and 7 leaves some room. Fault detection
// takes a VC-CONFIRM and the answers to a query more. It grows with timer_req, twice as much.
func (x *Replica) changeTimeout() time.Duration {
	least := 7 * x.opt.delta
	if x.opt.detect {
		least += 3 * x.opt.delta
	}
	return x.stretched(max(x.opt.change, least)+2*(x.adapted()-x.opt.request), 8)
}

// lagLife is after how many of its own lengths the lag is halved.
const lagLife = 128

// sampleLag measures the own link from the end of a view until the next progress. A view change sends whole logs, which
// on a thin link take longer than timer_vc, and each failed attempt would queue more of them. A view that was so costly
// to begin is also worth a longer timer_req. Only a delay of Δ or more to more than t peers counts, so faulty replicas
// cannot cause it.
func (x *Replica) sampleLag() {
	now := x.env.Now()
	for x.lag > 0 && now.Sub(x.lagAt)/lagLife >= x.lag {
		x.lag, x.lagAt = x.lag/2, x.lagAt.Add(lagLife*x.lag)
	}
	if x.fails > 0 {
		if d := backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, x.opt.delta); d > x.lag {
			x.lag, x.lagAt = d, now
		}
	}
}

// noteProgress adapts the timeouts to the execution of new requests. A follower does not know when the primary has
// work, so idle time counts as waiting; the ceiling of backoff.Timeout limits the effect.
func (x *Replica) noteProgress() {
	if x.replaying {
		return
	}
	now := x.env.Now()
	if x.timeouts.Get() > x.opt.request && backoff.Congestion(x.env, x.cfg.Replicas, x.cfg.F, x.opt.delta/8) > 0 {
		x.timeouts.Raise(now, x.timeouts.Get()) // the own link is slow, not only the primary: the ceiling must not decay
	}
	x.timeouts.Progress(now, now.Sub(x.progressAt))
	x.meter.NoteProgress()
	x.progressAt = now
}
