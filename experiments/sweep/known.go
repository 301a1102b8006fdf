// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
)

// applyKnownUnsteady adjusts the exit code of a cell that the suite lists under known_unsteady. Such a cell passes if
// it is unsteady, and fails if it has become steady. Its state is unchanged, and so is its place in tables and figures.
func (s *sweeper) applyKnownUnsteady(c *suite.Cell, r CellReport) CellReport {
	i := slices.IndexFunc(s.Suite.KnownUnsteady, func(k suite.KnownUnsteady) bool { return k.Where.Selects(c) })
	switch {
	case i < 0:
	case r.State == result.OK:
		r.Code, r.Reason = exit.Liveness, "the cell has become steady; remove it from the suite's known_unsteady"
	case r.onlyUnsteady:
		r.Code, r.Reason = exit.OK, r.Reason+" (known: "+s.Suite.KnownUnsteady[i].Reason+")"
	}
	return r
}

// isOnlyUnsteady reports whether a run's only problem is that its adaptive window reached no steady state.
func isOnlyUnsteady(r *result.Result) bool {
	if r == nil || !r.Steady.Undecided {
		return false
	}
	steady := *r
	steady.Steady.Undecided = false
	return steady.ExitCode() == exit.OK
}
