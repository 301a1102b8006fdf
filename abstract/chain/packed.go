// SPDX-License-Identifier: Apache-2.0

package chain

//go:generate go tool -modfile=../../tools/go.mod msgp -file=packed.go -o=packed_gen.go -tests=false -io=false -unexported
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen packed_gen.go

//msgp:tuple packedChain
//msgp:tuple shortResp
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte

import (
	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/protocols"
)

const (
	tagPackedChain protocols.Tag = 0x0432
	tagShortResp   protocols.Tag = 0x0433
)

// packedChain is a shorter encoding of a Chain without Again and Init. ClientMACs and Answers are the
// concatenations of the items' Request.Auth and Answer, with an equal share for each request.
type packedChain struct {
	Instance   uint64
	Position   uint64
	History    protocols.Digest
	Requests   edge.Requests
	ClientMACs []byte `msg:",zerocopy,limit=67108864"`
	Answers    []byte `msg:",zerocopy,limit=67108864"`
	MACs       []byte `msg:",zerocopy,limit=1048576"`
}

// Tag implements protocols.Message.
func (*packedChain) Tag() protocols.Tag { return tagPackedChain }

// Of implements abstract.Carrier.
func (m *packedChain) Of() (uint64, []abstract.Abort) { return m.Instance, nil }

// Brings implements protocols.Bringer.
func (m *packedChain) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	return protocols.AppendKeys(dst, m.Requests)
}

// pack returns the packed form of a CHAIN without Again and Init.
func pack(m *Chain) *packedChain {
	p := &packedChain{
		Instance: m.Instance, Position: m.Position, History: m.History, MACs: m.MACs,
		Requests: make(edge.Requests, len(m.Items)),
	}
	for i := range m.Items {
		item := &m.Items[i]
		p.Requests[i] = item.Request.Request
		p.ClientMACs, p.Answers = append(p.ClientMACs, item.Request.Auth...), append(p.Answers, item.Answer...)
	}
	return p
}

// unpack returns the CHAIN that a message of either form encodes, or nil for other messages.
func unpack(message protocols.Message) *Chain {
	p, ok := message.(*packedChain)
	if !ok {
		m, _ := message.(*Chain)
		return m
	}
	m := &Chain{
		Instance: p.Instance, Position: p.Position, History: p.History, MACs: p.MACs,
		Items: make([]Item, len(p.Requests)),
	}
	share := func(all []byte, i int) []byte {
		size := len(all) / len(p.Requests)
		return all[i*size:][:size:size]
	}
	for i := range m.Items {
		m.Items[i] = Item{
			Request: abstract.Req{Instance: p.Instance, Request: p.Requests[i], Auth: share(p.ClientMACs, i)},
			Answer:  share(p.Answers, i),
		}
	}
	return m
}

// Unpack implements edge.Packed.
func (m *packedChain) Unpack() protocols.WireMessage { return unpack(m) }

// packedType returns the message type of the packed CHAIN. types[0] must be CHAIN's message type.
func packedType(types []protocols.MessageType) protocols.MessageType {
	t := edge.Variant(types, func() protocols.WireMessage { return new(packedChain) })
	t.Parts = func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
		c := unpack(m)
		dst = types[0].Parts(dst, h, e, c)
		for i := range c.Items {
			m.(*packedChain).Requests[i] = c.Items[i].Request.Request // keeps the cached digest for the handler
		}
		return dst
	}
	return t
}

// shortResp (SHORT-RESP) is a Resp whose History is zero, and whose Instance and Timestamp are those of the client's
// pending request. The MACs cover these implied values.
type shortResp struct {
	Position uint64
	Result   []byte `msg:",zerocopy,limit=1048576"`
	MACs     []byte `msg:",zerocopy,limit=131072"`
}

// Tag implements protocols.Message.
func (*shortResp) Tag() protocols.Tag { return tagShortResp }

func shortRespType() protocols.MessageType {
	return protocols.MessageType{
		Tag: tagShortResp, Name: "SHORT-RESP", Class: protocols.ClassClient, Seal: protocols.SealNone, Since: edge.WireVersion,
		New: func() protocols.WireMessage { return new(shortResp) },
		Round: func(m protocols.WireMessage) protocols.Round {
			return protocols.Round{Seq: m.(*shortResp).Position, Phase: 9}
		},
		Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
			t.U64(m.(*shortResp).Position)
			t.U64(uint64(len(m.(*shortResp).Result)))
		},
	}
}
