// SPDX-License-Identifier: Apache-2.0

package vouch

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Challenge
//msgp:tuple Vouch
//msgp:limit arrays:32 maps:0
//msgp:replace protocols.Digest with:[32]byte

import (
	"encoding/binary"

	"github.com/edgebft/edgebft/protocols"
)

// Message tags of this package. They are allocated from the tag range of package smr.
const (
	TagChallenge protocols.Tag = 0x0118
	TagVouch     protocols.Tag = 0x0119
)

// Since is the version of the wire protocol that introduced CHALLENGE and VOUCH.
const Since = 3

const domainSeparator = "edgebft/vouch/v1"

// Challenge (CHALLENGE) asks a replica to sign its ledger position together with the nonce. The reply is a [Vouch].
type Challenge struct{ Nonce protocols.Digest }

// Vouch (VOUCH) is a replica's signed answer to a Challenge. It states that, when Nonce arrived, the replica had not
// helped to commit any operation after Position.
type Vouch struct {
	Nonce    protocols.Digest
	Position uint64
	// Signature signs the digest from [Statement]. It uses the same message type and instance path as the signatures of
	// a certificate, but a different domain separator.
	Signature []byte `msg:",zerocopy,limit=64"`
}

// Tag implements protocols.Message.
func (*Challenge) Tag() protocols.Tag { return TagChallenge }

// Tag implements protocols.Message.
func (*Vouch) Tag() protocols.Tag { return TagVouch }

// Statement returns the digest that a replica signs.
func Statement(h protocols.Hasher, epoch, position uint64, nonce protocols.Digest) protocols.Digest {
	b := binary.BigEndian.AppendUint64([]byte(domainSeparator), epoch)
	return h.Digest(append(binary.BigEndian.AppendUint64(b, position), nonce[:]...))
}

// MessageTypes returns the message types of this package.
func MessageTypes() []protocols.MessageType {
	return []protocols.MessageType{
		{
			Tag: TagChallenge, Name: "CHALLENGE", Class: protocols.ClassBulk, Seal: protocols.SealMAC, Since: Since,
			New: func() protocols.WireMessage { return new(Challenge) },
		},
		{
			Tag: TagVouch, Name: "VOUCH", Class: protocols.ClassBulk, Seal: protocols.SealMAC, Since: Since,
			New: func() protocols.WireMessage { return new(Vouch) },
		},
	}
}
