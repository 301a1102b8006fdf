// SPDX-License-Identifier: Apache-2.0

package smr

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple FetchState
//msgp:tuple StateChunk
//msgp:tuple StateRecord
//msgp:tuple StoredState
//msgp:tuple BatchesRecord
//msgp:tuple FetchBlock
//msgp:tuple Block
//msgp:tuple Confirm
//msgp:tuple BlocksRecord
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"slices"

	"github.com/edgebft/edgebft/internal/consensus/budget"
	"github.com/edgebft/edgebft/internal/consensus/certroute"
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
)

// Tags of this package.
const (
	TagFetchState  protocols.Tag = 0x0101
	TagStateChunk  protocols.Tag = 0x0102
	TagStateRecord protocols.Tag = 0x0103
	TagCertify     protocols.Tag = 0x0104
	TagFetchBlock  protocols.Tag = 0x0105
	TagBlock       protocols.Tag = 0x0106
	TagStoredState protocols.Tag = 0x0107
	TagBatches     protocols.Tag = 0x0108
	tagConfirm     protocols.Tag = 0x0109
	tagBlocks      protocols.Tag = 0x010a
)

// chunkSize is the size of one snapshot chunk in bytes, and chunksPerFetch is the number of chunks that one FETCH-STATE
// requests.
const (
	chunkSize        = budget.StateChunk
	chunksPerFetch   = budget.StateChunks
	maxSnapshotBytes = budget.MaxStateBytes
)

// FetchState (FETCH-STATE) requests a replica's oldest state at or above Slot, starting at the given chunk. The flag
// flagWithBatches in Chunk requests batches instead. Backup clients use further special values (see opSignState).
type FetchState struct {
	Slot  uint64
	Chunk uint32
}

// StateChunk (STATE) is one piece of the snapshot at a stable slot.
type StateChunk struct {
	Slot   uint64
	Digest protocols.Digest
	Chunk  uint32
	Chunks uint32
	Data   []byte `msg:",zerocopy,limit=65536"`
}

// StateRecord is the log record of a replica's last stable state, if the state is in memory.
type StateRecord struct {
	Slot     uint64
	Digest   protocols.Digest
	Snapshot []byte `msg:",zerocopy,limit=2147483648"`
	// Blocks are the most recent blocks up to this state, for readers, and the partial next block.
	Blocks []Block

	// deferredSnapshot is set only in simulations. It refers to the real state, and Snapshot then holds placeholder
	// bytes.
	deferredSnapshot Attachment `msg:"-"`
}

// StoredState is the log record of a replica's last stable state, if the host stores the state.
type StoredState struct {
	Slot   uint64
	Digest protocols.Digest
	// Blocks are the most recent blocks up to this state, for readers, and the partial next block.
	Blocks     []Block
	Attachment `msg:"-"`
}

var _ protocols.StateHolder = (*StoredState)(nil)

// BatchesRecord logs requests fetched from peers, without their authenticators. They advance the preceding state to a
// later one. The last record of a sequence carries the resulting slot and digest; without it the sequence is ignored.
// An empty record separates such an incomplete sequence from the next one.
type BatchesRecord struct {
	Slot     uint64
	Digest   protocols.Digest
	Requests []protocols.Request
}

// Tag implements protocols.Message.
func (*BatchesRecord) Tag() protocols.Tag { return TagBatches }

// Tag implements protocols.Message.
func (*FetchState) Tag() protocols.Tag { return TagFetchState }

// Tag implements protocols.Message.
func (*StateChunk) Tag() protocols.Tag { return TagStateChunk }

// Tag implements protocols.Message.
func (*StateRecord) Tag() protocols.Tag { return TagStateRecord }

// Tag implements protocols.Message.
func (*StoredState) Tag() protocols.Tag { return TagStoredState }

// FetchBlock (FETCH-BLOCK) asks for the first certified block that ends after a given position in the history, starting
// at a given request of the block.
type FetchBlock struct {
	After uint64
	From  uint32
}

// Block (BLOCK) is a piece of a certified block: the requests starting at index From, without their authenticators.
// Requests is empty if the replica lacks the block. A reader verifies the block once it has all pieces.
type Block struct {
	Certificate Certificate
	From        uint32
	Requests    []protocols.Request
}

// Tag implements protocols.Message.
func (*FetchBlock) Tag() protocols.Tag { return TagFetchBlock }

// Tag implements protocols.Message.
func (*Block) Tag() protocols.Tag { return TagBlock }

