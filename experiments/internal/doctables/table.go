// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// marker is the YAML comment in a page that describes a generated table. The field Where selects the suite cells that
// the table uses. A row can override keys of that selection, and a column can override the keys of both the table and
// the row.
type marker struct {
	Suite   string      `key:"suite" doc:"embedded suite, or a suite file in docs/results/suites"`
	Profile string      `key:"profile" doc:"profile of the suite"`
	Set     []string    `key:"set" doc:"changes to the suite, as for edgebft sweep --set"`
	Model   int         `key:"model" doc:"older model version that the values are from; remove it to regenerate them"`
	Where   suite.Match `key:"where" doc:"cells of the table"`
	By      []string    `key:"by" doc:"axes or fields; each combination of their values is a row"`
	Rows    []row       `key:"rows" doc:"explicit rows, instead of by"`
	Title   string      `key:"title" doc:"header of the first column; protocol if left out"`
	NoSizes bool        `key:"no_sizes" doc:"omit the columns n and f, for a table that is not about the replicas"`
	Columns []column    `key:"columns"`
}

type row struct {
	Title string      `key:"title"`
	Where suite.Match `key:"where"`
}

type column struct {
	Title    string      `key:"title" doc:"header; with by, the text after each value"`
	Metric   string      `key:"metric" doc:"see edgebft list metrics; without it or claims, the text is handwritten"`
	Where    suite.Match `key:"where"`
	By       string      `key:"by" doc:"axis or field; each of its values is a column"`
	Load     string      `key:"load" doc:"one of several loads: peak, a number of clients or a rate"`
	To       suite.Match `key:"to" doc:"divide by the value of the cells that have these coordinates instead"`
	Max      bool        `key:"max" doc:"the highest value of several configurations"`
	Range    bool        `key:"range" doc:"also the range over the seeds; with claims, also the highest ratio"`
	Percent  bool        `key:"percent" doc:"multiply by 100"`
	Decimals *int        `key:"decimals" doc:"three significant digits if left out"`

	Claims  []string `key:"claims" doc:"instead of metric: the lowest ratio that these claims of the suite check"`
	Inverse bool     `key:"inverse" doc:"with claims: print the reciprocal"`
	checks  []suite.Check
}

// hasLoad reports whether the column's key "load" matches the scenario's number of clients or request rate. The values
// "" and "peak" match every scenario.
func (c *column) hasLoad(s *scenario.Scenario) bool {
	return slices.Contains([]string{"", "peak", suite.Field("clients", s), s.Workload.Rate.String()}, c.Load)
}

// table is a marked table of a page.
type table struct {
	marker
	pagePath    string
	line        int
	start, end  int        // byte offsets of the table in the page
	printedRows [][]string // header and rows as the page has them

	suite  *suite.Suite
	cells  []*suite.Cell
	header []string
	rows   [][]*entry
}

// entry is the value in one row and column of a table. If the value is computed from suite cells, entry.text is empty
// until those cells are measured.
type entry struct {
	text   string
	column *column
	where  suite.Match
	cells  []*suite.Cell
}

// mergeMatches returns a selection in which later keys override earlier ones.
func mergeMatches(matches ...suite.Match) suite.Match {
	out := suite.Match{}
	for _, m := range matches {
		maps.Copy(out, m)
	}
	return out
}

func (t *table) selectedCells(m suite.Match) []*suite.Cell {
	return slices.DeleteFunc(slices.Clone(t.cells), func(c *suite.Cell) bool { return !m.Selects(c) })
}

// allUseEdge reports whether all selected cells enable the option "edge". The title of such a row or column gets the
// suffix "(edge)".
func (t *table) allUseEdge(m suite.Match) bool {
	cells := t.selectedCells(m)
	return len(cells) > 0 && !slices.ContainsFunc(cells, func(c *suite.Cell) bool { return !c.Scenario.Edge() })
}

// splitIntoRows returns one row for each combination of values that the given keys have among the selected cells. The
// rows are in the order of the suite.
func (t *table) splitIntoRows(where suite.Match, keys ...string) []row {
	if len(keys) == 0 {
		return []row{{}}
	}
	key := keys[0]
	var values []string
	for _, c := range t.cells {
		for _, p := range c.Positions() {
			g := stats.Group{Run: p.Run, Axes: p.Axes, Scenario: c.Scenario}
			if v := g.Value(key); v != "" && where.Matches(p.Run, p.Axes, c.Scenario) && !slices.Contains(values, v) {
				values = append(values, v)
			}
		}
	}
	var rows []row
	for _, v := range values {
		title, one := display.Title(v), suite.Match{key: v}
		switch key {
		case "n", "f":
			title = key + " = " + v
		case scenario.EdgeKey: // see allUseEdge
			title = ""
		}
		for _, r := range t.splitIntoRows(mergeMatches(where, one), keys[1:]...) {
			rows = append(rows, row{strings.Trim(title+", "+r.Title, ", "), mergeMatches(one, r.Where)})
		}
	}
	return rows
}

