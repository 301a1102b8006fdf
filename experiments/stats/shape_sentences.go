// SPDX-License-Identifier: Apache-2.0

package stats

import "slices"

// shapeLabels returns the caveats about the group's site. A site gets a caveat if it cannot be deployed, or if it
// exceeds the size for which the model was validated.
func (g *Group) shapeLabels() []string {
	_, labels := g.firstResult().ShapeFrom(g.Scenario)
	return labels
}

// shapeCaveats returns a sentence for each caveat that applies to the rows in list, such as "not deployable". Each
// sentence is preceded by a space. If a caveat applies to only some rows, its sentence names those rows.
func shapeCaveats(list []rankedRow) (text string) {
	var labels []string
	rows := map[string][]string{}
	for _, e := range list {
		for _, label := range e.medianGroup.shapeLabels() {
			if rows[label] == nil {
				labels = append(labels, label)
			}
			rows[label] = append(rows[label], e.score.label())
		}
	}
	for _, label := range labels {
		text += " " + capitalise(label)
		if some := rows[label]; len(some) < len(list) {
			slices.Sort(some)
			text += " (" + joinWithAnd(slices.Compact(some)) + ")"
		}
		text += "."
	}
	return text
}

// cardsWithOtherShape returns the cards that differ from c only in the site shape.
func (c Card) cardsWithOtherShape(cards []Card) []Card {
	return slices.DeleteFunc(slices.Clone(cards), func(o Card) bool {
		return !c.differsOnlyIn(o, accessKey, radiosKey, "gateways")
	})
}

// hasDifferentRanking reports whether two cards rank their common rows differently. That is the case if two rows swap
// places by more than the noise, or if a row is the sole leader on only one card. Peaks that were not reached are
// ignored.
func (c Card) hasDifferentRanking(other Card) bool {
	if c.fixedLoadName != other.fixedLoadName {
		return false
	}
	var here, there []*measurement
	for _, a := range c.peaks() {
		for _, b := range other.peaks() {
			if a.score.label() == b.score.label() && !a.isLowerBound && !b.isLowerBound {
				here, there = append(here, a.measurement), append(there, b.measurement)
			}
		}
	}
	beats := func(list []*measurement, i, j int) bool {
		return list[i].median > list[j].median && !list[i].tiesWith(list[j])
	}
	for i := range here {
		leadsHere, leadsThere, shifted := true, true, false
		for j := range here {
			if beats(here, i, j) && beats(there, j, i) {
				return true
			}
			// The row wins on only one card. Count that only if the ratio of the two rows changed by more than twice the
			// noise.
			if beats(here, i, j) != beats(there, i, j) {
				change := here[i].median / here[j].median * there[j].median / there[i].median
				shifted = shifted || max(change, 1/change) > 1+2*noiseTolerance
			}
			if i != j {
				leadsHere, leadsThere = leadsHere && beats(here, i, j), leadsThere && beats(there, i, j)
			}
		}
		if leadsHere != leadsThere && shifted {
			return true
		}
	}
	return false
}
