// SPDX-License-Identifier: Apache-2.0

package kit

import (
	"math/rand/v2"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/smr"
)

// messagePointer is a pointer to a message.
type messagePointer[M any] interface {
	*M
	protocols.WireMessage
}

// Message declares a message of type *M between replicas, authenticated by a MAC. Tags from 0xF000 are free for
// protocols outside this module. The callback returns a message's round and the digest that the message refers to, if
// any. Traces, adversaries and the equivocation check use these values. The caller may set further fields of the
// result.
func Message[M any, P messagePointer[M]](
	name string, about func(P) (protocols.Round, protocols.Digest), mutations ...protocols.Mutation,
) protocols.MessageType {
	return protocols.MessageType{
		Tag: P(new(M)).Tag(), Name: name, Class: protocols.ClassOrder, Seal: protocols.SealMAC, Mutations: mutations,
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

// Once declares that a correct replica never sends two different messages of this type for one round, even across
// restarts. Simulations check it.
func Once(mt protocols.MessageType) protocols.MessageType {
	mt.Once = mt.Round
	return mt
}

// Bulk moves a message type to the traffic class for large transfers, so that its messages do not delay votes.
func Bulk(mt protocols.MessageType) protocols.MessageType {
	mt.Class = protocols.ClassBulk
	return mt
}

// WithBatch declares that messages of a type carry requests. The requests become part of the trace, and the host may
// verify their signatures in parallel before [Replica.Authentic] is called.
func WithBatch[P protocols.WireMessage](
	mt protocols.MessageType, batch func(P) []protocols.Request,
) protocols.MessageType {
	trace := mt.Trace
	mt.Trace = func(m protocols.WireMessage, t protocols.TraceHash) {
		trace(m, t)
		list := batch(m.(P))
		for i := range list {
			protocols.TraceRequest(&list[i], t)
		}
	}
	mt.Likely = func(
		dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage,
	) []protocols.Part {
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

// Record declares a message type that is logged but never sent.
func Record[M any, P messagePointer[M]](name string) protocols.MessageType {
	return protocols.MessageType{
		Tag: P(new(M)).Tag(), Name: name, Class: protocols.ClassOrder, Record: true,
		New: func() protocols.WireMessage { return P(new(M)) },
	}
}

// Mutation declares a way in which a Byzantine replica may falsify a message in "edgebft check", in addition to the
// changes of single fields that it tries anyway. The callback receives a shallow copy, so it must replace slices rather
// than write to them.
func Mutation[M any, P messagePointer[M]](name string, change func(P)) protocols.Mutation {
	return protocols.Mutation{Name: name, Apply: func(m protocols.WireMessage, _ *rand.Rand) protocols.WireMessage {
		c := *m.(P)
		change(&c)
		return P(&c)
	}}
}

// StatusQuestion returns a status message for MessageType.Questions. The attack "questions" floods the replicas with
// it, which tests that Protocol.Retransmit stays within its budget.
func StatusQuestion(s Status) protocols.Question {
	return protocols.Question{
		Message: &slots.Status{Decided: s.Decided, Position: s.Position, Detail: s.Detail, Learns: s.Recovering},
	}
}

// sharedTypes returns the message types that the kit itself sends and logs.
func sharedTypes() []protocols.MessageType {
	type round = protocols.Round
	type digest = protocols.Digest
	checkpoint := Message("CHECKPOINT", func(m *slots.Mark) (round, digest) { return round{Seq: m.Slot}, m.Digest })
	checkpoint.Questions = func(m protocols.WireMessage, _ int) []protocols.Question {
		return []protocols.Question{{Message: &smr.FetchState{Slot: m.(*slots.Mark).Slot}, Outer: true}}
	}
	status := Message("STATUS",
		func(m *slots.Status) (round, digest) { return round{View: m.Position, Seq: m.Decided}, digest{} },
		Mutation("learns", func(m *slots.Status) { m.Learns, m.Urges = true, true }))
	reminder := Message("REMINDER",
		func(m *slots.Reminder) (round, digest) { return round{Seq: m.Request.Timestamp}, digest{} })
	return []protocols.MessageType{
		checkpoint, status, Bulk(reminder),
		Record[slots.Stable]("stable record"),
		Record[slots.Standing]("standing record"),
		Record[slots.Summary]("summary record"),
	}
}
