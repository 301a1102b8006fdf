// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"slices"

	"github.com/edgebft/edgebft/netsim/internal/container"
	"github.com/edgebft/edgebft/netsim/internal/tcp"
	"github.com/edgebft/edgebft/protocols"
)

// flow is one direction of a TCP connection between processes on different hosts. It maps messages to the bytes of its
// stream.
type flow struct {
	ref      uint32
	from, to *proc
	class    protocols.Class
	reverse  *flow
	stream   tcp.Stream

	// messages holds the written but undelivered messages. departedCount is the number of them that have entered the
	// TCP stream, and arrivedBytes is how many of their bytes have reached the receiver.
	messages      container.FIFO[flowMessage]
	departedCount int
	arrivedBytes  int64
	queuedBytes   int64 // total size of the messages that have not entered the stream
	// arrivedAirtime is the airtime of the arrived segments that is not yet attributed to a message.
	arrivedAirtime int64
	// lastDelivery keeps messages in order after a crash of the sender, which resets connectionState.lastArrival.
	lastDelivery int64
	// growablePacket is the latest segment while it waits for the sender's radio. Until it is sent, data can be
	// appended to it.
	growablePacket *packet

	scheduled       bool // the flow is queued at the sender's egress port
	blockedByWindow bool // the flow has data to send, but its TCP window is full
	// hadPacketLoss is set once a segment or acknowledgement is lost. Until then the flow needs no retransmission
	// timer.
	hadPacketLoss bool
	closed        bool // one end has crashed

	flushTimer, ackTimer, probeTimer alarm

	// packetsSent counts the flow's packets. It is the counter for the random draws of their loss and jitter.
	packetsSent      uint64
	packetsInTransit int
	route            routeState
	// siteOut and siteIn are the shared uplinks on the route, or nil.
	siteOut, siteIn *uplinkQueue
}

// flowMessage is a copy of a message in a flow.
type flowMessage struct {
	ref, flags uint32
	dst        int32
	bytes      int32
	writeSeq   int64 // position among all messages that the host has written
	sentAt     int64 // when the node called Send
	writtenAt  int64 // when the message reached the flow, after its CPU and disk time
	faultDelay int64 // delay that faults add
	faultEnd   int64 // when the last delaying fault ends
}

// firstUnsent returns the oldest message that still has unsent bytes, or nil.
func (f *flow) firstUnsent() *flowMessage {
	switch {
	case f.closed:
	case f.stream.Unsent() > 0:
		return f.messages.At(f.departedCount - 1)
	case f.departedCount < f.messages.Len():
		return f.messages.At(f.departedCount)
	}
	return nil
}

func (f *flow) addQueuedBytes(bytes int64) {
	f.queuedBytes += bytes
	f.from.host.port.queuedBytes += bytes
}

func flowKey(from, to *proc, class protocols.Class) uint64 {
	return packPair(from.id, to.id)*uint64(protocols.NumClasses) + uint64(class)
}

// flowOf returns a flow, and opens its connection if necessary. Handshakes take no time.
func (s *Sim) flowOf(from, to *proc, class protocols.Class) *flow {
	if f := s.tcp.openFlows[flowKey(from, to, class)]; f != nil {
		return f
	}
	mtu := min(from.host.link.MTU, to.host.link.MTU)
	rtt := s.pathAt(from.endpoints[0], to.endpoints[0], s.now).medianDelay +
		s.pathAt(to.endpoints[0], from.endpoints[0], s.now).medianDelay + 2*radioDelay(from.host, to.host)
	out, in := s.uplinksBetween(from.host, to.host)
	rtt += 2 * (out.medianDelay() + in.medianDelay())
	open := func(from, to *proc) *flow {
		ref, f := s.tcp.flows.take()
		*f = flow{ref: ref, from: from, to: to, class: class, stream: tcp.NewStream(Payload(TCP, mtu), rtt)}
		f.siteOut, f.siteIn = s.uplinksBetween(from.host, to.host)
		// Offset the counter, so that a new connection does not repeat the losses of the previous one.
		f.packetsSent = uint64(from.incarnation+to.incarnation) << 40
		s.tcp.openFlows[flowKey(from, to, class)] = f
		from.flows = append(from.flows, f)
		return f
	}
	f, reverse := open(from, to), open(to, from)
	f.reverse, reverse.reverse = reverse, f
	return f
}

