// SPDX-License-Identifier: Apache-2.0

package tendermint

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Proposal
//msgp:tuple Prevote
//msgp:tuple Precommit
//msgp:tuple Certified
//msgp:tuple Polka
//msgp:tuple Decision
//msgp:tuple Vote
//msgp:tuple Promise
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte

import (
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/kit"
)

// Tags of this package.
const (
	TagProposal protocols.Tag = iota + 0x0C01
	TagPrevote
	TagPrecommit
	TagPolka
	TagDecision
	TagPromise
)

// Proposal (PROPOSAL) proposes a value for a round. Round numbers start at 1. The field Valid is the round in which the
// value got a quorum of PREVOTEs (a polka), or 0 for a new value.
type Proposal struct {
	Height, Round uint64
	Requests      []protocols.Request `msg:",limit=8192"`
	Valid         uint64
	Polka         kit.Certificate
}

// Vote is a signed vote for the value with the given ID. The zero ID is a vote for nil.
type Vote struct {
	Height, Round uint64
	ID            protocols.Digest
	Signature     []byte `msg:",zerocopy,limit=64"`
}

// Prevote (PREVOTE) answers a proposal.
type Prevote struct{ Vote Vote }

// Precommit (PRECOMMIT) is the vote that follows a polka, which is a quorum of matching PREVOTEs.
type Precommit struct{ Vote Vote }

// Certified is a value with the votes of a quorum in one round.
type Certified struct {
	Height, Round uint64
	Requests      []protocols.Request `msg:",limit=8192"`
	Votes         kit.Certificate
}

// Polka (POLKA) is a value with its PREVOTEs.
type Polka struct{ Value Certified }

// Decision (DECISION) is a value with its PRECOMMITs. It is also the log record of a decided height.
type Decision struct{ Value Certified }

// Promise is the log record of the messages that a replica has signed in its latest round.
type Promise struct {
	Height, Round       uint64
	Step                uint8
	Proposed            bool
	Prevoted, Committed protocols.Digest
	LockRound           uint64
	Lock                protocols.Digest
	// Valid is the paper's validValue. It is omitted if an earlier record contains it.
	Valid []Certified `msg:",limit=1"`
}

// Tag implements protocols.Message.
func (*Proposal) Tag() protocols.Tag { return TagProposal }

// Tag implements protocols.Message.
func (*Prevote) Tag() protocols.Tag { return TagPrevote }

// Tag implements protocols.Message.
func (*Precommit) Tag() protocols.Tag { return TagPrecommit }

// Tag implements protocols.Message.
func (*Polka) Tag() protocols.Tag { return TagPolka }

// Tag implements protocols.Message.
func (*Decision) Tag() protocols.Tag { return TagDecision }

// Tag implements protocols.Message.
func (*Promise) Tag() protocols.Tag { return TagPromise }
