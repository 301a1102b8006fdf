// SPDX-License-Identifier: Apache-2.0

package slots

import "github.com/edgebft/edgebft/protocols"

// Admitting changes a type from kit.WithBatch so that admission verifies its signed requests. Use it for batches whose
// requests are mostly new to the receiver. The message's handler then calls Base.Admitted.
func Admitting(mt protocols.MessageType) protocols.MessageType {
	others, requests := mt.Parts, mt.Likely
	mt.Likely, mt.Parts = nil, func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
		if others != nil {
			dst = others(dst, h, e, m)
		}
		return requests(dst, h, e, m)
	}
	return mt
}

// Shorter returns a batch without its last request, for mutations.
func Shorter(batch []protocols.Request) []protocols.Request { return batch[:max(len(batch)-1, 0)] }

// Asking declares the queries that can be derived from messages of type P, which must be among the types.
func Asking[P protocols.WireMessage](
	types []protocols.MessageType, questions func(m P, n int) []protocols.Question,
) []protocols.MessageType {
	for i := range types {
		if _, ok := types[i].New().(P); ok {
			types[i].Questions = func(m protocols.WireMessage, n int) []protocols.Question { return questions(m.(P), n) }
		}
	}
	return types
}

// SlotQuestions returns two queries: for the decisions before a slot, and for the proposal and votes in the slot. It is
// for protocols whose position is the slot number.
func SlotQuestions(slot uint64) []protocols.Question {
	return []protocols.Question{
		{Message: &Status{Decided: (max(slot, Burst+1) - Burst - 1) / Burst * Burst}},
		{Message: &Status{Decided: max(slot, 1) - 1, Position: slot}},
	}
}
