// SPDX-License-Identifier: Apache-2.0

package netref

import (
	"errors"

	"github.com/edgebft/edgebft/protocols"
)

// kind is the type of a message, which determines how the receiver reacts.
type kind uint8

const (
	kindRequestFragment kind = iota // a non-final message of a request; the receiver ignores it
	kindRequest                     // is answered with a reply
	kindBatch                       // travels along a chain of hosts; the last host replies to the first
	kindReply                       // completes an operation, once all targets have replied
	kindVote                        // completes a round, once all other hosts have voted
	kindSample                      // a one-way message, whose arrival completes the operation
)

const (
	messageTag protocols.Tag = 0x7f00
	// The simulator wraps frames in TLS 1.3 records.
	tlsRecordBytes, tlsOverheadBytes = 16 << 10, 22
	// minMessageSize leaves room for the frame header and the TLS overhead.
	minMessageSize = 40
)

// message is one unit of simulated traffic. The simulator passes it by reference, so its encoding matters only for its
// size.
type message struct {
	kind      kind
	size      int // bytes written to TCP
	seq       int // number of the operation at its source
	startedAt protocols.Time
}

func (*message) Tag() protocols.Tag { return messageTag }

// Msgsize returns m.size minus the frame header and TLS overhead that the simulator will add. The reference
// measurements have no such overhead.
func (m *message) Msgsize() int {
	records := 1 + (m.size-1)/(tlsRecordBytes+tlsOverheadBytes)
	return m.size - records*tlsOverheadBytes - protocols.FrameSize("", 0, protocols.SealNone)
}

func (m *message) MarshalMsg(dst []byte) ([]byte, error) {
	return append(dst, make([]byte, m.Msgsize())...), nil
}

func (*message) UnmarshalMsg([]byte) ([]byte, error) { return nil, errors.ErrUnsupported }

var messageTable = protocols.NewMessageTable([]protocols.MessageType{{
	Tag: messageTag, Name: "TRAFFIC", Class: protocols.ClassOrder, Seal: protocols.SealNone,
	New: func() protocols.WireMessage { return new(message) },
}})
