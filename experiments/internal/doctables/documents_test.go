// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// sampleWorkBudget is the budget for entries that are sampled in addition to the cheapest entry of each table, in the
// units of run.Estimate.
const sampleWorkBudget = 5e6

// TestDocumentsAreCurrent reruns a sample of the cells behind the generated tables. The simulator is deterministic, so
// the pages must have exactly the same values.
func TestDocumentsAreCurrent(t *testing.T) {
	testenv.Long(t)
	t.Chdir("../../..")
	pages, err := filepath.Glob(defaultPages)
	require.NoError(t, err)
	var tables []*table
	for _, path := range pages {
		_, more, err := readPage(path)
		require.NoError(t, err)
		tables = append(tables, more...)
	}
	require.NotEmpty(t, tables)
	for _, message := range staleEntries(t, tables) {
		t.Error(message)
	}
}

// cellSample is a set of cell ids.
type cellSample map[string]bool

// cost returns the estimated extra work of adding a table entry to the sample. Cells that are already in the sample
// cost nothing.
func (s cellSample) cost(e *entry) (sum float64) {
	for _, c := range e.cells {
		work, _ := run.Estimate(c.Scenario)
		if c.Auto != nil {
			work *= sweep.SearchWork
		}
		if !s[c.ID] {
			sum += work
		}
	}
	return sum
}

func (s cellSample) covers(e *entry) bool {
	return !slices.ContainsFunc(e.cells, func(c *suite.Cell) bool { return !s[c.ID] })
}

// drawSample selects the cells to rerun. It takes the cheapest entry of each table. While the budget lasts, it adds the
// cheapest entry for each combination of page and protocol.
func drawSample(tables []*table) cellSample {
	s := cellSample{}
	cheaper := func(a, b *entry) int { return cmp.Compare(s.cost(a), s.cost(b)) }
	byProtocol := map[string][]*entry{}
	for _, t := range tables {
		measured := slices.DeleteFunc(slices.Concat(t.rows...), func(e *entry) bool { return len(e.cells) == 0 })
		s.add(slices.MinFunc(measured, cheaper))
		for _, e := range measured {
			if len(e.column.Claims) > 0 {
				continue // a ratio needs several runs, so sampling one per protocol would take too long
			}
			key := t.pagePath + " " + e.cells[0].Scenario.Protocol
			byProtocol[key] = append(byProtocol[key], e)
		}
	}
	var further []*entry
	for _, key := range slices.Sorted(maps.Keys(byProtocol)) {
		further = append(further, slices.MinFunc(byProtocol[key], cheaper))
	}
	slices.SortStableFunc(further, cheaper)
	budget := sampleWorkBudget
	for _, e := range further {
		if budget -= s.cost(e); budget >= 0 {
			s.add(e)
		}
	}
	return s
}

func (s cellSample) add(e *entry) {
	for _, c := range e.cells {
		s[c.ID] = true
	}
}

// staleEntries compares the layout of all tables, and a sample of their values, with the pages.
func staleEntries(t *testing.T, tables []*table) (messages []string) {
	s, r := drawSample(tables), &recorder{dir: t.TempDir(), log: io.Discard}
	t.Logf("rerunning %d cells for %d tables", len(s), len(tables))
	for _, x := range tables {
		stale := func(format string, args ...any) {
			messages = append(messages, fmt.Sprintf("%s:%d: the table is stale: %s; run make tables TABLES='-rerun stale %s'",
				x.pagePath, x.line, fmt.Sprintf(format, args...), x.pagePath))
		}
		if !slices.Equal(x.header, x.printedRows[0]) || len(x.rows) != len(x.printedRows)-1 {
			stale("its rows or columns differ from the suite's")
			continue
		}
		covered := slices.DeleteFunc(slices.Concat(x.rows...), func(e *entry) bool { return !s.covers(e) })
		require.NoError(t, r.fillEntries(t.Context(), x, covered))
		for _, row := range x.rows {
			for i, e := range row {
				if printed := x.printedAt(row[0].text, x.header[i]); s.covers(e) && e.text != printed {
					stale("%q of %q is %s, but the page has %q", x.header[i], row[0].text, e.text, printed)
				}
			}
		}
	}
	return messages
}
