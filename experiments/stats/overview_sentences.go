// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/workloads"
)

// comparisonSentences describes the headline cards (the cards in the overview's table): which rows perform best, and
// how the rows scale. It also describes the peaks of the other cards.
func comparisonSentences(headline, others []Card) []string {
	var peaks []rankedRow
	for _, c := range headline {
		peaks = append(peaks, c.peaks()...)
	}
	out := []string{
		headlineTitle(headline) + ": " +
			joinCardVerdicts(headline, func(c Card) string { return peakLeadersText(c.peaks()) }) + shapeCaveats(peaks),
		"Latency: " + joinCardVerdicts(headline, Card.latencyLeadersText),
	}
	out = append(out, rankingCaveats(headline)...)
	for _, c := range others {
		if !c.Compares() && c.groups[0].Run == headline[0].groups[0].Run {
			out = append(out, c.singleRowSentence(headline))
		}
	}
	var shapes, networks, undeployable []string
	for _, c := range others {
		switch {
		case !c.hasComparablePeaks():
		case c.Scores[0].peak.medianGroup.Shape().Undeployable != "":
			undeployable = append(undeployable, c.peakSentence(headline))
		case len(c.cardsWithOtherShape(headline)) > 0:
			shapes = append(shapes, c.peakSentence(headline))
		default:
			networks = append(networks, c.peakSentence(headline))
		}
	}
	return slices.Concat(out, shapes, scalingSentences(headline), networks, undeployable)
}

// hasComparablePeaks reports whether the throughputs on the card are worth ranking. That requires several rows, and one
// of these conditions:
//   - a row that has only fault-free runs has reached its peak;
//   - all rows were measured at the same load.
func (c Card) hasComparablePeaks() bool {
	reached := slices.ContainsFunc(c.Scores, func(s Score) bool { return !s.LowerBound && !s.hasFaultRuns() })
	_, load := atCommonLoad(c.peaks())
	return c.Compares() && (reached || load != "" || c.fixedLoadName != "")
}

// scalingSentences describes the peaks of one card at its largest cluster size. It prefers a card whose peaks come from
// a search over the load. If the search covered only smaller clusters, a sentence on the largest searched size comes
// first.
func scalingSentences(cards []Card) (out []string) {
	_, own := splitTitles(cards)
	for i, c := range cards {
		largest, found := c.peaksAtMaxSize(), c.peaksAtMaxSearchedSize()
		if len(largest) < 2 || out != nil && len(found) < 2 {
			continue
		}
		setting := own[i] + ", "
		if len(cards) == 1 {
			setting = ""
		}
		out = []string{c.scalingSentence("Largest cluster", setting, largest)}
		if len(found) > 1 {
			if slices.ContainsFunc(found, func(e rankedRow) bool { return e.medianGroup.Scenario.N < e.score.maxReplicas }) {
				out = slices.Insert(out, 0, c.scalingSentence("Peak with more replicas", setting, found))
			}
			break
		}
	}
	return out
}

// atCommonLoad handles a ranking in which no row has reached its peak, and all values are from the same closed-loop
// load. It returns copies of the rows with the lower-bound mark cleared, and the name of that load. For any other
// ranking, it returns the list unchanged and "".
func atCommonLoad(list []rankedRow) (exact []rankedRow, load string) {
	for _, e := range list {
		if !e.isLowerBound || e.medianGroup.Scenario.Workload.Kind != workloads.Closed ||
			e.medianGroup.loadLevel() != list[0].medianGroup.loadLevel() {
			return list, ""
		}
		m := *e.measurement
		m.isLowerBound = false
		exact, load = append(exact, rankedRow{e.score, &m}), e.medianGroup.loadText()
	}
	return exact, load
}

func (c Card) peaks() []rankedRow { return c.rankBy(func(s *Score) *measurement { return s.peak }) }

func (c Card) latencyLeadersText() string {
	if !c.SameLoads {
		return "no ranking without a common load and f"
	}
	list := c.rankBy(func(s *Score) *measurement { return s.latency })
	slices.Reverse(list)
	return leadersText(list)
}

// maxListedTies is the maximum number of tied rows that a sentence lists by name.
const maxListedTies = 4

const noRanking, unreachedPeaksReason = "no ranking", ", as not all peaks were reached"

// explainUnreachedPeaksOnce removes unreachedPeaksReason from all sentences but the first that has it.
func explainUnreachedPeaksOnce(sentences []string) {
	first := slices.IndexFunc(sentences, func(s string) bool { return strings.Contains(s, unreachedPeaksReason) })
	for i := first + 1; i < len(sentences); i++ {
		sentences[i] = strings.ReplaceAll(sentences[i], unreachedPeaksReason, "")
	}
}

// peakLeadersText is like leadersText, for a ranking by throughput.
func peakLeadersText(list []rankedRow) string {
	if len(list) > 1 && servedOfferedLoad(list) {
		return servedText(list)
	}
	return leadersText(list)
}

// leadersText names the rows that tie with the first row. It gives no ranking if an unreached peak could change the
// order.
func leadersText(list []rankedRow) string {
	if len(list) < 2 {
		return noRanking
	}
	var tied []string
	for i, e := range list {
		if e.tiesWith(list[0].measurement) {
			tied = append(tied, e.score.label())
		}
		if i > 0 && (e.isLowerBound || list[0].isLowerBound && len(tied) > 1) {
			return noRanking + unreachedPeaksReason
		}
	}
	switch slices.Sort(tied); {
	case len(tied) == 1:
		return tied[0] + " leads"
	case len(tied) > maxListedTies:
		return fmt.Sprintf("%d of %d tie within noise", len(tied), len(list))
	}
	return joinWithAnd(tied) + " tie within noise"
}