// writeToFlow appends a copy of a message to its connection.
func (s *Sim) writeToFlow(ref uint32, pl *payload, dst int32, flags uint32) {
	from, to := s.endpoints[pl.src].proc, s.endpoints[dst].proc
	if to.down {
		s.dropInFlightMessage(ref, pl, dst, DropDown)
		return
	}
	f, port := s.flowOf(from, to, pl.msgType.Class), &from.host.port
	backlog := f.firstUnsent() != nil
	// When the host's queue is full, only connections that exceed an equal share of it drop messages. A stalled
	// connection therefore does not affect the others.
	if limit := from.host.link.Queue; port.queuedBytes > limit && f.queuedBytes > limit/int64(len(from.flows)) {
		s.dropInFlightMessage(ref, pl, dst, DropSendQueue)
		return
	}
	port.lastQueuePosition++
	bytes := pl.tlsBytes - s.bundleSaving(f, pl, dst)
	f.addQueuedBytes(int64(bytes))
	s.types[pl.typeIndex].WireBytes += uint64(bytes)
	f.messages.Push(flowMessage{
		ref: ref, flags: flags, dst: dst, bytes: bytes, writeSeq: port.lastQueuePosition, sentAt: pl.sentAt,
		writtenAt: s.now,
	})
	if backlog {
		return
	}
	flushAt := max(pl.flushAt, s.now)
	if p := f.growablePacket; p != nil && !pl.opensFlush { // the messages of one flush share packets
		s.fillTCPStream(f)
		s.chargePacketGrowth(p, f.stream.Extend(&p.segment))
	}
	if f.firstUnsent() != nil {
		s.setAlarm(&f.flushTimer, flushAt, evFlush, f.ref)
	}
}

// fillTCPStream moves queued messages into the TCP stream until it has a full segment. Link faults apply to a message
// at this point.
func (s *Sim) fillTCPStream(f *flow) {
	for f.stream.Unsent() < f.stream.MSS() && f.departedCount < f.messages.Len() {
		m := f.messages.At(f.departedCount)
		f.addQueuedBytes(-int64(m.bytes))
		if fx, at, ok := s.applyLinkFaults(m.ref, s.slabs.payloads.get(m.ref), m.dst, &m.flags); ok {
			m.faultDelay, m.faultEnd = at-s.now, max(fx.delayEnd, at)
			f.from.stats.SendQueued += s.now - m.writtenAt
			f.stream.Write(int64(m.bytes))
			f.departedCount++
		} else {
			f.messages.Remove(f.departedCount)
		}
	}
}

// sendSegment sends the next new segment of a flow, unless its window or a fault prevents that.
func (s *Sim) sendSegment(f *flow) {
	if f.closed || !f.stream.WindowOpen() {
		return
	}
	first := *f.firstUnsent()
	s.fillTCPStream(f)
	if f.stream.Unsent() > 0 {
		p := s.sendPacket(f, f.stream.Send(s.now), first.sentAt)
		if f.from.host.station != nil {
			f.growablePacket = p
		}
	}
}

