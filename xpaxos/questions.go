// SPDX-License-Identifier: Apache-2.0

package xpaxos

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// withAttackQueries sets MessageType.Questions for the types from which an adversary can derive requests for data.
func withAttackQueries(types []protocols.MessageType) []protocols.MessageType {
	for i := range types {
		if tag := types[i].Tag; tag == TagPrepare || tag == TagLazy || tag == TagLazyCheckpoint ||
			tag == TagCheckpoint {
			types[i].Questions = dataRequestsFor
		}
	}
	return types
}

func dataRequestsFor(m protocols.WireMessage, _ int) []protocols.Question {
	slot := func(view uint64, d protocols.Digest) []protocols.Question {
		return []protocols.Question{{Message: &Status{View: view}}, {Message: &Fetch{Digests: []protocols.Digest{d}}}}
	}
	switch m := m.(type) {
	case *Prepare:
		return slot(m.View, m.Digest)
	case *Lazy:
		if len(m.Entries) > 0 {
			return slot(m.Entries[0].View, m.Entries[0].Digest)
		}
	case *Checkpoint, *LazyCheckpoint:
		return []protocols.Question{{Message: &smr.FetchState{}}}
	}
	return nil
}
