// SPDX-License-Identifier: Apache-2.0

package papertable

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

const resultsNote = "Medians over the runs. Brackets hold the 95 % confidence interval for six or more runs, " +
	"and the range for five."

// OfResults returns the tables that a sweep prints, omitting those without rows. The simulated groups are the
// counterparts of groups that ran on real processes, and may be nil.
func OfResults(c *scenario.Catalog, s *suite.Suite, groups, simulated []*stats.Group) ([]File, error) {
	compared, err := stats.Compared(s, groups)
	if err != nil {
		return nil, err
	}
	numbers, err := numericResults(groups, s.Columns)
	if err != nil {
		return nil, err
	}
	var published stats.Section
	published.Header, published.Rows = stats.ComparedTable(compared)
	overview, _ := stats.Overview(c, s, groups)
	cards := stats.SuiteScorecards(c, s, groups)
	sideBySide, sideBySideNote := stats.SideBySide(groups, simulated)
	note := strings.Join(append([]string{resultsNote}, stats.Footnotes(groups)...), " ")
	var out []File
	for _, f := range []struct {
		name   string
		tables []table
	}{
		{"results", textTables("Results", note, stats.Sections(groups, s.Columns...)...)},
		{"summary", textTables("Summary", "", overview)},
		{"scorecards", textTables("Scorecard", stats.ScoreNote(cards), stats.ScoreSections(cards)...)},
		{"published", textTables("Published numbers", "", published)},
		{"simulated-and-real", textTables("Simulated and real", sideBySideNote, sideBySide...)},
	} {
		if f.tables == nil {
			continue
		}
		file := File{Name: f.name, LaTeX: encodeLaTeX(f.name, "", f.tables)}
		if f.name == "results" { // a spreadsheet needs unrounded numbers and separate bounds
			f.tables = []table{numbers}
		}
		if file.CSV, err = encodeCSV(f.tables); err != nil {
			return nil, err
		}
		out = append(out, file)
	}
	return out, nil
}

// standardMetrics lists the metrics of stats.Table.
var standardMetrics = []string{
	"offered", "throughput", "goodput", "rejected_share", "outcome", "latency_p50", "latency_p99", "msgs_per_req",
	"view_changes", "backup_share", "limit_share",
}

// numericResults returns one row per group, with the standard and the further metrics that some run measured.
func numericResults(groups []*stats.Group, further []string) (table, error) {
	header, rows := stats.Table(groups)
	coordinates := slices.Index(header, "runs") + 1
	t := table{header: append(header[:coordinates:coordinates], "notes")}
	for i, g := range groups {
		t.rows = append(t.rows, append(textCells(rows[i][:coordinates]), cell{text: g.Notes()}))
	}
	for _, name := range mergeInOrder(slices.Clone(further), standardMetrics) {
		m, err := stats.FindMetric(name)
		if err != nil {
			return table{}, err
		}
		if !slices.ContainsFunc(groups, func(g *stats.Group) bool { return len(g.Values(m)) > 0 }) {
			continue
		}
		t.header = append(t.header, m.Axis())
		for i, g := range groups {
			t.rows[i] = append(t.rows[i], cell{number: summarise(g.Values(m))})
		}
	}
	return t, nil
}

// summarise returns the median with the interval that stats.Group.Cell prints, or nil without values.
func summarise(values []float64) *number {
	s := stats.Summarise(values)
	switch s.N {
	case 0:
		return nil
	case stats.MinRuns - 1:
		return &number{value: s.Median, low: slices.Min(values), high: slices.Max(values), hasInterval: true}
	}
	return &number{value: s.Median, low: s.Lo, high: s.Hi, hasInterval: s.HasCI}
}
