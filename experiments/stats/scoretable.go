// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// ScoreTable returns one card as a table. The note explains the columns; ScoreNote does that for several cards.
func ScoreTable(scores []Score, same bool) (header []string, rows [][]string, note string) {
	for _, s := range scores {
		peak := Number(s.Throughput)
		if s.LowerBound {
			peak = "≥ " + peak
		}
		rows = append(rows, []string{
			s.nameWithBackupShare(s.peak), strconv.Itoa(s.Replicas), peak, Number(s.LatencyMS) + s.backupShareNote(s.latency),
			s.scalabilityText(), s.securityText(), Number(s.CPCT), Number(s.Energy),
		})
	}
	card := Card{Scores: scores, SameLoads: same}
	header = []string{"protocol", "n", "peak " + card.Rate() + " ops/s", "latency ms", "scalability", "security", "USD per million", "J per request"}
	return header, rows, ScoreNote([]Card{card})
}

// ScoreSections returns the ScoreTable of each card under its title.
func ScoreSections(cards []Card) []Section {
	out := make([]Section, len(cards))
	for i, c := range cards {
		out[i].Title = c.Title
		out[i].Header, out[i].Rows, _ = ScoreTable(c.Scores, c.SameLoads)
	}
	return out
}

// Rate returns "goodput" for a marketplace, and "throughput" for other workloads, where the two are equal.
func (c Card) Rate() string {
	if slices.ContainsFunc(c.Scores, func(s Score) bool { return s.isMarketplace }) {
		return "goodput"
	}
	return "throughput"
}

// ScoreNote returns the legend for the tables of the cards.
func ScoreNote(cards []Card) string {
	note := "Peak and lowest median latency are of runs without faults with n replicas, costs are at the peak, and a dash was not measured."
	some := func(has func(Score) bool) bool {
		return slices.ContainsFunc(cards, func(c Card) bool { return slices.ContainsFunc(c.Scores, has) })
	}
	if some(func(s Score) bool { return s.Energy > 0 }) {
		note += " Energy omits radios and devices."
	}
	if some(func(s Score) bool { return s.peakAtMaxSize != nil }) {
		note += " Scalability is the peak at the largest common size over the peak at the smallest; " +
			"where it names a load, a peak was not reached and it compares that load."
	}
	if some(func(s Score) bool { return s.LowerBound || s.scaledPeak != nil && s.scaledPeak.isLowerBound }) {
		note += " ≥ and ≤ mark bounds, where the loads did not reach a peak."
	}
	if some(func(s Score) bool { return strings.HasPrefix(s.scalabilityText(), "~") }) {
		note += " ~ marks a ratio of two lower bounds."
	}
	if some(func(s Score) bool { return s.faultModel != "" }) {
		note += " Security gives the fault model, the tolerated faults f and the verdict of the safety checks."
	}
	if some(func(s Score) bool { return s.degradation != nil }) {
		note += " Goodput, outcomes and mean latency under a fault or attack are relative to the same run without it."
	}
	if slices.ContainsFunc(cards, Card.Compares) {
		note += fmt.Sprintf(" Values tie if they differ by at most %s (%s with fewer than %d seeds) or their ranges over the seeds overlap.",
			formatPercent(noiseTolerance), formatPercent(2*noiseTolerance), minSeedsForRange)
	}
	var unequal, unranked []string
	for _, c := range cards {
		if !c.SameLoads {
			unequal = append(unequal, strings.TrimSuffix(" of "+c.Title, " of "))
		}
		unranked = append(unranked, c.Unranked...)
	}
	if unequal != nil {
		note += " The rows" + strings.Join(unequal, ", and") + " have no size and load in common."
	}
	return strings.Join(append([]string{note}, unranked...), " ")
}

// nameWithBackupShare returns the name of the row. If the Backup instance served most requests in the measurement m,
// the Backup's share is appended.
func (s *Score) nameWithBackupShare(m *measurement) string {
	if m == nil || !m.medianGroup.MostlyBackup() {
		return s.Of
	}
	return s.Of + " (" + m.medianGroup.backupText() + ")"
}

// backupShareNote returns, in parentheses, the share of the requests in m that the Backup instance served. The row's
// name already shows whether the Backup served most requests at the peak. The note is therefore empty unless m differs
// from the peak in that respect.
func (s *Score) backupShareNote(m *measurement) string {
	if m == nil || m.medianGroup.MostlyBackup() == s.MostlyBackup {
		return ""
	}
	return " (" + m.medianGroup.backupText() + ")"
}

func (s *Score) scalabilityText() string {
	if s.MostReplicas == 0 || math.IsNaN(s.Scalability) {
		return "-"
	}
	bound, load := "", ""
	switch above := s.scaledPeak != nil && s.scaledPeak.isLowerBound; {
	case s.scalabilityLoadName != "":
		load = " at " + s.scalabilityLoadName
	case above && s.LowerBound:
		bound = "~ "
	case above:
		bound = "≥ "
	case s.LowerBound:
		bound = "≤ "
	}
	share := fmt.Sprintf("%.2f", s.Scalability)
	if s.Scalability < 0.01 {
		share = fmt.Sprintf("%.2g", s.Scalability)
	}
	return fmt.Sprintf("%s%s (n %d to %d%s)%s", bound, share, s.Replicas, s.MostReplicas, load,
		s.backupShareNote(s.scaledPeak))
}
