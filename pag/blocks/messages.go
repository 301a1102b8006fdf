// SPDX-License-Identifier: Apache-2.0

package blocks

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Operation
//msgp:tuple Content
//msgp:tuple Proof
//msgp:tuple Fetch
//msgp:tuple Piece
//msgp:tuple FetchState
//msgp:tuple State
//msgp:tuple Read
//msgp:tuple Answer
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"math/rand/v2"
	"slices"

	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
)

// Tags of this package.
const (
	TagFetch protocols.Tag = iota + 0x0781
	TagPiece
	TagFetchState
	TagState
	TagRead
	TagAnswer
)

// Operation is a client's request in a block.
type Operation struct {
	Client    protocols.NodeID
	Timestamp uint64
	Op        []byte `msg:",zerocopy,limit=1048576"`
}

// Content is the payload of a piece: consecutive operations of one block. Applied is the ledger's operation count at
// the end of the block, and From is the index of the first operation in the block. All validators produce identical
// bytes.
type Content struct {
	Applied    uint64
	From       uint32
	Operations []Operation
}

// Proof authenticates a piece with the block's certificate and a Merkle path.
type Proof struct {
	Certificate smr.Certificate
	Path        []protocols.Digest `msg:",limit=64"`
}

// Fetch (FETCH) is obsolete: nodes neither send nor answer it (see Repair in the package comment). It asks for one
// piece of a block. Applied is the ledger position at which the block ends, and From is the index of the piece's first
// operation. If Peek is set, it asks only whether later blocks exist.
type Fetch struct {
	Applied uint64
	From    uint32
	Peek    bool
}

// Piece (PIECE) is the reply to Fetch. If Payload is empty, it carries the certificate of the sender's latest block.
type Piece struct {
	Payload []byte `msg:",zerocopy,limit=1114112"`
	Proof   []byte `msg:",zerocopy,limit=65536"`
	// Oldest is the end position of the oldest block that the sender can still serve.
	Oldest uint64
}

// FetchState (FETCH-STATE) is obsolete and remains only for compatibility. It asks an edge node for a certified
// snapshot that is newer than ledger position After. Chunk is the first chunk to send.
type FetchState struct {
	After uint64
	Chunk uint32
}

// State (STATE) is a chunk of the snapshot of the application at a certificate.
type State struct {
	Certificate   smr.Certificate
	Chunk, Chunks uint32
	Data          []byte `msg:",zerocopy,limit=65536"`
}

// Read (READ) asks an edge node to answer a query of the application.
type Read struct {
	ID    uint64
	Query []byte `msg:",zerocopy,limit=1048576"`
}

// Answer (ANSWER) is the result of a Read, with the certificate of the queried state. See Answer.Verify.
type Answer struct {
	ID          uint64
	Certificate smr.Certificate
	Result      []byte `msg:",zerocopy,limit=1048576"`
}

// Tag implements protocols.Message.
func (*Fetch) Tag() protocols.Tag { return TagFetch }

// Tag implements protocols.Message.
func (*Piece) Tag() protocols.Tag { return TagPiece }

// Tag implements protocols.Message.
func (*FetchState) Tag() protocols.Tag { return TagFetchState }

// Tag implements protocols.Message.
func (*State) Tag() protocols.Tag { return TagState }

// Tag implements protocols.Message.
func (*Read) Tag() protocols.Tag { return TagRead }

// Tag implements protocols.Message.
func (*Answer) Tag() protocols.Tag { return TagAnswer }

// MessageTypes returns the message types of this package and of block repair. A node also needs pag.MessageTypes.
func MessageTypes() []protocols.MessageType {
	type wire = protocols.WireMessage
	kind := func(tag protocols.Tag, name string, mk func() wire, about func(m wire) (uint64, uint64),
		mutations ...protocols.Mutation,
	) protocols.MessageType {
		return protocols.MessageType{
			Tag: tag, Name: name, Class: protocols.ClassGossip, Seal: protocols.SealMAC, New: mk, Mutations: mutations,
			Round: func(m wire) protocols.Round { a, _ := about(m); return protocols.Round{Seq: a} },
			Trace: func(m wire, t protocols.TraceHash) { a, b := about(m); t.U64(a); t.U64(b) },
		}
	}
	flip := func(b []byte, r *rand.Rand) []byte {
		if b = slices.Clone(b); len(b) > 0 {
			b[r.IntN(len(b))] ^= 1
		}
		return b
	}
	return append([]protocols.MessageType{
		kind(TagFetch, "FETCH", func() wire { return new(Fetch) }, func(m wire) (uint64, uint64) {
			f := m.(*Fetch)
			return f.Applied, uint64(f.From)
		}),
		kind(TagPiece, "PIECE", func() wire { return new(Piece) }, func(m wire) (uint64, uint64) {
			p := m.(*Piece)
			return uint64(len(p.Payload)), uint64(len(p.Proof))
		},
			protocols.Mutation{Name: "payload", Apply: func(m wire, r *rand.Rand) wire {
				p := *m.(*Piece)
				p.Payload = flip(p.Payload, r)
				return &p
			}},
			protocols.Mutation{Name: "proof", Apply: func(m wire, r *rand.Rand) wire {
				p := *m.(*Piece)
				p.Proof = flip(p.Proof, r)
				return &p
			}}),
		kind(TagFetchState, "FETCH-STATE", func() wire { return new(FetchState) }, func(m wire) (uint64, uint64) {
			f := m.(*FetchState)
			return f.After, uint64(f.Chunk)
		}),
		kind(TagState, "STATE", func() wire { return new(State) }, func(m wire) (uint64, uint64) {
			s := m.(*State)
			return s.Certificate.Applied, uint64(s.Chunk)
		},
			protocols.Mutation{Name: "data", Apply: func(m wire, r *rand.Rand) wire {
				s := *m.(*State)
				s.Data = flip(s.Data, r)
				return &s
			}}),
		kind(TagRead, "READ", func() wire { return new(Read) }, func(m wire) (uint64, uint64) {
			r := m.(*Read)
			return r.ID, uint64(len(r.Query))
		}),
		kind(TagAnswer, "ANSWER", func() wire { return new(Answer) }, func(m wire) (uint64, uint64) {
			a := m.(*Answer)
			return a.ID, a.Certificate.Applied
		},
			protocols.Mutation{Name: "result", Apply: func(m wire, r *rand.Rand) wire {
				a := *m.(*Answer)
				a.Result = flip(a.Result, r)
				return &a
			}}),
	}, follow.MessageTypes()...)
}
