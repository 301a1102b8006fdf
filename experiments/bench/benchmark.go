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

// Contest is one thing beside another, or one thing alone.
type Contest struct {
	Name string
	// Doc says in a line what is compared.
	Doc string
	// Unit of the values of both sides.
	Unit string
	// A is measured against B; without B.Measure the value of A stands in place of the ratio.
	A, B Side
	Aim  Aim
	// Window is how long a measurement takes at least: some things happen rarely.
	Window time.Duration

	reportPauses, needsBaseline bool
}

// Side is one side of a contest.
type Side struct {
	Name string
	// Set are the keys of its scenario, path=value with spaces between them; "" if it needs no scenario.
	Set     string
	Measure Measure
}

// Measure measures one side once. The scenario is resolved, and nil for a side without one.
type Measure func(ctx context.Context, b *Bench, s *scenario.Scenario) (*Value, error)

// Value is a measurement.
type Value struct {
	Value float64 // NaN if the run does not have it
	// CPU time of one operation in ms, without that of the clients; NaN is unknown.
	CPU float64
	// Outcome is recorded; nil if no scenario ran.
	Outcome *result.Outcome
}

// profile returns the CPU profile of the run, nil if it has none.
func (v *Value) profile() []byte {
	if v.Outcome != nil {
		for _, a := range v.Outcome.Attachments {
			if a.Name == deploy.ProfileFile {
				return a.Data
			}
		}
	}
	return nil
}

// Aim is the range in which a ratio is good. A bound of 0 is none.
type Aim struct {
	Least float64 `json:"least,omitempty"`
	Most  float64 `json:"most,omitempty"`
}

func (a Aim) String() string {
	switch {
	case a.Most == 0:
		return "at least " + plain(a.Least)
	case a.Least == 0:
		return "at most " + plain(a.Most)
	}
	return plain(a.Least) + " to " + plain(a.Most)
}

// plain writes a bound as people do.
func plain(v float64) string { return fmt.Sprintf("%g", v) }

func (a Aim) holds(v float64) bool { return v >= a.Least && (a.Most == 0 || v <= a.Most) }

// Verdict says whether an aim is reached.
type Verdict string

// Verdicts.
const (
	// Reached and Missed hold for the whole interval of the ratio.
	Reached Verdict = "reached"
	Missed  Verdict = "missed"
	// Open: the interval lies on both sides of a bound.
	Open Verdict = "undecided"
	// TooFew pairs have no interval.
	TooFew Verdict = "too few pairs"
)

// judge compares the interval of a ratio with the aim.
func (a Aim) judge(s stats.Summary) Verdict {
	lo, hi := a.holds(s.Lo), a.holds(s.Hi)
	switch {
	case !s.HasCI:
		return TooFew
	case lo && hi:
		return Reached
	case lo || hi || s.Lo < a.Least && s.Hi > a.Least: // the last is wider than the aim
		return Open
	}
	return Missed
}
