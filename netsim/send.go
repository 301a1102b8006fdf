// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// newPayload encodes, hashes and authenticates a message once for all recipients, and returns its payload with a
// reference count of zero. flush is the socket write that the message joins, or nil for a datagram.
func (s *Sim) newPayload(
	e *env, to protocols.NodeID, m protocols.WireMessage, copies int, bad func(protocols.NodeID) bool, flush *flushState,
) (uint32, *payload) {
	typ := s.typeIndex(m.Tag())
	if typ == 0 || s.types[typ].msgType.Record {
		s.fail(fmt.Errorf("netsim: node %d sends a message with tag %#04x, which is not a message type of the table",
			e.self, uint16(m.Tag())))
		return 0, nil
	}
	mt := s.types[typ].msgType
	body, err := m.MarshalMsg(s.scratch.body[:0])
	if err != nil {
		s.fail(fmt.Errorf("netsim: node %d cannot encode %s: %w", e.self, mt.Name, err))
		return 0, nil
	}
	s.scratch.body = body[:0]
	size := protocols.FrameSize(e.path, len(body), mt.Seal)
	if size > protocols.MaxFrame {
		s.fail(fmt.Errorf("netsim: node %d sends a %s of %d bytes; a frame has at most %d", e.self, mt.Name, size,
			protocols.MaxFrame))
		return 0, nil
	}
	p, l := e.lane.proc, e.lane
	before := int64(0)
	if flush != nil {
		before = flush.bytes
		flush.bytes += int64(size)
	}
	ref, pl := s.slabs.payloads.take()
	p.sendCount++
	*pl = payload{
		msg: m, msgType: mt, hasBadSeal: bad, path: e.path, from: e.self, src: e.endpoint, lane: int32(l.index),
		sendNumber: p.sendCount, seq: s.nextOutputSeq(l), size: int32(size), bodyBytes: int32(len(body)),
		typeIndex: typ, opensFlush: before == 0, previousDeparture: math.MaxInt64,
		wireBytes: WireBytes(s.cfg.Transport, l.host.link.MTU, before, size),
	}
	n, st := uint64(copies), &p.stats.Sent[mt.Class]
	if s.cfg.Transport == TCP {
		pl.sentAt, pl.tlsBytes = s.current.start, int32(tlsBytes(before+int64(size))-tlsBytes(before))
	} else {
		rate := l.host.tx.rate
		pl.txTime, pl.txRemainder = serialisationTime(pl.wireBytes, rate)
		if packet := l.host.maxPacketBytes; s.cfg.Forward == Cut && pl.wireBytes > packet && rate > 0 {
			first, _ := serialisationTime(packet, rate)
			pl.firstToLastPacketTime = int64(pl.txTime - first)
		}
		p.uplink.add(s.current.start, int64(min(arith.MulDivSigned(pl.txTime, n, 1), uint64(endOfTime))), l.host.maxTxBacklog)
	}
	pl.contentHash = s.contentHash(p, mt, m, len(body))
	if s.cfg.Wire {
		pl.bodyHash = hashBytes(body)
	}
	if mt.Seal != protocols.SealNone {
		covered := s.sealInput(mt, m, body)
		pl.sealedBytes = int32(len(covered))
		if auth.Hashed(mt.Seal, len(covered)) {
			s.charge(protocols.OpDigest, len(covered))
		}
		if s.cfg.RealCrypto {
			pl.sealSum = auth.SealSum(e.keys, nil, mt.Seal, covered)
		}
		if mt.Seal == protocols.SealSignature {
			s.charge(protocols.OpSign, 0)
			if s.cfg.RealCrypto {
				pl.signature = auth.Seal(nil, e.keys, nil, mt, e.path, protocols.Nobody, pl.sealSum)
			}
		} else {
			for range copies {
				s.charge(protocols.OpMAC, 0)
			}
		}
	}
	if mt.Asks {
		s.reportRequest(pl, protocols.Nobody, copies)
	}
	if s.trace.hasSink {
		at := protocols.Time(s.current.start)
		s.scratch.record = Record{
			Kind: RecordSend, At: at, End: at, Ready: at, Process: int(p.id), Node: e.self, Lane: l.index, Peer: to,
			Type: mt, Path: e.path, Size: size, Message: messageID(e.endpoint, pl.sendNumber), Content: pl.contentHash,
			Copies: copies,
		}
		if mt.Round != nil {
			s.scratch.record.Round = mt.Round(m)
		}
		if p.byzantine() {
			s.scratch.record.Altered, s.scratch.record.Note = s.compareWithIntended(m)
		}
		s.writeToSink()
	}
	st.Messages += n
	st.Bytes += n * uint64(size)
	st.Wire += n * uint64(s.wireBytes(pl))
	s.types[typ].Sent += n
	s.types[typ].Bytes += n * uint64(size)
	if s.cfg.Transport != TCP { // see writeToFlow
		s.types[typ].WireBytes += n * uint64(size)
	}
	return ref, pl
}

// wireBytes returns the number of bytes that a message copy adds to Traffic.Wire. With TCP, packets are counted
// instead.
func (s *Sim) wireBytes(pl *payload) int64 {
	if s.cfg.Transport == TCP {
		return 0
	}
	return pl.wireBytes
}

// sealInput returns the bytes that a message's MAC or signature covers. body is the encoded message.
func (s *Sim) sealInput(mt *protocols.MessageType, m protocols.WireMessage, body []byte) []byte {
	if mt.Sealed == nil {
		return body
	}
	s.scratch.sealInput = mt.Sealed(s.scratch.sealInput[:0], m)
	return s.scratch.sealInput
}

