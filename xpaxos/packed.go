// SPDX-License-Identifier: Apache-2.0

package xpaxos

//go:generate go tool -modfile=../tools/go.mod msgp -file=packed.go -o=packed_gen.go -tests=false -io=false -unexported
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen packed_gen.go

//msgp:tuple packedPrepare
//msgp:tuple packedLazy
//msgp:tuple packedReply
//msgp:tuple replyMACs
//msgp:tuple macReply
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

// Tags of the messages that are sent only under the option edge.
const (
	tagPackedPrepare protocols.Tag = 0x0617
	tagPackedLazy    protocols.Tag = 0x0618
	tagPackedReply   protocols.Tag = 0x0619
	tagReplyMACs     protocols.Tag = 0x061a
	tagMACReply      protocols.Tag = 0x061b
)

// packedPrepare is a Prepare whose requests omit repeated headers.
type packedPrepare struct {
	View, Seq uint64
	Digest    protocols.Digest
	Primary   protocols.NodeID
	Signature []byte `msg:",limit=64"`
	Requests  edge.Requests
}

// packedLazy is a Lazy with one entry and its batch.
type packedLazy struct {
	Entry    Entry
	Requests edge.Requests
}

// packedReply is a Reply without the fields that only t = 1 uses.
type packedReply struct {
	View, Seq, Timestamp uint64
	Result               []byte `msg:",zerocopy,limit=1048576"`
	Short                bool
}

// replyMACs (REPLY-MACS) gives the primary the follower's MAC for each reply of a slot, if t = 1.
type replyMACs struct {
	View, Seq uint64
	MACs      []byte `msg:",zerocopy,limit=65536"`
}

// macReply (MAC-REPLY) is the primary's reply with the follower's MAC, if t = 1.
type macReply struct {
	View, Seq, Timestamp uint64
	Result               []byte `msg:",zerocopy,limit=1048576"`
	MAC                  []byte `msg:",zerocopy,limit=16"`
}

// Tag implements protocols.Message.
func (*replyMACs) Tag() protocols.Tag { return tagReplyMACs }

// Tag implements protocols.Message.
func (*macReply) Tag() protocols.Tag { return tagMACReply }

// Tag implements protocols.Message.
func (*packedPrepare) Tag() protocols.Tag { return tagPackedPrepare }

// Tag implements protocols.Message.
func (*packedLazy) Tag() protocols.Tag { return tagPackedLazy }

// Tag implements protocols.Message.
func (*packedReply) Tag() protocols.Tag { return tagPackedReply }

// Brings implements protocols.Bringer.
func (m *packedPrepare) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return protocols.AppendKeys(dst, m.Requests)
}

// Unpack implements edge.Packed.
func (m *packedPrepare) Unpack() protocols.WireMessage {
	return &Prepare{m.View, m.Seq, m.Digest, m.Primary, m.Signature, m.Requests}
}

// Unpack implements edge.Packed.
func (m *packedLazy) Unpack() protocols.WireMessage {
	return &Lazy{Entries: []Entry{m.Entry}, Batches: []Batch{{Requests: m.Requests}}}
}

// Unpack implements edge.Packed.
func (m *packedReply) Unpack() protocols.WireMessage {
	return &Reply{View: m.View, Seq: m.Seq, Timestamp: m.Timestamp, Result: m.Result, Short: m.Short}
}

// pack is the inverse of Unpack.
func pack(m protocols.WireMessage) edge.Packed {
	switch m := m.(type) {
	case *Prepare:
		return &packedPrepare{m.View, m.Seq, m.Digest, m.Primary, m.Signature, m.Requests}
	case *Lazy:
		return &packedLazy{m.Entries[0], m.Batches[0].Requests}
	}
	r := m.(*Reply)
	return &packedReply{r.View, r.Seq, r.Timestamp, r.Result, r.Short}
}

// packIfEnabled returns the form in which a replica sends m.
func (o *options) packIfEnabled(m protocols.WireMessage) protocols.WireMessage {
	if o.edge {
		return pack(m)
	}
	return m
}

// withPackedTypes appends the types of the packed messages.
func withPackedTypes(types []protocols.MessageType) []protocols.MessageType {
	return append(types,
		edge.Variant(types, func() protocols.WireMessage { return new(packedVCFinal) }),
		edge.Variant(types, func() protocols.WireMessage { return new(packedPrepare) }),
		edge.Variant(types, func() protocols.WireMessage { return new(packedLazy) }),
		edge.Variant(types, func() protocols.WireMessage { return new(packedReply) }))
}
