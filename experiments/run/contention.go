// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/contention"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/topology"
)

// divergence returns the expected differences between the orders in which replicas get requests, or nil where
// the links between clients and replicas are not all alike, or share a channel.
func divergence(s *scenario.Scenario, t *topology.Topology) *contention.Divergence {
	used := slices.Concat(t.Replicas, t.Clients)
	if s.Placement == "shared" || len(t.Channels) > 0 || slices.ContainsFunc(used, func(place int) bool { return place != used[0] }) {
		return nil
	}
	return contention.NewDivergence(s.N, t.Paths[used[0]][used[0]].Delay)
}
