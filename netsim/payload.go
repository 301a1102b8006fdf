// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"github.com/edgebft/edgebft/netsim/internal/critical"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// payload is the reference-counted state that all copies of one Send share. The message is immutable once sent.
type payload struct {
	msg        protocols.WireMessage
	msgType    *protocols.MessageType
	hasBadSeal func(to protocols.NodeID) bool // selects the recipients of an invalid seal; may be nil
	signature  []byte                         // the seal, with real cryptography
	path       string

	contentHash       uint64 // identifies the content in the trace
	counter           uint64 // the sender's sendCount; keys the network's random draws
	bodyHash          uint64 // wire mode: detects mutation after Send
	txTime            uint64 // serialisation at the sender takes txTime + txRemainder/rate ns
	txRemainder       uint64
	previousDeparture int64 // when the sender's previous packet of this class departed
	packetSpan        int64 // time between the departures of the first and last packets
	wireBytes         int64
	rxRate            uint64
	rxTime            uint64 // cached serialisation time at receivers whose rate is rxRate
	rxRemainder       uint64
	sentAt, flushAt   int64    // with TCP: the start and the end of the step that sent it
	sealSum           auth.Sum // set only with real cryptography

	src         int32 // sending endpoint
	lane        int32 // sending lane
	from        protocols.NodeID
	seq         uint32 // orders the simultaneous outputs of the lane
	size        int32  // frame size in bytes
	tlsBytes    int32  // with TCP: size plus the overhead of the TLS records that the frame begins
	bodyBytes   int32
	sealedBytes int32 // bytes that the seal covers
	refs        int32
	typeIndex   uint16
	opensFlush  bool // the message pays for a socket write and read

	edges copyEdges // nil unless critical paths are recorded
}

func (s *Sim) releasePayload(ref uint32) {
	p := s.slabs.payloads.get(ref)
	if p.refs--; p.refs == 0 {
		p.msg, p.hasBadSeal, p.signature, p.edges = nil, nil, nil, nil
		s.slabs.payloads.put(ref)
	}
}

func (s *Sim) releasePayloadN(ref uint32, n int32) {
	pl := s.slabs.payloads.get(ref)
	pl.refs -= n - 1
	s.releasePayload(ref)
}

// localMessage is a message that never leaves its process.
type localMessage struct {
	msg         protocols.Message
	fromLane    int32 // lane that posted it, -1 for the host
	endpoint    int32
	incarnation uint32
	sentToSelf  bool // a Send to oneself, not a Post
	path        string
	msgType     *protocols.MessageType
	size        int32
	edge        *critical.Edge // nil unless critical paths are recorded
}
