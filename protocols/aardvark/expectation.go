// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"math/bits"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// rate is a throughput in requests per 1,000 s: an integer that is exact enough for a light load.
type rate uint64

// maxRate is more than any cluster does, and can be multiplied by thousandths.
const maxRate rate = 1 << 50

const kilosecond = uint64(1000 * time.Second)

// rateOf is the rate of so many requests in a time above 0.
func rateOf(requests uint64, d time.Duration) rate {
	return rate(scale(requests, kilosecond, uint64(d), uint64(maxRate)))
}

// time is how long so many requests take, at most a day.
func (r rate) time(requests uint64) time.Duration {
	return time.Duration(scale(requests, kilosecond, uint64(r), uint64(24*time.Hour)))
}

func (r rate) thousandths(n int) rate { return min(r*rate(n)/1000, maxRate) }

// scale returns a*b/c, or most if that is less.
func scale(a, b, c, most uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	if hi >= c {
		return most
	}
	q, _ := bits.Div64(hi, lo, c)
	return min(q, most)
}

// expectation is the throughput that is required of a primary.
type expectation struct {
	share, rise int // thousandths
	grace       time.Duration
	interval    uint64 // slots between checkpoints
	views       int    // how many are remembered

	past []rate // of the last views that were measured, oldest first
	bar  rate   // 0: none

	// The present view, since its first decision.
	slots, requests uint64
	since, last     protocols.Time
	reached         rate
	measured        bool
}

// newExpectation reads the options, whose names have a prefix inside of another protocol.
func newExpectation(c *protocols.Config, prefix string) expectation {
	o := c.Options
	return expectation{
		share: o.Int(prefix + "required"), rise: o.Int(prefix + "rise"), grace: o.Duration(prefix + "grace"),
		interval: uint64(o.Int(prefix + "checkpoint")), views: c.N,
	}
}

// nextView remembers what the last view reached, and sets the bar for the next.
func (e *expectation) nextView() {
	if e.measured {
		if len(e.past) == e.views {
			e.past = slices.Delete(e.past, 0, 1)
		}
		e.past = append(e.past, e.reached)
	}
	if e.bar = 0; len(e.past) > 0 {
		e.bar = slices.Max(e.past).thousandths(e.share)
	}
	e.restart()
}

// restart forgets what was measured in this view.
func (e *expectation) restart() { e.slots, e.requests, e.measured = 0, 0, false }

// decided notes a slot with so many new requests, and reports whether the primary has missed the bar with it.
func (e *expectation) decided(now protocols.Time, slot uint64, requests int) (missed bool) {
	pause := now.Sub(e.last)
	e.last = now
	if e.slots++; e.slots == 1 {
		e.since = now
		return false
	}
	if pause > e.grace { // nobody asked: other monitors would not have waited so long
		e.since = e.since.Add(pause)
	}
	e.requests += uint64(requests)
	age := now.Sub(e.since)
	if slot%e.interval != 0 || e.slots <= e.interval || age <= 0 {
		return false
	}
	e.reached, e.measured = rateOf(e.requests, age), true
	switch {
	case e.reached < e.bar:
		return true
	case age < e.grace:
	case e.bar == 0:
		e.bar = e.reached.thousandths(e.share)
	default:
		e.bar = e.bar.thousandths(1000 + e.rise)
	}
	return false
}
