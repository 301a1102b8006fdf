// SPDX-License-Identifier: Apache-2.0

// Package backoff adapts the timers and batches of a replica to measured network conditions.
//
//   - [Interval] spaces the retransmissions of a request.
//   - [Timeout] is how long a replica waits for its leader.
//   - [Pacer] keeps a leader's batches small enough for its uplink.
//   - [Timer] delays the retry of failed work. [Repeats] throttles peers that repeat an exchange without progress.
//
// None of them affects safety: they only decide when a node acts, and every wait has an upper bound.
package backoff

import (
	"math/rand/v2"
	"time"
)

// Jitter returns a duration between three quarters of d and d, so that nodes that timed out together do not retry
// together.
func Jitter(r *rand.Rand, d time.Duration) time.Duration {
	if d < 4 {
		return d
	}
	return d - time.Duration(r.Int64N(int64(d/4)))
}

// Doubled doubles d the given number of times, up to limit. If d already exceeds limit, it is returned unchanged.
func Doubled(d time.Duration, times uint, limit time.Duration) time.Duration {
	for ; times > 0 && d < limit; times-- {
		d = min(2*d, limit)
	}
	return d
}

// Interval is an exponential backoff. The zero value is ready for use.
type Interval struct{ tries uint }

// Next returns the next wait: base at first, then twice as long each time, with jitter, up to limit.
func (i *Interval) Next(r *rand.Rand, base, limit time.Duration) time.Duration {
	d := Doubled(base, i.tries, limit)
	i.tries = min(i.tries+1, 64)
	if d == base {
		return d
	}
	return max(Jitter(r, d), base)
}

// Reset returns to the base interval. Call it after progress.
func (i *Interval) Reset() { i.tries = 0 }
