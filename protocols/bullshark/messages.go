// SPDX-License-Identifier: Apache-2.0

package bullshark

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Batch
//msgp:tuple Header
//msgp:tuple Link
//msgp:tuple Ack
//msgp:tuple Cert
//msgp:tuple Fetch
//msgp:tuple Authors
//msgp:tuple Vertex
//msgp:tuple Delivered
//msgp:tuple Note
//msgp:tuple Promise
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Tags of this package.
const (
	TagBatch protocols.Tag = iota + 0x0D01
	TagHeader
	TagAck
	TagCert
	TagFetch
	TagVertex
	TagDelivered
	TagPromise
)

// Batch (BATCH) carries requests for its sender's next header.
type Batch struct {
	Requests []protocols.Request `msg:",limit=8192"`
}

// Header (HEADER) is an author's proposal for a round. Rounds count from 1.
type Header struct {
	Round   uint64
	Author  protocols.NodeID
	Batches []protocols.Digest `msg:",limit=8"`
	// Parents is a slots.Set: authors of certified headers of the round before.
	Parents []byte `msg:",zerocopy,limit=2048"`
	// Late are weak links: certified headers of earlier rounds that the parents do not reach.
	Late []Link `msg:",limit=16384"`
}

// Link names a certified header.
type Link struct {
	Round  uint64
	Author protocols.NodeID
}

// Ack (ACK) confirms to an author that the sender has stored the author's header, and will acknowledge no other header
// of that author in the same round.
type Ack struct {
	Round     uint64
	Author    protocols.NodeID
	ID        protocols.Digest
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Cert (CERT) is a header with the ACKs of a quorum.
type Cert struct {
	Header Header
	Acks   kit.Certificate
}

// Fetch (FETCH) requests the certified headers from round First on, except those listed in Have.
type Fetch struct {
	First uint64
	Have  []Authors `msg:",limit=4096"`
}

// Authors is a slots.Set of authors in one round.
type Authors struct {
	Set []byte `msg:",zerocopy,limit=2048"`
}

// Vertex (VERTEX) is a header with its certificate and batches. In a Promise, the ACKs or the batches may be missing.
type Vertex struct {
	Cert    Cert
	Batches []Batch `msg:",limit=8"`
	// Last marks the last VERTEX of an answer to FETCH that was truncated at its size limit.
	Last bool
}

// Delivered is the log record of a decided slot. Anchor is the round of the latest anchor delivered up to and including
// this slot.
type Delivered struct {
	Vertex Vertex
	Anchor uint64
}

// Note is the protocol's data in a checkpoint. It holds the round of the last anchor, and lists the delivered headers
// of every round from Note.First on.
type Note struct {
	Anchor, First uint64
	Delivered     []Authors `msg:",limit=65536"`
}

// Promise is the log record of headers that a replica has acknowledged or created, and of certificates that it has
// received.
type Promise struct {
	// Made is the round of the replica's last header. Mute is the highest round in which the replica may have signed
	// before it lost its disk; the replica signs nothing in that round or below.
	Made, Mute uint64
	Acked      []Vertex `msg:",limit=1048576"`
	Certified  []Vertex `msg:",limit=1048576"`
}

// Tag implements protocols.Message.
func (*Batch) Tag() protocols.Tag { return TagBatch }

// Tag implements protocols.Message.
func (*Header) Tag() protocols.Tag { return TagHeader }

// Tag implements protocols.Message.
func (*Ack) Tag() protocols.Tag { return TagAck }

// Tag implements protocols.Message.
func (*Cert) Tag() protocols.Tag { return TagCert }

// Tag implements protocols.Message.
func (*Fetch) Tag() protocols.Tag { return TagFetch }

// Tag implements protocols.Message.
func (*Vertex) Tag() protocols.Tag { return TagVertex }

// Tag implements protocols.Message.
func (*Delivered) Tag() protocols.Tag { return TagDelivered }

// Tag implements protocols.Message.
func (*Promise) Tag() protocols.Tag { return TagPromise }
