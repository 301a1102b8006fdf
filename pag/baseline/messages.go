// SPDX-License-Identifier: Apache-2.0

package baseline

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Ref
//msgp:tuple Push
//msgp:tuple Offer
//msgp:tuple Want
//msgp:tuple Ask
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.NodeID with:int32

import (
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
)

// Tags of this package.
const (
	TagPush protocols.Tag = iota + 0x0741
	TagOffer
	TagWant
	TagAsk
)

// Ref identifies an update.
type Ref struct {
	Source  protocols.NodeID
	Created uint64
	Index   uint32
}

// Push carries updates.
type Push struct {
	Updates []*pag.Update
	// Repair is set if the receiver pulled these updates after missing them.
	Repair bool
}

// Offer lists updates that the sender has.
type Offer struct{ Updates []Ref }

// Want answers an Offer with the updates that the sender lacks.
type Want struct{ Updates []Ref }

// Ask requests an Offer of all updates that the receiver has.
type Ask struct{}

// Tag implements protocols.Message.
func (*Push) Tag() protocols.Tag { return TagPush }

// Tag implements protocols.Message.
func (*Offer) Tag() protocols.Tag { return TagOffer }

// Tag implements protocols.Message.
func (*Want) Tag() protocols.Tag { return TagWant }

// Tag implements protocols.Message.
func (*Ask) Tag() protocols.Tag { return TagAsk }

// MessageTypes returns the types of this package.
func MessageTypes() []protocols.MessageType {
	type wire = protocols.WireMessage
	gossip := func(tag protocols.Tag, name string, mk func() wire) protocols.MessageType {
		return protocols.MessageType{
			Tag: tag, Name: name, Class: protocols.ClassGossip, Seal: protocols.SealNone, New: mk,
		}
	}
	return []protocols.MessageType{
		gossip(TagPush, "PUSH", func() wire { return new(Push) }),
		gossip(TagOffer, "OFFER", func() wire { return new(Offer) }),
		gossip(TagWant, "WANT", func() wire { return new(Want) }),
		gossip(TagAsk, "ASK-ALL", func() wire { return new(Ask) }),
	}
}
