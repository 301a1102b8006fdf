// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Statuses returns the status of each cell, in the same order. A search counts as recorded when all its probes are
// recorded. A search's Record is nil, unless a probe was stopped at the CPU limit.
func Statuses(cells []*suite.Cell, st *store.Store, env *store.Environment) ([]store.CellStatus, error) {
	return statuses(cells, lookupByID(st, env))
}

// statusLookup finds the record of a cell or probe.
type statusLookup func(*suite.Cell) (store.CellStatus, error)

func lookupByID(st *store.Store, env *store.Environment) statusLookup {
	return func(c *suite.Cell) (store.CellStatus, error) { return st.StatusIn(c.ID, c.Scenario.Hash(), env) }
}

func statuses(cells []*suite.Cell, find statusLookup) ([]store.CellStatus, error) {
	out := make([]store.CellStatus, 0, len(cells))
	for _, c := range cells {
		if c.Auto == nil {
			cs, err := find(c)
			if err != nil {
				return nil, err
			}
			out = append(out, cs)
			continue
		}
		cs := store.CellStatus{ID: c.ID, Status: store.Status(result.OK)}
		missing := errors.New("missing")
		found, text, err := search(c, func(probe *suite.Cell) (*store.Record, error) {
			ps, err := find(probe)
			if err != nil {
				return nil, err
			}
			if ps.Record == nil {
				cs.Status, cs.Reason = ps.Status, "the next probe has "+describeProbeLoad(c, probe)
				return nil, missing
			}
			if ps.Record.Stopped() {
				cs.Record = ps.Record
			} else if ps.Status != store.Status(result.OK) && !failedFromOverload(ps.Record) {
				cs.Status, cs.Reason = ps.Status, ps.Reason
			}
			cs.Stale = cs.Stale || ps.Stale
			return ps.Record, nil
		})
		if err != nil && !errors.Is(err, missing) {
			return nil, err
		}
		if err == nil && cs.Status == store.Status(result.OK) {
			if cs.Reason = text; cs.Record.Stopped() {
				cs.Status = store.Status(found)
			}
		}
		out = append(out, cs)
	}
	return out, nil
}

// Members returns the ids of the store's records that belong to the given cells: each cell's own id or, for a search,
// the ids of its probes. Any other record belongs to another profile or version of the suite.
func Members(cells []*suite.Cell, st *store.Store) (map[string]bool, error) {
	positions, err := Positions(cells, st)
	if err != nil {
		return nil, err
	}
	ids := make(map[string]bool, len(positions))
	for id := range positions {
		ids[id] = true
	}
	return ids, nil
}

// Positions maps the id of each cell that [Members] selects to its positions in the suite. It omits an interrupted
// search if another seed completed the same search, because the interrupted search would lower the median of the peaks.
func Positions(cells []*suite.Cell, st *store.Store) (map[string][]scenario.Position, error) {
	ids := make(map[string][]scenario.Position, len(cells))
	missing := errors.New("missing")
	complete, interrupted := map[string]bool{}, map[*suite.Cell][]recordedCell{}
	for _, c := range cells {
		if c.Auto == nil {
			ids[c.ID] = append(ids[c.ID], c.Positions()...)
			continue
		}
		var probes []recordedCell
		_, _, err := search(c, func(probe *suite.Cell) (*store.Record, error) {
			r, err := st.Status(probe.ID, probe.Scenario.Hash(), store.Revision{})
			if err != nil {
				return nil, err
			}
			if r.Record == nil {
				return nil, missing
			}
			probes = append(probes, recordedCell{r.Record, probe})
			return r.Record, nil
		})
		if errors.Is(err, missing) {
			interrupted[c] = probes
			continue
		} else if err != nil {
			return nil, err
		}
		complete[seriesKey(c)] = true
		addPositions(ids, probes)
	}
	for _, c := range cells {
		addPositions(ids, slices.DeleteFunc(interrupted[c], func(m recordedCell) bool {
			return complete[seriesKey(c)] && m.record.State() != result.Violated
		}))
	}
	return ids, nil
}

// seriesKey returns a key that is equal for cells that differ only in their seed.
func seriesKey(c *suite.Cell) string {
	isSeed := func(a scenario.Axis) bool { return a.Path == "seed" }
	return fmt.Sprint(c.Run, slices.DeleteFunc(slices.Clone(c.Axes), isSeed))
}

// recordedCell is a cell or probe with its record.
type recordedCell struct {
	record *store.Record
	cell   *suite.Cell
}

// addPositions adds the suite positions of one cell, or of the probes of one search. It omits the measurements of a
// search that was stopped at the CPU limit, because the best of these measurements would be mistaken for the peak.
func addPositions(positions map[string][]scenario.Position, members []recordedCell) {
	for _, m := range members {
		if members[len(members)-1].record.Stopped() && !m.record.Stopped() && m.record.State() != result.Violated {
			continue
		}
		id := m.record.Manifest.Cell
		positions[id] = append(positions[id], m.cell.Positions()...)
	}
}

// Counts returns how many cells have each status, in a fixed order.
func Counts(list []store.CellStatus) string {
	counts := map[string]int{}
	for _, c := range list {
		counts[string(c.Status)]++
	}
	names := make([]string, 0, len(counts))
	for n := range counts {
		names = append(names, n)
	}
	sort.Strings(names)
	parts := make([]string, len(names))
	for i, n := range names {
		parts[i] = fmt.Sprintf("%d %s", counts[n], n)
	}
	return strings.Join(parts, ", ")
}
