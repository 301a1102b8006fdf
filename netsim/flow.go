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

	// messages are written and not yet delivered. The first departed of them are in the stream, and arrived bytes of
	// these have reached the receiver.
	messages container.FIFO[written]
	departed int
	arrived  int64
	queued   int64   // bytes of the other messages
	tail     *packet // the latest segment, while it waits for the sender's radio and can still grow

	scheduled bool // in the queue of the sender's port
	blocked   bool // data waits for the window
	lossy     bool // a segment or acknowledgement was lost; other flows need no retransmission timer
	closed    bool // one end has crashed

	flushTimer, ackTimer, probeTimer alarm

	packets   uint64 // sent so far; keys random draws
	inTransit int
	route     routeState
}

// written is a copy of a message in a flow.
type written struct {
	ref, flags uint32
	dst        int32
	bytes      int32
	order      int64 // among the messages of the host
	sentAt     int64 // by the node
	writtenAt  int64 // after its CPU and disk time
	hold       int64 // delay that faults add
	holdEnd    int64 // when the last of these faults ends
}

// unsent returns the oldest message that is not completely in segments, or nil.
func (f *flow) unsent() *written {
	switch {
	case f.closed:
	case f.stream.Unsent() > 0:
		return f.messages.At(f.departed - 1)
	case f.departed < f.messages.Len():
		return f.messages.At(f.departed)
	}
	return nil
}

func (f *flow) addQueued(bytes int64) {
	f.queued += bytes
	f.from.host.port.queued += bytes
}

func flowKey(from, to *proc, class protocols.Class) uint64 {
	return pair(from.id, to.id)*uint64(protocols.NumClasses) + uint64(class)
}

// flowOf returns a flow, and opens its connection if necessary. Handshakes take no time.
func (s *Sim) flowOf(from, to *proc, class protocols.Class) *flow {
	if f := s.flowsByKey[flowKey(from, to, class)]; f != nil {
		return f
	}
	mtu := min(from.host.link.MTU, to.host.link.MTU)
	rtt := s.pathAt(from.eps[0], to.eps[0], s.now).median + s.pathAt(to.eps[0], from.eps[0], s.now).median
	open := func(from, to *proc) *flow {
		ref, f := s.flows.take()
		*f = flow{ref: ref, from: from, to: to, class: class, stream: tcp.NewStream(Payload(TCP, mtu), rtt)}
		f.packets = uint64(from.inc+to.inc) << 40 // a new connection does not repeat the losses of the previous one
		s.flowsByKey[flowKey(from, to, class)] = f
		from.flows = append(from.flows, f)
		return f
	}
	f, reverse := open(from, to), open(to, from)
	f.reverse, reverse.reverse = reverse, f
	return f
}

// write appends a copy of a message to its connection.
func (s *Sim) write(ref uint32, pl *payload, dst int32, flags uint32) {
	from, to := s.eps[pl.src].proc, s.eps[dst].proc
	if to.down {
		s.dropCopy(ref, pl, dst, DropDown)
		return
	}
	f, port := s.flowOf(from, to, pl.mt.Class), &from.host.port
	backlog := f.unsent() != nil
	// Each connection keeps its share of a full queue, so that a stalled one does not affect the others.
	if limit := from.host.link.Queue; port.queued > limit && f.queued > limit/int64(len(from.flows)) {
		s.dropCopy(ref, pl, dst, DropSendQueue)
		return
	}
	port.order++
	f.addQueued(int64(pl.encrypted))
	f.messages.Push(written{ref: ref, flags: flags, dst: dst, bytes: pl.encrypted, order: port.order, sentAt: pl.sentAt, writtenAt: s.now})
	if backlog {
		return
	}
	flushAt := max(pl.flushAt, s.now)
	if p := f.tail; p != nil && !pl.flush { // the messages of one flush share packets
		s.fillStream(f)
		s.grow(p, f.stream.Extend(&p.segment))
	}
	if f.unsent() != nil {
		s.setAlarm(&f.flushTimer, flushAt, evFlush, f.ref)
	}
}

// fillStream lets messages depart until the stream has a full segment. Link faults apply to a message at this point.
func (s *Sim) fillStream(f *flow) {
	for f.stream.Unsent() < f.stream.MSS() && f.departed < f.messages.Len() {
		m := f.messages.At(f.departed)
		f.addQueued(-int64(m.bytes))
		if fx, at, ok := s.meetFaults(m.ref, s.payloads.get(m.ref), m.dst, &m.flags); ok {
			m.hold, m.holdEnd = at-s.now, fx.end
			f.from.stats.SendQueued += s.now - m.writtenAt
			f.stream.Write(int64(m.bytes))
			f.departed++
		} else {
			f.messages.Remove(f.departed)
		}
	}
}

