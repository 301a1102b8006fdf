// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
)

// outcomeRateText formats the rate of useful work (such as auctions settled) at a row's peak. It returns "" if the
// workload defines no such work.
func (s *Score) outcomeRateText() string {
	switch {
	case !s.isMarketplace || s.peak.medianGroup.OutcomeName() == "":
		return ""
	case s.peak.runs.hasRunWithoutOutcome(): // the run was too short to complete a session
		return "-"
	}
	return display.Number(medianOf("outcome", s.peak.runs))
}

// outcomeLegend returns the legend for the outcome rates that peakTable prints in brackets, or nil if there are none.
func outcomeLegend(cards []Card) []string {
	var names []string
	for _, c := range cards {
		if s := &c.Scores[0]; s.outcomeRateText() != "" && !slices.Contains(names, s.peak.medianGroup.OutcomeName()) {
			names = append(names, s.peak.medianGroup.OutcomeName())
		}
	}
	if names == nil {
		return nil
	}
	return []string{"In brackets: " + joinWithAnd(names) + " per second."}
}

// outcomeSentence lists the outcomes per second at the given peaks, if their workload defines outcomes.
func outcomeSentence(peaks []rankedRow) []string {
	var parts []string
	for _, e := range peaks {
		if e.score.outcomeRateText() == "" || e.medianGroup.OutcomeName() != peaks[0].medianGroup.OutcomeName() {
			return nil
		}
		parts = append(parts, e.score.Of+" "+e.score.outcomeRateText())
	}
	return []string{capitalise(peaks[0].medianGroup.OutcomeName()) + " per second in those runs: " + strings.Join(parts, ", ") + "."}
}
