// SPDX-License-Identifier: Apache-2.0

package follow

import (
	"github.com/edgebft/edgebft/internal/consensus/vouch"
	"github.com/edgebft/edgebft/protocols"
)

//go:generate go tool -modfile=../../tools/go.mod msgp -file=proof_messages.go -o=proof_messages_gen.go -tests=false -io=false

//msgp:tuple GetProof AgeProof Voucher
//msgp:limit arrays:4096 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

const (
	tagGetProof protocols.Tag = 0x082e
	tagAgeProof protocols.Tag = 0x082f
)

// GetProof (GET-PROOF) asks a peer to include a nonce in its next challenge.
type GetProof struct {
	ID, Epoch uint64
	Nonce     protocols.Digest
	// Urgent asks the peer to contact the validators without waiting for its next periodic challenge. It is set if a
	// client's read is waiting for the proof.
	Urgent bool
}

// AgeProof (AGE-PROOF) carries the answers of a quorum to a challenge.
type AgeProof struct {
	ID, Epoch uint64
	// Path leads from the requester's nonce to the nonce that the replicas signed.
	Path     []protocols.Digest
	Vouchers []Voucher
}

// Voucher is one replica's signed answer to a challenge (VOUCH). Rank is the replica's index among the epoch's members.
type Voucher struct {
	Rank      protocols.NodeID
	Position  uint64
	Signature []byte `msg:",limit=64"`
}

func proofMessageTypes() []protocols.MessageType {
	get, proof := newMessageType[GetProof]("GET-PROOF"), newMessageType[AgeProof]("AGE-PROOF")
	get.Since, proof.Since = vouch.Since, vouch.Since
	return []protocols.MessageType{get, proof}
}

func (m *GetProof) id() uint64 { return m.ID }
func (m *AgeProof) id() uint64 { return m.ID }

// Tag implements protocols.Message.
func (*GetProof) Tag() protocols.Tag { return tagGetProof }

// Tag implements protocols.Message.
func (*AgeProof) Tag() protocols.Tag { return tagAgeProof }
