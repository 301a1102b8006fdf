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
	signature  []byte                         // the sender's signature; set only with real cryptography
	path       string

	contentHash uint64 // identifies the content in the trace
	// sendNumber numbers the messages of the sending process. It is the counter for the network's random draws.
	sendNumber uint64
	// bodyHash is the hash of the encoded body. Config.Wire uses it to detect a message that is modified after Send.
	bodyHash              uint64
	txTime                uint64 // serialisation at the sender takes txTime + txRemainder/rate ns
	txRemainder           uint64
	previousDeparture     int64 // when the sender's previous packet of this class departed
	firstToLastPacketTime int64 // time between the departures of the first and last packets
	wireBytes             int64
	rxRate                uint64
	rxTime                uint64 // cached serialisation time at receivers whose rate is rxRate
	rxRemainder           uint64
	// sentAt and flushAt are the start and the end of the step that sent the message. Only TCP uses them.
	sentAt, flushAt int64
	sealSum         auth.Sum // set only with real cryptography

	src  int32 // sending endpoint
	lane int32 // sending lane
	from protocols.NodeID
	seq  uint32 // orders the simultaneous outputs of the lane
	size int32  // frame size in bytes
	// tlsBytes is the frame size plus the overhead of the TLS records that begin in this frame. Only TCP uses it.
	tlsBytes    int32
	bodyBytes   int32
	sealedBytes int32 // bytes that the seal covers
	refCount    int32
	typeIndex   uint16
	opensFlush  bool // the message pays for a socket write and read

	causalEdges causalEdgesByRecipient // links each copy to the sending step; nil unless critical paths are recorded
}

func (s *Sim) releasePayload(ref uint32) {
	p := s.slabs.payloads.get(ref)
	p.refCount--
	if p.refCount == 0 {
		p.msg, p.hasBadSeal, p.signature, p.causalEdges = nil, nil, nil, nil
		s.slabs.payloads.put(ref)
	}
}

func (s *Sim) releasePayloadRefs(ref uint32, n int32) {
	pl := s.slabs.payloads.get(ref)
	pl.refCount -= n - 1
	s.releasePayload(ref)
}

// localMessage is a message that never leaves its process.
type localMessage struct {
	msg         protocols.Message
	fromLane    int32 // lane that sent the message, or -1 if the host created it
	endpoint    int32
	incarnation uint32
	sentToSelf  bool // the node addressed the message to itself with Send, rather than Post
	path        string
	msgType     *protocols.MessageType
	size        int32
	causalEdge  *critical.Edge // links the message to the sending step; nil unless critical paths are recorded
}