// sendSegment sends the next new segment of a flow, unless its window or a fault prevents that.
func (s *Sim) sendSegment(f *flow) {
	if f.closed || !f.stream.WindowOpen() {
		return
	}
	first := *f.unsent()
	if s.fillStream(f); f.stream.Unsent() > 0 {
		if p := s.sendPacket(f, f.stream.Send(s.now), first.sentAt); f.from.host.station != nil {
			f.tail = p
		}
	}
}

// receivePacket processes a packet that has reached its destination host.
func (s *Sim) receivePacket(p *packet) {
	f := p.flow
	f.to.stats.Received[f.class].Wire += uint64(p.size() + etherOverhead)
	if p.segment.Bytes > 0 {
		f.arrived += f.stream.Receive(s.now, p.segment)
		for f.departed > 0 && int64(f.messages.At(0).bytes) <= f.arrived {
			m := f.messages.Pop()
			f.departed--
			f.arrived -= int64(m.bytes)
			s.deliver(m)
		}
		s.setAlarm(&f.ackTimer, f.stream.AckDeadline(), evAck, f.ref)
	}
	if r := f.reverse; !r.closed && r.stream.OnAck(s.now, p.ack) {
		for seg, ok := r.stream.Retransmit(s.now); ok; seg, ok = r.stream.Retransmit(s.now) {
			s.sendPacket(r, seg, s.now)
		}
		s.armProbe(r)
		if r.blocked {
			s.scheduleFlow(r)
			s.servePort(r.from.host)
		}
	}
	s.freePacket(p)
}

// deliver passes a complete message to its process.
func (s *Sim) deliver(m written) {
	pl, h := s.payloads.get(m.ref), s.eps[m.dst].host
	at := max(s.now, min(later(s.now, m.hold), later(m.holdEnd, s.path(pl.src, m.dst).median)))
	if s.cfg.Forward == Store && pl.wire > h.packet {
		rest, _ := serial(pl.wire-h.packet, h.rx.rate)
		at = later(at, int64(rest))
	}
	s.pushArrive(m.ref, pl, m.dst, s.inOrder(pl, m.dst, at), m.flags, pl.seq)
}

// onAckTimer acknowledges the segments of a flow, unless reverse data has done so.
func (s *Sim) onAckTimer(f *flow) {
	switch at := f.stream.AckDeadline(); {
	case at > s.now:
		s.setAlarm(&f.ackTimer, at, evAck, f.ref)
	case at > 0:
		s.sendPacket(f.reverse, tcp.Segment{}, s.now)
	}
}

func (s *Sim) armProbe(f *flow) {
	if !f.lossy {
		return
	}
	if at := f.stream.ProbeDeadline(); at > 0 {
		s.setAlarm(&f.probeTimer, max(at, s.now), evProbe, f.ref)
	}
}

func (s *Sim) onProbeTimer(f *flow) {
	if at := f.stream.ProbeDeadline(); at > 0 && at <= s.now {
		s.sendPacket(f, f.stream.Probe(s.now), s.now)
	}
	s.armProbe(f)
}

// resetBackoff lets the connections that a loss fault has affected retransmit within one timeout.
func (s *Sim) resetBackoff(x *faultState) {
	for _, p := range s.procs {
		for _, f := range p.flows {
			if x.hits(f.from, f.to) || x.hits(f.to, f.from) {
				f.stream.ResetBackoff()
				s.armProbe(f)
			}
		}
	}
}

// closeFlows closes the connections of a process that has crashed. Packets in transit still arrive.
func (s *Sim) closeFlows(p *proc) {
	for _, out := range p.flows {
		out.to.flows = slices.DeleteFunc(out.to.flows, func(f *flow) bool { return f == out.reverse })
		for _, f := range []*flow{out, out.reverse} {
			delete(s.flowsByKey, flowKey(f.from, f.to, f.class))
			f.closed = true
			f.addQueued(-f.queued)
		}
		s.dropMessages(out.reverse, DropDown)
		if out.inTransit == 0 {
			s.dropMessages(out, DropCrash)
		}
	}
	p.flows = nil
}

func (s *Sim) dropMessages(f *flow, why DropReason) {
	for f.departed = 0; f.messages.Len() > 0; {
		m := f.messages.Pop()
		s.dropCopy(m.ref, s.payloads.get(m.ref), m.dst, why)
	}
}
