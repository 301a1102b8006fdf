// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Reasons why a series is in no ranking.
const (
	reasonNoPeerSeries = "no other series has the same conditions"
	reasonNoPeak       = "the loads reached no peak"
	reasonNoBaseline   = "a comparable run without faults is missing"
)

// unrankedSentences explains why some groups appear in no ranking, with one sentence per reason. The callback "shown"
// reports whether a row of a card is displayed.
func unrankedSentences(groups []*Group, cards []Card, shown func(Card, *Score) bool) []string {
	reasons := map[*Group]string{}
	for _, g := range groups {
		reasons[g] = reasonNoBaseline
	}
	for _, c := range cards {
		for i := range c.Scores {
			reason := reasonNoPeerSeries
			if shown(c, &c.Scores[i]) {
				reason = ""
			} else if c.Compares() {
				reason = reasonNoPeak
			}
			for _, g := range *c.Scores[i].groups {
				reasons[g] = reason
			}
		}
	}
	var out []string
	for _, reason := range []string{reasonNoPeerSeries, reasonNoPeak, reasonNoBaseline} {
		if list := filter(groups, func(g *Group) bool { return reasons[g] == reason }); len(list) > 0 {
			out = append(out, "Only in the result tables, because "+reason+": "+namesByRun(list)+".")
		}
	}
	return out
}

// namesByRun lists the variants or protocols of some groups, as in "Chain and PBFT (run large)".
func namesByRun(groups []*Group) string {
	name := func(g *Group) string {
		name := cmp.Or(g.Value(suite.Variant), g.protocol())
		byProtocol := slices.ContainsFunc(g.Axes, func(a scenario.Axis) bool { return a.Path == "protocol" })
		if byProtocol && name != g.protocol() {
			name = g.protocol() + " " + name
		}
		return display.WithEdge(display.Series(name), g.Scenario.Edge())
	}
	var runs []string
	for _, run := range groupBy(groups, func(g *Group) string { return g.Run }) {
		var names []string
		for _, same := range groupBy(run, name) {
			names = append(names, name(same[0]))
		}
		text := joinWithAnd(names)
		if run[0].Run != "" {
			text += " (run " + run[0].Run + ")"
		}
		runs = append(runs, text)
	}
	return strings.Join(runs, "; ")
}

// singleRowSentence describes the peak and the latency of a card with one row.
func (c Card) singleRowSentence(headline []Card) string {
	_, own := splitTitles(append([]Card{c}, headline...))
	size, value := formatSizeAndPeaks(c.peaks())
	return fmt.Sprintf("%s (%s): %s ops/s, %s ms; not ranked, because %s.",
		capitalise(own[0]), size, value, display.Number(c.Scores[0].LatencyMS),
		reasonNoPeerSeries) + shapeCaveats(c.peaks())
}
