// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
)

// profileHashes caches the hashes of embedded profiles by name, because every cell of a suite needs them.
var profileHashes sync.Map

// TopologyModel returns the properties of a topology that Scenario.Resolve needs. The topology is read from the given
// file. If file is nil, name is either the name of an embedded topology or the path of a file to read.
func TopologyModel(name string, file *scenario.File) (scenario.TopologyModel, error) {
	t, err := topofile.LoadShared(name, file)
	if err != nil {
		return scenario.TopologyModel{}, err
	}
	m := scenario.TopologyModel{Hash: t.Hash, Lossy: t.Lossy(), Channels: len(t.Channels) > 0}
	m.PacketLevel = t.PacketLevel()
	m.Cycle = time.Duration(t.Cycle())
	for _, c := range t.Changes {
		if at := time.Duration(c.At); at > m.LastChange {
			m.LastChange, m.Changes = at, m.Changes+1
		}
	}
	for _, i := range slices.Concat(t.Replicas, t.Clients, t.Gateways, t.Devices) {
		m.Profiles = append(m.Profiles, t.Places[i].Profile)
	}
	return m, nil
}

// ProfileHash returns the hash of a CPU profile.
func ProfileHash(name string, file *scenario.File) (string, error) {
	if h, ok := profileHashes.Load(name); ok && file == nil {
		return h.(string), nil
	}
	p, err := LoadProfile(name, file)
	if err != nil {
		return "", err
	}
	if file == nil {
		profileHashes.Store(name, p.Hash)
	}
	return p.Hash, nil
}

// LoadTopology loads an embedded topology or a topology file, which may be a latency table.
func LoadTopology(name string, file *scenario.File) (*topology.Topology, error) {
	return topofile.Load(name, file)
}

// LoadProfile loads an embedded CPU profile or a profile file.
func LoadProfile(name string, file *scenario.File) (*profile.Profile, error) {
	if file != nil {
		return profile.Parse(file.Path, file.Data)
	}
	return profile.Load(name)
}
