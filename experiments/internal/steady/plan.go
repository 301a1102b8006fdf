// SPDX-License-Identifier: Apache-2.0

package steady

import (
	"time"

	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/workloads"
)

// Plan is the state of the search for a steady window. A running attempt may call Continue after each window, and must
// then call EndLoad. Its outcome must pass the same steadiness checks as any other, so a wrong preview only costs a
// restart.
type Plan struct {
	catalog   *scenario.Catalog
	scenario  *scenario.Scenario
	variation *cycles.Variation
	window    scenario.Window
	attempts  int   // windows so far, including the current one
	growth    int64 // the factor by which noise and drift have lengthened the window

	wasSaturated, wasShifted bool
}

// CanContinue reports whether a run of the scenario is independent of its window until its load ends. Only then does a
// continued run equal a run with the final window.
func (p *Plan) CanContinue() bool {
	s, v := p.scenario, p.variation
	// Other loads set timers for future requests only if those are due before the end of the load.
	isBackToBack := s.Workload.Kind == workloads.Closed && s.Workload.Think == 0
	isConstant := !v.Bursty && !v.Cyclic() && v.LastChange(p.window) == 0 &&
		len(s.Faults) == 0 && len(s.Adversaries) == 0 && s.Membership == nil
	// The genesis of a cold start is sized for the length of the load, and a custom application may read that length.
	app, err := s.Application()
	isUnsized := err == nil && s.Spec().Own == nil && (!app.Ledger || s.Workload.Options.Set["start"] == "steady")
	return isBackToBack && isConstant && isUnsized
}

// NextStart returns the start of the next window if the current window turns out to be noisy or to drift.
func (p *Plan) NextStart() time.Duration { return lengthen(p.window, 2).Start() }

// Continue judges the current window by its load measurements; "fixed" is the scenario with that window. If another
// window is needed, Continue returns the scenario with that window, and otherwise nil. The attempt can measure a window
// that ends after "soon", and that starts either at "standby" or no earlier than "soon".
func (p *Plan) Continue(
	fixed *scenario.Scenario, l *result.Load, standby, soon time.Duration,
) (*scenario.Scenario, error) {
	preview := &result.Outcome{Result: result.New(fixed), Load: l}
	preview.Result.SetLoad(l)
	preview.Result.Warn(fixed, l)
	stats.Judge(preview, stats.DefaultGates)
	next := *p
	if _, retry := next.lengthenIfUnsteady(preview); !retry {
		return nil, nil
	}
	next.attempts++
	if w := &next.window; w.Start() <= standby && standby < soon && standby+w.Measure.Std() > soon {
		w.Warmup = strict.Duration(standby)
	} else {
		w.Warmup = max(w.Warmup, strict.Duration(soon))
	}
	*p = next
	return p.scenario.WithWindow(p.catalog, p.window)
}

// EndLoad extends the cool-down of the current window until at least the given time, and returns the scenario with
// that window.
func (p *Plan) EndLoad(earliest time.Duration) (*scenario.Scenario, error) {
	p.window.Cooldown = max(p.window.Cooldown, strict.Duration(earliest-p.window.End()))
	return p.scenario.WithWindow(p.catalog, p.window)
}
