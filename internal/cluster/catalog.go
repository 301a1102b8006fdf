// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/cluster/registry"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Catalog returns the catalog against which a cluster's scenario is resolved. It contains the given protocols, the
// built-in applications, and the program's extensions from the parameter "own", which may be nil.
func Catalog(entries *protocols.Registry, own *registry.Own) *scenario.Catalog {
	c := &scenario.Catalog{
		Registry: entries, Topologies: []string{"real"}, DefaultTopology: "real", DefaultCosts: scenario.CostsNone,
		TopologyModel: func(string, *scenario.File) (scenario.TopologyModel, error) { return scenario.TopologyModel{}, nil },
		ProfileHash:   func(string, *scenario.File) (string, error) { return "", nil },
		Topology:      func(string, []byte) error { return nil },
		Profile:       func(string, []byte) error { return nil },
		Apps:          Apps(),
	}
	Extend(c, own)
	return c
}

// Apps returns the built-in applications that a scenario can select.
func Apps() []scenario.App {
	var out []scenario.App
	for _, a := range workloads.Apps() {
		out = append(out, describeApp(&a))
	}
	// Package kvstore imports package workloads, so workloads.Apps cannot list the store's workload. Add it here, in the
	// same way as a custom application.
	puts := kvstore.Puts()
	out = append(out, describeApp(&puts))
	out[len(out)-1].Own = &puts
	return out
}

func describeApp(a *workloads.App) scenario.App {
	return scenario.App{
		Name: a.Name, Doc: a.Doc, Classes: a.Weights, Options: a.Options,
		Zipf: strict.Milli(a.Zipf), Arrivals: a.Arrivals, Warmup: a.Warmup, Sessions: a.Ledger,
	}
}

// Extend adds the instances, applications and topologies of a program to a catalog that already contains the program's
// protocols.
func Extend(c *scenario.Catalog, own *registry.Own) {
	if c.Program = own.Program(); c.Program == "" {
		return
	}
	c.Instances = own.Instances
	for i := range own.Applications {
		a := describeApp(&own.Applications[i])
		a.Own = &own.Applications[i]
		c.Apps = append(c.Apps, a)
	}
	c.TopologyFiles = map[string]*scenario.File{}
	for _, t := range own.Named() {
		c.Topologies = append(c.Topologies, t.Name)
		c.TopologyFiles[t.Name] = scenario.NewFile(t.Name, "", t.Source)
	}
}

// checkApplicationKnown returns an error if a cluster's scenario names an application that the catalog lacks.
func checkApplicationKnown(s *scenario.Scenario, c *scenario.Catalog) error {
	name := s.Workload.App
	if c.Apps == nil || slices.ContainsFunc(c.Apps, func(a scenario.App) bool { return a.Name == name }) {
		return nil
	}
	return s.Document().Errorf("workload.app", "the cluster runs the application %q, which this binary does not "+
		"contain; use the program that created the cluster, both for commands and as the replicas' %s", name, DaemonName)
}

// DaemonName is the executable name under which a program acts as the daemon. The edgebft binary also acts as the
// daemon when it is run under this name, so no second binary is needed.
const DaemonName = "edgebftd"
