// SPDX-License-Identifier: Apache-2.0

package probe

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Probe
//msgp:tuple Busy
//msgp:tuple Offer
//msgp:tuple Key
//msgp:limit arrays:1024 maps:0
//msgp:replace protocols.NodeID with:int32

import (
	"github.com/edgebft/edgebft/protocols"
)

// Message tags of this package. They are allocated from the tag range of package smr.
const (
	TagProbe protocols.Tag = 0x0110
	TagBusy  protocols.Tag = 0x0111
	TagOffer protocols.Tag = 0x0112
)

// MaxKeys is the maximum number of requests that one Offer lists.
const MaxKeys = 1024

// wireVersion is the version of the wire protocol that introduced these messages.
const wireVersion = 2

// Probe (PROBE) tells a replica that the client still waits for the result of a request. Unlike a retransmission, it
// does not carry the request's body.
type Probe struct {
	Timestamp uint64
	// Waited is how long the client has waited for the result, in nanoseconds. The client caps the value at its current
	// timeout, or at its usual request latency.
	Waited int64
	// Round counts the probes for this request.
	Round uint32
}

// Busy (BUSY) is a replica's status report to a waiting client. It shows whether the cluster is working through its
// queue, or that the replica's queue is full.
type Busy struct {
	Timestamp uint64
	// Round repeats Probe.Round of the probe that this message answers. It is 0 if the message answers no probe, but
	// reports a full queue or asks the client to resend its request (Budget.Invite).
	Round uint32
	// Stalled means that the sender sees no progress through the queue. The message then only reports the request's
	// status.
	Stalled bool
	// Final means that a retransmission to the sender would have no effect. It does not imply that the sender has the
	// request (Held).
	Final bool
	// Held means that the sender has the request. Leads means that the sender is responsible for ordering it.
	Held, Leads bool
	// Full means that the sender refused the request because its queue is full. Such a message is a reply to the request
	// itself, not to a Probe.
	Full bool
}

// Offer (OFFER) lists requests that its sender holds. If Want is set (WANT), it lists requests that the sender asks
// for.
type Offer struct {
	Want bool
	Keys []Key
}

// Key is a protocols.RequestKey on the wire.
type Key struct {
	Client    protocols.NodeID
	Timestamp uint64
}

// Tag implements protocols.Message.
func (*Probe) Tag() protocols.Tag { return TagProbe }

// Tag implements protocols.Message.
func (*Busy) Tag() protocols.Tag { return TagBusy }

// Tag implements protocols.Message.
func (*Offer) Tag() protocols.Tag { return TagOffer }

// MessageTypes returns the types that pass between clients and replicas.
func MessageTypes() []protocols.MessageType {
	return []protocols.MessageType{
		{
			Tag: TagProbe, Name: "PROBE", Class: protocols.ClassClient, Seal: protocols.SealMAC, Since: wireVersion,
			New:   func() protocols.WireMessage { return new(Probe) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*Probe).Timestamp} },
		},
		{
			Tag: TagBusy, Name: "BUSY", Class: protocols.ClassClient, Seal: protocols.SealMAC, Since: wireVersion,
			New:   func() protocols.WireMessage { return new(Busy) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*Busy).Timestamp} },
		},
	}
}

// OfferType returns the message type of [Offer], which replicas send to each other. It has the same traffic class as
// requests, so an Offer stays in order with relayed requests and never delays a vote.
func OfferType() protocols.MessageType {
	return protocols.MessageType{
		Tag: TagOffer, Name: "OFFER", Class: protocols.ClassClient, Seal: protocols.SealMAC, Since: wireVersion,
		New: func() protocols.WireMessage { return new(Offer) },
	}
}
