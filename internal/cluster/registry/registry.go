// SPDX-License-Identifier: Apache-2.0

// Package registry lists edgebft's protocols, one line each. [Own] holds the additions of another program. Client
// processes use this package directly. Its entry for "raft" has no replica, so programs that run replicas use package
// experiments/catalog, which completes that entry.
package registry

import (
	"slices"

	"github.com/edgebft/edgebft/abstract/composition"
	"github.com/edgebft/edgebft/internal/consensus/zoo"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/rbft"
	"github.com/edgebft/edgebft/xpaxos"
)

// Entries returns the built-in protocols.
func Entries() []protocols.Entry {
	return slices.Concat([]protocols.Entry{
		composition.Aliph(pbft.Protocol()),
		composition.AZyzzyva(pbft.Protocol()),
		pbft.Protocol(),
		rbft.Protocol(),
		xpaxos.Protocol(),
	}, singleInstanceProtocols(), baselines())
}

func singleInstanceProtocols() []protocols.Entry { return composition.SingleInstances(pbft.Protocol()) }

// IsSingleInstance reports whether e is the built-in protocol "quorum", "chain" or "zlight". Each of these combines one
// fast instance of Aliph or AZyzzyva with a Backup instance. The result is false for a custom protocol with one of
// these names.
func IsSingleInstance(e *protocols.Entry) bool {
	return slices.ContainsFunc(singleInstanceProtocols(), func(s protocols.Entry) bool { return s.Name == e.Name && s.Doc == e.Doc })
}

// IsRival reports whether a protocol is a BFT baseline. Programs for edge nodes omit these.
func IsRival(name string) bool {
	return slices.ContainsFunc(bftBaselines(), func(e protocols.Entry) bool { return e.Name == name })
}

// Mistakes returns the protocol variants with an injected bug.
func Mistakes() []zoo.Mistake {
	return slices.Concat(
		composition.Mistakes(pbft.Protocol()),
		pbft.Mistakes(),
		rbft.Mistakes(),
		xpaxos.Mistakes(),
		baselineMistakes(),
	)
}

// WithMistakes returns the built-in protocols and their variants with an injected bug.
func WithMistakes() []protocols.Entry {
	all, mistakes := Entries(), Mistakes()
	for i := range mistakes {
		all = append(all, mistakes[i].Entry())
	}
	return all
}