// receivePacket processes a packet that has reached its destination host.
func (s *Sim) receivePacket(p *packet) {
	f := p.flow
	f.to.stats.Received[f.class].Wire += uint64(p.size() + f.to.host.rx.framing)
	s.meterPacket(p)
	if p.segment.Bytes > 0 {
		f.arrivedBytes += f.stream.Receive(s.now, p.segment)
		f.arrivedAirtime += p.airtime
		for f.departedCount > 0 && int64(f.messages.At(0).bytes) <= f.arrivedBytes {
			m := f.messages.Pop()
			f.departedCount--
			airtime := f.arrivedAirtime / f.arrivedBytes * int64(m.bytes) // the remainder goes to later messages
			s.types[s.slabs.payloads.get(m.ref).typeIndex].Airtime += airtime
			f.arrivedAirtime -= airtime
			f.arrivedBytes -= int64(m.bytes)
			s.deliverFromFlow(f, m)
		}
		s.setAlarm(&f.ackTimer, f.stream.AckDeadline(), evAck, f.ref)
	}
	if r := f.reverse; !r.closed && r.stream.OnAck(s.now, p.ack) {
		for seg, ok := r.stream.Retransmit(s.now); ok; seg, ok = r.stream.Retransmit(s.now) {
			s.sendPacket(r, seg, s.now)
		}
		s.setProbeAlarm(r)
		if r.blockedByWindow {
			s.scheduleFlow(r)
			s.sendQueuedSegments(r.from.host)
		}
	}
	s.freePacket(p)
}

// deliverFromFlow passes a complete message to its process.
func (s *Sim) deliverFromFlow(f *flow, m flowMessage) {
	pl, h := s.slabs.payloads.get(m.ref), s.endpoints[m.dst].host
	at := max(s.now, min(saturatingAdd(s.now, m.faultDelay),
		saturatingAdd(m.faultEnd, s.path(pl.src, m.dst).medianDelay)))
	if s.cfg.Forward == Store && pl.wireBytes > h.maxPacketBytes {
		rest, _ := serialisationTime(pl.wireBytes-h.maxPacketBytes, h.rx.rate)
		at = saturatingAdd(at, int64(rest))
	}
	f.lastDelivery = s.inOrderArrivalTime(pl, m.dst, max(at, f.lastDelivery+1))
	s.scheduleArrival(m.ref, pl, m.dst, f.lastDelivery, m.flags, pl.seq)
}

// onAckTimer acknowledges the segments of a flow, unless a packet in the reverse direction has already carried the
// acknowledgement.
func (s *Sim) onAckTimer(f *flow) {
	switch at := f.stream.AckDeadline(); {
	case at > s.now:
		s.setAlarm(&f.ackTimer, at, evAck, f.ref)
	case at > 0:
		s.sendPacket(f.reverse, tcp.Segment{}, s.now)
	}
}

func (s *Sim) setProbeAlarm(f *flow) {
	if !f.hadPacketLoss {
		return
	}
	if at := f.stream.ProbeDeadline(); at > 0 {
		s.setAlarm(&f.probeTimer, max(at, s.now), evProbeTimer, f.ref)
	}
}

func (s *Sim) onProbeTimer(f *flow) {
	if at := f.stream.ProbeDeadline(); at > 0 && at <= s.now {
		s.sendPacket(f, f.stream.Probe(s.now), s.now)
	}
	s.setProbeAlarm(f)
}

// resetBackoff cancels the exponential retransmission backoff of the connections that a loss fault has affected, so
// that they retransmit within one timeout.
func (s *Sim) resetBackoff(x *faultState) {
	for _, p := range s.procs {
		for _, f := range p.flows {
			if x.affectsLink(f.from, f.to) || x.affectsLink(f.to, f.from) {
				f.stream.ResetBackoff()
				s.setProbeAlarm(f)
			}
		}
	}
}

// closeFlows closes the connections of a process that has crashed. Packets in transit still arrive.
func (s *Sim) closeFlows(p *proc) {
	for _, out := range p.flows {
		out.to.flows = slices.DeleteFunc(out.to.flows, func(f *flow) bool { return f == out.reverse })
		for _, f := range []*flow{out, out.reverse} {
			delete(s.tcp.openFlows, flowKey(f.from, f.to, f.class))
			f.closed = true
			f.addQueuedBytes(-f.queuedBytes)
		}
		s.dropMessages(out.reverse, DropDown)
		if out.packetsInTransit == 0 {
			s.dropMessages(out, DropCrash)
		}
	}
	p.flows = nil
}

func (s *Sim) dropMessages(f *flow, reason DropReason) {
	for f.departedCount = 0; f.messages.Len() > 0; {
		m := f.messages.Pop()
		s.dropInFlightMessage(m.ref, s.slabs.payloads.get(m.ref), m.dst, reason)
	}
}
