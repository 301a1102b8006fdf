// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// App declares an application with its clients.
type App struct {
	Name, Doc string
	// Classes are the names of the classes of operations that a mix weighs.
	Classes []string
	Options []protocols.Option
	// Zipf and Arrivals are the defaults of these keys; "" is poisson.
	Zipf     strict.Milli
	Arrivals string
	// Warmup, if not nil, returns how long the load takes to become stationary: the least default of
	// window.warmup.
	Warmup func(protocols.Options) time.Duration
	// Sessions says that requests depend on the results of earlier ones, so that a process of clients cannot
	// crash and go on.
	Sessions bool
	// Own is the application where package workloads does not list it.
	Own *workloads.App
}

// Catalog holds the names that a scenario is resolved against. A nil list switches the check of its names off.
type Catalog struct {
	Registry *protocols.Registry
	// Instances can stand in compositions beside those of package composition.
	Instances []abstract.Kind
	// Attacks that work on every protocol.
	Attacks []protocols.Attack
	// Points of the hosts, whatever the protocol.
	Points []protocols.Point
	Apps   []App
	// Topologies and Profiles are the embedded ones.
	Topologies, Profiles []string
	// TopologyFiles hold those of Topologies that are not embedded in package netsim/topology, by name.
	TopologyFiles map[string]*File
	// Program is the name of a program that adds names of its own, which no other program can run; "" for any
	// other program.
	Program string
	// Explores says that scenarios are explored for bugs and not measured, so that schedule.kind pctcp and
	// points make sense.
	Explores bool
	// Members, if not nil, are the replicas of the running cluster that the scenario loads. Faults name them instead of 0
	// to n-1.
	Members []int
	// Files are read instead of those on disk, by the names in scenarios: the files of a recorded scenario.
	Files map[string]*File
	// Topology and Profile parse a file that a scenario names; nil lets every
	// content pass.
	Topology, Profile func(path string, data []byte) error
	// AddUplinks returns the topology file of a scenario that has an Uplink. If it is nil, that key is rejected.
	AddUplinks func(s *Scenario) ([]byte, error)
	// Arrange returns the EffectiveTopology of a scenario that has a SiteKey. If it is nil, sites are not checked.
	Arrange func(s *Scenario) (*File, error)
	// Check applies further checks to a scenario that passed all others, by what the caller knows of running
	// it. fail builds its error, at the value with that path. It may be nil.
	Check func(s *Scenario, fail func(path, format string, args ...any) error) error
	// DefaultTopology and DefaultCosts are used where the scenario names none;
	// empty means lan and none. Costs that the topology names come before
	// DefaultCosts.
	DefaultTopology, DefaultCosts string
	// TopologyModel and ProfileHash look into a topology or profile, embedded or from a file (nil for
	// embedded). If they are nil, contents are not checked.
	TopologyModel func(name string, file *File) (TopologyModel, error)
	ProfileHash   func(name string, file *File) (string, error)
	// Delays estimates the message delays of a scenario whose size, topology and costs are resolved. If it is nil, no
	// timeout is derived.
	Delays func(s *Scenario) (Delays, error)
}

// Attacks returns the attacks that apply to a protocol: its own, then the
// generic ones.
func (c *Catalog) attacks(e *protocols.Entry) []protocols.Attack {
	return slices.Concat(e.Attacks, e.ClientAttacks, c.Attacks)
}

// FindAttack returns the attack of that name for a protocol.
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
