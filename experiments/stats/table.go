// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/workloads"
)

// Section is a table with a title.
type Section struct {
	Title  string
	Header []string
	Rows   [][]string
}

// column is one column of a table of groups.
type column struct {
	name string
	text func(*Group) string
}

func tabulate(groups []*Group, columns []column) (header []string, rows [][]string) {
	for _, c := range columns {
		header = append(header, c.name)
	}
	for _, g := range groups {
		row := make([]string, len(columns))
		for i, c := range columns {
			row[i] = c.text(g)
		}
		rows = append(rows, row)
	}
	return header, rows
}

// Table returns one row per group: its coordinates, the number of runs, the medians of the standard metrics, and the
// medians of the metrics that are named in the parameter "columns". It panics on an unknown metric; CheckMetrics
// rejects unknown metrics beforehand.
func Table(groups []*Group, columns ...string) (header []string, rows [][]string) {
	return tabulate(groups, append(coordinateColumns(groups), metricColumns(groups, columns, nil)...))
}

// maxRows is the maximum number of groups that Sections puts into one table without splitting it.
const maxRows = 40

// Sections is like Table, but formatted for reading. Goodput replaces the throughput of marketplace workloads. A long
// table is split by run, workload and topology, and coordinates that are equal in all rows of a part are moved to that
// part's title.
func Sections(groups []*Group, columns ...string) []Section {
	if len(groups) <= maxRows {
		var s Section
		s.Header, s.Rows = tabulate(groups, append(coordinateColumns(groups), metricColumns(groups, columns, redundantMetrics(groups, false))...))
		return []Section{s}
	}
	var out []Section
	for _, part := range splitByWorkload(groups) {
		title, varying := titleAndColumns(part)
		s := Section{Title: title}
		s.Header, s.Rows = tabulate(part, append(varying, metricColumns(part, columns, redundantMetrics(part, true))...))
		out = append(out, s)
	}
	return out
}

// splitByWorkload divides groups by run, workload and topology. Within a part, the rows of a variant follow each other.
func splitByWorkload(groups []*Group) [][]*Group {
	parts := groupBy(groups, func(g *Group) string { return g.Run + "\x00" + workloadTitle(g) })
	for i, part := range parts {
		parts[i] = slices.Concat(groupBy(part, func(g *Group) string { return g.protocol() + "\x00" + g.Value(suite.Variant) })...)
	}
	return parts
}

// workloadTitle names the workload and the topology of a group.
func workloadTitle(g *Group) string { return g.Scenario.Workload.App + " on " + g.usedTopology() }

// coordinateColumns returns the columns that distinguish the groups, followed by a column with the number of runs.
func coordinateColumns(groups []*Group) []column {
	paths := []string{"protocol", "n", "f"}
	if slices.ContainsFunc(groups, func(g *Group) bool { return g.Scenario.Edge() }) {
		paths = slices.Insert(paths, 1, scenario.EdgeKey)
	}
	if slices.ContainsFunc(groups, func(g *Group) bool { return g.Run != "" }) {
		paths = append([]string{"run"}, paths...)
	}
	for _, g := range groups {
		for _, a := range g.Axes {
			if !slices.Contains(paths, a.Path) {
				paths = append(paths, a.Path)
			}
		}
	}
	var out []column
	for _, path := range paths {
		out = append(out, column{display.AxisName(path), func(g *Group) string { return g.Value(path) }})
	}
	return append(out, column{"runs", func(g *Group) string { return strconv.Itoa(len(g.Records)) }})
}

// titleAndColumns returns a title with the coordinates that all groups share, and a column for each coordinate that
// varies. The groups must have the same run and workloadTitle.
func titleAndColumns(groups []*Group) (title string, varying []column) {
	title = workloadTitle(groups[0])
	if run := groups[0].Run; run != "" {
		title = run + ": " + title
	}
	variants := !slices.ContainsFunc(groups, func(g *Group) bool { return !strings.HasPrefix(g.Value(suite.Variant), g.protocol()) })
	for _, c := range coordinateColumns(groups) {
		first := c.text(groups[0])
		switch {
		case c.name == "protocol" && variants: // the variant names the protocol
		case c.name == suite.Variant && variants:
			varying = slices.Insert(varying, 0, c)
		case slices.ContainsFunc(groups, func(g *Group) bool { return c.text(g) != first }):
			varying = append(varying, c)
		case c.name == "runs":
			title += ", " + countWithNoun(len(groups[0].Records), "run") + " per row"
		case first != "" && !slices.Contains([]string{"run", "app", "topology"}, c.name):
			title += ", " + c.name + " = " + first
		}
	}
	return title, varying
}

