// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Asking declares the questions that can be derived from messages of type M, which must be in the table.
func Asking[M any, P wire[M]](t *protocols.MessageTable, questions func(m P, n int) []protocols.Question) *protocols.MessageTable {
	t.Lookup(P(new(M)).Tag()).Questions = func(m protocols.WireMessage, n int) []protocols.Question { return questions(m.(P), n) }
	return t
}

// SlotQuestions returns the questions for the decisions before a slot, and for the proposal and the votes in it. It is
// for protocols whose position is the slot.
func SlotQuestions(slot uint64) []protocols.Question {
	return []protocols.Question{
		{Message: &Status{Decided: (max(slot, Burst+1) - Burst - 1) / Burst * Burst}},
		{Message: &Status{Decided: max(slot, 1) - 1, Position: slot}},
	}
}

func stateQuestions(m *Mark, _ int) []protocols.Question {
	return []protocols.Question{{Message: &smr.FetchState{Slot: m.Slot}, Outer: true}}
}
