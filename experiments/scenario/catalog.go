// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// App declares an application with its clients.
type App struct {
	Name, Doc string
	// Classes lists the classes of operations to which the key workload.mix can assign weights.
	Classes []string
	Options []protocols.Option
	// Zipf and Arrivals are the defaults for workload.zipf and workload.arrivals. An empty Arrivals means poisson.
	Zipf     strict.Milli
	Arrivals string
	// Warmup, if not nil, returns how long the load takes to become stationary. The default for window.warmup is at least
	// this long.
	Warmup func(protocols.Options) time.Duration
	// Sessions is set if requests depend on the results of earlier requests. A client process then cannot resume after a
	// crash.
	Sessions bool
	// Own is the implementation of a custom application that package workloads does not list.
	Own *workloads.App
}

// Catalog holds the names that a scenario is resolved against. If a list is nil, names of that kind are not checked.
type Catalog struct {
	Registry *protocols.Registry
	// Instances are custom instance kinds that compositions can use in addition to the built-in kinds.
	Instances []abstract.Kind
	// Attacks are the generic attacks, which work on every protocol.
	Attacks []protocols.Attack
	// Points are the failpoints of the hosts, which are available with every protocol.
	Points []protocols.Point
	Apps   []App
	// Topologies and Profiles are the names of the embedded topologies and CPU profiles.
	Topologies, Profiles []string
	// TopologyFiles maps a topology's name to its file. It covers those names in Topologies that package netsim/topology
	// does not embed.
	TopologyFiles map[string]*File
	// Program is the name of the running program if that program adds custom entries, and "" otherwise. No other program
	// can run these entries.
	Program string
	// The field Explores is set if scenarios are run to find bugs rather than to measure performance. Scenarios may then
	// use failpoints and "schedule.kind: pctcp".
	Explores bool
	// Members, if not nil, are the replica ids of the running cluster that receives the load. Faults then refer to these
	// ids instead of 0 to n-1.
	Members []int
	// Files holds the files of a recorded scenario, keyed by the names that the scenario uses. These files take
	// precedence over files on disk.
	Files map[string]*File
	// Topology and Profile validate a file that a scenario names. If they are nil, any content is accepted.
	Topology, Profile func(path string, data []byte) error
	// AddUplinks returns the topology file of a scenario that has an Uplink. If AddUplinks is nil, the scenario key
	// "uplink" is rejected.
	AddUplinks func(s *Scenario) ([]byte, error)
	// Arrange applies a scenario's choice of sites, replica placement and Wi-Fi settings to its topology; see
	// [Scenario.EffectiveTopology]. If Arrange is nil, sites are not checked.
	Arrange func(s *Scenario) (*File, error)
	// Check, if not nil, applies the caller's own checks to a scenario that has passed all other checks. The callback
	// fail builds an error that points to the value at path.
	Check func(s *Scenario, fail func(path, format string, args ...any) error) error
	// DefaultTopology and DefaultCosts apply if the scenario omits the keys "topology" and "costs". If they are empty,
	// the defaults are "lan" and "none". CPU profiles that the topology names take precedence over DefaultCosts.
	DefaultTopology, DefaultCosts string
	// TopologyModel and ProfileHash inspect the content of a topology or profile. file is nil if the content is embedded.
	// If the functions are nil, contents are not checked.
	TopologyModel func(name string, file *File) (TopologyModel, error)
	ProfileHash   func(name string, file *File) (string, error)
	// Delays estimates the message delays of a scenario whose size, topology and costs are resolved. If it is nil, no
	// timeout is derived.
	Delays func(s *Scenario) (Delays, error)
}

// attacks returns the protocol's own attacks, followed by the generic attacks.
func (c *Catalog) attacks(e *protocols.Entry) []protocols.Attack {
	return slices.Concat(e.Attacks, e.ClientAttacks, c.Attacks)
}

// FindAttack returns the named attack, which is either specific to protocol e or generic.
func (c *Catalog) FindAttack(e *protocols.Entry, name string) (*protocols.Attack, error) {
	all := c.attacks(e)
	names := make([]string, len(all))
	for i := range all {
		if all[i].Name == name {
			return &all[i], nil
		}
		names[i] = all[i].Name
	}
	sort.Strings(names)
	return nil, fmt.Errorf("unknown attack %q for %s%s", name, e.Name, strict.Suggest(name, names))
}
