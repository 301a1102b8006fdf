// SPDX-License-Identifier: Apache-2.0

package roster

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Minutes
//msgp:tuple Petition
//msgp:tuple Decision
//msgp:tuple Barred
//msgp:tuple Reading
//msgp:tuple State
//msgp:tuple Proven
//msgp:limit arrays:65536 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32
//msgp:replace pag.Offence with:uint8

import (
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/internal/announce"
	"github.com/edgebft/edgebft/protocols"
)

// Tags of this package.
const (
	TagMinutes protocols.Tag = iota + 0x07C1
	TagPetition
)

// Bounds of the verdicts and petitions in one operation. The rest wait for the next operation.
const (
	MaxVerdicts  = 64
	MaxPetitions = 64
)

// Minutes is the operation with which a clerk submits verdicts, petitions and its current round to the ledger.
type Minutes struct {
	// Clerk is the signer. Round is its current gossip round, which increases with each operation.
	Clerk protocols.NodeID
	Round uint64
	// Known is the number of the clerk's latest epoch.
	Known     uint64
	Verdicts  []pag.Verdict `msg:",limit=64"`
	Petitions []Petition    `msg:",limit=64"`
	Signature []byte        `msg:",zerocopy,limit=64"`
}

// Petition (PETITION) is a node's signed request to join or leave. Epoch is the number of the current epoch, which
// prevents later replay.
type Petition struct {
	Node      protocols.NodeID
	Epoch     uint64
	Leave     bool
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Decision is the result of Minutes.
type Decision struct {
	// Epochs lists the epochs after Minutes.Known, oldest first. The list may be truncated.
	Epochs []*pag.Epoch `msg:",limit=8"`
	// Pending is set while a membership change waits for the clerks to report their rounds.
	Pending bool
}

// Barred records a convicted node, its offence, and the gossip round of the offence.
type Barred struct {
	Node    protocols.NodeID
	Offence pag.Offence
	Round   uint64
}

// Reading is the latest round that a clerk has reported.
type Reading struct {
	Round uint64
	// Fresh is set if the round was reported while the current membership change was pending.
	Fresh bool
}

// State is the roster's part of the replicated state.
type State struct {
	// Epochs holds the most recent epochs, at most retainedEpochs.
	Epochs []*pag.Epoch `msg:",limit=64"`
	// Barred lists the nodes that may never rejoin, in ascending order.
	Barred []Barred `msg:",limit=65536"`
	// Leaving and Joining list the nodes to remove and to add in the next epoch, in ascending order.
	Leaving  []protocols.NodeID `msg:",limit=65536"`
	Joining  []protocols.NodeID `msg:",limit=65536"`
	Readings []Reading          `msg:",limit=16384"`
}

// Proven is the answer to a query by ProvenQuery.
type Proven struct {
	// Roster is the digest of the roster's State, and Inside is the root of the wrapped application.
	Roster, Inside protocols.Digest
	Result         []byte `msg:",zerocopy,limit=1048576"`
}

// Tag implements protocols.Message.
func (*Petition) Tag() protocols.Tag { return TagPetition }

// MessageTypes returns the types of this package.
func MessageTypes() []protocols.MessageType {
	return append([]protocols.MessageType{{
		Tag: TagPetition, Name: "PETITION", Class: protocols.ClassGossip, Seal: protocols.SealMAC,
		New:   func() protocols.WireMessage { return new(Petition) },
		Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*Petition).Epoch} },
		Trace: func(m protocols.WireMessage, t protocols.TraceHash) { t.U64(uint64(uint32(m.(*Petition).Node))) },
	}}, announce.MessageTypes()...)
}
