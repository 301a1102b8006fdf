// SPDX-License-Identifier: Apache-2.0

package edge

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

// Packed is a shorter encoding of another message.
type Packed interface {
	protocols.WireMessage
	// Unpack returns the equivalent message, which may share memory with the receiver.
	Unpack() protocols.WireMessage
}

// Variant returns the message type of a packed message. The result inherits its class, seal and checks from the type of
// the unpacked message. The first argument must include that type.
func Variant(types []protocols.MessageType, empty func() protocols.WireMessage) protocols.MessageType {
	type wire = protocols.WireMessage
	unpack := func(m wire) wire { return m.(Packed).Unpack() }
	tag := unpack(empty()).Tag()
	base := &types[slices.IndexFunc(types, func(t protocols.MessageType) bool { return t.Tag == tag })]
	t := protocols.MessageType{
		Tag: empty().Tag(), Name: "packed " + base.Name, Class: base.Class, Seal: base.Seal, New: empty,
		Since: WireVersion,
		Trace: func(m wire, h protocols.TraceHash) { base.Trace(unpack(m), h) },
		Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m wire) []protocols.Part {
			return base.Parts(dst, h, e, unpack(m))
		},
	}
	if base.Sealed != nil {
		t.Sealed = func(dst []byte, m wire) []byte { return base.Sealed(dst, unpack(m)) }
	}
	if base.Round != nil {
		t.Round = func(m wire) protocols.Round { return base.Round(unpack(m)) }
	}
	if base.Once != nil {
		t.Once = func(m wire) protocols.Round { return base.Once(unpack(m)) }
	}
	if base.Questions != nil {
		t.Questions = func(m wire, n int) []protocols.Question { return base.Questions(unpack(m), n) }
	}
	return t
}