// Confirm (CONFIRM) states that the sender has a history up to Position in a view or instance: see Speculation.
type Confirm struct {
	Term, Position uint64
	History        protocols.Digest
	// Ask requests the receiver's CONFIRM.
	Ask bool
}

// Tag implements protocols.Message.
func (*Confirm) Tag() protocols.Tag { return tagConfirm }

// BlocksRecord logs a Notary's blocks up to the state after Applied requests, as StateRecord.Blocks does for a Replica.
type BlocksRecord struct {
	Applied uint64
	Blocks  []Block
}

// Tag implements protocols.Message.
func (*BlocksRecord) Tag() protocols.Tag { return tagBlocks }

// NotaryMessageTypes returns the message types that a Notary and its state transfers use.
func NotaryMessageTypes() []protocols.MessageType {
	var shared []protocols.MessageType
	for _, t := range MessageTypes() {
		switch t.Tag {
		case TagCertify, TagFetchBlock, TagBlock:
			t.Since = 2
			fallthrough
		case TagFetchState, TagStateChunk, vouch.TagChallenge, vouch.TagVouch:
			shared = append(shared, t)
		}
	}
	return append(slices.Concat(shared, voteRoutingTypes(), certroute.ConfirmTypes()),
		protocols.MessageType{
			Tag: tagConfirm, Name: "CONFIRM", Class: protocols.ClassOrder, Seal: protocols.SealMAC, Since: 2,
			New: func() protocols.WireMessage { return new(Confirm) },
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*Confirm).Term, Seq: m.(*Confirm).Position}
			},
		},
		protocols.MessageType{
			Tag: tagBlocks, Name: "blocks record", Class: protocols.ClassBulk, Record: true,
			New: func() protocols.WireMessage { return new(BlocksRecord) },
		})
}

// MessageTypes returns the types that every replica shell uses: REQUEST, REPLY,
// probes, CERTIFY, state transfer, certified blocks and the records of states.
func MessageTypes() []protocols.MessageType {
	return slices.Concat([]protocols.MessageType{
		protocols.RequestType(),
		protocols.ReplyType(),
		certifyType(),
		{
			Tag: TagFetchState, Name: "FETCH-STATE", Class: protocols.ClassBulk, Seal: protocols.SealMAC,
			New:   func() protocols.WireMessage { return new(FetchState) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*FetchState).First()} },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				f := m.(*FetchState)
				t.U64(f.Slot)
				t.U64(uint64(f.Chunk))
			},
		},
		{
			Tag: TagStateChunk, Name: "STATE", Class: protocols.ClassBulk, Seal: protocols.SealMAC,
			New:   func() protocols.WireMessage { return new(StateChunk) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*StateChunk).Slot} },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				s := m.(*StateChunk)
				t.U64(s.Slot)
				t.Digest(s.Digest)
				t.U64(uint64(s.Chunk)<<32 | uint64(s.Chunks))
				t.U64(uint64(len(s.Data)))
			},
		},
		{
			Tag: TagFetchBlock, Name: "FETCH-BLOCK", Class: protocols.ClassBulk, Seal: protocols.SealMAC,
			New:   func() protocols.WireMessage { return new(FetchBlock) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*FetchBlock).After} },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				f := m.(*FetchBlock)
				t.U64(f.After)
				t.U64(uint64(f.From))
			},
		},
		{
			Tag: TagBlock, Name: "BLOCK", Class: protocols.ClassBulk, Seal: protocols.SealMAC,
			New: func() protocols.WireMessage { return new(Block) },
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{Seq: m.(*Block).Certificate.Applied}
			},
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) {
				b := m.(*Block)
				t.U64(b.Certificate.Applied)
				t.U64(uint64(b.From)<<32 | uint64(len(b.Requests)))
			},
		},
		StateRecordTypes()[0],
		StateRecordTypes()[1],
		{
			Tag: TagBatches, Name: "batches record", Class: protocols.ClassBulk, Record: true,
			New: func() protocols.WireMessage { return new(BatchesRecord) },
		},
		probe.OfferType(),
	}, probe.MessageTypes(), vouch.MessageTypes(), voteRoutingTypes())
}

// StateRecordTypes returns the types of the log records that can hold the initial state of an epoch; see Changes.
func StateRecordTypes() []protocols.MessageType {
	return []protocols.MessageType{
		{
			Tag: TagStateRecord, Name: "state record", Class: protocols.ClassBulk, Record: true,
			New: func() protocols.WireMessage { return new(StateRecord) },
		},
		{
			Tag: TagStoredState, Name: "stored state", Class: protocols.ClassBulk, Record: true,
			New: func() protocols.WireMessage { return new(StoredState) },
		},
	}
}
