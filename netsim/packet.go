// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/netsim/internal/tcp"

// packetModel is the state of the packet-level simulation of TCP. A connection is two flows, one per direction, which
// are added to and removed from openFlows together.
type packetModel struct {
	flows     slab[flow]
	openFlows map[uint64]*flow // keyed by flowKey
	packets   slab[packet]
	channels  []*channel
	uplinks   []*siteUplink // by place; nil for a place without an uplink
	eventSeq  uint64        // orders events with equal time and key; see pushInOrder
}

// hop is a part of a packet's route. Wired hosts skip the bus and the channel, and places without a shared uplink
// skip hopToRouter and hopSiteIn.
type hop uint8

const (
	hopUplink hop = iota
	hopBusOut
	hopChannelUp
	hopToRouter
	hopPath // includes the uplink of the sender's place
	hopSiteIn
	hopChannelDown
	hopBusIn
	hopRadioDelay
	hopDownlink
)

// packet is a TCP segment or a pure acknowledgement in transit.
type packet struct {
	ref       uint32
	hop       hop
	flow      *flow
	segment   tcp.Segment // zero for a pure acknowledgement
	ack       int64       // acknowledgement for the reverse flow
	seqInFlow uint64      // number of the packet within its flow
	airtime   int64       // on shared channels so far
}

func (p *packet) size() int64 { return p.segment.Bytes + tcpHeaderBytes }

// Seal implements wifi.Packet.
func (p *packet) Seal() int64 {
	if p.flow.growablePacket == p {
		p.flow.growablePacket = nil
	}
	return p.size()
}

// routeState records the departure, arrival and loss of a flow's previous packet, on which the next packet depends.
type routeState struct {
	lastDeparture, lastArrival int64
	inLossBurst                bool
}

// loses reports whether a path drops the next packet, given a random value.
func (r *routeState) loses(path *pathInfo, departure int64, u uint64) bool {
	switch {
	case path.LossPPM == 0:
		r.inLossBurst = false
	case departure-r.lastDeparture > path.medianDelay:
		// A loss burst ends when the flow is idle. Otherwise it would drop successive retransmissions, seconds apart.
		r.inLossBurst = occursWithPPM(u, path.LossPPM)
	default:
		r.inLossBurst = path.dropsPacket(r.inLossBurst, u)
	}
	r.lastDeparture = departure
	return r.inLossBurst
}

// sendPacket puts a packet on the sender's uplink. sentAt is the time at which the node sent its first byte.
func (s *Sim) sendPacket(f *flow, seg tcp.Segment, sentAt int64) *packet {
	ref, p := s.tcp.packets.take()
	f.packetsSent++
	f.packetsInTransit++
	*p = packet{ref: ref, flow: f, segment: seg, ack: f.reverse.stream.Ack(), seqInFlow: f.packetsSent}
	h := f.from.host
	f.from.stats.Sent[f.class].Wire += uint64(p.size() + h.tx.framing)
	done := h.tx.servePacket(s.now, p.size())
	if seg.Bytes > 0 {
		f.growablePacket = nil
		h.port.segmentDataSentAt, h.port.linkBusyUntil = sentAt, done
		s.setProbeAlarm(f)
	}
	if h.station == nil {
		s.leaveHost(p, done)
		return p
	}
	h.station.sendTimes.Push(sentAt)
	if h.tx.rate > 0 {
		s.forwardPacketAt(p, done)
	} else {
		s.forwardPacket(p)
	}
	return p
}

