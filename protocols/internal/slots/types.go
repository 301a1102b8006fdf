// SPDX-License-Identifier: Apache-2.0

package slots

import "github.com/edgebft/edgebft/protocols"

// Admitting makes the host verify the signed requests in a message before the handler runs. The type mt must come from
// kit.WithBatch, and the message's handler must call Base.Admitted. Use Admitting for batches whose requests are mostly
// new to the receiver.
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

// Shorter returns a batch without its last request. Attacks use it to falsify a message.
func Shorter(batch []protocols.Request) []protocols.Request { return batch[:max(len(batch)-1, 0)] }

// Asking sets MessageType.Questions for message type P, which must be in the given list. Given a message, the callback
// returns the queries with which an attacker can flood the replicas.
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

// SlotQuestions returns two queries: one for the decisions before a slot, and one for the proposal and votes in that
// slot. It is meant for protocols whose Status.Position is the slot number.
func SlotQuestions(slot uint64) []protocols.Question {
	return []protocols.Question{
		{Message: &Status{Decided: (max(slot, Burst+1) - Burst - 1) / Burst * Burst}},
		{Message: &Status{Decided: max(slot, 1) - 1, Position: slot}},
	}
}
