// SPDX-License-Identifier: Apache-2.0

package result

import (
	"fmt"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
)

// State is the overall outcome of a run or a cell.
type State string

// States.
const (
	// OK means that the result is usable and all checks passed.
	OK State = "ok"
	// Violated means that a safety invariant was broken.
	Violated State = "violation"
	// NoProgress means that the liveness check failed.
	NoProgress State = "no-progress"
	// Failed means that the run itself failed and has no result.
	Failed State = "failed"
	// Invalid means that the measurement must not be used.
	Invalid State = "invalid"
	// UndecidedState means that a checker exhausted its budget, or that an adaptive window did not become steady.
	UndecidedState State = "undecided"
)

// Code is the exit code of a state. Use Result.ExitCode if the run has a result.
func (s State) Code() int {
	switch s {
	case OK:
		return exit.OK
	case Violated:
		return exit.Safety
	case Invalid:
		return exit.Invalid
	case UndecidedState:
		return exit.Undecided
	case NoProgress:
		return exit.Liveness
	}
	return exit.Incomplete
}

// Judge returns the state of the run and a human-readable reason.
func (r *Result) Judge() (State, string) {
	s := &r.Safety
	verdicts := []struct {
		name string
		v    Verdict
	}{
		{"agreement", s.Agreement},
		{"integrity", s.Integrity},
		{"validity", s.Validity},
		{"linearizable", s.Linearizable},
		{"root", s.Root},
	}
	var broken, undecided []string
	for _, v := range verdicts {
		switch {
		case contains(s.Excused, v.name):
		case v.v == Fail:
			broken = append(broken, v.name)
		case v.v == Undecided && !contains(s.Unchecked, v.name):
			undecided = append(undecided, v.name)
		}
	}
	for _, v := range s.Violations {
		if v.Invariant != "liveness" && !contains(broken, v.Invariant) && !contains(s.Excused, v.Invariant) {
			broken = append(broken, v.Invariant)
		}
	}
	switch {
	case len(broken) > 0:
		reason := "safety violated: " + strings.Join(broken, ", ")
		for _, v := range s.Violations {
			if contains(broken, v.Invariant) {
				return Violated, fmt.Sprintf("%s (%s at %ss, node %d: %s)", reason, v.Invariant, v.AtS, v.Node, v.Detail)
			}
		}
		return Violated, reason
	case !r.Validity.Valid && s.isLivenessViolated():
		return Invalid, s.livenessReason() + "; the measurement is also invalid: " + strings.Join(r.Validity.Reasons, "; ")
	case !r.Validity.Valid:
		return Invalid, strings.Join(r.Validity.Reasons, "; ")
	case len(undecided) > 0:
		return UndecidedState, "undecided: " + strings.Join(undecided, ", ")
	case contains(s.Excused, "liveness"):
	case s.Liveness == Fail:
		return NoProgress, s.livenessReason()
	case s.Liveness == Undecided && !contains(s.Unchecked, "liveness"):
		return UndecidedState, "undecided: liveness"
	case r.Committed == 0 && !contains(s.Unchecked, "liveness"):
		return NoProgress, fmt.Sprintf("no request was answered in the measured window of %s s", r.DurationS)
	}
	if r.Steady.Undecided {
		return UndecidedState, fmt.Sprintf("undecided after a window of %s s: %s", r.DurationS, r.Steady.Reason)
	}
	return OK, ""
}

// ExitCode returns the exit code of the run. A liveness violation takes precedence over an invalid measurement, because
// unanswered requests often make the load generator late. The state of such a run is still Invalid, which keeps its
// numbers out of statistics.
func (r *Result) ExitCode() int {
	state, _ := r.Judge()
	if state == Invalid && r.Safety.isLivenessViolated() {
		return exit.Liveness
	}
	return state.Code()
}

func (s *Safety) isLivenessViolated() bool {
	return s.Liveness == Fail && !contains(s.Excused, "liveness")
}

func (s *Safety) livenessReason() string {
	for _, v := range s.Violations {
		if v.Invariant == "liveness" {
			return "no progress: " + v.Detail
		}
	}
	return "no progress: liveness failed"
}

func contains(list []string, s string) bool {
	for _, x := range list {
		if x == s {
			return true
		}
	}
	return false
}
