// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/workloads"
)

// comparisons returns the sentences on the headline cards' leaders and scaling, and on the peaks of other cards.
func comparisons(headline, others []Card) []string {
	var peaks []entry
	for _, c := range headline {
		peaks = append(peaks, c.peaks()...)
	}
	out := []string{
		headline[0].rateTitle() + ": " + perCard(headline, func(c Card) string { return leaders(c.peaks()) }) +
			shapeCaveats(peaks),
		"Latency: " + perCard(headline, Card.latencyLeaders),
	}
	out = append(out, qualifications(headline)...)
	for _, c := range others {
		if !c.Compares() && c.groups[0].Run == headline[0].groups[0].Run {
			out = append(out, c.singleRowSentence(headline))
		}
	}
	var shapes, networks, undeployable []string
	for _, c := range others {
		switch {
		case !c.comparesPeaks():
		case c.Scores[0].peak.at.Shape().Undeployable != "":
			undeployable = append(undeployable, c.peakSentence(headline))
		case len(c.inOtherShape(headline)) > 0:
			shapes = append(shapes, c.peakSentence(headline))
		default:
			networks = append(networks, c.peakSentence(headline))
		}
	}
	return slices.Concat(out, shapes, scalingSentences(headline), networks, undeployable)
}

// comparesPeaks reports whether a card has several rows, and either a peak that was reached or a common load.
func (c Card) comparesPeaks() bool {
	reached := slices.ContainsFunc(c.Scores, func(s Score) bool { return !s.LowerBound && !s.hasFaultRuns() })
	_, load := atCommonLoad(c.peaks())
	return c.Compares() && (reached || load != "" || c.fixedLoad != "")
}

// scalingSentences describes how one card scales with the cluster size, preferring a card whose peaks come from a
// search. It reports the largest size, preceded by the largest searched size if that is smaller.
func scalingSentences(cards []Card) (out []string) {
	_, own := splitTitles(cards)
	for i, c := range cards {
		largest := c.ranked(func(s *Score) *measurement { return s.largest })
		found := c.ranked(func(s *Score) *measurement { return s.largestSearched })
		if len(largest) < 2 || out != nil && len(found) < 2 {
			continue
		}
		setting := own[i] + ", "
		if len(cards) == 1 {
			setting = ""
		}
		out = []string{c.scaling("Largest cluster", setting, largest)}
		if len(found) > 1 {
			if slices.ContainsFunc(found, func(e entry) bool { return e.at.Scenario.N < e.score.MostReplicas }) {
				out = slices.Insert(out, 0, c.scaling("Peak with more replicas", setting, found))
			}
			break
		}
	}
	return out
}

// atCommonLoad handles a list in which every peak is a lower bound from the same closed-loop load. It returns them as
// exact values at that load, and the load's name. Otherwise it returns the list unchanged and "".
func atCommonLoad(list []entry) (exact []entry, load string) {
	for _, e := range list {
		if !e.lowerBound || e.at.Scenario.Workload.Kind != workloads.Closed || e.at.load() != list[0].at.load() {
			return list, ""
		}
		m := *e.measurement
		m.lowerBound = false
		exact, load = append(exact, entry{e.score, &m}), e.at.loadText()
	}
	return exact, load
}

func (c Card) peaks() []entry { return c.ranked(func(s *Score) *measurement { return s.peak }) }

func (c Card) latencyLeaders() string {
	if !c.SameLoads {
		return "no ranking without a common load and f"
	}
	list := c.ranked(func(s *Score) *measurement { return s.latency })
	slices.Reverse(list)
	return leaders(list)
}

// maxNamed is the longest list of tied rows that a sentence spells out.
const maxNamed = 4

// leaders names the rows that tie with the first row. It gives no ranking if an unreached peak could change the order.
func leaders(list []entry) string {
	if len(list) < 2 {
		return "no ranking"
	}
	var tied []string
	for i, e := range list {
		if e.ties(list[0].measurement) {
			tied = append(tied, e.score.label())
		}
		if i > 0 && (e.lowerBound || list[0].lowerBound && len(tied) > 1) {
			return "no ranking, as not all peaks were reached"
		}
	}
	switch slices.Sort(tied); {
	case len(tied) == 1:
		return tied[0] + " leads"
	case len(tied) > maxNamed:
		return fmt.Sprintf("%d of %d tie within noise", len(tied), len(list))
	}
	return enumerate(tied) + " tie within noise"
}

