// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"time"
)

// maxReadingAgeForAverage is the maximum age of the last reading. Beyond that age, no more averages are published.
const maxReadingAgeForAverage = 10 * time.Minute

// timeAverage computes time-weighted means. A reading's value applies until the next reading arrives, even if an
// averaging period ends in between.
type timeAverage struct {
	value      float64
	receivedAt time.Time // when value arrived
	start, end time.Time // the part of the current period that has been averaged so far
	mean       float64
}

func (a *timeAverage) add(v float64, now time.Time) {
	if a.receivedAt.IsZero() {
		a.start, a.end, a.mean = now, now, v
	}
	a.extend(now)
	a.value, a.receivedAt = v, now
}

func (a *timeAverage) extend(now time.Time) {
	if now.After(a.end) && a.value != a.mean { // skip equal values to avoid rounding errors
		weight := float64(now.Sub(a.end)) / float64(now.Sub(a.start))
		a.mean = a.mean*(1-weight) + a.value*weight
	}
	a.end = now
}

// flush ends a period and returns its mean, unless there is no recent reading.
func (a *timeAverage) flush(now time.Time) (float64, bool) {
	a.extend(now)
	a.start = now
	return a.mean, now.Sub(a.receivedAt) <= maxReadingAgeForAverage
}
