// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// withAdversaryQueries sets MessageType.Questions for COMMIT, CHECKPOINT and NEW-VIEW. An adversary that observes such
// a message can then send valid requests for the data to which the message refers.
func withAdversaryQueries(types []protocols.MessageType) []protocols.MessageType {
	for i := range types {
		if tag := types[i].Tag; tag == TagCommit || tag == TagCheckpoint || tag == TagNewView {
			types[i].Questions = deriveQueries
		}
	}
	return types
}

func deriveQueries(m protocols.WireMessage, _ int) []protocols.Question {
	switch m := m.(type) {
	case *Commit:
		return []protocols.Question{
			{Message: &Status{View: m.View, Active: true, Delivered: max(m.Seq, maxResendSlots) - maxResendSlots}},
			{Message: &FetchBatch{Digest: m.Digest}},
		}
	case *Checkpoint:
		return []protocols.Question{{Message: &smr.FetchState{Slot: m.Seq}, Outer: true}}
	case *NewView:
		return []protocols.Question{{Message: &Status{View: m.View}}}
	}
	return nil
}