// nextOutputSeq returns a sequence number that orders the simultaneous outputs of a lane.
func (s *Sim) nextOutputSeq(l *lane) uint32 {
	if s.current.start > l.lastOutputAt && !l.neverResetOutputSeq {
		l.outputSeq = 0
		l.lastOutputAt = s.current.start
	}
	l.outputSeq++
	return l.outputSeq
}

// sendPicosPerCopy returns the CPU time in picoseconds to send one message copy, multiplied by permille/1000.
func sendPicosPerCopy(h *host, pl *payload, permille int64) int64 {
	if h.profile == nil {
		return 0
	}
	io := &h.ioCosts.Send
	c := io.Message + io.Byte*int64(pl.size)
	if pl.opensFlush {
		c += io.Flush
	}
	return scaleByPermille(c, permille)
}

func (s *Sim) send(e *env, to protocols.NodeID, m protocols.WireMessage, bad func(protocols.NodeID) bool) {
	if to == e.self {
		s.sendSelf(e, m)
		return
	}
	eps := s.directory.lookup(to)
	if len(eps) == 0 {
		e.lane.proc.stats.Drops[DropUnknown]++
		return
	}
	s.current.outputHash = foldHash(s.current.outputHash, uint64(uint32(to)))
	ref, pl := s.newPayload(e, to, m, len(eps), bad,
		e.lane.flushes.joinUnicast(s.cfg.Transport, s.endpoints[eps[0]].proc.id, to))
	if pl == nil {
		return
	}
	s.current.outputHash = foldHash(s.current.outputHash, pl.contentHash)
	if len(s.observers.systemObservers) > 0 {
		s.reportReplicaSends(pl, eps)
	}
	pl.refCount = int32(len(eps))
	c := sendPicosPerCopy(e.lane.host, pl, e.lane.host.cpu.scalePermille)
	for _, ep := range eps {
		s.outputs = append(s.outputs, output{
			kind: outUnicast, to: ep, ref: ref, recipientCount: 1, picosPerRecipient: c,
			requiredRecord: e.lane.log.requiredSeq,
			incarnation:    e.incarnation,
		})
	}
}

func (s *Sim) multicast(e *env, g protocols.Group, m protocols.WireMessage, bad func(protocols.NodeID) bool) {
	if len(g) == 0 {
		return
	}
	gi := s.groupInfoOf(g)
	n := gi.endpointCount - gi.countEndpointsOf(s, e.self)
	if n == 0 {
		return
	}
	s.current.outputHash = foldHash(foldHash(s.current.outputHash, uint64(len(g))), gi.hash)
	ref, pl := s.newPayload(e, protocols.Nobody, m, n, bad, e.lane.flushes.joinMulticast(s.cfg.Transport, gi))
	if pl == nil {
		return
	}
	s.current.outputHash = foldHash(s.current.outputHash, pl.contentHash)
	if len(s.observers.systemObservers) > 0 {
		for i := range gi.segments {
			s.reportReplicaSends(pl, gi.segments[i].endpoints)
		}
	}
	pl.refCount = int32(n)
	s.outputs = append(s.outputs, output{
		kind: outMulticast, ref: ref, group: gi, recipientCount: int32(n),
		picosPerRecipient: sendPicosPerCopy(e.lane.host, pl, e.lane.host.cpu.scalePermille),
		requiredRecord:    e.lane.log.requiredSeq,
		incarnation:       e.incarnation,
	})
}

// sendSelf delivers a message to the node's own lane through its inbox.
func (s *Sim) sendSelf(e *env, m protocols.WireMessage) {
	typ := s.typeIndex(m.Tag())
	if typ == 0 || s.types[typ].msgType.Record {
		s.fail(fmt.Errorf("netsim: node %d sends a message with tag %#04x, which is not a message type of the table",
			e.self, uint16(m.Tag())))
		return
	}
	mt := s.types[typ].msgType
	body, err := m.MarshalMsg(s.scratch.body[:0])
	if err != nil {
		s.fail(fmt.Errorf("netsim: node %d cannot encode %s: %w", e.self, mt.Name, err))
		return
	}
	s.scratch.body = body[:0]
	if s.cfg.Wire {
		decoded, err := protocols.DecodeMessage(mt, body)
		if err != nil {
			s.fail(fmt.Errorf("netsim: node %d sends itself a message that does not decode: %w", e.self, err))
			return
		}
		m = decoded
	}
	lo := localMessage{
		msg: m, fromLane: int32(e.lane.index), endpoint: e.endpoint, path: e.path, sentToSelf: true, msgType: mt,
		size: int32(protocols.FrameSize(e.path, len(body), mt.Seal)),
	}
	to := e.lane
	if mt.Lane != nil {
		s.scratch.admissionEnvelope = protocols.Envelope{
			From: e.self, To: e.self, Path: e.path, Type: mt, Size: int(lo.size),
		}
		i := mt.Lane(&s.scratch.admissionEnvelope, m)
		if i < 0 || i >= len(e.lane.proc.lanes) {
			s.fail(fmt.Errorf("netsim: %s asks for lane %d of node %d, which has %d", mt.Name, i, e.self,
				len(e.lane.proc.lanes)))
			return
		}
		to = e.lane.proc.lanes[i]
	}
	s.current.outputHash = foldHash(s.current.outputHash, s.contentHash(e.lane.proc, mt, m, len(body)))
	s.sendLocal(e, to, lo)
}

// sendLocal queues a local message as an output of the step.
func (s *Sim) sendLocal(e *env, to *lane, lo localMessage) {
	lo.incarnation = e.incarnation
	ref, x := s.slabs.localMessages.take()
	*x = lo
	s.outputs = append(s.outputs, output{
		kind: outLocal, to: to.id, ref: ref, requiredRecord: e.lane.log.requiredSeq, incarnation: e.incarnation,
		seq: s.nextOutputSeq(e.lane),
	})
}
