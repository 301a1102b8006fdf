// SPDX-License-Identifier: Apache-2.0

// Package cycles relates a measured window to the variation of a scenario's load and network. It lengthens windows to
// whole cycles, and warns of fixed windows that miss part of the variation.
package cycles

import (
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/workloads/arrival"
)

// Variation describes how the conditions of a scenario vary over time.
type Variation struct {
	// Load and Network are the cycle lengths of the load and the network, or 0 without a cycle. The cycles of a Bursty
	// load have random lengths, and Load is their mean.
	Load, Network time.Duration
	Bursty        bool
	// SingleWave is set if the load is a single wave of arrivals that does not repeat.
	SingleWave bool

	arrivals     arrival.Config
	changeCount  int // counts topology changes, reconfigurations and starts of attacks
	lastChangeAt time.Duration
	attackEnds   []time.Duration
}

// slotsPerDay is the number of energy trading slots in a daily timetable.
const slotsPerDay = 96

// Of returns the variation of a resolved scenario.
func Of(s *scenario.Scenario) *Variation {
	a := arrival.WithDefaults(arrival.Seeded(s.Workload.Process, uint64(s.Seed)))
	v := &Variation{arrivals: a}
	switch a.Kind {
	case arrival.MMPP:
		if v.Bursty = a.Ratio > 1; v.Bursty {
			v.Load = a.Quiet + a.Burst
		}
	case arrival.Diurnal, arrival.Workday:
		v.Load = a.Day
	case arrival.Timetable:
		v.Load = a.Day
		if app := s.Workload.App; (app == "energy" || app == "w9") && len(s.Workload.Mix) == 0 {
			v.Load /= slotsPerDay // all trading slots of the energy workload are alike
		}
	case arrival.Beta, arrival.Uniform:
		v.Load, v.SingleWave = a.Every, a.Every == 0
	case arrival.Aligned:
		v.Load = a.Period
	}
	v.Network, v.lastChangeAt, v.changeCount = s.NetworkVariation()
	change := func(at time.Duration) {
		if at > 0 {
			v.changeCount, v.lastChangeAt = v.changeCount+1, max(v.lastChangeAt, at)
		}
	}
	if s.Membership != nil {
		for _, c := range s.Membership.Changes {
			change(c.At.Std())
		}
	}
	for _, x := range s.Adversaries {
		change(time.Duration(x.Options.Values["after"]))
		v.attackEnds = append(v.attackEnds, time.Duration(x.Options.Values["until"]))
	}
	return v
}

// Cyclic reports whether the load or the network has cycles.
func (v *Variation) Cyclic() bool { return v.Load > 0 || v.Network > 0 }

// LastChange returns the time of the last non-periodic change within w, or 0. w must be a result of Cover. A window
// with such a change has no steady state.
func (v *Variation) LastChange(w scenario.Window) (last time.Duration) {
	for _, at := range append([]time.Duration{v.lastChangeAt}, v.attackEnds...) {
		if at > w.Start() && at < w.End() {
			last = max(last, at)
		}
	}
	return last
}

// UnlikeHalves reports whether the two halves of a window cover different phases of a cycle, although the window as a
// whole covers complete cycles. It returns false for a bursty load, and for a window with a non-periodic change.
func (v *Variation) UnlikeHalves(w scenario.Window) bool {
	covers := func(d time.Duration) bool {
		return hasWholeCycles(d, v.Load, maxPartialCyclePercent) && hasWholeCycles(d, v.Network, maxPartialCyclePercent)
	}
	return !v.Bursty && v.LastChange(w) == 0 && covers(w.Measure.Std()) && !covers(w.Measure.Std()/2)
}

// hasWholeCycles reports whether length is close to a multiple of cycle. The parameter "percent" is the tolerance, as a
// percentage of length.
func hasWholeCycles(length, cycle, percent time.Duration) bool {
	return cycle == 0 || min(length%cycle, cycle-length%cycle) <= length*percent/100
}
