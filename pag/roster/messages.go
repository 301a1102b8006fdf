// SPDX-License-Identifier: Apache-2.0

package roster

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/format/canonical/strict messages_gen.go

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

// Bounds of what one operation carries. What exceeds them goes with the next one.
const (
	MaxVerdicts  = 64
	MaxPetitions = 64
)

// Minutes is the operation by which a clerk tells the ledger what it knows.
type Minutes struct {
	// Clerk is the agent that signed, Round the one that it is in. It grows with each operation.
	Clerk protocols.NodeID
	Round uint64
	// Known is the number of the latest epoch that the clerk knows.
	Known     uint64
	Verdicts  []pag.Verdict `msg:",limit=64"`
	Petitions []Petition    `msg:",limit=64"`
	Signature []byte        `msg:",zerocopy,limit=64"`
}

// Petition (PETITION) is the signed wish of a node to join or to leave. Epoch is the number of the
// present one, so that nobody can use it again later.
type Petition struct {
	Node      protocols.NodeID
	Epoch     uint64
	Leave     bool
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Decision is the result of Minutes.
type Decision struct {
	// Epochs that the clerk did not know, in their order; more may follow.
	Epochs []*pag.Epoch `msg:",limit=8"`
	// Pending says that somebody joins or leaves, and that the next epoch waits for clerks to tell
	// their round.
	Pending bool
}

// Barred is a node that was convicted, of what and in which round of the gossip.
type Barred struct {
	Node    protocols.NodeID
	Offence pag.Offence
	Round   uint64
}

// Reading is the last round that a clerk told.
type Reading struct {
	Round uint64
	// Fresh says that it was told since somebody waits for an epoch.
	Fresh bool
}

// State is what is replicated beside the application.
type State struct {
	// Epochs are the latest, at most keptEpochs.
	Epochs []*pag.Epoch `msg:",limit=64"`
	// Barred may not come back, in ascending order.
	Barred []Barred `msg:",limit=65536"`
	// Leaving and Joining wait for the next epoch, in ascending order.
	Leaving  []protocols.NodeID `msg:",limit=65536"`
	Joining  []protocols.NodeID `msg:",limit=65536"`
	Readings []Reading          `msg:",limit=16384"`
}

// Proven is the answer to a query by ProvenQuery.
type Proven struct {
	// Roster is the digest of what this package adds to the state, Inside the root of the
	// application.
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
