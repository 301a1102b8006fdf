// SPDX-License-Identifier: Apache-2.0

package cycles

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/doubt"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads/arrival"
)

const (
	// A window gets a warning if more than maxPartialCyclePercent percent of it falls into an incomplete cycle of the
	// load or the network.
	maxPartialCyclePercent = 10
	// A window gets a warning if its mean arrival rate differs from the requested rate by more than rateTolerancePercent
	// percent.
	rateTolerancePercent = 20
	// warningPrefix begins every warning of this package.
	warningPrefix = "the window does not cover "
)

// Warnings returns a warning for each burst, cycle or change of the load or network that the scenario's fixed window
// does not cover. The scenario must be resolved. The texts do not depend on the seed or the rate, so that a sweep
// prints each warning once.
func Warnings(s *scenario.Scenario) (list []string) {
	warn := func(format string, args ...any) { list = append(list, warningPrefix+fmt.Sprintf(format, args...)) }
	v, w := Of(s), s.Window
	length := w.Measure.Std()
	switch a := &v.arrivals; {
	case v.Bursty:
		if length < v.Load || v.MissesRate(w) {
			warn("enough bursts, which come every %s on average, to offer the requested load; "+
				"set window.precision=5%%, or workload.arrivals=poisson", strict.Duration(v.Load))
		}
	case v.SingleWave:
		if min(w.End(), a.Start+a.Over)-max(w.Start(), a.Start) < a.Over/100*(100-maxPartialCyclePercent) {
			warn("the wave of arrivals; set window.warmup=%s and window.measure=%s",
				strict.Duration(a.Start), strict.Duration(a.Over))
		}
	case !hasWholeCycles(length, v.Load, maxPartialCyclePercent):
		warn("whole cycles of the arrivals %s; set window.measure to a multiple of %s, or change workload.arrivals",
			a.Kind, strict.Duration(v.Load))
	}
	if !hasWholeCycles(length, v.Network, maxPartialCyclePercent) {
		warn("whole cycles of the topology's rate traces; set window.measure to a multiple of %s",
			strict.Duration(v.Network))
	}
	if last := lastScheduledChange(s); last > w.End() {
		warn("a change of the load or the network, or a fault, at %s; raise window.measure", strict.Duration(last))
	}
	if t := s.Spec().Trace; t != nil && t.Between(0, w.End()) < len(t.Events) {
		warn("the end of the recorded load; raise window.measure or workload.trace_speed")
	}
	return list
}

// lastScheduledChange returns the time of the last scheduled event, which may be a topology change, a step in the load
// or the start of a fault.
func lastScheduledChange(s *scenario.Scenario) time.Duration {
	_, last, _ := s.NetworkVariation()
	for _, step := range s.Workload.Process.Steps {
		last = max(last, step.At)
	}
	for _, p := range s.Workload.Phases {
		last = max(last, p.At.Std())
	}
	for _, f := range s.Faults {
		last = max(last, f.At.Std())
	}
	return last
}

// MissesRate reports whether the mean rate of a cyclic load within a window is far from the requested rate.
func (v *Variation) MissesRate(w scenario.Window) bool {
	if v.Load == 0 || v.arrivals.Rate == 0 || !v.Bursty &&
		hasWholeCycles(w.Measure.Std(), v.Load, maxPartialCyclePercent) {
		return false
	}
	low, high, ok := arrival.Expected(v.arrivals, w.Start(), w.End())
	mean, _, _ := arrival.Expected(arrival.Config{Kind: arrival.Poisson, Rate: v.arrivals.Rate}, w.Start(), w.End())
	return ok && ((high+1)*100 < mean*(100-rateTolerancePercent) || (low-1)*100 > mean*(100+rateTolerancePercent))
}

// TransientWarning returns the warning for an adaptive window during which the conditions change. The parameter
// lastChange is the time of the last such change.
func TransientWarning(lastChange time.Duration) string {
	return fmt.Sprintf(warningPrefix+"a steady state, but averages over conditions that change until %s; "+
		"to measure the last state only, raise window.warmup to that time", strict.Duration(lastChange))
}

// WarningsOf returns a result's warnings about window coverage and doubtful calibrations. Commands print these even if
// they do not print the individual runs.
func WarningsOf(r *result.Result) []string {
	own := slices.DeleteFunc(slices.Clone(r.Warnings), func(text string) bool { return !strings.HasPrefix(text, warningPrefix) })
	return append(own, doubt.Among(r.Warnings)...)
}
