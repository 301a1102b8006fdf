// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Overview summarises the results of a suite in one table and a list of sentences, the most important first. If the
// suite's first run compares systems, the table shows each system's peak for each set of test conditions in that run.
// A sentence then names each series that is not in the table. Otherwise the table shows the systems that the suite's
// first figure compares at several sizes, or else lists the configurations.
func Overview(c *scenario.Catalog, s *suite.Suite, groups []*Group) (table Section, sentences []string) {
	if groups, _ = WithoutShortWindows(groups); len(groups) == 0 {
		return Section{}, nil
	}
	groups = inSuiteOrder(s, groups)
	cards := allCards(c, s.Tune, "", groups)
	inFirstRun := func(c Card) bool { return c.groups[0].Run == groups[0].Run }
	isOther := func(c Card) bool { return !c.Compares() || !inFirstRun(c) }
	headline := slices.DeleteFunc(slices.Clone(cards), isOther)
	if slices.ContainsFunc(headline, Card.hasUnreachedPeak) {
		headline = atMaxCommonDevices(headline...)
	}
	var others []Card
	for i, card := range cards {
		if !isOther(card) {
			continue
		}
		if card.Compares() && len(headline) > 0 && (card.hasUnreachedPeak() || headline[0].fixedLoadName != "") {
			cards[i] = atMaxCommonDevices(card)[0]
		}
		others = append(others, cards[i])
	}
	switch scaling := scalingCards(s, groups, cards); {
	case len(headline) > 0:
		table, sentences = peakTable(headline), append(outcomeLegend(headline), comparisonSentences(headline, others)...)
	case len(scaling) > 0:
		table, sentences = sizeTable(scaling), sizeSentences(scaling)
	default:
		table = configurationTable(groups, s.Columns)
	}
	for _, card := range cards {
		if card.groups[0].Scenario.Gossip == nil { // the replicas' goodput and latency do not measure gossip
			sentences = append(sentences, card.faultSentences((*Score).label)...)
		}
	}
	if len(headline) > 0 {
		sentences = append(sentences, unrankedSentences(groups, cards, func(c Card, s *Score) bool {
			return inFirstRun(c) || c.hasComparablePeaks() || s.hasFaultRuns() && c.groups[0].Scenario.Gossip == nil
		})...)
	}
	explainUnreachedPeaksOnce(sentences)
	return table, sentences
}

// inSuiteOrder sorts groups by run, workload, topology and system, each in the order of the suite file.
func inSuiteOrder(s *suite.Suite, groups []*Group) []*Group {
	ranks := map[*Group][]int{}
	for _, g := range groups {
		ranks[g] = []int{slices.IndexFunc(s.Runs, func(r suite.Run) bool { return r.Name == g.Run })}
	}
	for _, axis := range []string{"workload.app", "topology", "protocol", suite.Variant} {
		values := s.AxisValues(axis)
		for _, g := range groups {
			ranks[g] = append(ranks[g], slices.Index(values, g.Value(axis)))
		}
	}
	return slices.SortedStableFunc(slices.Values(groups), func(a, b *Group) int { return slices.Compare(ranks[a], ranks[b]) })
}

// label returns the display name of a row. It omits the gateway suffix, because the card's title mentions gateways.
func (s *Score) label() string {
	name, edge := display.CutEdge(s.Of)
	return display.WithEdge(display.Series(strings.TrimSuffix(name, display.GatewaySuffix)), edge)
}

// titleParts returns the display names of the conditions in a card's title.
func (c Card) titleParts() []string {
	return strings.Split(display.Title(strings.Replace(c.Title, " on ", ", ", 1)), ", ")
}

// splitTitles splits the titles of the cards into the conditions that all cards share, and the remaining conditions of
// each card.
func splitTitles(cards []Card) (common string, own []string) {
	shared := slices.DeleteFunc(cards[0].titleParts(), func(part string) bool {
		return slices.ContainsFunc(cards, func(c Card) bool { return !slices.Contains(c.titleParts(), part) })
	})
	for _, c := range cards {
		rest := slices.DeleteFunc(c.titleParts(), func(part string) bool { return slices.Contains(shared, part) })
		own = append(own, cmp.Or(strings.Join(rest, ", "), "base"))
	}
	return strings.Join(shared, ", "), own
}

