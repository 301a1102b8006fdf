// SPDX-License-Identifier: Apache-2.0

package pbft

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// asking declares the questions that can be derived from the types in a list.
func asking(types []protocols.MessageType) []protocols.MessageType {
	for i := range types {
		if tag := types[i].Tag; tag == TagCommit || tag == TagCheckpoint || tag == TagNewView {
			types[i].Questions = questions
		}
	}
	return types
}

func questions(m protocols.WireMessage, _ int) []protocols.Question {
	switch m := m.(type) {
	case *Commit:
		return []protocols.Question{
			{Message: &Status{View: m.View, Active: true, Delivered: max(m.Seq, resendSlots) - resendSlots}},
			{Message: &FetchBatch{Digest: m.Digest}},
		}
	case *Checkpoint:
		return []protocols.Question{{Message: &smr.FetchState{Slot: m.Seq}, Outer: true}}
	case *NewView:
		return []protocols.Question{{Message: &Status{View: m.View}}}
	}
	return nil
}
