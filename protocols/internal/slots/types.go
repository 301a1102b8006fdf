// SPDX-License-Identifier: Apache-2.0

package slots

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// wire is a pointer to a message.
type wire[M any] interface {
	*M
	protocols.WireMessage
}

// Type returns the entry of a message between replicas, sealed by a MAC. about gives its round and the digest that it is about, which are
// its trace, too.
func Type[M any, P wire[M]](name string, about func(P) (protocols.Round, protocols.Digest), lies ...protocols.Mutation) protocols.MessageType {
	return protocols.MessageType{
		Tag: P(new(M)).Tag(), Name: name, Class: protocols.ClassOrder, Seal: protocols.SealMAC, Mutations: lies,
		New:   func() protocols.WireMessage { return P(new(M)) },
		Round: func(m protocols.WireMessage) protocols.Round { r, _ := about(m.(P)); return r },
		Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
			r, d := about(m.(P))
			t.U64(r.View)
			t.U64(r.Seq)
			t.Digest(d)
		},
	}
}

// Promise marks a type of which a replica sends one for each round.
func Promise(mt protocols.MessageType) protocols.MessageType {
	mt.Once = mt.Round
	return mt
}

// Bulk moves a type into the class of fetched bodies.
func Bulk(mt protocols.MessageType) protocols.MessageType {
	mt.Class = protocols.ClassBulk
	return mt
}

// Carrying completes a type that carries a batch: its requests are a part of the trace, and a host may check their signatures in advance.
func Carrying[P protocols.WireMessage](mt protocols.MessageType, batch func(P) []protocols.Request) protocols.MessageType {
	trace := mt.Trace
	mt.Trace = func(m protocols.WireMessage, t protocols.TraceHash) {
		trace(m, t)
		list := batch(m.(P))
		for i := range list {
			protocols.TraceRequest(&list[i], t)
		}
	}
	mt.Likely = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
		list := batch(m.(P))
		for i := range list {
			if list[i].Signed {
				dst = append(dst, list[i].Part(h, protocols.OuterPath(e.Path)))
			}
		}
		return dst
	}
	return mt
}

// Admitting turns a type that is Carrying into one whose signed requests admission checks. That is for batches
// that mostly have news for their receiver; its handler asks Base.Admitted.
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

// Record returns the entry of a type that is only logged.
func Record[M any, P wire[M]](name string) protocols.MessageType {
	return protocols.MessageType{Tag: P(new(M)).Tag(), Name: name, Class: protocols.ClassOrder, Record: true, New: func() protocols.WireMessage { return P(new(M)) }}
}

// Lie makes a mutation out of a change to a shallow copy.
func Lie[M any, P wire[M]](name string, change func(P)) protocols.Mutation {
	return protocols.Mutation{Name: name, Apply: func(m protocols.WireMessage, _ *rand.Rand) protocols.WireMessage {
		c := *m.(P)
		change(&c)
		return P(&c)
	}}
}

// Shorter returns a batch without its last request, for lies.
func Shorter(batch []protocols.Request) []protocols.Request { return batch[:max(len(batch)-1, 0)] }

// Table returns the message types of a protocol with those of this package and of its shell.
func Table(own ...protocols.MessageType) *protocols.MessageTable {
	var none protocols.Digest
	table := protocols.NewMessageTable(smr.MessageTypes(), own, []protocols.MessageType{
		Type("CHECKPOINT", func(m *Mark) (protocols.Round, protocols.Digest) { return protocols.Round{Seq: m.Slot}, m.Digest },
			Lie("slot*2", func(m *Mark) { m.Slot *= 2 }),
			Lie("digest", func(m *Mark) { m.Digest[0] ^= 1 }),
			Lie("no note", func(m *Mark) { m.Note = nil })),
		Type("STATUS", func(m *Status) (protocols.Round, protocols.Digest) {
			return protocols.Round{View: m.Position, Seq: m.Decided}, none
		},
			Lie("position 0", func(m *Status) { m.Position = 0 }),
			Lie("position far", func(m *Status) { m.Position = 1 << 60 }),
			Lie("decided 0", func(m *Status) { m.Decided = 0 }),
			Lie("decided far", func(m *Status) { m.Decided = 1 << 60 }),
			Lie("learns", func(m *Status) { m.Learns, m.Urges = true, true })),
		Bulk(Type("REMINDER", func(m *Reminder) (protocols.Round, protocols.Digest) {
			return protocols.Round{Seq: m.Request.Timestamp}, none
		},
			Lie("timestamp+1", func(m *Reminder) { m.Request = *m.Request.Clone(); m.Request.Timestamp++ }))),
		Record[Stable]("stable record"), Record[Standing]("standing record"), Record[Summary]("summary record"),
	})
	return Asking(table, stateQuestions)
}
