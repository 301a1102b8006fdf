// SPDX-License-Identifier: Apache-2.0

package slots

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/format/canonical/strict messages_gen.go

//msgp:tuple Mark
//msgp:tuple Status
//msgp:tuple Reminder
//msgp:tuple Signatures
//msgp:tuple Reports
//msgp:tuple Stable
//msgp:tuple Standing
//msgp:tuple Summary
//msgp:tuple Encoded
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte

import "github.com/edgebft/edgebft/protocols"

// Tags of this package.
const (
	TagCheckpoint protocols.Tag = iota + 0x0A01
	TagStatus
	TagReminder
	TagStable
	TagStanding
	TagSummary
)

// Mark (CHECKPOINT) is the digest of the state after a slot, and what the protocol needs to go on from there.
type Mark struct {
	Slot   uint64
	Digest protocols.Digest
	Note   []byte `msg:",zerocopy,limit=262144"`
}

// Status (STATUS) says how far a replica is. Each one is answered by another.
type Status struct {
	Decided, Stable uint64
	// Position rises with the progress of the protocol; Detail is the protocol's own.
	Position uint64
	Detail   [2]uint64
	// Life is the incarnation of the replica that asked.
	Life   uint32
	Answer bool
	// Urges says that the sender waits for a decision, Learns that it lost its disk.
	Urges, Learns bool
	// Marks are the checkpoints of an answer's sender above the stable one of the asker.
	Marks []Mark `msg:",limit=32"`
}

// Reminder (REMINDER) shows a request that has waited for long.
type Reminder struct{ Request protocols.Request }

// Signatures are those of several replicas over one digest: one after the other in the order of the signers, or their sum.
type Signatures struct {
	Signers []byte `msg:",zerocopy,limit=2048"` // a Set
	Proof   []byte `msg:",zerocopy,limit=1048576"`
}

// Reports are signatures each of which covers a number of its own, too.
type Reports struct {
	Signatures
	Numbers []uint64 `msg:",limit=16384"`
}

// Stable is the record of a checkpoint that became stable.
type Stable struct{ Mark Mark }

// Standing is the record of whether this replica has yet to recover from a lost disk.
type Standing struct{ Learns bool }

// Summary is the record that replaces all others: a checkpoint whose state is durable, and the protocol's records of the slots after it.
type Summary struct {
	Mark    Mark
	Learns  bool
	Decided []Encoded `msg:",limit=1048576"`
}

// Encoded is a record of the protocol.
type Encoded struct {
	Record []byte `msg:",zerocopy,limit=134217728"`
}

// Tag implements protocols.Message.
func (*Mark) Tag() protocols.Tag { return TagCheckpoint }

// Tag implements protocols.Message.
func (*Status) Tag() protocols.Tag { return TagStatus }

// Tag implements protocols.Message.
func (*Reminder) Tag() protocols.Tag { return TagReminder }

// Tag implements protocols.Message.
func (*Stable) Tag() protocols.Tag { return TagStable }

// Tag implements protocols.Message.
func (*Standing) Tag() protocols.Tag { return TagStanding }

// Tag implements protocols.Message.
func (*Summary) Tag() protocols.Tag { return TagSummary }