// layOut determines the header, the rows, and the suite cells that each entry needs. It does not run any cell.
func (t *table) layOut() (err error) {
	if t.suite, err = suite.Load(t.Suite, t.Profile); err != nil {
		return err
	}
	if len(t.Set) > 0 {
		if t.suite, err = t.suite.With(t.Set); err != nil {
			return err
		}
	}
	if t.cells, err = t.suite.Expand(run.Catalog()); err != nil {
		return err
	}
	if (len(t.By) == 0) == (len(t.Rows) == 0) {
		return errors.New("a table needs either by or rows")
	}
	rows := t.Rows
	if len(rows) == 0 {
		rows = t.splitIntoRows(t.Where, t.By...)
	}
	if len(rows) == 0 {
		return fmt.Errorf("no cell matches %v and has %v", t.Where, t.By)
	}
	columns, err := t.expandColumns()
	if err != nil {
		return err
	}
	sizes := []string{"n", "f"}
	if t.NoSizes {
		sizes = nil
	}
	// If the columns are split by n or f, their headers already show that value, so the separate column for n or f is
	// omitted.
	sizes = slices.DeleteFunc(sizes, func(key string) bool { return len(columns) > 0 && columns[0].By == key })
	t.header = append([]string{cmp.Or(t.Title, "protocol")}, sizes...)
	for _, c := range columns {
		t.header = append(t.header, c.Title)
	}
	for _, r := range rows {
		r.Title = display.WithEdge(r.Title, t.allUseEdge(mergeMatches(t.Where, r.Where)))
		if err := t.addRow(r, sizes, columns); err != nil {
			return err
		}
	}
	return nil
}

// isUnrepeatable reports whether a cell's result depends on the machine, or on a tuning search for the protocol's
// options.
func (t *table) isUnrepeatable(c *suite.Cell) bool {
	listed := func(s suite.Setting) bool { return s.Where.Selects(c) }
	return c.Scenario.Mode != scenario.Sim || t.suite.Tune != nil && !slices.ContainsFunc(t.suite.Tune.Settings, listed)
}

// expandColumns returns the table's columns. A column whose field By names a key is replaced by one column for each
// value of that key.
func (t *table) expandColumns() (columns []column, err error) {
	for _, c := range t.Columns {
		if c.checks, err = c.findChecks(t.suite); err != nil {
			return nil, err
		}
		if _, err := stats.FindMetric(c.Metric); err != nil && c.Metric != "" && c.Metric != stats.PeakThroughput {
			return nil, err
		}
		where := mergeMatches(t.Where, c.Where)
		parts := t.splitIntoRows(where, strings.Fields(c.By)...)
		if len(parts) == 0 || len(t.selectedCells(where)) == 0 || len(t.selectedCells(mergeMatches(where, c.To))) == 0 {
			return nil, fmt.Errorf("the column %q selects no cell", cmp.Or(c.Title, c.By))
		}
		for _, part := range parts {
			one := c
			one.Title, one.Where = strings.Trim(part.Title+", "+c.Title, ", "), mergeMatches(c.Where, part.Where)
			one.Title = display.WithEdge(one.Title, t.allUseEdge(mergeMatches(t.Where, one.Where)) && !t.allUseEdge(t.Where))
			columns = append(columns, one)
		}
	}
	return columns, nil
}

func (t *table) addRow(r row, sizes []string, columns []column) error {
	var entries []*entry
	var cells []*suite.Cell
	for _, c := range columns {
		if c.Metric == "" && len(c.Claims) == 0 {
			entries = append(entries, &entry{text: t.printedAt(r.Title, c.Title)})
			continue
		}
		e := &entry{column: &c, where: mergeMatches(t.Where, r.Where, c.Where)}
		subjects, bases := t.entryCells(e)
		for _, x := range slices.Concat(subjects, bases) {
			if !slices.Contains(e.cells, x) {
				e.cells = append(e.cells, x)
			}
		}
		if slices.ContainsFunc(e.cells, t.isUnrepeatable) {
			return errors.New("a table needs a simulated suite, with any tuned options listed in tune.settings")
		}
		entries, cells = append(entries, e), append(cells, subjects...)
		if len(e.cells) == 0 {
			e.text = "-"
		}
	}
	if len(cells) == 0 {
		return fmt.Errorf("the row %q selects no cell", r.Title)
	}
	first := []*entry{{text: r.Title}}
	for _, key := range sizes {
		var values []string
		for _, c := range cells {
			if v := suite.Field(key, c.Scenario); !slices.Contains(values, v) {
				values = append(values, v)
			}
		}
		first = append(first, &entry{text: strings.Join(values, ", ")})
	}
	t.rows = append(t.rows, append(first, entries...))
	return nil
}

// entryCells returns the cells that an entry describes, and the baseline cells that they are compared with.
func (t *table) entryCells(e *entry) (subjects, bases []*suite.Cell) {
	c := e.column
	if len(c.Claims) > 0 {
		return t.claimCells(e)
	}
	subjects = slices.DeleteFunc(t.selectedCells(e.where), func(x *suite.Cell) bool {
		return x.Auto == nil && !c.hasLoad(x.Scenario)
	})
	if len(subjects) > 0 && c.To != nil {
		bases = t.selectedCells(mergeMatches(e.where, c.To))
	}
	return subjects, bases
}

// printedAt returns the text that the page has in a row and column, or "".
func (t *table) printedAt(rowTitle, columnTitle string) string {
	i := slices.Index(t.printedRows[0], columnTitle)
	for _, r := range t.printedRows[1:] {
		if r[0] == rowTitle && i >= 0 && i < len(r) {
			return r[i]
		}
	}
	return ""
}
