// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// Counterparts returns the results of [Statuses] and [Positions] for records of another model version. This program
// cannot compute the ids of such records, so the function matches the records to cells by their scenario. If that
// fails, for example because derived timeouts differ between the models, it matches the records by their position in
// the suite.
//
// The parameter ids, if not nil, holds the cell ids of the recorded suite. A record with any other cell id then cannot
// match one of the given cells, but only a trial run of a capacity search.
func Counterparts(
	cells []*suite.Cell, st *store.Store, env *store.Environment, catalog *scenario.Catalog, records []*store.Record, ids []string,
) ([]store.CellStatus, map[string][]scenario.Position, error) {
	listed, ordinary := map[string]bool{}, map[*suite.Cell]bool{}
	for _, id := range ids {
		listed[id] = true
	}
	for _, c := range cells {
		ordinary[c] = true
	}
	candidates := indexCandidates(records, catalog)
	positions := map[string][]scenario.Position{}
	var members []recordedCell
	find := func(c *suite.Cell) (store.CellStatus, error) {
		found := slices.Clone(candidates[c.ID])
		for _, p := range c.Positions() {
			found = append(found, candidates[positionKey(p, c.Scenario.Seed, c.Scenario.Window.Measure)]...)
		}
		for _, m := range found {
			if ids == nil || listed[m.Cell] || !ordinary[c] {
				status, err := st.StatusIn(m.Cell, m.ConfigHash, env)
				if status.Record != nil {
					members = append(members, recordedCell{status.Record, c})
				}
				return status, err
			}
		}
		return store.CellStatus{ID: c.ID, Status: store.Missing}, nil
	}
	list := make([]store.CellStatus, 0, len(cells))
	for i := range cells {
		one, err := statuses(cells[i:i+1], find)
		if err != nil {
			return nil, nil, err
		}
		addPositions(positions, members)
		list, members = append(list, one...), nil
	}
	return list, positions, nil
}

// indexCandidates indexes the records' manifests under two kinds of key: each position in the suite (see positionKey),
// and the cell id that this program computes for the recorded scenario. Each list has the newest record first.
func indexCandidates(records []*store.Record, catalog *scenario.Catalog) map[string][]*store.Manifest {
	records = slices.Clone(records)
	slices.SortStableFunc(records, func(a, b *store.Record) int { return strings.Compare(b.Manifest.StartUTC, a.Manifest.StartUTC) })
	index := map[string][]*store.Manifest{}
	for _, r := range records {
		m := r.Manifest
		s, err := scenario.Parse(r.Dir, m.Scenario, scenario.AsRecorded)
		if err != nil {
			continue // this program cannot parse the scenario, so none of its cells can match
		}
		for _, p := range append([]scenario.Position{{Run: m.Run, Axes: m.Axes}}, m.Shared...) {
			key := positionKey(p, m.Seed, s.Window.Measure)
			index[key] = append(index[key], m)
		}
		if s.Resolve(catalog) == nil {
			id := s.ID()
			index[id] = append(index[id], m)
		}
	}
	return index
}

// positionKey returns a map key for a position in a suite and a seed. The key includes the window length, which usually
// distinguishes the profiles of the suite.
func positionKey(p scenario.Position, seed int64, window strict.Duration) string {
	axes := slices.DeleteFunc(slices.Clone(p.Axes), func(a scenario.Axis) bool { return a.Path == "seed" })
	return fmt.Sprintf("%q %q %d %d", p.Run, axes, seed, window)
}
