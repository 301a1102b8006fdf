// SPDX-License-Identifier: Apache-2.0

package zlight

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Order
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// TagOrder is the tag of ORDER.
const TagOrder protocols.Tag = 0x0440

// Order (ORDER) assigns consecutive positions to requests, starting at Position+1. In the primary's first ORDER of an
// instance, Init is the proof that started the instance.
type Order struct {
	Instance uint64
	Position uint64
	// Again indicates that the single request is already in the init history, so replicas only resend its reply.
	Again    bool
	Requests []abstract.Req   `msg:",limit=4096"`
	Init     []abstract.Abort `msg:",limit=16384"`
}

// Brings implements protocols.Bringer.
func (m *Order) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	for i := range m.Requests {
		dst = m.Requests[i].Brings(dst)
	}
	return dst
}

// Tag implements protocols.Message.
func (*Order) Tag() protocols.Tag { return TagOrder }

// Of implements abstract.Carrier.
func (m *Order) Of() (uint64, []abstract.Abort) { return m.Instance, m.Init }

func messages() []protocols.MessageType {
	return []protocols.MessageType{{
		Tag: TagOrder, Name: "ORDER", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
		New: func() protocols.WireMessage { return new(Order) },
		Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
			o := m.(*Order)
			for i := range o.Requests {
				dst = append(dst, o.Requests[i].Part(h, e.Path, int(e.To)))
			}
			return dst
		},
		Round: func(m protocols.WireMessage) protocols.Round {
			o := m.(*Order)
			return protocols.Round{View: o.Instance, Seq: o.Position + 1, Phase: 1}
		},
		Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
			o := m.(*Order)
			t.U64(o.Instance)
			t.U64(o.Position)
			for i := range o.Requests {
				protocols.TraceRequest(&o.Requests[i].Request, t)
			}
			t.U64(uint64(len(o.Init)))
		},
		// A correct primary assigns each position once. Relayed retransmissions are exempt, because a Byzantine client
		// can send different operations under one timestamp.
		Once: func(m protocols.WireMessage) protocols.Round {
			o := m.(*Order)
			if o.Again {
				return protocols.Round{}
			}
			return protocols.Round{View: o.Instance, Seq: o.Position + 1}
		},
	}}
}
