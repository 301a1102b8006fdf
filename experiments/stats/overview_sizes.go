// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/suite"
)

// scalingCards returns the cards of the groups in the suite's first figure. It returns nil unless each of these cards
// compares systems at several cluster sizes without faults.
func scalingCards(s *suite.Suite, groups []*Group, cards []Card) (out []Card) {
	if len(s.Figures) == 0 {
		return nil
	}
	drawn := Select(groups, s.Figures[0].Where)
	for _, c := range cards {
		if !slices.ContainsFunc(c.groups, func(g *Group) bool { return slices.Contains(drawn, g) }) {
			continue
		}
		isUnfit := func(s Score) bool { return s.peakAtMaxSize == nil || s.hasFaultRuns() }
		if !c.Compares() || slices.ContainsFunc(c.Scores, isUnfit) {
			return nil
		}
		out = append(out, c)
	}
	return out
}

func (s *Score) faultFreeGroups() []*Group { return filter(Distinct(*s.groups), (*Group).faultFree) }

// sizeTable is like peakTable, but has rows for three sizes of each system: the smallest, the largest that all systems
// ran, and its own largest. Each card's latency has its own place, because networks differ too much for a range.
func sizeTable(cards []Card) Section {
	common, own := splitTitles(cards)
	if len(cards) == 1 {
		own[0] = "ops/s / ms"
	}
	t := Section{
		Title:  headlineTitle(cards) + " in ops/s / lowest median latency in ms",
		Header: slices.Concat([]string{"protocol", "n", "f"}, own),
	}
	if common != "" {
		t.Title += " (" + common + ")"
	}
	type cell struct {
		label  string
		groups []*Group // of one size
		column int
	}
	var cells []cell
	for i, c := range cards {
		for _, s := range c.Scores {
			groups := slices.SortedStableFunc(slices.Values(s.faultFreeGroups()), bySize)
			shown := []int{s.Replicas, s.MostReplicas, s.maxReplicas, groups[len(groups)-1].Scenario.N}
			for _, same := range groupBy(groups, func(g *Group) string { return fmt.Sprint(g.sizeCells()) }) {
				if slices.Contains(shown, same[0].Scenario.N) {
					cells = append(cells, cell{s.label(), same, i})
				}
			}
		}
	}
	key := func(c cell) []string { return append([]string{c.label}, c.groups[0].sizeCells()...) }
	hasLowerBound := false
	for _, row := range groupBy(cells, func(c cell) string { return fmt.Sprint(key(c)) }) {
		values := slices.Repeat([]string{"-"}, len(cards))
		for _, c := range row {
			goodput, latency := "-", "-"
			if slices.ContainsFunc(c.groups, (*Group).measuresGoodput) {
				peak := peakOf(c.groups)
				goodput = peak.text()
				hasLowerBound = hasLowerBound || peak.isLowerBound
			}
			if lowest := lowestLatency(c.groups); lowest != nil {
				latency = display.Number(lowest.median)
			}
			values[c.column] = goodput + " / " + latency
		}
		t.Rows = append(t.Rows, slices.Concat(key(row[0]), values))
	}
	if hasLowerBound {
		t.Title += "; ≥ marks a peak that the loads did not reach"
	}
	return t
}

// sizeSentences names the leaders of each card at the smallest size and at the largest.
func sizeSentences(cards []Card) []string {
	title := headlineTitle(cards)
	var peaks []rankedRow
	for _, c := range cards {
		peaks = append(peaks, c.peaks()...)
	}
	atSmallest := func(c Card) string { return peakLeadersText(c.peaks()) }
	atLargest := func(c Card) string {
		return peakLeadersText(filterLargestSize(c.peaksAtMaxSize()))
	}
	return append([]string{
		title + " of the smallest cluster: " + joinCardVerdicts(cards, atSmallest) + shapeCaveats(peaks),
		title + " of the largest cluster: " + joinCardVerdicts(cards, atLargest),
		"Latency of the smallest cluster: " + joinCardVerdicts(cards, Card.latencyLeadersText),
	}, rankingCaveats(cards)...)
}
