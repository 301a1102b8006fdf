// SPDX-License-Identifier: Apache-2.0

package suite

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/edgebft/edgebft/experiments/scenario"
)

// Calibrates reports whether the suite runs on remote machines and is compared with a simulation of them.
func (s *Suite) Calibrates() bool { return s.hasTwin && s.Mode == scenario.Cluster }

// OnMachines adapts the suite to run on the given number of real machines. [Suite.Calibrates] must be true. Clusters
// that need more machines are only simulated; see [Suite.Twin]. The parameters topology and costs name the files that
// describe the machines, or are "" to keep the suite's settings.
func (s *Suite) OnMachines(c *scenario.Catalog, machines int, topology, costs string) (*Suite, error) {
	const origin = "--machines"
	doc := s.doc.Clone()
	// All real clients run on the machine that controls the experiment, so they share its network link.
	set := [][2]string{{"base.placement", "controller"}}
	if topology != "" {
		set = append(set, [2]string{"base.topology", strconv.Quote(topology)}, [2]string{"base.costs", strconv.Quote(costs)})
	}
	for _, kv := range set {
		if err := doc.Set(kv[0], kv[1], origin); err != nil {
			return nil, err
		}
	}
	whole, err := FromDocument(doc, "")
	if err != nil {
		return nil, err
	}
	whole.profile, whole.hasTwin = s.profile, true
	cells, err := whole.Expand(c)
	if err != nil {
		return nil, err
	}
	var tooLarge []int
	smallest := cells[0].Scenario.N
	for _, cell := range cells {
		n := cell.Scenario.N
		if smallest = min(smallest, n); n > machines && !slices.Contains(tooLarge, n) {
			at := fmt.Sprintf("exclude[%d]", len(s.Exclude)+len(tooLarge))
			if err := doc.Set(at, fmt.Sprintf("{n: %d}", n), origin); err != nil {
				return nil, err
			}
			tooLarge = append(tooLarge, n)
		}
	}
	if smallest > machines {
		return nil, fmt.Errorf("%d machines, but the smallest cluster of the suite has %d replicas; each replica needs its "+
			"own machine", machines, smallest)
	}
	out, err := FromDocument(doc, "")
	if err == nil {
		out.profile, out.hasTwin, out.unrestrictedSuite = s.profile, true, whole
	}
	return out, err
}
