// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/topology"
)

// LoadTopology returns the topology with the selected sites. file is its content if the program provides it, or nil.
func (n *Need) LoadTopology(file *scenario.File) (t *topology.Topology, err error) {
	if n.Sites != nil {
		if file, err = topofile.Source(n.Topology, file, *n.Sites); err != nil {
			return nil, err
		}
	}
	return topofile.Load(n.Topology, file)
}
