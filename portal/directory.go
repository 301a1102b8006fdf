// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// directory holds the configuration loaded from a portal's directory.
type directory struct {
	cluster     *node.Cluster
	node        *node.Node
	portalIndex int // the portal's index in the cluster
}

func openDirectory(dir string, catalog *scenario.Catalog) (d directory, err error) {
	if d.node, err = node.LoadNode(filepath.Join(dir, node.NodeFile)); err != nil {
		return d, err
	}
	if d.cluster, err = node.LoadCluster(filepath.Join(dir, d.node.Cluster), catalog); err != nil {
		return d, err
	}
	if d.cluster.Genesis() == nil && !cluster.HasScenarioPortals(d.cluster) {
		return d, fmt.Errorf("%s belongs to a cluster whose marketplace is generated from a scenario and has only synthetic accounts; create one for real users with edgebft cluster init --genesis", dir)
	}
	for i, grant := range cluster.PortalGrants(d.cluster) {
		if grant.First == d.node.Node {
			d.portalIndex = i
			return d, nil
		}
	}
	return d, fmt.Errorf("%s is the directory of node %d, which is not a portal; portal directories are named portal-0 and so on", dir, d.node.Node)
}

// genesisFile returns the cluster's genesis file, or an empty one if a workload generates the accounts.
func (d *directory) genesisFile() *founding.File {
	return cmp.Or(d.cluster.Genesis(), new(founding.File))
}
