// SPDX-License-Identifier: Apache-2.0

package catalog

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/cluster/registry"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Own holds the protocols, instances, applications and topologies that a program adds to the built-in ones. A nil Own
// adds nothing. Call the method Check first: if it returns an error, the other methods may panic.
type Own struct {
	// Protocols need names that no built-in protocol has, except that quorum, chain and zlight may be replaced.
	Protocols []protocols.Entry
	// Instances can be used in compositions.
	Instances []abstract.Kind
	// Applications must set the fields NewApplication and Classes. An application without NewGenerator serves only real
	// clients.
	Applications []workloads.App
	// Topologies holds files in the format of package netsim/topology. Each is selected by the name that it declares.
	Topologies [][]byte
}

// Empty reports whether the program adds nothing.
func (o *Own) Empty() bool { return (*registry.Own)(o).Empty() }

// Program returns the name of the running program, or "" if that program has no extensions.
func (o *Own) Program() string { return (*registry.Own)(o).Program() }

// Registry returns the built-in protocols and the program's own.
func (o *Own) Registry() *protocols.Registry { return o.newRegistry(registry.Entries()) }

// WithMistakes is like [Own.Registry], but also includes the protocol variants with an injected bug.
func (o *Own) WithMistakes() *protocols.Registry { return o.newRegistry(registry.WithMistakes()) }

func (o *Own) newRegistry(builtin []protocols.Entry) *protocols.Registry {
	addNativeReplicas(builtin)
	return protocols.NewRegistry((*registry.Own)(o).Join(builtin)...)
}

// Named is a topology of the program, with its source text.
type Named = registry.Named

// Named returns the program's own topologies.
func (o *Own) Named() []Named { return (*registry.Own)(o).Named() }

// Check rejects duplicate or malformed names and incomplete definitions.
func (o *Own) Check() error { return (*registry.Own)(o).Check() }