// forwardPacket moves a packet that has completed a hop to the next one.
func (s *Sim) forwardPacket(p *packet) {
	from, to := p.flow.from.host, p.flow.to.host
	p.hop++
	if p.hop == hopSiteIn && p.flow.siteIn == nil {
		p.hop++
	}
	if p.hop == hopChannelDown && to.station == nil {
		if c := to.plainChannel; c != nil && c == from.plainChannel {
			s.enterPlainChannel(c, p)
			return
		}
		p.hop = hopRadioDelay
	}
	switch p.hop {
	case hopBusOut:
		s.enterBus(from, p)
	case hopChannelUp:
		s.enterChannel(from.station, p)
	case hopToRouter:
		from.station.sendTimes.Pop()
		s.leaveHost(p, s.now)
		s.sendQueuedSegments(from)
	case hopPath:
		if at, ok := s.crossUplink(p.flow.siteOut, p); ok {
			s.propagatePacket(p, at)
		}
	case hopSiteIn:
		if at, ok := s.crossUplink(p.flow.siteIn, p); ok {
			s.forwardPacketAt(p, at)
		}
	case hopChannelDown:
		s.enterChannel(to.station, p)
	case hopBusIn:
		s.enterBus(to, p)
	case hopRadioDelay:
		if delay := radioDelay(from, to); delay > 0 {
			s.forwardPacketAt(p, saturatingAdd(s.now, delay))
		} else {
			s.forwardPacket(p)
		}
	case hopDownlink:
		s.enterDownlink(to, p)
	default:
		s.receivePacket(p)
	}
}

// leaveHost passes a packet to the path, or first to the uplink of the sender's place. The hosts of a place must enter
// its uplink in time order, which takes an event.
func (s *Sim) leaveHost(p *packet, departure int64) {
	if p.flow.siteOut == nil {
		s.propagatePacket(p, departure)
		return
	}
	p.hop = hopToRouter
	s.forwardPacketAt(p, departure)
}

// forwardPacketAt schedules the end of a packet's current hop.
func (s *Sim) forwardPacketAt(p *packet, at int64) {
	f := p.flow
	key := s.tieKey(f.from.id, f.to.id, saltPacket+uint64(f.class), at, 0)
	s.pushInOrder(event{at: at, key: key, kind: evPacket, ref: p.ref})
}

// propagatePacket applies the loss and the delay of the path between two places. The packets of a flow stay in order.
func (s *Sim) propagatePacket(p *packet, departure int64) {
	f := p.flow
	src, dst, route := f.from.endpoints[0], f.to.endpoints[0], &f.route
	path, counter := s.pathAt(src, dst, departure), p.seqInFlow<<8+uint64(f.class)
	var u uint64
	if path.LossPPM > 0 {
		u = s.draw(drawLossBurst, src, dst, counter)
	}
	if route.loses(path, departure, u) ||
		len(s.faults.activeLinkFaults) > 0 &&
			occursWithPPM(s.draw(drawTCPLoss, src, dst, counter), s.faults.packetLossPPM(p)) {
		s.dropPacket(p)
		return
	}
	p.hop = hopPath
	route.lastArrival = max(route.lastArrival,
		saturatingAdd(departure, path.Floor+s.jitter(path, src, dst, departure, counter)))
	s.forwardPacketAt(p, route.lastArrival)
}

// packetLossPPM returns the probability in parts per million that the active faults drop a packet.
func (plan *faultPlan) packetLossPPM(p *packet) (ppm int64) {
	for _, x := range plan.activeLinkFaults {
		if x.Kind == FaultLoss && x.affectsLink(p.flow.from, p.flow.to) {
			ppm += x.PPM
		}
	}
	return ppm
}

func (s *Sim) enterDownlink(h *host, p *packet) {
	switch {
	case h.rx.rate == 0:
		s.forwardPacket(p)
	case h.rx.readyAt()-s.now > h.maxRxBacklog:
		s.dropPacket(p)
	default:
		s.forwardPacketAt(p, h.rx.servePacket(s.now, p.size()))
	}
}

// dropPacket discards a packet, with the acknowledgement that it carries.
func (s *Sim) dropPacket(p *packet) {
	f := p.flow
	if p.segment.Bytes > 0 {
		f.stream.Lose(p.segment)
	}
	f.hadPacketLoss, f.reverse.hadPacketLoss = true, true
	s.setProbeAlarm(f)
	s.setProbeAlarm(f.reverse)
	s.freePacket(p)
}

func (s *Sim) freePacket(p *packet) {
	f := p.flow
	s.tcp.packets.put(p.ref)
	f.packetsInTransit--
	if f.closed && f.packetsInTransit == 0 {
		s.dropMessages(f, DropCrash)
	}
}
