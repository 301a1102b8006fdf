// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"math/bits"
	"slices"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// rate is a throughput in requests per 1,000 s. This unit makes an integer precise enough for light loads.
type rate uint64

// maxRate exceeds any real throughput, and is small enough that rate.thousandths does not overflow.
const maxRate rate = 1 << 50

const kilosecond = uint64(1000 * time.Second)

// rateOf returns the rate of the given number of requests in the time d, which must be positive.
func rateOf(requests uint64, d time.Duration) rate {
	return rate(scale(requests, kilosecond, uint64(d), uint64(maxRate)))
}

// durationOf returns how long the given number of requests take at this rate, capped at one day.
func (r rate) durationOf(requests uint64) time.Duration {
	return time.Duration(scale(requests, kilosecond, uint64(r), uint64(24*time.Hour)))
}

func (r rate) thousandths(n int) rate { return min(r*rate(n)/1000, maxRate) }

// scale returns a*b/c, capped at limit.
func scale(a, b, c, limit uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	if hi >= c {
		return limit
	}
	q, _ := bits.Div64(hi, lo, c)
	return min(q, limit)
}

// throughputMonitor measures the primary's throughput and compares it with the required throughput.
type throughputMonitor struct {
	share, rise int // options required and rise, in thousandths
	grace       time.Duration
	interval    uint64 // slots between checkpoints
	views       int    // the maximum length of past

	past     []rate // the throughput of the last measured views, oldest first
	required rate   // 0 means no requirement

	// Measurements of the current view, since its first decision.
	slots, requests uint64
	since, last     protocols.Time
	reached         rate
	measured        bool
}

// newThroughputMonitor reads the options. Their names have a prefix if another protocol embeds Aardvark.
func newThroughputMonitor(c *protocols.Config, prefix string) throughputMonitor {
	o := c.Options
	return throughputMonitor{
		share: o.Int(prefix + "required"), rise: o.Int(prefix + "rise"), grace: o.Duration(prefix + "grace"),
		interval: uint64(o.Int(prefix + "checkpoint")), views: c.N,
	}
}

// nextView records the throughput of the last view, and sets the required throughput for the next view.
func (e *throughputMonitor) nextView() {
	if e.measured {
		if len(e.past) == e.views {
			e.past = slices.Delete(e.past, 0, 1)
		}
		e.past = append(e.past, e.reached)
	}
	if e.required = 0; len(e.past) > 0 {
		e.required = slices.Max(e.past).thousandths(e.share)
	}
	e.restart()
}

// restart discards the measurements of this view.
func (e *throughputMonitor) restart() { e.slots, e.requests, e.measured = 0, 0, false }

// decided records a slot with the given number of new requests, and reports whether the primary has fallen below the
// required throughput.
func (e *throughputMonitor) decided(now protocols.Time, slot uint64, requests int) (missed bool) {
	pause := now.Sub(e.last)
	e.last = now
	if e.slots++; e.slots == 1 {
		e.since = now
		return false
	}
	if pause > e.grace { // the cluster was idle, or another monitor would have fired by now
		e.since = e.since.Add(pause)
	}
	e.requests += uint64(requests)
	age := now.Sub(e.since)
	if slot%e.interval != 0 || e.slots <= e.interval || age <= 0 {
		return false
	}
	e.reached, e.measured = rateOf(e.requests, age), true
	switch {
	case e.reached < e.required:
		return true
	case age < e.grace:
	case e.required == 0:
		e.required = e.reached.thousandths(e.share)
	default:
		e.required = e.required.thousandths(1000 + e.rise)
	}
	return false
}
