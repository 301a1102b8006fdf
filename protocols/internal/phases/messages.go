// SPDX-License-Identifier: Apache-2.0

package phases

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/format/canonical/strict messages_gen.go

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
	// Round is the one in which it was proposed first.
	Round    uint64
	Requests []protocols.Request `msg:",limit=16384"`
	// Extra is the protocol's own.
	Extra []byte `msg:",zerocopy,limit=16777216"`
}

// PrePrepare (PRE-PREPARE) proposes a value. After round 0 it has the MERGEs of a quorum. Prepared is 1 more than the round of Prepares, or 0 for a new value.
type PrePrepare struct {
	Slot, Round uint64
	Value       Value
	Merges      slots.Reports
	Prepared    uint64
	Prepares    kit.Certificate
}

// Vote is for the id of a value.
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

// Merge (MERGE) says that its sender has left all rounds below one. Prepared is as in PrePrepare; the primary gets the Proof of it.
type Merge struct {
	Slot, Round, Prepared uint64
	Signature             []byte      `msg:",zerocopy,limit=64"`
	Proof                 []Certified `msg:",limit=1"`
}

// Decision (DECISION) is a value with its COMMITs, and the record of a slot.
type Decision struct{ Certified Certified }

// Promise is the record of what a replica has signed in its last round.
type Promise struct {
	Slot, Round uint64
	// Merged says that it has sent MERGE with Reported.
	Merged              bool
	Reported            uint64
	Proposed, Committed bool
	// Voted is the id in its PREPARE, zero if there was none.
	Voted protocols.Digest
	// Prepared is what it has prepared last, if no earlier record has it.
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
