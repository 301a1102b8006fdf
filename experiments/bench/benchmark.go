// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
)

// Contest is a benchmark. It compares two configurations, called sides, or measures a single configuration.
type Contest struct {
	Name string
	// Doc is a one-line description of the comparison.
	Doc string
	// Unit of the values of both sides.
	Unit string
	// A is compared with B. If B.Measure is nil, the target applies to A's value instead of the ratio.
	A, B Side
	Aim  Aim
	// Window is the minimum duration of a measurement, so that it includes rare events.
	Window time.Duration

	reportsPauses, needsBaseline bool
	// judgesPortalCPU makes Aim apply to the CPU time of A's portal, divided by the busiest replica's CPU time.
	judgesPortalCPU bool
}

// Side is one of the two configurations that a benchmark compares.
type Side struct {
	Name string
	// Set holds the scenario's settings as space-separated path=value pairs, or "" if the side needs no scenario.
	Set     string
	Measure Measure
}

// Measure is a function that measures one side of a benchmark once. The scenario s is already resolved, or nil if the
// side has no scenario.
type Measure func(ctx context.Context, b *Bench, s *scenario.Scenario) (*Value, error)

// Value is the result of measuring one configuration of a benchmark once.
type Value struct {
	Value float64 // NaN if the run lacks the metric
	// CPU is the CPU time per operation in ms, excluding the clients, or NaN if unknown.
	CPU float64
	// Outcome is the run to record, or nil if no scenario ran.
	Outcome *result.Outcome
}

// cpuProfile returns the CPU profile of the run, nil if it has none.
func (v *Value) cpuProfile() []byte {
	if v.Outcome != nil {
		for _, a := range v.Outcome.Attachments {
			if a.Name == deploy.ProfileFile {
				return a.Data
			}
		}
	}
	return nil
}

// Aim is the target range of a ratio. A bound of 0 means unbounded.
type Aim struct {
	Least float64 `json:"least,omitempty"`
	Most  float64 `json:"most,omitempty"`
}

func (a Aim) String() string {
	switch {
	case a.Most == 0:
		return "at least " + formatBound(a.Least)
	case a.Least == 0:
		return "at most " + formatBound(a.Most)
	}
	return formatBound(a.Least) + " to " + formatBound(a.Most)
}

// formatBound formats a bound without trailing zeros.
func formatBound(v float64) string { return fmt.Sprintf("%g", v) }

func (a Aim) contains(v float64) bool { return v >= a.Least && (a.Most == 0 || v <= a.Most) }

// Verdict states whether a benchmark has reached its target.
type Verdict string

// Verdicts.
const (
	// Reached means that the ratio's whole confidence interval is inside the target range. Missed means that the whole
	// interval is outside that range.
	Reached Verdict = "reached"
	Missed  Verdict = "missed"
	// Open means that the confidence interval contains a bound of the target.
	Open Verdict = "undecided"
	// TooFew means that the number of pairs is too small for a confidence interval.
	TooFew Verdict = "too few pairs"
)

// verdict compares the confidence interval of a ratio with the target.
func (a Aim) verdict(s stats.Summary) Verdict {
	lo, hi := a.contains(s.Lo), a.contains(s.Hi)
	switch {
	case !s.HasCI:
		return TooFew
	case lo && hi:
		return Reached
	case lo || hi || s.Lo < a.Least && s.Hi > a.Least: // last condition: the interval encloses the whole target
		return Open
	}
	return Missed
}
