// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
)

// CellReport is the result of one cell.
type CellReport struct {
	ID     string       `json:"cell"`
	Label  string       `json:"what"`
	State  result.State `json:"state"`
	Reason string       `json:"reason,omitempty"`
	Code   int          `json:"exit_code"`
	// Ran is false if the cell was already recorded; for a search, it is true if at least one probe ran.
	Ran bool `json:"ran"`
	// Probe is the id of the probe that determined a search's state.
	Probe string `json:"probe,omitempty"`
	// Reproduce is the command line that reproduces a violation.
	Reproduce string `json:"reproduce,omitempty"`
	// Stopped is set if the cell, or a probe of the search, exceeded Config.CellLimit.
	Stopped bool `json:"stopped,omitempty"`

	onlyUnsteady bool
}

// Report is the result of a sweep.
type Report struct {
	Cells []CellReport
	// Total is how many cells the shard has.
	Total       int
	Interrupted bool
	// Records holds all recorded cells of the store, in index order. Groups covers only the cells of this suite.
	Records  []*store.Record
	Groups   []*stats.Group
	Columns  []string // columns of the suite
	Claims   []stats.ClaimVerdict
	Breaches []stats.Breach
	// The field Compared pairs the suite's published numbers with the measured numbers.
	Compared []stats.Beside
	// Cards are the scorecards that compare the suite's protocols. There is one card for each set of conditions.
	Cards []stats.Card
	// The field Simulated holds the simulated twins of cells that ran on real processes; the caller of Sweep may set it.
	Simulated []*stats.Group
	// Scores is a copy of Cards[0].Scores, and SameConditions is a copy of Cards[0].SameLoads.
	Scores         []stats.Score
	SameConditions bool
	// FaultNote warns that the suite's protocols have different fault models; "" if they do not.
	FaultNote string
	// Halted is set if FailFast ended the sweep before all cells had run.
	Halted bool
	// Removed is the number of unfinished cells that dead processes had left behind, and that the sweep removed.
	Removed int

	// omittedNote is a note on the suite's records that are excluded from Groups.
	omittedNote string
}

// NoProgress reports whether a cell failed for lack of progress, as opposed to a failed claim or threshold.
func (r *Report) NoProgress() bool {
	return slices.ContainsFunc(r.Cells, func(c CellReport) bool { return c.Code == exit.Liveness && c.State != result.OK })
}

// ExitCode combines the codes of the recorded cells, the claims and the thresholds (exit.OfSweep). It is 130 if the
// sweep was interrupted before it was complete.
func (r *Report) ExitCode() int {
	var codes []int
	for _, c := range r.Cells {
		codes = append(codes, c.Code)
	}
	for _, c := range r.Claims {
		if c.Verdict == stats.Fails {
			codes = append(codes, exit.Liveness)
		}
	}
	if len(r.Breaches) > 0 {
		codes = append(codes, exit.Liveness)
	}
	code := exit.OfSweep(codes, r.NoProgress())
	if r.Interrupted && code != exit.Safety {
		return exit.Interrupted
	}
	if len(r.Cells) < r.Total && (code == exit.OK || code == exit.Incomplete) {
		return exit.Incomplete
	}
	return code
}
