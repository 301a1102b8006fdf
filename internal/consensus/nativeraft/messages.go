// SPDX-License-Identifier: Apache-2.0

package nativeraft

//go:generate go tool -modfile=../../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Join
//msgp:tuple LifeRecord
//msgp:limit arrays:65536 maps:0

import (
	"github.com/edgebft/edgebft/internal/consensus/probe"
	"github.com/edgebft/edgebft/protocols"
)

// Tags of the messages and log records. The replica uses 0x0322 to 0x0325 for local events.
const (
	TagJoin       protocols.Tag = 0x0320
	TagLifeRecord protocols.Tag = 0x0321
)

// Join (JOIN) asks the leader to readmit a replica that lost its disk in incarnation Life.
type Join struct{ Life uint64 }

// LifeRecord is the log record that stores the incarnation in which a replica lost its disk.
type LifeRecord struct{ Life uint64 }

// Tag implements protocols.Message.
func (*Join) Tag() protocols.Tag { return TagJoin }

// Tag implements protocols.Message.
func (*LifeRecord) Tag() protocols.Tag { return TagLifeRecord }

// Messages returns the message types: JOIN, and unauthenticated requests, replies and probes as in etcd-raft. The
// library hashicorp/raft sends its own messages over separate streams.
func Messages() *protocols.MessageTable {
	request, reply := protocols.RequestType(), protocols.ReplyType()
	request.Seal, request.Parts = protocols.SealNone, nil
	reply.Seal = protocols.SealNone
	probes := probe.MessageTypes()
	for i := range probes {
		probes[i].Seal = protocols.SealNone
	}
	return protocols.NewMessageTable(probes, []protocols.MessageType{
		request, reply,
		{
			Tag: TagJoin, Name: "JOIN", Class: protocols.ClassOrder, Seal: protocols.SealNone,
			New:   func() protocols.WireMessage { return new(Join) },
			Trace: func(m protocols.WireMessage, t protocols.TraceHash) { t.U64(m.(*Join).Life) },
		},
		{
			Tag: TagLifeRecord, Name: "life record", Class: protocols.ClassOrder, Record: true,
			New: func() protocols.WireMessage { return new(LifeRecord) },
		},
	})
}
