// SPDX-License-Identifier: Apache-2.0

package aardvark

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Complaint
//msgp:tuple Forward
//msgp:limit arrays:65536 maps:0

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/pbft"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Tags of this package.
const (
	TagComplaint protocols.Tag = 0x0F01
	TagForward   protocols.Tag = 0x0F02
)

// Complaint (COMPLAINT) announces that its sender wants to leave all views below Next.
type Complaint struct{ Next uint64 }

// Tag implements protocols.Message.
func (*Complaint) Tag() protocols.Tag { return TagComplaint }

// Forward (FORWARD) passes a request to the primary, before a backup suspects the primary of ignoring it.
type Forward struct{ Request protocols.Request }

// Tag implements protocols.Message.
func (*Forward) Tag() protocols.Tag { return TagForward }

// Brings implements protocols.Bringer.
func (m *Forward) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return append(dst, m.Request.Key())
}

// Messages returns the protocol's message table.
func Messages() *protocols.MessageTable {
	type wire = protocols.WireMessage
	return protocols.NewMessageTable(smr.MessageTypes(), pbft.MessageTypes(), []protocols.MessageType{
		{
			Tag: TagComplaint, Name: "COMPLAINT", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
			New:   func() wire { return new(Complaint) },
			Round: func(m wire) protocols.Round { return protocols.Round{View: m.(*Complaint).Next} },
			Trace: func(m wire, t protocols.TraceHash) { t.U64(m.(*Complaint).Next) },
		},
		{
			Tag: TagForward, Name: "FORWARD", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
			New: func() wire { return new(Forward) },
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
				return append(dst, m.(*Forward).Request.Part(h, protocols.OuterPath(e.Path)))
			},
			Trace: func(m wire, t protocols.TraceHash) { protocols.TraceRequest(&m.(*Forward).Request, t) },
		},
	})
}
