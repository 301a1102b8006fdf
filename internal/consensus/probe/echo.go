// SPDX-License-Identifier: Apache-2.0

package probe

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=echo.go -o=echo_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen echo_gen.go

//msgp:tuple Echo
//msgp:limit arrays:65536 maps:0

import (
	"github.com/edgebft/edgebft/protocols"
)

// TagEcho is the message tag of [Echo]. It is allocated from the tag range of package smr.
const TagEcho protocols.Tag = 0x0113

// Echo (ECHO) asks a replica for an immediate reply, or is that reply.
type Echo struct {
	Round uint32
	Reply bool
	// Trip is the sender's own estimate of the round trip, in nanoseconds; 0 in a reply.
	Trip uint64
	// Padding makes the message as large as a request. A reply has none.
	Padding []byte `msg:",zerocopy,limit=65536"`
}

// Tag implements protocols.Message.
func (*Echo) Tag() protocols.Tag { return TagEcho }

// EchoType returns the message type of [Echo]. It has the same traffic class as proposals and votes, because a [Meter]
// has to measure their delay.
func EchoType() protocols.MessageType {
	return protocols.MessageType{
		Tag: TagEcho, Name: "ECHO", Class: protocols.ClassOrder, Seal: protocols.SealMAC, Since: wireVersion,
		New: func() protocols.WireMessage { return new(Echo) },
	}
}
