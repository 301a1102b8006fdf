// SPDX-License-Identifier: Apache-2.0

package slots

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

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

// Mark (CHECKPOINT) holds the digest of the state after a slot, and the data that the protocol needs to resume from
// there.
type Mark struct {
	Slot   uint64
	Digest protocols.Digest
	Note   []byte `msg:",zerocopy,limit=262144"`
}

// Status (STATUS) reports a replica's progress. The receiver answers with its own STATUS.
type Status struct {
	Decided, Stable uint64
	// Position increases as the protocol progresses. Detail is protocol-specific.
	Position uint64
	Detail   [2]uint64
	// Life is the incarnation number of the replica that sent the query. An answer echoes it.
	Life   uint32
	Answer bool
	// The flag Urges is set if the sender is waiting for a decision. The flag Learns is set if the sender is recovering
	// from disk loss.
	Urges, Learns bool
	// Marks is set in answers. It holds the sender's checkpoints above the requester's stable checkpoint.
	Marks []Mark `msg:",limit=32"`
}

// Reminder (REMINDER) forwards a request that has been pending for a long time.
type Reminder struct{ Request protocols.Request }

// Signatures holds the signatures of several replicas over one digest, either concatenated in signer order or
// aggregated.
type Signatures struct {
	Signers []byte `msg:",zerocopy,limit=2048"` // a Set
	Proof   []byte `msg:",zerocopy,limit=1048576"`
}

// Reports holds one number from each of several replicas, together with each replica's signature over its number.
type Reports struct {
	Signatures
	Numbers []uint64 `msg:",limit=16384"`
}

// Stable is the log record of a checkpoint that became stable.
type Stable struct{ Mark Mark }

// Standing is the log record of whether this replica is still recovering from disk loss.
type Standing struct{ Learns bool }

// Summary is the log record that replaces all others on compaction. It holds a checkpoint whose state is durable, and
// the protocol's records of the later slots.
type Summary struct {
	Mark    Mark
	Learns  bool
	Decided []Encoded `msg:",limit=1048576"`
}

// Encoded is a serialised decision record of the protocol.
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
