// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/app/kvstore"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Own holds the protocols, instances, applications and topologies that a program adds to the built-in ones. A nil Own
// adds nothing. If Check returns an error, the other methods of Own may panic.
type Own struct {
	// Protocols lists the custom protocols. Their names must differ from the built-in names, except that a custom
	// protocol may replace "quorum", "chain" or "zlight".
	Protocols []protocols.Entry
	// Instances are custom sub-protocols, between which a composed protocol can switch; see package abstract.
	Instances []abstract.Kind
	// Applications lists the custom applications. Each must set the fields NewApplication and Classes. An application
	// without NewGenerator cannot generate load, and serves only real clients.
	Applications []workloads.App
	// Topologies holds the contents of files in the format of package netsim/topology. Each file declares the name of
	// its topology.
	Topologies [][]byte
}

// Empty reports whether the program adds nothing.
func (o *Own) Empty() bool {
	return o == nil || len(o.Protocols)+len(o.Instances)+len(o.Applications)+len(o.Topologies) == 0
}

// Program returns the name of the running program, or "" if it adds nothing.
func (o *Own) Program() string {
	if o.Empty() {
		return ""
	}
	return filepath.Base(os.Args[0])
}

// Registry returns the protocols that come with edgebft, and the program's own.
func (o *Own) Registry() *protocols.Registry { return protocols.NewRegistry(o.Join(Entries())...) }

// Join adds the program's protocols to the built-in ones. Earlier releases did not use the names quorum, chain and
// zlight, so a program's protocol with one of these names replaces the built-in protocol.
func (o *Own) Join(all []protocols.Entry) []protocols.Entry {
	if o == nil {
		return all
	}
	return append(o.withoutReplaced(all), o.Protocols...)
}

// withoutReplaced returns the built-in protocols, except the protocols that the program replaces. It modifies the given
// slice.
func (o *Own) withoutReplaced(all []protocols.Entry) []protocols.Entry {
	return slices.DeleteFunc(all, func(e protocols.Entry) bool {
		return slices.ContainsFunc(o.Protocols, func(p protocols.Entry) bool { return p.Name == e.Name }) && IsSingleInstance(&e)
	})
}

// Named is a topology that the program adds, with its source text.
type Named struct {
	*topology.Topology
	Source []byte
}

// Named returns the program's own topologies.
func (o *Own) Named() []Named {
	if o == nil {
		return nil
	}
	var all []Named
	for _, source := range o.Topologies {
		t, err := topology.Parse("topology", source)
		if err != nil {
			panic("catalog: " + err.Error())
		}
		all = append(all, Named{t, source})
	}
	return all
}

// Check rejects duplicate or malformed names and incomplete definitions.
func (o *Own) Check() error {
	if o.Empty() {
		return nil
	}
	taken := protocols.NewRegistry(o.withoutReplaced(WithMistakes())...).Names()
	for i := range o.Protocols {
		e := &o.Protocols[i]
		if err := reserveName("protocol", e.Name, &taken); err != nil {
			return err
		}
		if err := checkEntry(e); err != nil {
			return fmt.Errorf("protocol %q: %w", e.Name, err)
		}
	}
	taken = composition.Kinds()
	for i := range o.Instances {
		k := &o.Instances[i]
		if err := reserveName("instance", k.Name, &taken); err != nil {
			return err
		}
		if k.Delays == nil || k.NewInstance == nil || k.NewCaller == nil {
			return fmt.Errorf("instance %q needs Delays, NewInstance and NewCaller", k.Name)
		}
		if k.Base != "" && !slices.Contains(composition.Kinds(), k.Base) {
			return fmt.Errorf("instance %q has the unknown Base %q%s", k.Name, k.Base,
				protocols.Suggest(k.Base, composition.Kinds()))
		}
	}
	taken, _ = workloads.Names()
	taken = append(taken, kvstore.PutsName)
	for i := range o.Applications {
		a := &o.Applications[i]
		if err := reserveName("application", a.Name, &taken); err != nil {
			return err
		}
		if a.MaxRules < 0 || a.MaxRules > 255 {
			return fmt.Errorf("application %q has MaxRules %d; allowed is 0 to 255", a.Name, a.MaxRules)
		}
		if a.NewApplication == nil || len(a.Classes) == 0 {
			return fmt.Errorf("application %q needs NewApplication and at least one of Classes", a.Name)
		}
	}
	taken = topology.Names()
	for i, source := range o.Topologies {
		t, err := topology.Parse(fmt.Sprintf("topology %d of the program", i+1), source)
		if err != nil {
			return err
		}
		if err := reserveName("topology", t.Name, &taken); err != nil {
			return err
		}
	}
	return nil
}

// reserveName checks that a name is valid and not yet in *taken, and then appends the name to that list.
func reserveName(what, name string, taken *[]string) error {
	if !strict.IsName(name) {
		return fmt.Errorf("%s %q: a name has up to 64 lower-case letters, digits, '.', '_' or '-'", what, name)
	}
	if slices.Contains(*taken, name) {
		return fmt.Errorf("%s %q: the name is already registered; choose another", what, name)
	}
	*taken = append(*taken, name)
	return nil
}

// checkEntry returns an error if an entry would make a registry or message table panic. That happens if a field is
// missing or a message tag is already in use. The message tags of a workload's agents and gateways also count as used.
func checkEntry(e *protocols.Entry) (err error) {
	defer func() {
		if what := recover(); what != nil {
			err = fmt.Errorf("%v", what)
		}
	}()
	protocols.NewRegistry(*e)
	apps := workloads.Apps()
	for i := range apps {
		apps[i].Table(e, true)
	}
	return nil
}
