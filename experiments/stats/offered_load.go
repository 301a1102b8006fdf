// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"

	"github.com/edgebft/edgebft/workloads"
)

// servedOfferedLoad reports whether every row kept up with an open loop. The rows' throughputs then reflect the offered
// load and not the systems, so they must not be ranked. Rows whose curves peak at different loads do differ.
func servedOfferedLoad(list []rankedRow) bool {
	for _, e := range list {
		g := e.medianGroup
		offered := medianOf("offered", g)
		keptUp := offered > 0 && medianOf("throughput", g) >= (1-noiseTolerance)*offered
		if g.Scenario.Workload.Kind == workloads.Closed || g.Saturated() || !keptUp {
			return false
		}
	}
	reachedPeak := slices.ContainsFunc(list, func(e rankedRow) bool { return !e.isLowerBound })
	return len(list) > 0 && (haveSameLoad(list) || !reachedPeak)
}

func haveSameLoad(list []rankedRow) bool {
	return !slices.ContainsFunc(list, func(e rankedRow) bool { return byLoad(e.medianGroup, list[0].medianGroup) != 0 })
}

// servedText replaces the ranking of rows for which servedOfferedLoad holds.
func servedText(list []rankedRow) string {
	if !haveSameLoad(list) {
		return "every series served its offered load"
	}
	return "every series served the offered load (" + list[0].medianGroup.loadText() + ")"
}

// allServedOfferedLoad reports whether servedOfferedLoad holds on every card.
func allServedOfferedLoad(cards []Card) bool {
	return !slices.ContainsFunc(cards, func(c Card) bool { return !servedOfferedLoad(c.peaks()) })
}

// headlineTitle names the throughput or goodput that the overview's table shows for the cards.
func headlineTitle(cards []Card) string {
	if allServedOfferedLoad(cards) {
		return capitalise(cards[0].Rate())
	}
	return cards[0].rateTitle()
}