// text formats a measurement, marked if it is a lower bound.
func (m *measurement) text() string {
	if m.isLowerBound {
		return "≥" + display.Number(m.median)
	}
	return display.Number(m.median)
}

// peakTable has a row for each system and size, and a column for each card.
func peakTable(cards []Card) Section {
	common, own := splitTitles(cards)
	if len(cards) == 1 {
		own[0] = "ops/s"
	}
	t := Section{
		Title:  headlineTitle(cards) + " in ops/s, and lowest median latency",
		Header: slices.Concat([]string{"protocol", "n", "f"}, own, []string{"latency, ms"}),
	}
	if common != "" {
		t.Title += " (" + common + ")"
	}
	type cell struct {
		*Score
		column int
	}
	var cells []cell
	for i, c := range cards {
		for j := range c.Scores {
			cells = append(cells, cell{&c.Scores[j], i})
		}
	}
	served := allServedOfferedLoad(cards)
	if !served && slices.ContainsFunc(cells, func(c cell) bool { return c.LowerBound }) {
		t.Title += "; ≥ marks a peak that the loads did not reach"
	}
	key := func(c cell) []string { return append([]string{c.label()}, c.peak.medianGroup.sizeCells()...) }
	for _, row := range groupBy(cells, func(c cell) string { return fmt.Sprint(key(c)) }) {
		peaks := slices.Repeat([]string{"-"}, len(cards))
		lowest, highest := row[0].LatencyMS, row[0].LatencyMS
		for _, c := range row {
			peaks[c.column] = c.peak.text()
			if served {
				peaks[c.column] = display.Number(c.peak.median)
			}
			if rate := c.outcomeRateText(); rate != "" {
				peaks[c.column] += " (" + rate + ")"
			}
			lowest, highest = minIgnoringNaN(lowest, c.LatencyMS), maxIgnoringNaN(highest, c.LatencyMS)
		}
		latency := strings.Join(slices.Compact([]string{display.Number(lowest), display.Number(highest)}), " to ")
		t.Rows = append(t.Rows, slices.Concat(key(row[0]), peaks, []string{latency}))
	}
	return t
}

// sizeCells returns the group's n and f as table cells.
func (g *Group) sizeCells() []string {
	return []string{strconv.Itoa(g.Scenario.N), strconv.Itoa(g.Scenario.F)}
}

// configurationTable returns a table with one row per configuration, measured at the load with the highest goodput. For
// a gossip suite, the table shows the metrics named in the parameter columns, if any, instead of goodput and latency.
func configurationTable(groups []*Group, columns []string) Section {
	label := func(g *Group) string { return g.labelWithout("clients", "workload.rate", "n", "f") }
	t := Section{Title: "Medians over the seeds", Header: []string{"configuration", "n", "f"}}
	if groups[0].Scenario.Gossip == nil || len(columns) == 0 {
		columns = []string{"goodput", "latency_p50", "latency_p99"}
		t.Header = append(t.Header, "goodput, ops/s", "p50, ms", "p99, ms")
	} else {
		for _, name := range columns {
			t.Header = append(t.Header, strings.TrimSuffix(name+", "+mustMetric(name).Unit, ", "))
		}
	}
	for _, loads := range groupBy(groups, func(g *Group) string { return fmt.Sprint(label(g), g.sizeCells()) }) {
		peak := peakOf(loads)
		g := peak.medianGroup
		row := append([]string{label(g)}, g.sizeCells()...)
		if len(loads) > 1 {
			row[0] += " at " + g.loadText()
			t.Title = "Medians over the seeds, at the load with the highest goodput"
		}
		for _, name := range columns {
			row = append(row, display.Number(medianOf(name, peak.runs)))
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}
