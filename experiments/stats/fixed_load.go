// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"

	"github.com/edgebft/edgebft/workloads"
)

// hasDevices reports whether the clients of a group have radios, or enter through portals or gateways.
func (g *Group) hasDevices() bool { return g.RadioUse() != "" || g.Scenario.Gateways != nil }

// hasUnreachedPeak reports whether some row ran only with loads that were too light to reach that row's peak
// throughput.
func (c Card) hasUnreachedPeak() bool {
	return slices.ContainsFunc(c.Scores, func(s Score) bool { return s.LowerBound })
}

// atMaxCommonDevices returns copies of the cards that compare all rows at one load instead of at their peaks. That load
// is the highest number of devices that every row ran with. The cards are returned unchanged if the rows have no load
// in common, if a search chose a load, or if a run is not a closed loop of devices.
func atMaxCommonDevices(cards ...Card) []Card {
	var rows [][]*Group
	for _, c := range cards {
		for _, s := range c.Scores {
			rows = append(rows, filterSameSize(filter(Usable(*s.groups), (*Group).faultFree), s.peak.medianGroup))
		}
	}
	common, ok := keepCommonKeys(rows, (*Group).loadLevel)
	if !ok || slices.ContainsFunc(slices.Concat(rows...), func(g *Group) bool {
		return !g.hasDevices() || isClientSearch(g.Axes) || g.Scenario.Workload.Kind != workloads.Closed
	}) {
		return cards
	}
	heaviest := slices.MaxFunc(common[0], byLoad)
	cards = slices.Clone(cards)
	for i := range cards {
		c := &cards[i]
		c.fixedLoadName, c.Scores = heaviest.loadText(), slices.Clone(c.Scores)
		for j := range c.Scores {
			c.Scores[j].useValueAtLoad(heaviest.loadLevel())
		}
	}
	return cards
}

// useValueAtLoad replaces the row's peak with its throughput at the given load. The row must have a run with that load.
//
// The row's largest cluster may lack such a run. That cluster's value is therefore taken from the heaviest load that it
// ran with, and is marked as a lower bound. The function atCommonLoad later reports which load that was.
func (s *Score) useValueAtLoad(load int64) {
	groups := filter(Usable(*s.groups), (*Group).faultFree)
	s.peak = peakOf(filter(filterSameSize(groups, s.peak.medianGroup), func(g *Group) bool { return g.loadLevel() == load }))
	s.peak.isLowerBound = s.peak.medianGroup.GeneratorLimited()
	s.LowerBound, s.MostlyBackup = s.peak.isLowerBound, s.peak.medianGroup.MostlyBackup()
	if largest := s.groupsAtMaxSize(); largest[0].Scenario.N > s.Replicas && s.peakAtMaxSearchedSize == nil {
		s.peakAtMaxSize = atHeaviestLoad(largest)
	}
}

// groupsAtMaxSize returns the usable, fault-free groups of the row's largest cluster.
func (s *Score) groupsAtMaxSize() []*Group {
	groups := filter(Usable(*s.groups), (*Group).faultFree)
	return filterSameSize(groups, slices.MaxFunc(groups, bySize))
}

// atHeaviestLoad returns the value of the group with the heaviest load, as a lower bound. It returns nil without groups.
func atHeaviestLoad(groups []*Group) *measurement {
	if len(groups) == 0 {
		return nil
	}
	m := peakOf([]*Group{slices.MaxFunc(groups, byLoad)})
	m.isLowerBound = true
	return m
}

// rateTitle returns the heading for the card's throughput or goodput in a summary.
func (c Card) rateTitle() string {
	if c.fixedLoadName != "" {
		return capitalise(c.Rate()) + " with " + c.fixedLoadName
	}
	return "Peak " + c.Rate()
}