// perCard gives each verdict once, with the cards that it applies to.
func perCard(cards []Card, verdict func(Card) string) string {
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

// sizedPeaks returns the most common cluster size in list, and the peak values. Values at other sizes are annotated
// with their size.
func sizedPeaks(list []entry) (size, values string) {
	sizeOf := func(e entry) string { return fmt.Sprintf("n = %d, f = %d", e.at.Scenario.N, e.at.Scenario.F) }
	size = sizeOf(slices.MaxFunc(partition(list, sizeOf), func(a, b []entry) int { return len(a) - len(b) })[0])
	return size, peakValues(list, func(e entry) string {
		if sizeOf(e) == size {
			return ""
		}
		return " (" + sizeOf(e) + ")"
	})
}

// peakValues lists the rows with their values, each followed by a note.
func peakValues(list []entry, note func(entry) string) string {
	var parts []string
	for _, e := range list {
		parts = append(parts, e.score.label()+" "+e.text()+note(e))
	}
	return strings.Join(parts, ", ")
}

// hasRowOfSize reports whether the card has a row with the name, n and f of an entry.
func (c Card) hasRowOfSize(e entry) bool {
	return slices.ContainsFunc(c.Scores, func(s Score) bool {
		return s.label() == e.score.label() && bySize(s.peak.at, e.at) == 0
	})
}

// scaling lists the peaks at the largest cluster size. If only one row has that size, it lists each row at its own
// largest size. It ranks the rows only if they have n or f in common.
func (c Card) scaling(subject, setting string, list []entry) string {
	if largest := ofLargestSize(list); len(largest) > 1 {
		list = largest
	}
	if c.fixedLoad != "" { // a row with only lighter loads is not comparable
		most := slices.MaxFunc(list, func(a, b entry) int { return byLoad(a.at, b.at) }).at
		list = slices.DeleteFunc(slices.Clone(list), func(e entry) bool { return e.lowerBound && byLoad(e.at, most) < 0 })
	}
	list, load := atCommonLoad(list)
	size, values := sizedPeaks(list)
	first := list[0].at.Scenario
	if load != "" {
		subject += " with " + load
	} else if !slices.ContainsFunc(list, func(e entry) bool { return e.at.Scenario.N != first.N && e.at.Scenario.F != first.F }) {
		values += "; " + leaders(list)
	}
	if absent := c.absentFrom(list, (*Score).label); absent != "" {
		values += "; no such run of " + absent
	}
	return fmt.Sprintf("%s (%s%s): %s.", subject, setting, size, values) + shapeCaveats(list)
}

// peakSentence gives the peaks of a card, under the conditions that distinguish it from the headline.
func (c Card) peakSentence(headline []Card) string {
	_, own := splitTitles(append([]Card{c}, headline...))
	list, load := atCommonLoad(c.peaks())
	size, values := sizedPeaks(list)
	if !slices.ContainsFunc(list, func(e entry) bool { return !headline[0].hasRowOfSize(e) }) {
		values = peakValues(list, func(entry) string { return "" })
	} else if usual, _ := sizedPeaks(headline[0].peaks()); usual != size {
		own[0] += ", " + size
	}
	if load != "" {
		return fmt.Sprintf("%s, with %s: %s.", capitalise(own[0]), load, values) + shapeCaveats(list)
	}
	if c.fixedLoad != "" {
		own[0] += ", with " + c.fixedLoad
	}
	text := fmt.Sprintf("%s: %s; %s.", capitalise(own[0]), values, leaders(list))
	if slices.ContainsFunc(c.inOtherShape(headline), c.ranksUnlike) {
		text += " The ranking differs from the table's."
	}
	return text + shapeCaveats(list)
}

// qualifications names the rows that a Backup served, and those with a weaker fault model than other rows.
func qualifications(cards []Card) []string {
	rows := func(has func(*Score) bool) string {
		var labels []string
		for _, c := range cards {
			for i := range c.Scores {
				if s := &c.Scores[i]; has(s) && !slices.Contains(labels, s.label()) {
					labels = append(labels, s.label())
				}
			}
		}
		return enumerate(labels)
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
