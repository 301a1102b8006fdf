// SPDX-License-Identifier: Apache-2.0

package chain

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Item
//msgp:tuple Chain
//msgp:tuple Resp
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/abstract"
	"github.com/edgebft/edgebft/protocols"
)

// Tags of this package.
const (
	TagChain protocols.Tag = 0x0430
	TagResp  protocols.Tag = 0x0431
)

// Item is one request on its way along the chain. Request.Auth holds the client's MACs that are still to be checked,
// the next replica's first. Answer holds the MACs that the last f+1 replicas have made for the client so far.
type Item struct {
	Request abstract.Req
	Answer  []byte `msg:",limit=131072"`
}

// Chain (CHAIN) carries a batch from a replica to its successor. Position and History are the length and digest of the
// history before the batch. MACs is the chain authenticator. It is grouped by receiver, for up to f+1 following
// replicas, and each group has one MAC from each of the receiver's predecessors so far.
//
// If Again is set, the message carries one already executed request, and the chain only repeats the reply. Position and
// History are then those of that reply.
//
// A message without items is a receipt for the head, with one MAC; see pacing.go.
type Chain struct {
	Instance uint64
	Position uint64
	History  protocols.Digest
	Again    bool
	Items    []Item           `msg:",limit=4096"`
	Init     []abstract.Abort `msg:",limit=16384"`
	MACs     []byte           `msg:",limit=1048576"`
}

// Tag implements protocols.Message.
func (*Chain) Tag() protocols.Tag { return TagChain }

// Brings implements protocols.Bringer.
func (m *Chain) Brings(dst []protocols.RequestKey) []protocols.RequestKey {
	for i := range m.Items {
		dst = m.Items[i].Request.Brings(dst)
	}
	return dst
}

// Of implements abstract.Carrier.
func (m *Chain) Of() (uint64, []abstract.Abort) { return m.Instance, m.Init }

// Digest returns the digest that the chain authenticator covers: instance, position, preceding history and requests.
func (m *Chain) Digest(h protocols.Hasher) protocols.Digest {
	b := make([]byte, 0, 64+len(m.Items)*protocols.DigestSize)
	b = binary.BigEndian.AppendUint64(b, m.Instance)
	b = binary.BigEndian.AppendUint64(b, m.Position)
	b = append(b, m.History[:]...)
	if m.Again {
		b = append(b, 1)
	}
	for i := range m.Items {
		d := m.Items[i].Request.Request.Known(h) // cached when the host authenticated the message
		b = append(b, d[:]...)
	}
	return h.Digest(b)
}

// Resp (RESP) is the answer of the tail, with a MAC of each of the last f+1 replicas.
type Resp struct {
	Instance  uint64
	Timestamp uint64
	Position  uint64
	History   protocols.Digest
	Result    []byte `msg:",limit=1048576"`
	MACs      []byte `msg:",limit=131072"`
}

// Tag implements protocols.Message.
func (*Resp) Tag() protocols.Tag { return TagResp }

// answerDigest returns the digest of a reply, which the last f+1 replicas authenticate for the client.
func answerDigest(h protocols.Hasher, instance, timestamp, position uint64, history protocols.Digest, result []byte) protocols.Digest {
	d := h.Digest(result)
	b := make([]byte, 0, 24+2*protocols.DigestSize)
	b = binary.BigEndian.AppendUint64(b, instance)
	b = binary.BigEndian.AppendUint64(b, timestamp)
	b = binary.BigEndian.AppendUint64(b, position)
	b = append(b, history[:]...)
	return h.Digest(append(b, d[:]...))
}

func messages() []protocols.MessageType {
	types := []protocols.MessageType{
		{
			Tag: TagChain, Name: "CHAIN", Class: protocols.ClassOrder, Seal: protocols.SealNone,
			New: func() protocols.WireMessage { return new(Chain) },
			// The host hashes the requests and, at the first f+1 replicas, verifies the client's MAC. The chain
			// authenticator depends on f, so instance.check verifies it.
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				c := m.(*Chain)
				for i := range c.Items {
					if r := &c.Items[i].Request; len(r.Auth) > 0 {
						dst = append(dst, r.Part(h, e.Path, 0)) // index 0, because predecessors strip their MACs
					} else {
						r.Request.Digest(h)
					}
				}
				return dst
			},
			Round: func(m protocols.WireMessage) protocols.Round {
				c := m.(*Chain)
				return protocols.Round{View: c.Instance, Seq: c.Position + 1, Phase: 1}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				c := m.(*Chain)
				t.U64(c.Instance)
				t.U64(c.Position)
				t.Digest(c.History)
				for i := range c.Items {
					protocols.TraceRequest(&c.Items[i].Request.Request, t)
				}
				t.U64(uint64(len(c.Init))<<32 | uint64(len(c.MACs)))
			},
		},
		{
			Tag: TagResp, Name: "CHAIN-RESP", Class: protocols.ClassClient, Seal: protocols.SealNone,
			New: func() protocols.WireMessage { return new(Resp) },
			Round: func(m protocols.WireMessage) protocols.Round {
				r := m.(*Resp)
				return protocols.Round{View: r.Instance, Seq: r.Timestamp, Phase: 9}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				r := m.(*Resp)
				t.U64(r.Instance)
				t.U64(r.Timestamp)
				t.U64(r.Position)
				t.Digest(r.History)
				t.U64(uint64(len(r.Result)))
			},
		},
	}
	return append(types, packedType(types), shortRespType())
}
