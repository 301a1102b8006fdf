// SPDX-License-Identifier: Apache-2.0

package prime

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/format/canonical/strict messages_gen.go

//msgp:tuple Name
//msgp:tuple PORequest
//msgp:tuple POAck
//msgp:tuple Summary
//msgp:tuple Matrix
//msgp:tuple Order
//msgp:tuple Fetch
//msgp:tuple Preordered
//msgp:tuple Ping
//msgp:tuple Pong
//msgp:tuple State
//msgp:tuple Kept
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Tags of this package.
const (
	TagPORequest protocols.Tag = iota + 0x0E21
	TagPOAck
	TagSummary
	TagMatrix
	TagFetch
	TagPreordered
	TagPing
	TagPong
	TagKept
)

// Name is the place of a batch among those of its originator. An era is named by the slot after which it began.
type Name struct {
	Era    uint64
	Origin protocols.NodeID
	Seq    uint64
}

// PORequest (PO-REQUEST) introduces a batch. Its signature is the originator's PO-ACK.
type PORequest struct {
	Name      Name
	Requests  []protocols.Request `msg:",limit=8192"`
	Signature []byte              `msg:",zerocopy,limit=64"`
}

// POAck (PO-ACK) says that its sender has stored a batch, and acknowledges no other of that name.
type POAck struct {
	Name      Name
	Digest    protocols.Digest
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Summary (PO-SUMMARY) says for each originator up to where its sender has everything pre-ordered. Renew asks for another era.
type Summary struct {
	Era       uint64
	By        protocols.NodeID
	Seqs      []uint64 `msg:",limit=16384"`
	Renew     bool
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Matrix (SUMMARY-MATRIX) has the last summaries that its sender knows, in the order of their signers.
type Matrix struct {
	Rows []Summary `msg:",limit=16384"`
}

// Order is what PRE-PREPARE proposes: a matrix, and up to where its slot executes.
type Order struct {
	Matrix Matrix
	UpTo   []uint64 `msg:",limit=16384"`
}

// Fetch (FETCH) asks for all that lies beyond what its sender has pre-ordered.
type Fetch struct {
	Era  uint64
	Seqs []uint64 `msg:",limit=16384"`
}

// Preordered (PREORDERED) is a batch with the PO-ACKs of a quorum. In a record it may have none.
type Preordered struct {
	Name     Name
	Requests []protocols.Request `msg:",limit=8192"`
	Acks     kit.Certificate
}

// Ping (PING) measures a round trip. It tells the longest turnaround that its sender has recently seen in a view, and the one that it would allow, in ns.
type Ping struct {
	At                   int64
	View, Worst, Allowed uint64
}

// Pong (PONG) answers.
type Pong struct{ At int64 }

// State is the note of a checkpoint.
type State struct {
	View, Era uint64
	Executed  []uint64 `msg:",limit=16384"`
}

// Kept is the record of batches that a replica has acknowledged, or seen pre-ordered.
type Kept struct {
	Batches []Preordered `msg:",limit=1048576"`
}

// Tag implements protocols.Message.
func (*PORequest) Tag() protocols.Tag { return TagPORequest }

// Tag implements protocols.Message.
func (*POAck) Tag() protocols.Tag { return TagPOAck }

// Tag implements protocols.Message.
func (*Summary) Tag() protocols.Tag { return TagSummary }

// Tag implements protocols.Message.
func (*Matrix) Tag() protocols.Tag { return TagMatrix }

// Tag implements protocols.Message.
func (*Fetch) Tag() protocols.Tag { return TagFetch }

// Tag implements protocols.Message.
func (*Preordered) Tag() protocols.Tag { return TagPreordered }

// Tag implements protocols.Message.
func (*Ping) Tag() protocols.Tag { return TagPing }

// Tag implements protocols.Message.
func (*Pong) Tag() protocols.Tag { return TagPong }

// Tag implements protocols.Message.
func (*Kept) Tag() protocols.Tag { return TagKept }
