// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/netsim/profile"
)

// Doubts returns the reasons to distrust a calibration. It reports the largest mismatch between simulation and
// measurement, if that mismatch exceeds the tolerance. It also reports CPU times that varied too much.
func Doubts(boards []Board, compared []Comparison) (reasons []string) {
	if missed := mismatchedProbes(compared); len(missed) > 0 {
		worst := slices.MaxFunc(missed, func(a, b Comparison) int {
			return cmp.Compare(math.Abs(a.relativeError()), math.Abs(b.relativeError()))
		})
		reasons = append(reasons, worst.describeError())
	}
	if slices.ContainsFunc(boards, func(b Board) bool { return b.noisy }) {
		reasons = append(reasons, fmt.Sprintf("CPU times varied by more than %d %%", profile.MaxSpreadPermille/10))
	}
	return reasons
}

func mismatchedProbes(compared []Comparison) (missed []Comparison) {
	for _, c := range compared {
		negligible := c.Unit == "ms" && math.Abs(c.Simulated-c.Measured) < delayToleranceMS
		if !negligible && math.Abs(c.relativeError()) > relativeTolerance {
			missed = append(missed, c)
		}
	}
	return missed
}

func (c Comparison) relativeError() float64 { return c.Simulated/c.Measured - 1 }

func (c Comparison) describeError() string {
	return fmt.Sprintf("the simulator is off by %+.0f %% for %q", 100*c.relativeError(), c.Probe)
}
