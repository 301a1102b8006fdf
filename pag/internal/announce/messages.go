// SPDX-License-Identifier: Apache-2.0

// Package announce has the messages by which clerks (package roster) announce a gossip epoch to its members (package
// pag) without sending the member list.
package announce

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Change
//msgp:tuple Latest
//msgp:limit arrays:16384 maps:0
//msgp:replace protocols.NodeID with:int32

import "github.com/edgebft/edgebft/protocols"

// The message tags of this package are numbered after those of package roster.
const (
	tagChange protocols.Tag = iota + 0x07C3
	tagLatest
)

// Change (EPOCH-CHANGE) describes an epoch by its difference from the previous epoch, whose seed it keeps. Left lists
// the removed members in ascending order. The other fields are those of pag.Epoch.
type Change struct {
	Number, First uint64
	Left, Joined  []protocols.NodeID
	Sources       []protocols.NodeID `msg:",limit=256"`
}

// Latest (LATEST-EPOCH) carries the number of the sender's latest epoch. A clerk sends it to remind members of that
// epoch. A member sends it to request a newer epoch.
type Latest struct{ Number uint64 }

// Tag implements protocols.Message.
func (*Change) Tag() protocols.Tag { return tagChange }

// Tag implements protocols.Message.
func (*Latest) Tag() protocols.Tag { return tagLatest }

// MessageTypes returns the types of this package.
func MessageTypes() []protocols.MessageType {
	type wire = protocols.WireMessage
	kind := func(name string, create func() wire, number func(wire) uint64) protocols.MessageType {
		return protocols.MessageType{
			Tag: create().Tag(), Name: name, Class: protocols.ClassGossip, Seal: protocols.SealMAC, New: create,
			Round: func(m wire) protocols.Round { return protocols.Round{Seq: number(m)} },
			Trace: func(m wire, t protocols.TraceHash) { t.U64(number(m)) },
		}
	}
	return []protocols.MessageType{
		kind("EPOCH-CHANGE", func() wire { return new(Change) }, func(m wire) uint64 { return m.(*Change).Number }),
		kind("LATEST-EPOCH", func() wire { return new(Latest) }, func(m wire) uint64 { return m.(*Latest).Number }),
	}
}
