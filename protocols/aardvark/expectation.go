// SPDX-License-Identifier: Apache-2.0

package aardvark

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/protocols"
)

// rate is a throughput in requests per 1,000 s. This unit makes an integer precise enough for light loads.
type rate uint64

// maxRate exceeds any real throughput, and is small enough that rate.scaleByPermille does not overflow.
const maxRate rate = 1 << 50

const kilosecond = uint64(1000 * time.Second)

// rateOf returns the rate of the given number of requests in the time d, which must be positive.
func rateOf(requests uint64, d time.Duration) rate {
	return rate(min(arith.MulDiv(requests, kilosecond, uint64(d)), uint64(maxRate)))
}

// durationOf returns how long the given number of requests take at this rate, capped at one day.
func (r rate) durationOf(requests uint64) time.Duration {
	return time.Duration(min(arith.MulDiv(requests, kilosecond, uint64(r)), uint64(24*time.Hour)))
}

func (r rate) scaleByPermille(n int) rate { return min(r*rate(n)/1000, maxRate) }

// throughputMonitor measures the primary's throughput and compares it with the required throughput.
type throughputMonitor struct {
	requiredPermille, risePermille int // the options "required" and "rise"
	gracePeriod                    time.Duration
	checkpointInterval             uint64 // slots between checkpoints
	maxPastViews                   int    // the maximum length of pastRates

	pastRates    []rate // the throughput of the last measured views, oldest first
	requiredRate rate   // 0 means no requirement

	// Measurements of the current view, since its first decision.
	slotCount, requestCount        uint64
	measuringSince, lastDecisionAt protocols.Time
	measuredRate                   rate
	hasMeasurement                 bool
}

// newThroughputMonitor returns a monitor that is configured by the options in c. The option names start with the given
// prefix, which is empty unless another protocol embeds Aardvark.
func newThroughputMonitor(c *protocols.Config, prefix string) throughputMonitor {
	o := c.Options
	return throughputMonitor{
		requiredPermille: o.Int(prefix + "required"), risePermille: o.Int(prefix + "rise"), gracePeriod: o.Duration(prefix + "grace"),
		checkpointInterval: uint64(o.Int(prefix + "checkpoint")), maxPastViews: c.N,
	}
}

// startNextView records the throughput of the last view, and sets the required throughput for the next view.
func (e *throughputMonitor) startNextView() {
	if e.hasMeasurement {
		if len(e.pastRates) == e.maxPastViews {
			e.pastRates = slices.Delete(e.pastRates, 0, 1)
		}
		e.pastRates = append(e.pastRates, e.measuredRate)
	}
	if e.requiredRate = 0; len(e.pastRates) > 0 {
		e.requiredRate = slices.Max(e.pastRates).scaleByPermille(e.requiredPermille)
	}
	e.resetMeasurement()
}

// resetMeasurement discards the measurements of this view.
func (e *throughputMonitor) resetMeasurement() {
	e.slotCount, e.requestCount, e.hasMeasurement = 0, 0, false
}

// recordDecision records a slot with the given number of new requests, and reports whether the primary has fallen below
// the required throughput.
func (e *throughputMonitor) recordDecision(now protocols.Time, slot uint64, requests int) (missed bool) {
	pause := now.Sub(e.lastDecisionAt)
	e.lastDecisionAt = now
	if e.slotCount++; e.slotCount == 1 {
		e.measuringSince = now
		return false
	}
	if pause > e.gracePeriod { // exclude idle time; a real stall would have triggered another monitor
		e.measuringSince = e.measuringSince.Add(pause)
	}
	e.requestCount += uint64(requests)
	age := now.Sub(e.measuringSince)
	if slot%e.checkpointInterval != 0 || e.slotCount <= e.checkpointInterval || age <= 0 {
		return false
	}
	e.measuredRate, e.hasMeasurement = rateOf(e.requestCount, age), true
	switch {
	case e.measuredRate < e.requiredRate:
		return true
	case age < e.gracePeriod:
	case e.requiredRate == 0:
		e.requiredRate = e.measuredRate.scaleByPermille(e.requiredPermille)
	default:
		e.requiredRate = e.requiredRate.scaleByPermille(1000 + e.risePermille)
	}
	return false
}
