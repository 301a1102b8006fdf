// SPDX-License-Identifier: Apache-2.0

// Package catalog is the registry of edgebft's protocols, one line each. A program that needs a protocol imports this
// package and looks it up. [Own] holds the protocols that another program adds.
package catalog

import (
	"slices"

	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/xpaxos"
)

// Protocols returns the registry of all protocols.
func Protocols() *protocols.Registry { return protocols.NewRegistry(entries()...) }

func entries() []protocols.Entry {
	return slices.Concat([]protocols.Entry{
		composition.Aliph(pbft.Protocol()),
		composition.AZyzzyva(pbft.Protocol()),
		pbft.Protocol(),
		rbft.Protocol(),
		xpaxos.Protocol(),
	}, singleInstances(), baselines())
}

func singleInstances() []protocols.Entry { return composition.SingleInstances(pbft.Protocol()) }

// IsSingleInstance reports whether an entry is the built-in quorum, chain or zlight: one of the instances of aliph and
// azyzzyva, with a Backup. It is false for a program's own protocol of such a name.
func IsSingleInstance(e *protocols.Entry) bool {
	return slices.ContainsFunc(singleInstances(), func(s protocols.Entry) bool { return s.Name == e.Name && s.Doc == e.Doc })
}

// IsRival reports whether a protocol is one that papers compare with. Programs for edge nodes do not have these.
func IsRival(name string) bool {
	return slices.ContainsFunc(rivals(), func(e protocols.Entry) bool { return e.Name == name })
}

// Mistakes returns the protocols with one rule broken.
func Mistakes() []zoo.Mistake {
	return slices.Concat(
		composition.Mistakes(pbft.Protocol()),
		pbft.Mistakes(),
		rbft.Mistakes(),
		xpaxos.Mistakes(),
		baselineMistakes(),
	)
}

// WithMistakes returns a registry in which the mistakes stand beside the protocols, for searches for
// violations. Nothing else may run them.
func WithMistakes() *protocols.Registry { return protocols.NewRegistry(withMistakes()...) }

func withMistakes() []protocols.Entry {
	all, mistakes := entries(), Mistakes()
	for i := range mistakes {
		all = append(all, mistakes[i].Entry())
	}
	return all
}
