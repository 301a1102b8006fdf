// SPDX-License-Identifier: Apache-2.0

package node

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster"
)

// config is an alias under which localNode embeds Node. Embedding the type under its own name would hide the field
// Node.Node.
type config = Node

// localNode is the node that the daemon runs: its node.yaml and the settings from the command line.
type localNode struct {
	*config
	dir                  string           // contains node.yaml
	doc                  *strict.Document // for errors that name a key and its line
	launch               launchOptions
	adversaryScenario    *scenario.Scenario // from the flag Adversaries; nil without the flag
	metricsListenerScope *metricsScope      // restricts a metrics listener that binds to all interfaces; may be nil
	// natAddress is the address that peers dial. It is set only if NAT is assumed and node.yaml has no "listen" key, in
	// which case the node listens on the port of that address.
	natAddress string
}

func loadLocalNode(path string) (*localNode, error) {
	n, err := LoadNode(path)
	if err != nil {
		return nil, err
	}
	return &localNode{config: n, dir: cluster.NodeDir(n), doc: cluster.NodeDocument(n)}, nil
}

// resolvePath resolves a path from node.yaml.
func (n *localNode) resolvePath(name string) string { return cluster.NodePath(n.config, name) }
