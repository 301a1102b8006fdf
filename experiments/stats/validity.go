// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Gates are the bounds beyond which a measurement is invalid.
type Gates struct {
	// LagNS limits the p99 of the generator's send lag. LagPermille limits that lag as a share of the median latency.
	LagNS, LagPermille int64
	// DroppedPPM limits the share of generated requests that were never submitted, in parts per million.
	DroppedPPM int64
	// CPUPermille bounds the utilisation of the generator's hosts.
	CPUPermille int
}

// DefaultGates limits the lag to 1 ms and to 5 % of the median latency, dropped arrivals to 0.1 %, and CPU use to 80 %.
var DefaultGates = Gates{LagNS: 1e6, LagPermille: 50, DroppedPPM: 1000, CPUPermille: 800}

// If the two halves of a window cannot be compared, because the conditions vary in a cycle, the window counts as steady
// once it is steadyWindowLatencyFactor times as long as the mean latency.
const steadyWindowLatencyFactor = 10

// Judge fills in Result.Steady and Result.Validity from the measurements. It keeps the reasons that the runner has
// already recorded, and is idempotent.
func Judge(out *result.Outcome, g Gates) {
	r, l := out.Result, out.Load
	if r == nil || l == nil {
		return
	}
	window := int64(r.DurationS)
	half := max(window/2, 1)
	r.Steady.FirstHalfTPS = result.FixedRatio(l.Halves[0]*result.Second, half)
	r.Steady.SecondHalfTPS = result.FixedRatio(l.Halves[1]*result.Second, half)
	r.Steady.BacklogPerS = result.FixedRatio((l.Backlog[2]-l.Backlog[0])*result.Second, max(window, 1))
	a, b := l.Halves[0], l.Halves[1]
	diff := max(a-b, b-a)
	if r.Steady.Attempts == 0 { // an adaptive window has its own criteria
		cyclic := l.UnlikeHalves && r.LatencyMS.Count > 0 && window >= steadyWindowLatencyFactor*int64(r.LatencyMS.Mean)
		r.Steady.Steady = (cyclic || diff*10 <= max(a, b) || diff*diff <= 9*(a+b)) && !l.MissesRate && !r.ShortWindow()
	}
	r.Steady.Steady = r.Steady.Steady && !r.Steady.Undecided
	if r.Load == "open" {
		growth := l.Backlog[2] - l.Backlog[0]
		grows := l.Backlog[1] > l.Backlog[0] && l.Backlog[2] > l.Backlog[1] && growth >= 10 && growth*100 > l.Offered
		grows = grows && growth*growth > 9*(l.Backlog[0]+l.Backlog[2]) // the requests in flight vary like a Poisson count
		lost := (r.Failed + r.TimedOut) * 100
		r.Steady.Saturated = grows || lost > l.Offered
	}
	v := &r.Validity
	fail := func(format string, args ...any) {
		v.Valid = false
		reason := fmt.Sprintf(format, args...)
		for _, old := range v.Reasons {
			if old == reason {
				return
			}
		}
		v.Reasons = append(v.Reasons, reason)
	}
	if v.GeneratorCPUPermille > g.CPUPermille {
		fail("the generator's host was busy for %d %% of the time; at most %d %% is allowed: use more client hosts", v.GeneratorCPUPermille/10, g.CPUPermille/10)
	}
	excused := r.Mode == "sim" && (r.Steady.Saturated || r.Spike != nil) && isSystemBottleneck(out)
	// Late sending is also acceptable for simulated devices behind portals. A real device waits for its previous
	// transaction too, and the measured latency includes that wait.
	excused = excused || r.Mode == "sim" && r.Shape != nil && r.Shape.Portals > 0 && hasEnoughDevices(out)
	if r.Load == "open" && !excused {
		lag := int64(v.GeneratorLagP99MS)
		if lag > g.LagNS {
			fail("the generator sent late: p99 %s ms; at most %s ms is allowed: use more clients or a lower rate", v.GeneratorLagP99MS, result.Millis(g.LagNS))
		} else if p50 := int64(r.LatencyMS.P50); lag > 0 && p50 > 0 && lag*1000 > p50*g.LagPermille {
			fail("the generator sent late: p99 %s ms is more than %d %% of the median latency (%s ms)", v.GeneratorLagP99MS, g.LagPermille/10, r.LatencyMS.P50)
		}
		if failed := r.Failed - l.Stalled; l.Offered > 0 && failed*1_000_000 > l.Offered*g.DroppedPPM {
			fail("%d of %d requests could not be submitted; at most 0.1 %% is allowed: use more clients", failed, l.Offered)
		}
	}
	if v.Throttled {
		fail("a host was throttled or changed its frequency")
	}
	if v.OneWay && r.LatencyMS.P50 != result.None && int64(v.ClockOffsetMS)*10 > int64(r.LatencyMS.P50) {
		fail("clocks are up to %s ms apart, which is more than a tenth of the median latency (%s ms)", v.ClockOffsetMS, r.LatencyMS.P50)
	}
}

// Overload returns the reason why an open-loop run does not sustain its load under the given rule, or "" if it does.
func Overload(r *result.Result, rule suite.Auto) string {
	m, err := FindMetric(rule.Metric)
	if err != nil {
		return err.Error()
	}
	switch reason := overloadReason(r, m, float64(rule.Cap)/1e6); {
	case reason != "":
		return reason
	case !r.Validity.Valid:
		return "invalid: " + strings.Join(r.Validity.Reasons, "; ")
	case r.Steady.Undecided:
		return "undecided: " + r.Steady.Reason
	}
	return ""
}

// Requests spend most of their time in queues if the mean service time (from sending a request to its answer) is at
// least queueingServiceTimeFactor times the minimum service time.
const queueingServiceTimeFactor = 4

// isSystemBottleneck reports whether more clients would only lengthen the queues of the system under test: the busiest
// lane, host, disk or link of a replica was busy for 90 % of the window, or requests already queue inside the system.
// The generator is then not the bottleneck, even if all its clients are busy.
func isSystemBottleneck(out *result.Outcome) bool {
	l := out.Load
	return out.Result.Validity.BottleneckPermille >= 900 || l.MinService > 0 && l.MeanService >= queueingServiceTimeFactor*l.MinService
}

// hasEnoughDevices reports whether the offered load keeps the devices busy for less than 90 % of the window. Otherwise
// the number of devices limits the goodput.
func hasEnoughDevices(out *result.Outcome) bool {
	r, l := out.Result, out.Load
	return float64(l.Offered)*float64(l.MeanService) < 0.9*float64(r.Shape.Devices)*float64(r.DurationS)
}
