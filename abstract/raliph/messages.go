// SPDX-License-Identifier: Apache-2.0

package raliph

//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go

//msgp:tuple Feedback
//msgp:tuple Panic
//msgp:limit arrays:65536 maps:0

import (
	"github.com/edgebft/edgebft/protocols"
)

// Tags of this package.
const (
	TagFeedback protocols.Tag = 0x0F11
	TagPanic    protocols.Tag = 0x0F12
)

// feedbackInterval is the number of a client's requests that one FEEDBACK represents.
const feedbackInterval = 5

// Feedback (FEEDBACK) reports to all replicas that a client has sent a request or, if Answered is set, has received its
// reply. Waited is then the total latency of its requests since the last reported reply, in nanoseconds.
type Feedback struct {
	Instance, Timestamp uint64
	Answered            bool
	Waited              uint64
}

// Tag implements protocols.Message.
func (*Feedback) Tag() protocols.Tag { return TagFeedback }

// Panic (REPLICA-PANIC) stops an instance at every receiver. Trial indicates that the sender suspects no fault, but
// needs to measure Aardvark's throughput.
type Panic struct {
	Instance uint64
	Trial    bool
}

// Tag implements protocols.Message.
func (*Panic) Tag() protocols.Tag { return TagPanic }

func messages() []protocols.MessageType {
	type wire = protocols.WireMessage
	return []protocols.MessageType{
		{
			Tag: TagFeedback, Name: "FEEDBACK", Class: protocols.ClassClient, Seal: protocols.SealMAC,
			New: func() wire { return new(Feedback) },
			Round: func(m wire) protocols.Round {
				return protocols.Round{View: m.(*Feedback).Instance, Seq: m.(*Feedback).Timestamp}
			},
			Trace: func(m wire, t protocols.TraceHash) {
				f := m.(*Feedback)
				t.U64(f.Instance)
				t.U64(f.Timestamp)
				if f.Answered {
					t.U64(f.Waited)
				}
			},
		},
		{
			Tag: TagPanic, Name: "REPLICA-PANIC", Class: protocols.ClassOrder, Seal: protocols.SealMAC,
			New:   func() wire { return new(Panic) },
			Round: func(m wire) protocols.Round { return protocols.Round{View: m.(*Panic).Instance} },
			Trace: func(m wire, t protocols.TraceHash) {
				t.U64(m.(*Panic).Instance)
				if m.(*Panic).Trial {
					t.U64(1)
				}
			},
		},
	}
}
