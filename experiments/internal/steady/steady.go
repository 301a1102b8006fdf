// SPDX-License-Identifier: Apache-2.0

// Package steady measures scenarios with an adaptive window (window.precision).
//
// [Run] repeats a scenario with increasingly long fixed windows until one of them shows a steady state, and returns
// that attempt. An attempt is an ordinary run, so the method works for the simulator and for real processes, and its
// result can be reproduced with a fixed window. All decisions use integers, so they are the same on every architecture.
//
// A simulation can instead continue with the next window, and so keep the work of the rejected attempt; see [Plan].
package steady

import (
	"time"

	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/internal/loadcheck"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads"
)

const (
	// maxWindowGrowth bounds the factor by which noise or drift may lengthen a window. maxAttempts bounds the number of
	// runs.
	maxWindowGrowth  = 16
	maxAttempts      = 8
	windowResolution = 100 * time.Millisecond
	// partsPerWindow is the number of equal parts into which a window is divided. The steady-state test compares the two
	// halves, so each half must cover whole cycles of the load and the network.
	partsPerWindow = 2
)

// Run measures a resolved scenario with an adaptive window. The callback "attempt" runs a scenario with a fixed window.
func Run(c *scenario.Catalog, s *scenario.Scenario, attempt func(*scenario.Scenario) (*result.Outcome, error)) (*result.Outcome, error) {
	return RunWithPlan(c, s, func(fixed *scenario.Scenario, _ *Plan) (*result.Outcome, error) { return attempt(fixed) })
}

// RunWithPlan is like Run, but an attempt may use the plan to continue with later windows. It then returns the outcome
// of its last window.
func RunWithPlan(
	c *scenario.Catalog, s *scenario.Scenario, attempt func(*scenario.Scenario, *Plan) (*result.Outcome, error),
) (*result.Outcome, error) {
	p := &Plan{catalog: c, scenario: s, variation: cycles.Of(s), growth: 1}
	var err error
	if p.window, err = p.variation.Cover(minWindow(s), partsPerWindow); err != nil {
		return nil, err
	}
	for {
		p.attempts++
		fixed, err := s.WithWindow(c, p.window)
		if err != nil {
			return nil, err
		}
		out, err := attempt(fixed, p)
		if err != nil {
			return nil, err
		}
		if p.conclude(out) {
			return out, nil
		}
	}
}

// conclude judges the outcome of the current window. It either completes the result and returns true, or chooses the
// next window.
func (p *Plan) conclude(out *result.Outcome) bool {
	stats.Judge(out, stats.DefaultGates)
	s, v, w, r := p.scenario, p.variation, p.window, out.Result
	lastChange := v.LastChange(w)
	switch state, _ := r.Judge(); {
	case state == result.Violated:
	case loadcheck.Failure(r) != "":
		r.Steady.Steady = false
	case r.Safety.Liveness == result.Fail:
		r.Steady.Steady, r.Steady.Undecided, r.Steady.Reason = false, true, "requests remained unanswered"
	case r.Steady.Saturated:
		// The backlog grew. That can happen by chance or while clients connect, so retry once before concluding that the
		// load exceeds the capacity. Do not retry if the window covers bursts or changing conditions.
		if !p.wasSaturated && !v.Bursty && lastChange == 0 && p.setWindow(lengthen(w, 2)) {
			p.wasSaturated = true
			return false
		}
	default:
		reason, retry := p.lengthenIfUnsteady(out)
		if retry {
			return false
		}
		r.Steady.Imprecise = reason != "" && isOnlyImprecise(s, v, w, out)
		r.Steady.Steady, r.Steady.Undecided, r.Steady.Reason = reason == "", reason != "", reason
	}
	if lastChange > 0 {
		r.Steady.Steady, r.Warnings = false, append(r.Warnings, cycles.TransientWarning(lastChange))
	}
	r.Cell, r.ConfigHash = s.ID(), s.Hash()
	r.Steady.WarmupS, r.Steady.CooldownS = result.Seconds(w.Warmup), result.Seconds(w.Cooldown)
	r.Steady.Attempts, r.Steady.Interval = p.attempts, result.Fixed(goodputHalfWidthPPM(v, out))
	r.Steady.LatencyInterval = result.Fixed(latencyHalfWidthPPM(v, out))
	return true
}

// lengthenIfUnsteady returns why the current window is not steady, or "" if it is steady. The result "retry" is true if
// it has chosen another window.
func (p *Plan) lengthenIfUnsteady(out *result.Outcome) (reason string, retry bool) {
	s, w := p.scenario, p.window
	reason, factor := assessSteadiness(s, p.variation, w, out)
	if reason == "" || p.attempts >= maxAttempts {
		return reason, false
	}
	if factor > 1 && !p.wasShifted && !p.variation.Cyclic() &&
		beginsInTransient(metricOf(s).bySlice(out.Load), int64(s.Window.Precision)) {
		p.window.Warmup += w.Measure / 2
		p.wasShifted = true // only once, because noise can resemble a transient
		return reason, true
	}
	if factor > 1 && 2*p.growth > maxWindowGrowth {
		return reason, false
	}
	factor = min(factor, maxWindowGrowth/p.growth)
	p.growth *= factor
	return reason, p.setWindow(Cover(lengthen(w, factor), meanLatency(out)))
}

// setWindow sets the window of the next attempt, extended to whole cycles. It returns false if that extension fails.
func (p *Plan) setWindow(next scenario.Window) bool {
	next, err := p.variation.Cover(next, partsPerWindow)
	if err == nil {
		p.window = next
	}
	return err == nil
}

// Check returns the usage error with which Run would refuse a resolved scenario. Scenario.Resolve does not include this
// check, because the stored results of a refused scenario must remain readable.
func Check(s *scenario.Scenario) error {
	if s.Window.Precision == 0 {
		return nil
	}
	_, err := cycles.Of(s).Cover(minWindow(s), partsPerWindow)
	return err
}

// minWindow returns the minimum window. In an open loop, the window is long enough that three standard deviations of
// its Poisson arrival count are within the requested precision.
func minWindow(s *scenario.Scenario) scenario.Window {
	w := s.Window
	if rate := int64(s.Workload.Rate); s.Workload.Kind == workloads.Open && rate > 0 {
		root := 3 * million / int64(w.Precision)
		seconds := min(root*root*million/rate+1, 3600)
		w.Measure = max(w.Measure, strict.Duration(time.Duration(seconds)*time.Second))
	}
	return w
}

// lengthen multiplies the length of a window. It also extends the warm-up, because a drift is usually the end of a
// transient.
func lengthen(w scenario.Window, factor int64) scenario.Window {
	if factor > 1 {
		w.Warmup, w.Measure = w.Warmup+w.Measure/2, w.Measure*strict.Duration(factor)
	}
	return w
}

// Cover lengthens the warm-up, the measurement and the cool-down of w, so that each is long enough for requests with
// the given latency. It adds a margin, because the latency is only an estimate.
func Cover(w scenario.Window, latency time.Duration) scenario.Window {
	times := func(n time.Duration) strict.Duration {
		return strict.Duration((n*latency + windowResolution - 1).Truncate(windowResolution))
	}
	w.Warmup = max(w.Warmup, times(minWarmupLatencies+1))
	w.Measure = max(w.Measure, times(minWindowLatencies+2))
	w.Cooldown = max(w.Cooldown, times(1)) // keep up the load until the last measured requests have finished
	return w
}
