// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// staleWarning returns the warning for n results that were not recorded by the current binary. The warning describes
// the results as stale only if the code that they depend on is known to have changed. Such a change cannot be detected
// for results of a different program, such as a user's build with a custom protocol.
func (x *openedSuite) staleWarning(records []*store.Record, n int) string {
	changed := func(r *store.Record) bool {
		m := r.Manifest
		otherName := len(m.Command) > 0 && filepath.Base(m.Command[0]) != filepath.Base(os.Args[0])
		return !x.env.Current(m) && (m.Revision.Commit != "" || !otherName)
	}
	if x.expandErr != nil || !slices.ContainsFunc(records, changed) {
		return fmt.Sprintf("%d of %d results were recorded by another binary.", n, len(records))
	}
	return fmt.Sprintf("%d of %d results are stale: code that they depend on has changed since "+
		"(sweep --rerun stale renews them).", n, len(records))
}

// knownCells returns the cells of the suite. If this program cannot expand the suite, it returns the cells of the
// records.
func (x *openedSuite) knownCells(records []*store.Record) []*suite.Cell {
	if x.expandErr == nil {
		return x.cells
	}
	var cells []*suite.Cell
	for _, r := range records {
		m := r.Manifest
		if s, err := scenario.Parse(r.Dir, m.Scenario, scenario.AsRecorded); err == nil {
			cells = append(cells, &suite.Cell{ID: m.Cell, Run: m.Run, Axes: m.Axes, Scenario: s})
		}
	}
	return cells
}