// redundantMetrics returns the standard metrics that Sections omits.
func redundantMetrics(groups []*Group, long bool) []string {
	var omit []string
	if slices.ContainsFunc(groups, (*Group).isMeasuredByGoodput) {
		omit = append(omit, "throughput")
	}
	if long && !slices.ContainsFunc(groups, func(g *Group) bool { return g.Scenario.Workload.Kind != workloads.Closed }) {
		omit = append(omit, "offered") // in a closed loop it equals the throughput
	}
	return omit
}

// metricColumns returns the columns of a table that follow the coordinates: the applicable standard metrics, the
// additional metrics in the parameter "further", and the notes. The parameter "omit" lists standard metrics to leave
// out.
func metricColumns(groups []*Group, further, omit []string) []column {
	var out []column
	add := func(metric, name string, text func(*Group) string) {
		if m := mustMetric(metric); text == nil {
			text = func(g *Group) string { return g.Cell(m) }
		}
		if !slices.Contains(omit, metric) {
			out = append(out, column{name, text})
		}
	}
	add("offered", "offered ops/s", nil)
	add("throughput", "throughput ops/s", nil)
	if slices.ContainsFunc(groups, (*Group).isMeasuredByGoodput) {
		add("goodput", "goodput ops/s", nil)
		add("rejected_share", "rejected", func(g *Group) string { return formatPercent(medianOf("rejected_share", g)) })
	}
	switch outcomes := groupBy(filter(groups, func(g *Group) bool { return g.OutcomeName() != "" }), (*Group).OutcomeName); {
	case len(outcomes) == 1:
		add("outcome", outcomes[0][0].OutcomeName()+"/s", nil)
	case len(outcomes) > 1:
		add("outcome", "outcome/s", func(g *Group) string { return strings.TrimSpace(g.Cell(mustMetric("outcome")) + " " + g.OutcomeName()) })
	}
	add("latency_p50", "p50 ms", nil)
	add("latency_p99", "p99 ms", nil)
	add("msgs_per_req", "msgs/op", nil)
	add("view_changes", "view changes", nil)
	if slices.ContainsFunc(groups, func(g *Group) bool { return g.Shares() != nil }) {
		add("backup_share", "served by", (*Group).instanceSharesText)
	}
	if slices.ContainsFunc(groups, func(g *Group) bool { return g.Records[0].Result.ChannelLimit() > 0 }) {
		add("limit_share", "of channel limit", func(g *Group) string { return formatPercent(medianOf("limit_share", g)) })
	}
	for _, name := range further {
		m := mustMetric(name)
		out = append(out, column{strings.ToLower(m.Label) + " " + m.Unit, func(g *Group) string { return g.Cell(m) }})
	}
	return append(out, column{"notes", (*Group).Notes})
}

// Cell formats the median of a metric for a table cell. If some runs lack the metric, the text also gives the number of
// runs that measured it.
func (g *Group) Cell(m Metric) string {
	values := g.Values(m)
	s := Summarise(values)
	if s.N == MinRuns-1 { // the range of five runs covers the median with a probability of 94 %
		s.Lo, s.Hi, s.HasCI = slices.Min(values), slices.Max(values), true
	}
	text := Cell(g.WithRunInterval(m, s))
	if s.N > 0 && s.N < len(g.Records) {
		text += fmt.Sprintf(" (%d of %d runs)", s.N, len(g.Records))
	}
	return text
}

// Cell formats a median for a table cell, with its confidence interval if it has one.
func Cell(s Summary) string {
	if s.N == 0 {
		return "-"
	}
	text := Number(s.Median)
	if s.HasCI && s.Lo != s.Hi {
		text += fmt.Sprintf(" [%s, %s]", Number(s.Lo), Number(s.Hi))
	}
	return text
}

// Number formats a value with three or four significant digits. It never rounds a nonzero value to 0.
func Number(v float64) string {
	a := math.Abs(v)
	switch {
	case math.IsNaN(v):
		return "-"
	case v == 0:
		return "0"
	case a >= 1000:
		return fmt.Sprintf("%.0f", v)
	case a >= 100:
		return fmt.Sprintf("%.1f", v)
	case a >= 1:
		return fmt.Sprintf("%.2f", v)
	case a >= 0.001:
		return fmt.Sprintf("%.4f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
