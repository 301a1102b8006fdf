// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package scenario

import (
	"github.com/edgebft/edgebft/internal/base/csvtable"
	"github.com/edgebft/edgebft/internal/base/pings"
	"github.com/edgebft/edgebft/netsim/topology"
)

// convertTopology returns a self-contained topology file. If data is a latency table, the result covers the given
// sites. Otherwise data is a topology, and the rate traces that it refers to are embedded in the result.
func convertTopology(path string, data []byte, sites []string) ([]byte, error) {
	if csvtable.IsTable(path) {
		return pings.CachedTopology(path, data, sites)
	}
	return topology.EmbedTraces(path, data)
}
