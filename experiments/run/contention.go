// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/contention"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/topology"
)

// arrivalOrderModel returns a model of how the arrival order of requests differs between replicas. It returns nil if the links
// between clients and replicas differ or share a channel.
func arrivalOrderModel(s *scenario.Scenario, t *topology.Topology) *contention.Divergence {
	used := slices.Concat(t.Replicas, t.Clients)
	if s.Placement == "shared" || len(t.Channels) > 0 || slices.ContainsFunc(used, func(place int) bool { return place != used[0] }) {
		return nil
	}
	return contention.NewDivergence(s.N, t.Paths[used[0]][used[0]].Delay)
}
