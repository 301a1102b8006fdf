// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"

	"github.com/edgebft/edgebft/workloads"
)

// hasDevices reports whether the clients of a group have radios, or enter through portals or gateways.
func (g *Group) hasDevices() bool { return g.RadioUse() != "" || g.Scenario.Gateways != nil }

// missesPeak reports whether the loads did not reach the peak of some row.
func (c Card) missesPeak() bool {
	return slices.ContainsFunc(c.Scores, func(s Score) bool { return s.LowerBound })
}

// atMaxCommonDevices returns copies of the cards in which each peak is replaced by the value at the highest device
// count that all rows ran with. It returns the cards unchanged unless all rows are closed loops of devices with a
// common load and no search.
func atMaxCommonDevices(cards ...Card) []Card {
	var rows [][]*Group
	for _, c := range cards {
		for _, s := range c.Scores {
			rows = append(rows, sameSize(filter(Usable(*s.groups), (*Group).faultFree), s.peak.at))
		}
	}
	common, ok := keepCommonKeys(rows, (*Group).load)
	if !ok || slices.ContainsFunc(slices.Concat(rows...), func(g *Group) bool {
		return !g.hasDevices() || isClientSearch(g.Axes) || g.Scenario.Workload.Kind != workloads.Closed
	}) {
		return cards
	}
	heaviest := slices.MaxFunc(common[0], byLoad)
	cards = slices.Clone(cards)
	for i := range cards {
		c := &cards[i]
		c.fixedLoad, c.Scores = heaviest.loadText(), slices.Clone(c.Scores)
		for j := range c.Scores {
			c.Scores[j].fixLoad(heaviest.load())
		}
	}
	return cards
}

// fixLoad replaces the peak of a row with its value at load, which the row must include. The largest cluster may have
// run with other loads, so its heaviest load is used and marked as a lower bound; atCommonLoad later names that load.
func (s *Score) fixLoad(load int64) {
	groups := filter(Usable(*s.groups), (*Group).faultFree)
	s.peak = peakOf(filter(sameSize(groups, s.peak.at), func(g *Group) bool { return g.load() == load }))
	s.peak.lowerBound = s.peak.at.GeneratorLimited()
	s.LowerBound, s.MostlyBackup = s.peak.lowerBound, s.peak.at.MostlyBackup()
	if most := slices.MaxFunc(groups, bySize); most.Scenario.N > s.Replicas && s.largestSearched == nil {
		s.largest = peakOf([]*Group{slices.MaxFunc(sameSize(groups, most), byLoad)})
		s.largest.lowerBound = true
	}
}

// rateTitle returns the heading for the card's throughput or goodput in a summary.
func (c Card) rateTitle() string {
	if c.fixedLoad != "" {
		return capitalise(c.Rate()) + " with " + c.fixedLoad
	}
	return "Peak " + c.Rate()
}
