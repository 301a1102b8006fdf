// SPDX-License-Identifier: Apache-2.0

package prime

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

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

// Name identifies a batch by its era, its originator and its sequence number. Sequence numbers restart in each era. An
// era is a period of pre-ordering; a new era begins after a replica has lost its disk. An era is identified by the last
// slot that was decided before the era began.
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

// POAck (PO-ACK) confirms that its sender has stored a batch, and will acknowledge no other batch with the same [Name].
type POAck struct {
	Name      Name
	Digest    protocols.Digest
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Summary (PO-SUMMARY) lists, per originator, the sequence number up to which its sender has pre-ordered all batches.
// The flag Renew is set if the sender requests a new era (see [Name]).
type Summary struct {
	Era       uint64
	By        protocols.NodeID
	Seqs      []uint64 `msg:",limit=16384"`
	Renew     bool
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Matrix (SUMMARY-MATRIX) holds the latest summaries that its sender has received, ordered by signer.
type Matrix struct {
	Rows []Summary `msg:",limit=16384"`
}

// Order is the content of a PRE-PREPARE: a matrix and, per originator, the last sequence number that the slot executes.
type Order struct {
	Matrix Matrix
	UpTo   []uint64 `msg:",limit=16384"`
}

// Fetch (FETCH) requests the batches that its sender has not pre-ordered yet. Seqs holds the sender's last pre-ordered
// sequence number for each originator.
type Fetch struct {
	Era  uint64
	Seqs []uint64 `msg:",limit=16384"`
}

// Preordered (PREORDERED) is a batch with the PO-ACKs of a quorum. In a log record the PO-ACKs may be missing.
type Preordered struct {
	Name     Name
	Requests []protocols.Request `msg:",limit=8192"`
	Acks     kit.Certificate
}

// Ping (PING) measures a round trip. It also reports on the leader's turnaround, the time that the leader takes to
// order new batches. The field Worst is the longest turnaround that the sender has recently seen in the view, and the
// field Allowed is the sender's limit. Both are in nanoseconds.
type Ping struct {
	At                   int64
	View, Worst, Allowed uint64
}

// Pong (PONG) answers PING by echoing its timestamp.
type Pong struct{ At int64 }

// State is the protocol's data in a checkpoint.
type State struct {
	View, Era uint64
	Executed  []uint64 `msg:",limit=16384"`
}

// Kept is the log record of batches that a replica has acknowledged, or seen pre-ordered.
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
