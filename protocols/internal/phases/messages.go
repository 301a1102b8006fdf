// SPDX-License-Identifier: Apache-2.0

package phases

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Value
//msgp:tuple PrePrepare
//msgp:tuple Vote
//msgp:tuple Prepare
//msgp:tuple Commit
//msgp:tuple Certified
//msgp:tuple Merge
//msgp:tuple Decision
//msgp:tuple Promise
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/internal/slots"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Tags of this package.
const (
	TagPrePrepare protocols.Tag = iota + 0x0E01
	TagPrepare
	TagCommit
	TagMerge
	TagDecision
	TagPromise
)

// Value is what a slot decides.
type Value struct {
	// Round is the round in which the value was first proposed.
	Round    uint64
	Requests []protocols.Request `msg:",limit=16384"`
	// Extra holds protocol-specific data.
	Extra []byte `msg:",zerocopy,limit=16777216"`
}

// PrePrepare (PRE-PREPARE) proposes a value. After round 0 it carries the MERGEs of a quorum. If the value was prepared
// in an earlier round, PrePrepare.Prepares holds the votes and PrePrepare.Prepared is that round plus 1. For a new
// value, PrePrepare.Prepared is 0.
type PrePrepare struct {
	Slot, Round uint64
	Value       Value
	Merges      slots.Reports
	Prepared    uint64
	Prepares    kit.Certificate
}

// Vote is a signed vote for the value with the given ID.
type Vote struct {
	Slot, Round uint64
	ID          protocols.Digest
	Signature   []byte `msg:",zerocopy,limit=64"`
}

// Prepare (PREPARE) answers a proposal.
type Prepare struct{ Vote Vote }

// Commit (COMMIT) answers a quorum of PREPAREs.
type Commit struct{ Vote Vote }

// Certified is a value with the votes of a quorum in one round.
type Certified struct {
	Slot, Round uint64
	Value       Value
	Votes       kit.Certificate
}

// Merge (MERGE) announces that its sender has left all rounds below Merge.Round. Merge.Prepared is 1 plus the round in
// which the sender last prepared a value, or 0 if it has prepared none. Only the copy for the primary carries the Proof
// of the prepared value.
type Merge struct {
	Slot, Round, Prepared uint64
	Signature             []byte      `msg:",zerocopy,limit=64"`
	Proof                 []Certified `msg:",limit=1"`
}

// Decision (DECISION) is a value with its COMMITs. It is also the log record of a decided slot.
type Decision struct{ Certified Certified }

// Promise is the log record of the messages that a replica has signed in its latest round.
type Promise struct {
	Slot, Round uint64
	// Merged is set if the replica has sent MERGE. The field Reported is a copy of Merge.Prepared in that message.
	Merged              bool
	Reported            uint64
	Proposed, Committed bool
	// Voted is the ID of the value for which the replica has sent PREPARE, or zero if it has sent no PREPARE.
	Voted protocols.Digest
	// Prepared is the value that the replica prepared last. It is omitted if an earlier record contains it.
	Prepared []Certified `msg:",limit=1"`
}

// Tag implements protocols.Message.
func (*PrePrepare) Tag() protocols.Tag { return TagPrePrepare }

// Tag implements protocols.Message.
func (*Prepare) Tag() protocols.Tag { return TagPrepare }

// Tag implements protocols.Message.
func (*Commit) Tag() protocols.Tag { return TagCommit }

// Tag implements protocols.Message.
func (*Merge) Tag() protocols.Tag { return TagMerge }

// Tag implements protocols.Message.
func (*Decision) Tag() protocols.Tag { return TagDecision }

// Tag implements protocols.Message.
func (*Promise) Tag() protocols.Tag { return TagPromise }
