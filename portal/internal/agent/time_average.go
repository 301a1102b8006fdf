// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"time"
)

// maxAverageAge is how long after the last reading means are still published.
const maxAverageAge = 10 * time.Minute

// timeAverage computes time-weighted means. A reading holds until the next one, also across periods.
type timeAverage struct {
	value      float64
	received   time.Time // when value arrived
	start, end time.Time // the part of the period that mean covers
	mean       float64
}

func (a *timeAverage) add(v float64, now time.Time) {
	if a.received.IsZero() {
		a.start, a.end, a.mean = now, now, v
	}
	a.extend(now)
	a.value, a.received = v, now
}

func (a *timeAverage) extend(now time.Time) {
	if now.After(a.end) && a.value != a.mean { // a constant value stays exact
		weight := float64(now.Sub(a.end)) / float64(now.Sub(a.start))
		a.mean = a.mean*(1-weight) + a.value*weight
	}
	a.end = now
}

// flush ends a period and returns its mean, unless there is no recent reading.
func (a *timeAverage) flush(now time.Time) (float64, bool) {
	a.extend(now)
	a.start = now
	return a.mean, now.Sub(a.received) <= maxAverageAge
}
