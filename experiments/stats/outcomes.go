// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/display"
)

// outcomeRate formats the outcomes per second at a row's peak, or returns "" if its workload has none.
func (s *Score) outcomeRate() string {
	switch {
	case !s.marketplace || s.peak.at.OutcomeName() == "":
		return ""
	case s.peak.runs.noOutcome(): // the run was too short to complete a session
		return "-"
	}
	return display.Number(medianOf("outcome", s.peak.runs))
}

// outcomeLegend explains the brackets of peakTable, if it has any.
func outcomeLegend(cards []Card) []string {
	var names []string
	for _, c := range cards {
		if s := &c.Scores[0]; s.outcomeRate() != "" && !slices.Contains(names, s.peak.at.OutcomeName()) {
			names = append(names, s.peak.at.OutcomeName())
		}
	}
	if names == nil {
		return nil
	}
	return []string{"In brackets: " + enumerate(names) + " per second."}
}

// outcomeSentence lists the outcomes per second at the given peaks, if their workload defines outcomes.
func outcomeSentence(peaks []entry) []string {
	var parts []string
	for _, e := range peaks {
		if e.score.outcomeRate() == "" || e.at.OutcomeName() != peaks[0].at.OutcomeName() {
			return nil
		}
		parts = append(parts, e.score.Of+" "+e.score.outcomeRate())
	}
	return []string{capitalise(peaks[0].at.OutcomeName()) + " per second in those runs: " + strings.Join(parts, ", ") + "."}
}
