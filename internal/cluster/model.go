// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"path/filepath"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/strict"
)

// The model of a cluster is the part of its original scenario that describes simulated hardware. Nodes do not read it.
const ModelDir, ModelFile = "model", "hardware.yaml"

// hasSharedChannel reports whether most replicas share a channel in the topology that the cluster was created for. The
// stored scenario does not name that topology.
func (c *Cluster) hasSharedChannel(catalog *scenario.Catalog) bool {
	s := *c.scenario
	s.Topology, s.TopologyFile, s.N = c.topologyName(), nil, len(c.Record().Members)
	path := filepath.Join(c.Dir, s.Topology)
	if data, err := bounded.ReadFile(path, bounded.Small); err == nil { // otherwise, the topology is embedded
		s.TopologyFile = scenario.NewFile(s.Topology, path, data)
	}
	delays, err := catalog.Delays(&s)
	return err == nil && delays.SharedChannel
}

// topologyName returns the topology that the cluster emulates or, on real links, the topology of its model.
func (c *Cluster) topologyName() string {
	if c.TopologyFile != "" {
		return c.TopologyFile
	}
	if model, err := strict.Read(filepath.Join(c.Dir, ModelDir, ModelFile)); err == nil && model.HasKey("topology") {
		return model.At("topology").Node.Value
	}
	return c.scenario.Topology
}
