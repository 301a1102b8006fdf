// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// Every complete simulator protocol answers requests with default options on every edge topology, from t1-site to
// t8-hierarchical.
func TestEveryProtocolRunsOnEveryEdgeTopology(t *testing.T) {
	testenv.Slow(t)
	registry := catalog.Protocols()
	topologies := []string{"t1-site", "t2-metro", "t3-edge-cloud", "t4-geo", "t5-xft", "t6-scale", "t7-heterogeneous", "t8-hierarchical"}
	for i, topology := range topologies {
		for j, name := range registry.Names() {
			if !testenv.All() && i != j%len(topologies) {
				continue // outside make test-all, run one topology per protocol
			}
			e, err := registry.Lookup(name)
			require.NoError(t, err)
			if e.Hosts&protocols.OnSimulator == 0 || !e.Complete {
				continue
			}
			t.Run(topology+"/"+name, func(t *testing.T) {
				more := "duration: 2s"
				switch topology {
				case "t6-scale":
					more = "duration: 100ms" // servers on a LAN complete enough requests in this time
				case "t7-heterogeneous":
					more += fmt.Sprintf(", n: %d, f: 1", max(5, e.Replicas(1))) // one replica at each of the five places
				}
				r := simulate(t, fmt.Sprintf("{protocol: %s, topology: %s, clients: 4, %s}", name, topology, more), Options{}).Result
				state, why := r.Judge()
				require.Equal(t, result.OK, state, why)
				require.Positive(t, r.Committed)
				require.Equal(t, "topology", r.Costs)
				require.NotNil(t, r.Cost.CPCTUSD)
			})
		}
	}
}
