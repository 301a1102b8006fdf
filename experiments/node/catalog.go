// SPDX-License-Identifier: Apache-2.0

package node

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/workloads"
)

// Catalog returns the catalog for the scenario of a cluster: protocols and applications. Topologies and
// machine profiles are known by name only, because a daemon uses none.
func Catalog() *scenario.Catalog { return CatalogOf(nil) }

// CatalogOf is Catalog together with the protocols, applications and topologies of a program.
func CatalogOf(own *catalog.Own) *scenario.Catalog {
	c := &scenario.Catalog{
		Registry: own.Registry(), Topologies: []string{"real"}, DefaultTopology: "real", DefaultCosts: scenario.CostsNone,
		TopologyModel: func(string, *scenario.File) (scenario.TopologyModel, error) { return scenario.TopologyModel{}, nil },
		ProfileHash:   func(string, *scenario.File) (string, error) { return "", nil },
		Topology:      func(string, []byte) error { return nil },
		Profile:       func(string, []byte) error { return nil },
		Apps:          Apps(),
	}
	Add(c, own)
	return c
}

// Apps describes the applications for scenarios.
func Apps() []scenario.App {
	var out []scenario.App
	for _, a := range workloads.Apps() {
		out = append(out, describe(&a))
	}
	return out
}

func describe(a *workloads.App) scenario.App {
	return scenario.App{
		Name: a.Name, Doc: a.Doc, Classes: a.Weights, Options: a.Options,
		Zipf: strict.Milli(a.Zipf), Arrivals: a.Arrivals, Warmup: a.Warmup, Sessions: a.Ledger,
	}
}

// Add adds the instances, applications and topologies of a program to a catalog that has its protocols
// already.
func Add(c *scenario.Catalog, own *catalog.Own) {
	if c.Program = own.Program(); c.Program == "" {
		return
	}
	c.Instances = own.Instances
	for i := range own.Applications {
		a := describe(&own.Applications[i])
		a.Own = &own.Applications[i]
		c.Apps = append(c.Apps, a)
	}
	c.TopologyFiles = map[string]*scenario.File{}
	for _, t := range own.Named() {
		c.Topologies = append(c.Topologies, t.Name)
		c.TopologyFiles[t.Name] = scenario.NewFile(t.Name, "", t.Source)
	}
}

// knownApplication returns an error if a cluster's scenario names an application that the catalog lacks.
func knownApplication(s *scenario.Scenario, c *scenario.Catalog) error {
	name := s.Workload.App
	if c.Apps == nil || slices.ContainsFunc(c.Apps, func(a scenario.App) bool { return a.Name == name }) {
		return nil
	}
	return s.Document().Errorf("workload.app", "the cluster runs the application %q, which this binary does not "+
		"contain; use the program that created the cluster, both for commands and as the replicas' %s", name, DaemonName)
}
