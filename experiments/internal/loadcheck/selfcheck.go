// SPDX-License-Identifier: Apache-2.0

package loadcheck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/cycles"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
)

// selfCheckFailurePrefix is the prefix of each reason that SelfCheck adds to an invalid result.
const selfCheckFailurePrefix = "self-check failed: "

// Evidence holds observations of a run that are independent of the run's latency samples.
type Evidence struct {
	// Taps has one entry for each process of correct clients.
	Taps []*Tap
	// Stopped is set if a checker ended the run early.
	Stopped bool
	// Overruns are the simulated links that exceeded their rates.
	Overruns []netsim.Overrun
}

// SelfCheck marks a result as invalid if its measurements are physically impossible, and warns if the load or the
// network varies over time and the measured window misses part of that variation. r must already contain the
// measurements of l.
func SelfCheck(r *result.Result, l *result.Load, s *scenario.Scenario, e Evidence) {
	// Each check returns the contradictions that it found.
	for _, reason := range slices.Concat(
		checkLittlesLaw(r, s, e),
		checkOfferedLoad(l, s, e),
		checkLinks(e.Overruns),
	) {
		r.Validity.Valid = false
		r.Validity.Reasons = append(r.Validity.Reasons, selfCheckFailurePrefix+reason)
	}
	r.Warnings = append(r.Warnings, cycles.Warnings(s)...)
	v := cycles.Of(s)
	l.MissesRate, l.UnlikeHalves = v.MissesRate(s.Window), len(s.Faults) == 0 && v.UnlikeHalves(s.Window)
}

// checkLinks reports only the first overrun, because a large run can have thousands with the same cause.
func checkLinks(overruns []netsim.Overrun) []string {
	if len(overruns) == 0 {
		return nil
	}
	o := overruns[0]
	return []string{fmt.Sprintf("%s carried %d bytes, but its rate allows %d", o.Link, o.Bytes, o.Limit)}
}

// Failure returns the first failed self-check of a result, or "".
func Failure(r *result.Result) string {
	for _, reason := range r.Validity.Reasons {
		if strings.HasPrefix(reason, selfCheckFailurePrefix) {
			return reason
		}
	}
	return ""
}
