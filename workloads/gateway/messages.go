// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"github.com/edgebft/edgebft/protocols"
)

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Submit
//msgp:tuple Lookup
//msgp:tuple Answer
//msgp:tuple Inclusion
//msgp:limit arrays:1048576 maps:0

// Tags of this package.
const (
	TagSubmit    protocols.Tag = 0x0811
	TagLookup    protocols.Tag = 0x0812
	TagAnswer    protocols.Tag = 0x0813
	TagInclusion protocols.Tag = 0x0814
)

// Path is the label (see protocols.Env.Sub) that separates the messages and timers of devices and gateways from the
// protocol's.
const Path = "edge"

// Submit (DEVICE-SUBMIT) is a transaction or a reading of a device.
type Submit struct {
	// Number increases with every request of the device. It identifies the transaction across all gateways.
	Number uint64
	Op     []byte `msg:",zerocopy"`
	// Signature is the device's signature over number and operation. It is empty if the ledger does not require it.
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Lookup (DEVICE-LOOKUP) requests the root that the ledger stores for a gateway's anchor.
type Lookup struct {
	Number uint64
	// Gateway is the index of the gateway that wrote the anchor, and Slot is the anchor's number.
	Gateway uint32
	Slot    uint64
}

// Answer (DEVICE-ANSWER) is the ledger's answer to a Submit or a Lookup.
type Answer struct {
	Number uint64
	Status uint8
	Result []byte `msg:",zerocopy"`
}

// Inclusion (DEVICE-INCLUSION) is the Merkle proof from a reading to its anchored root. The device keeps it.
type Inclusion struct {
	Number uint64
	// Slot is the number of the gateway's anchor.
	Slot uint64
	// Index is the reading's position among the Count leaves. Path holds the sibling hashes from the leaf to the root, 32
	// bytes each.
	Index, Count uint32
	Path         []byte `msg:",zerocopy,limit=1024"`
}

// Tag implements protocols.Message.
func (*Submit) Tag() protocols.Tag { return TagSubmit }

// Tag implements protocols.Message.
func (*Lookup) Tag() protocols.Tag { return TagLookup }

// Tag implements protocols.Message.
func (*Answer) Tag() protocols.Tag { return TagAnswer }

// Tag implements protocols.Message.
func (*Inclusion) Tag() protocols.Tag { return TagInclusion }

// Messages returns the message types of devices and gateways, to be combined with the protocol's message types.
func Messages() []protocols.MessageType {
	kind := func(tag protocols.Tag, name string, make func() protocols.WireMessage, number func(protocols.WireMessage) uint64) protocols.MessageType {
		return protocols.MessageType{
			Tag: tag, Name: name, Class: protocols.ClassClient, Seal: protocols.SealMAC, New: make,
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: number(m)} },
		}
	}
	return []protocols.MessageType{
		kind(TagSubmit, "DEVICE-SUBMIT", func() protocols.WireMessage { return new(Submit) }, func(m protocols.WireMessage) uint64 { return m.(*Submit).Number }),
		kind(TagLookup, "DEVICE-LOOKUP", func() protocols.WireMessage { return new(Lookup) }, func(m protocols.WireMessage) uint64 { return m.(*Lookup).Number }),
		kind(TagAnswer, "DEVICE-ANSWER", func() protocols.WireMessage { return new(Answer) }, func(m protocols.WireMessage) uint64 { return m.(*Answer).Number }),
		kind(TagInclusion, "DEVICE-INCLUSION", func() protocols.WireMessage { return new(Inclusion) }, func(m protocols.WireMessage) uint64 { return m.(*Inclusion).Number }),
	}
}
