// SPDX-License-Identifier: Apache-2.0

package certroute

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple WantVotes
//msgp:tuple Certificate
//msgp:tuple Vote
//msgp:tuple ConfirmVector
//msgp:tuple ForwardedConfirms
//msgp:tuple ConfirmGroup
//msgp:limit arrays:16384 maps:0
//msgp:replace protocols.Digest with:[32]byte
//msgp:replace protocols.NodeID with:int32

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// Message tags of this package. They are allocated from the tag range of package smr.
const (
	TagWantVotes         protocols.Tag = 0x010b
	TagCertificate       protocols.Tag = 0x010c
	TagConfirmVector     protocols.Tag = 0x010d
	TagForwardedConfirms protocols.Tag = 0x010e
)

// Since is the version of the wire protocol that introduced these messages.
const Since = 4

// MaxWantedBlocks is the maximum length of WantVotes.Blocks.
const MaxWantedBlocks = 256

// WantVotes (WANT-VOTES) asks a replica for its CERTIFY messages, or for a CERTIFICATE if it cannot vote yet.
type WantVotes struct {
	// Lease asks for all votes that the replica signs within LeaseDuration.
	Lease bool
	// Blocks asks for the votes that the replica has signed for the blocks that end at these positions.
	Blocks []uint64 `msg:",limit=256"`
}

// Certificate (CERTIFICATE) carries f+1 matching CERTIFY messages, from a distributor or in answer to WANT-VOTES. The
// other fields are their common content.
type Certificate struct {
	Epoch, Applied     uint64
	Block, Root, State protocols.Digest
	Votes              []Vote // in ascending order of their signers
}

// Vote is the signature of one CERTIFY.
type Vote struct {
	Signer    protocols.NodeID
	Signature []byte `msg:",zerocopy,limit=64"`
}

// ConfirmVector (CONFIRM-VECTOR) is a witness's CONFIRM for all replicas, which it sends to the forwarder.
type ConfirmVector struct {
	Term, Position uint64
	History        protocols.Digest
	// MACs holds one MAC over ConfirmDigest for each replica.
	MACs []byte `msg:",zerocopy,limit=262144"`
}

// ForwardedConfirms (FORWARDED-CONFIRMS) passes the witnesses' CONFIRMs to one replica.
type ForwardedConfirms struct {
	Term   uint64
	Groups []ConfirmGroup
}

// ConfirmGroup holds the CONFIRMs that have the same content.
type ConfirmGroup struct {
	Position  uint64
	History   protocols.Digest
	Witnesses []protocols.NodeID
	// MACs holds each witness's MAC for the receiver.
	MACs []byte `msg:",zerocopy,limit=262144"`
}

// Tag implements protocols.Message.
func (*WantVotes) Tag() protocols.Tag { return TagWantVotes }

// Tag implements protocols.Message.
func (*Certificate) Tag() protocols.Tag { return TagCertificate }

// Tag implements protocols.Message.
func (*ConfirmVector) Tag() protocols.Tag { return TagConfirmVector }

// Tag implements protocols.Message.
func (*ForwardedConfirms) Tag() protocols.Tag { return TagForwardedConfirms }

// ConfirmDigest returns the digest that the MACs of a CONFIRM cover.
func ConfirmDigest(h protocols.Hasher, term, position uint64, history protocols.Digest) protocols.Digest {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 2*8+protocols.DigestSize), term)
	b = binary.BigEndian.AppendUint64(b, position)
	return h.Digest(append(b, history[:]...))
}

func macAt(macs []byte, i int) []byte { return macs[i*protocols.MACSize : (i+1)*protocols.MACSize] }

// WellFormed reports whether each witness has a MAC, and the number of witnesses is possible. Otherwise one byte of the
// message could cause the verification of a part.
func (m *ForwardedConfirms) WellFormed() bool {
	witnesses := 0
	for _, g := range m.Groups {
		if len(g.Witnesses) == 0 || len(g.MACs) != len(g.Witnesses)*protocols.MACSize {
			return false
		}
		witnesses += len(g.Witnesses)
	}
	return witnesses <= protocols.MaxReplicas
}

// wellFormed reports whether the signers are distinct replicas in ascending order, so that admission verifies at most
// one signature per member.
func (m *Certificate) wellFormed() bool {
	for i, v := range m.Votes {
		if !v.Signer.IsReplica() || i > 0 && v.Signer <= m.Votes[i-1].Signer || len(v.Signature) != protocols.SignatureSize {
			return false
		}
	}
	return true
}

// invalidPart replaces the parts of a message that is malformed or does not come from a replica. It has no proof.
var invalidPart = protocols.Part{Kind: protocols.PartSignature}

// parts appends one part for each CONFIRM, in the order of the groups and of their witnesses.
func (m *ForwardedConfirms) parts(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope) []protocols.Part {
	if !e.From.IsReplica() || !m.WellFormed() {
		return append(dst, invalidPart)
	}
	for _, g := range m.Groups {
		d := ConfirmDigest(h, m.Term, g.Position, g.History)
		for i, witness := range g.Witnesses {
			dst = append(dst, protocols.Part{
				Kind: protocols.PartMAC, Signer: witness, Path: e.Path, Type: TagConfirmVector, Digest: d,
				Proof: macAt(g.MACs, i), Size: 1,
			})
		}
	}
	return dst
}

// VoteTypes returns the message types that route CERTIFY. signed returns the part that proves one vote of a
// certificate, without its signer and signature.
func VoteTypes(signed func(h protocols.Hasher, path string, m *Certificate) protocols.Part) []protocols.MessageType {
	return []protocols.MessageType{
		{
			Tag: TagWantVotes, Name: "WANT-VOTES", Class: protocols.ClassBulk, Seal: protocols.SealMAC, Since: Since,
			New: func() protocols.WireMessage { return new(WantVotes) },
		},
		{
			Tag: TagCertificate, Name: "CERTIFICATE", Class: protocols.ClassBulk, Seal: protocols.SealNone, Since: Since,
			New: func() protocols.WireMessage { return new(Certificate) },
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				c := m.(*Certificate)
				if !e.From.IsReplica() || !c.wellFormed() {
					return append(dst, invalidPart)
				}
				p := signed(h, e.Path, c)
				for _, v := range c.Votes {
					p.Signer, p.Proof = v.Signer, v.Signature
					dst = append(dst, p)
				}
				return dst
			},
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{Seq: m.(*Certificate).Applied} },
		},
	}
}

// ConfirmTypes returns the message types that route CONFIRM.
func ConfirmTypes() []protocols.MessageType {
	return []protocols.MessageType{
		{
			Tag: TagConfirmVector, Name: "CONFIRM-VECTOR", Class: protocols.ClassOrder, Seal: protocols.SealNone, Since: Since,
			New: func() protocols.WireMessage { return new(ConfirmVector) },
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				c := m.(*ConfirmVector)
				return append(dst, protocols.Part{
					Kind: protocols.PartMAC, Signer: e.From, Path: e.Path, Type: TagConfirmVector,
					Digest: ConfirmDigest(h, c.Term, c.Position, c.History), Proof: c.MACs,
				})
			},
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*ConfirmVector).Term, Seq: m.(*ConfirmVector).Position}
			},
		},
		{
			Tag: TagForwardedConfirms, Name: "FORWARDED-CONFIRMS", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
			Since: Since,
			New:   func() protocols.WireMessage { return new(ForwardedConfirms) },
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				return m.(*ForwardedConfirms).parts(dst, h, e)
			},
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*ForwardedConfirms).Term}
			},
		},
	}
}