// joinCardVerdicts computes the verdict of each card and joins the distinct verdicts into one sentence. If the verdicts
// differ, each verdict is followed by the titles of the cards that it applies to.
func joinCardVerdicts(cards []Card, verdict func(Card) string) string {
	_, own := splitTitles(cards)
	var verdicts []string
	titles := map[string][]string{}
	for i, c := range cards {
		v := verdict(c)
		if titles[v] == nil {
			verdicts = append(verdicts, v)
		}
		titles[v] = append(titles[v], own[i])
	}
	for i, v := range verdicts {
		if len(verdicts) > 1 {
			verdicts[i] += " (" + strings.Join(titles[v], "; ") + ")"
		} else if len(cards) > 1 {
			verdicts[i] = "in every column, " + v
		}
	}
	return strings.Join(verdicts, "; ") + "."
}

// formatSizeAndPeaks returns the most common cluster size in list, and the peak values. Values at other sizes are
// annotated with their size.
func formatSizeAndPeaks(list []rankedRow) (size, values string) {
	sizeOf := func(e rankedRow) string {
		return fmt.Sprintf("n = %d, f = %d", e.medianGroup.Scenario.N, e.medianGroup.Scenario.F)
	}
	size = sizeOf(slices.MaxFunc(groupBy(list, sizeOf), func(a, b []rankedRow) int { return len(a) - len(b) })[0])
	return size, formatPeaks(list, func(e rankedRow) string {
		if sizeOf(e) == size {
			return ""
		}
		return " (" + sizeOf(e) + ")"
	})
}

// formatPeaks lists the rows with their values, each followed by a note.
func formatPeaks(list []rankedRow, note func(rankedRow) string) string {
	var parts []string
	for _, e := range list {
		parts = append(parts, e.score.label()+" "+e.text()+note(e))
	}
	return strings.Join(parts, ", ")
}

// hasRowWithNameAndSize reports whether the card has a row with the same name, n and f as e.
func (c Card) hasRowWithNameAndSize(e rankedRow) bool {
	return slices.ContainsFunc(c.Scores, func(s Score) bool {
		return s.label() == e.score.label() && bySize(s.peak.medianGroup, e.medianGroup) == 0
	})
}

// scalingSentence lists the peaks at the largest cluster size. If only one row has that size, it lists each row at its
// own largest size. It ranks the rows only if they have n or f in common.
func (c Card) scalingSentence(subject, setting string, list []rankedRow) string {
	if largest := filterLargestSize(list); len(largest) > 1 {
		list = largest
	}
	if c.fixedLoadName != "" { // drop the rows that reached neither their peak nor the heaviest load
		most := heaviestLoad(list)
		list = slices.DeleteFunc(slices.Clone(list), func(e rankedRow) bool {
			return e.isLowerBound && byLoad(e.medianGroup, most) < 0
		})
	}
	list, load := atCommonLoad(list)
	size, values := formatSizeAndPeaks(list)
	first := list[0].medianGroup.Scenario
	if load != "" {
		subject += " with " + load
	} else if !slices.ContainsFunc(list, func(e rankedRow) bool { return !sameNOrF(e.medianGroup.Scenario, first) }) {
		values += "; " + peakLeadersText(list)
	}
	if absent := c.namesAbsentFrom(list, (*Score).label); absent != "" {
		values += "; no such run of " + absent
	}
	return fmt.Sprintf("%s (%s%s): %s.", subject, setting, size, values) + shapeCaveats(list)
}

// peakSentence lists the peaks of a card. The sentence begins with the conditions in which the card differs from the
// headline cards.
func (c Card) peakSentence(headline []Card) string {
	_, own := splitTitles(append([]Card{c}, headline...))
	list, load := atCommonLoad(c.peaks())
	size, values := formatSizeAndPeaks(list)
	if !slices.ContainsFunc(list, func(e rankedRow) bool { return !headline[0].hasRowWithNameAndSize(e) }) {
		values = formatPeaks(list, func(rankedRow) string { return "" })
	} else if usual, _ := formatSizeAndPeaks(headline[0].peaks()); usual != size {
		own[0] += ", " + size
	}
	if load != "" {
		return fmt.Sprintf("%s, with %s: %s.", capitalise(own[0]), load, values) + shapeCaveats(list)
	}
	if c.fixedLoadName != "" {
		own[0] += ", with " + c.fixedLoadName
	}
	text := fmt.Sprintf("%s: %s; %s.", capitalise(own[0]), values, peakLeadersText(list))
	if slices.ContainsFunc(c.cardsWithOtherShape(headline), c.hasDifferentRanking) {
		text += " The ranking differs from the table's."
	}
	return text + shapeCaveats(list)
}

// rankingCaveats returns a note on the rows whose ranking needs care: rows whose Backup instance served most requests,
// and rows with a weaker fault model than other rows.
func rankingCaveats(cards []Card) []string {
	rows := func(has func(*Score) bool) string {
		var labels []string
		for _, c := range cards {
			for i := range c.Scores {
				if s := &c.Scores[i]; has(s) && !slices.Contains(labels, s.label()) {
					labels = append(labels, s.label())
				}
			}
		}
		return joinWithAnd(labels)
	}
	var parts []string
	if list := rows(func(s *Score) bool { return s.MostlyBackup }); list != "" {
		parts = append(parts, "The Backup serves most requests at peaks of "+list+".")
	}
	for _, model := range []string{"XFT", "CFT"} {
		list := rows(func(s *Score) bool { return s.faultModel == model })
		if list != "" && rows(func(s *Score) bool { return s.faultModel != model && s.faultModel != "CFT" }) != "" {
			parts = append(parts, "Weaker fault model ("+model+"): "+list+".")
		}
	}
	if parts == nil {
		return nil
	}
	return []string{strings.Join(parts, " ")}
}
