// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// directory is what the files say of a portal's process.
type directory struct {
	cluster *node.Cluster
	node    *node.Node
	number  int // of the portal
}

func openDirectory(dir string, catalog *scenario.Catalog) (d directory, err error) {
	if d.node, err = node.LoadNode(filepath.Join(dir, node.NodeFile)); err != nil {
		return d, err
	}
	if d.cluster, err = node.LoadCluster(filepath.Join(dir, d.node.Cluster), catalog); err != nil {
		return d, err
	}
	if d.cluster.Genesis() == nil {
		return d, fmt.Errorf("%s belongs to a cluster whose marketplace is generated from a scenario and has only synthetic accounts; create one for real users with edgebft cluster init --genesis", dir)
	}
	for i := range d.cluster.Portals {
		if d.cluster.Portals[i].First == d.node.Node {
			d.number = i
			return d, nil
		}
	}
	return d, fmt.Errorf("%s is the directory of node %d, which is not a portal; portal directories are named portal-0 and so on", dir, d.node.Node)
}
