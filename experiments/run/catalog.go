// SPDX-License-Identifier: Apache-2.0

package run

import (
	"errors"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/internal/fedsim"
	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/workloads"
)

// Catalog returns the catalog that scenarios are resolved against: all protocols, applications, topologies and other
// names that a scenario may use in this program.
func Catalog() *scenario.Catalog { return CatalogOf(nil) }

// CatalogOf is like Catalog, but includes the protocols, applications and topologies that a program adds.
func CatalogOf(own *catalog.Own) *scenario.Catalog {
	c := &scenario.Catalog{
		Registry: own.Registry(), Attacks: adversary.All(nil), Points: netsim.Points(),
		Topologies:      topology.Names(),
		DefaultTopology: "lan", DefaultCosts: scenario.HostProfile,
		TopologyModel: assembly.TopologyModel, ProfileHash: assembly.ProfileHash, Delays: assembly.Delays,
		Topology: func(path string, data []byte) error { _, err := topofile.Parse(path, data); return err },
		Apps:     node.Apps(),
		Profile:  func(path string, data []byte) error { _, err := profile.Parse(path, data); return err },
	}
	c.Check, c.AddUplinks, c.Arrange = checkScenario, topofile.AddUplinks, topofile.Arrange
	node.Add(c, own)
	for _, name := range profile.Names() {
		if name != scenario.CostsNone { // package scenario already accepts this name
			c.Profiles = append(c.Profiles, name)
		}
	}
	return c
}

// checkScenario applies the checks of package workloads to a scenario.
func checkScenario(s *scenario.Scenario, fail func(path, format string, args ...any) error) error {
	spec := s.Spec()
	if err := spec.CheckFor(s.Spread(), s.Entry().Outstanding); err != nil {
		path := "workload"
		if at, ok := errors.AsType[*workloads.Error](err); ok {
			if path += "." + at.Key; at.Key == "client_hosts" {
				path = at.Key
			}
		}
		return fail(path, "%v", err)
	}
	if err := assembly.CheckChannels(s, fail); err != nil {
		return err
	}
	if err := fedsim.CheckUplinks(s.Federation, fail); err != nil {
		return err
	}
	return checkMode(s, fail)
}
