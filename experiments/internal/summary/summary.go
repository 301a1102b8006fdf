// SPDX-License-Identifier: Apache-2.0

// Package summary provides the parts of a sweep's summary that the terminal and the report have in common.
package summary

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Overview is like stats.Overview, but states each caveat once.
func Overview(c *scenario.Catalog, s *suite.Suite, groups []*stats.Group) (stats.Section, []string) {
	table, sentences := stats.Overview(c, s, groups)
	numberRepeatedCaveats(sentences)
	return table, sentences
}

// WithoutOutcomes narrows an overview. It removes the outcome rates that follow the table's values in brackets, and the
// sentence that explains them.
func WithoutOutcomes(table stats.Section, sentences []string) (stats.Section, []string) {
	if len(sentences) == 0 || !strings.HasPrefix(sentences[0], "In brackets:") {
		return table, sentences
	}
	narrow := stats.Section{Title: table.Title, Header: table.Header}
	for _, row := range table.Rows {
		cells := []string{row[0]}
		for _, cell := range row[1:] {
			value, _, _ := strings.Cut(cell, " (")
			cells = append(cells, value)
		}
		narrow.Rows = append(narrow.Rows, cells)
	}
	return narrow, sentences[1:]
}

// Conclusions returns the conclusions of each card. A caveat that applies to several cards is stated once.
func Conclusions(cards []stats.Card) [][]string {
	out := make([][]string, len(cards))
	for i, c := range cards {
		out[i] = c.Conclusions()
	}
	numberRepeatedCaveats(out...)
	return out
}

// Alerts returns a sentence each on the failed claims, the known failures, the broken thresholds and the runs'
// warnings, if there are any.
func Alerts(groups []*stats.Group, claims []stats.ClaimVerdict, breaches []stats.Breach) []string {
	var out, warnings []string
	ids := map[stats.Verdict][]string{}
	for _, c := range claims {
		ids[c.Verdict] = append(ids[c.Verdict], c.Claim.ID)
	}
	if failed := ids[stats.Fails]; failed != nil {
		out = append(out, "Failed claims: "+strings.Join(failed, ", ")+".")
	}
	if known := ids[stats.FailsAsKnown]; known != nil {
		out = append(out, "Claims with known failures: "+strings.Join(known, ", ")+".")
	}
	if len(breaches) > 0 {
		out = append(out, fmt.Sprintf("Thresholds broken: %d. The first: %s", len(breaches), breaches[0].Sentence))
	}
	for _, g := range stats.Distinct(groups) {
		if !g.MostlyBackup() { // otherwise the overview already covers the group's instance switches
			warnings = append(warnings, g.Records[0].Result.Warnings...)
		}
	}
	if len(warnings) > 0 {
		out = append(out, fmt.Sprintf("Warnings: %d. The first: %s", len(warnings), warnings[0]))
	}
	return out
}

// minCaveatLength is the length below which a reference to a caveat would save too little.
const minCaveatLength = 40

// caveatPattern splits a caveat into its text and its ending. The ending may list the series that it applies to.
var caveatPattern = regexp.MustCompile(`(?s)^(.*?)((?: \([^()]*\))?\.? ?)$`)

// numberRepeatedCaveats edits findings in place. A finding is a sentence that may be followed by caveats. The first
// occurrence of a repeated caveat becomes a numbered note, and later occurrences refer to that note, so that each
// finding still shows which caveats apply to it.
func numberRepeatedCaveats(lists ...[]string) {
	counts, numbers := map[string]int{}, map[string]int{}
	replaceCaveats(lists, func(caveat string) string {
		counts[caveat]++
		return caveat
	})
	replaceCaveats(lists, func(caveat string) string {
		if counts[caveat] < 2 || len(caveat) < minCaveatLength {
			return caveat
		}
		if n := numbers[caveat]; n > 0 {
			return fmt.Sprintf("See note %d", n)
		}
		n := len(numbers) + 1
		numbers[caveat] = n
		return fmt.Sprintf("Note %d: %s", n, caveat)
	})
}

// replaceCaveats replaces the text of every caveat with the result of the callback.
func replaceCaveats(lists [][]string, replace func(caveat string) string) {
	for _, findings := range lists {
		for i, finding := range findings {
			sentences := strings.SplitAfter(finding, ". ")
			for j := 1; j < len(sentences); j++ {
				parts := caveatPattern.FindStringSubmatch(sentences[j])
				sentences[j] = replace(parts[1]) + parts[2]
			}
			findings[i] = strings.Join(sentences, "")
		}
	}
}
