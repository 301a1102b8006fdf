// SPDX-License-Identifier: Apache-2.0

package abstract

//go:generate go tool -modfile=../tools/go.mod msgp -file=adaptive_messages.go -o=adaptive_messages_gen.go -tests=false -io=false -unexported
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen adaptive_messages_gen.go

//msgp:tuple ping
//msgp:tuple standBy
//msgp:tuple ready
//msgp:tuple endCertificate
//msgp:tuple syncPoint
//msgp:limit arrays:65536 maps:0

import (
	"github.com/edgebft/edgebft/protocols"
)

const (
	tagReady     protocols.Tag = 0x040a
	tagSyncPoint protocols.Tag = 0x040b
	tagPing      protocols.Tag = 0x040c
	tagStandBy   protocols.Tag = 0x040d
)

// Commands are operations that replicas submit to the total order of a Backup. The command code is stored in the
// request's timestamp field.
const (
	commandBegin = 1 + iota // carries the proof that starts the Backup
	commandEnd              // carries an endCertificate
	commandSync             // asks for a syncPoint
)

// ping (PING) asks a replica for an immediate reply, or is that reply.
type ping struct{ Reply bool }

// Tag implements protocols.Message.
func (*ping) Tag() protocols.Tag { return tagPing }

// standBy (STAND-BY) notifies a client that Instance has stopped. A HERE message will announce the next instance, so
// the client need not probe or panic.
type standBy struct{ Instance uint64 }

// Tag implements protocols.Message.
func (*standBy) Tag() protocols.Tag { return tagStandBy }

// ready (READY) is a replica's signed vote to end the Backup Instance, whose history it has executed up to Position.
type ready struct {
	Instance, Position uint64
	Signature          []byte `msg:",limit=64"`
}

// Tag implements protocols.Message.
func (*ready) Tag() protocols.Tag { return tagReady }

func (m *ready) digest(h protocols.Hasher) protocols.Digest {
	return h.Digest(encode(&ready{Instance: m.Instance, Position: m.Position}))
}

func (m *ready) part(h protocols.Hasher, path string, signer protocols.NodeID) protocols.Part {
	return protocols.Part{
		Kind: protocols.PartSignature, Signer: signer, Path: path, Type: tagReady, Digest: m.digest(h),
		Proof: m.Signature,
	}
}

// endCertificate holds the READY votes of all replicas, indexed by replica.
type endCertificate struct {
	Votes []ready `msg:",limit=16384"`
}

// syncPoint (SYNC-POINT) describes a Backup at the position Ordered of its total order. All correct replicas send the
// same one. Init is the proof that started the Backup, and Begun the length of its init history.
type syncPoint struct {
	Instance, Ordered, Begun uint64
	History                  History
	Init                     []Abort `msg:",limit=16384"`
}

// Tag implements protocols.Message.
func (*syncPoint) Tag() protocols.Tag { return tagSyncPoint }

func adaptiveMessageTypes() []protocols.MessageType {
	return []protocols.MessageType{
		{
			Tag: tagPing, Name: "PING", Class: protocols.ClassOrder, Seal: protocols.SealMAC, Since: 3,
			New: func() protocols.WireMessage { return new(ping) },
		},
		{
			Tag: tagStandBy, Name: "STAND-BY", Class: protocols.ClassOrder, Seal: protocols.SealMAC, Since: 3,
			New:   func() protocols.WireMessage { return new(standBy) },
			Round: func(m protocols.WireMessage) protocols.Round { return protocols.Round{View: m.(*standBy).Instance} },
		},
		{
			Tag: tagReady, Name: "BACKUP-READY", Class: protocols.ClassOrder, Seal: protocols.SealNone, Since: 3,
			New: func() protocols.WireMessage { return new(ready) },
			Parts: func(dst []protocols.Part, h protocols.Hasher, e *protocols.Envelope, m protocols.WireMessage) []protocols.Part {
				return append(dst, m.(*ready).part(h, e.Path, e.From))
			},
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*ready).Instance, Seq: m.(*ready).Position}
			},
		},
		{
			Tag: tagSyncPoint, Name: "SYNC-POINT", Class: protocols.ClassBulk, Seal: protocols.SealMAC, Since: 3,
			New: func() protocols.WireMessage { return new(syncPoint) },
			Round: func(m protocols.WireMessage) protocols.Round {
				return protocols.Round{View: m.(*syncPoint).Instance, Seq: m.(*syncPoint).Ordered}
			},
		},
	}
}
