// SPDX-License-Identifier: Apache-2.0

// Package topofile loads the topology file of a scenario, and rewrites it for the scenario's sites, radios and uplinks.
package topofile

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"syscall"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/csvtable"
	"github.com/edgebft/edgebft/internal/base/pings"
	"github.com/edgebft/edgebft/netsim/topology"
)

var topologyKeyPattern = regexp.MustCompile(`(?m)(^|[{,])\s*"?(schema|places|replicas)"?\s*:`)

// Parse is like topology.Parse, but its error lists the accepted formats if the file is in none of them.
func Parse(path string, data []byte) (*topology.Topology, error) {
	t, err := topology.Parse(path, data)
	if err != nil && len(data) > 0 && !topologyKeyPattern.Match(data) {
		return nil, fmt.Errorf("%s is not in an accepted format: a topology in YAML (edgebft schema topology), or a "+
			".csv or .tsv file of round-trip times in ms, as a matrix or with the columns from, to and rtt_ms", path)
	}
	return t, err
}

// Source returns a topology file that is restricted to the given sites, or complete if sites is empty. "name" refers to
// an embedded topology, a topology file or a latency table. "file" is the content for that name if it has already been
// read, and otherwise nil.
func Source(name string, file *scenario.File, sites []string) (*scenario.File, error) {
	if file == nil {
		data, err := topology.Source(name)
		if err != nil && csvtable.IsTable(name) {
			data, err = bounded.ReadFile(name, bounded.Table)
		} else if err != nil {
			data, err = bounded.ReadFile(name, bounded.Small)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.EISDIR):
			_, err = topology.Load(name) // this error distinguishes a misspelt name from a missing file
		case err != nil:
			return nil, err
		case csvtable.IsTable(name):
			data, err = pings.CachedTopology(name, data, sites)
			sites = nil
		default:
			data, err = topology.EmbedTraces(name, data)
		}
		if err != nil {
			return nil, err
		}
		file = scenario.NewFile(name, "", data)
	}
	if len(sites) == 0 {
		return file, nil
	}
	return Arrange(&scenario.Scenario{Topology: name, TopologyFile: file, Sites: sites})
}

// Load loads an embedded topology, a topology file or a latency table.
func Load(name string, file *scenario.File) (*topology.Topology, error) {
	if file == nil && slices.Contains(topology.Names(), name) {
		return topology.Load(name)
	}
	file, err := Source(name, file, nil)
	if err != nil {
		return nil, err
	}
	return Parse(file.Path, file.Data)
}

// LoadSites is Load for a selection of sites. A nil selection keeps all sites.
func LoadSites(name string, file *scenario.File, sites *scenario.Sites) (t *topology.Topology, err error) {
	if sites != nil {
		if file, err = Source(name, file, *sites); err != nil {
			return nil, err
		}
	}
	return Load(name, file)
}

var parsedTopologies memo[*topology.Topology]

// LoadShared is Load for callers that do not modify the result.
func LoadShared(name string, file *scenario.File) (*topology.Topology, error) {
	return parsedTopologies.get(contentKey(name, file), func() (*topology.Topology, error) {
		return Load(name, file)
	})
}
