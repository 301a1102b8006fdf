// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"cmp"
	"math"
	"slices"

	"github.com/edgebft/edgebft/netsim/topology"
)

// orderBoards returns the places of the cluster's machines, from the best link to the worst, or nil if the order does
// not matter.
//
// Replica 0 leads first and holds the active portal, so it sends most of the bytes. Replica 1 takes over both roles. A
// protocol that needs fewer replicas leaves out the worst boards.
func orderBoards(t *topology.Topology, nodes int) (names []string) {
	rate := func(place int) int64 { return cmp.Or(t.RadioOf(place).EffectiveRate(), math.MaxInt64) } // wired is best
	places := slices.Repeat(t.Replicas, nodes/len(t.Replicas)+1)[:nodes]
	slices.SortStableFunc(places, func(a, b int) int { return cmp.Compare(rate(b), rate(a)) })
	if !t.HasRadioSettings() || rate(places[0]) == rate(places[nodes-1]) {
		return nil
	}
	for _, place := range places {
		names = append(names, t.Places[place].Name)
	}
	return names
}
