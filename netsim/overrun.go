// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/netsim/internal/container"
)

// Overrun describes a link that has carried more than its rate allows.
type Overrun struct {
	Link string
	// Bytes is the traffic on the link, and Limit the maximum that its rate allows in the same time.
	Bytes, Limit int64
}

// linkMeter counts the bytes that have crossed a link. Meters are updated where traffic arrives, and share no state
// with the queues that enforce the rates.
type linkMeter struct{ bytes, lastAt int64 }

func (m *linkMeter) add(bytes, at int64) { m.bytes, m.lastAt = m.bytes+bytes, max(m.lastAt, at) }

// linkMeters holds the meters of the hosts, and the state for metering capacity faults.
type linkMeters struct {
	hosts []struct{ up, down linkMeter }
	// limited holds the copies in the queues of capacity faults, by the time at which they leave.
	limited     container.Heap[limitedCopy]
	largestCopy int64
	maxLimits   int64 // the most link faults that were active at once
}

type limitedCopy struct {
	from, to *proc
	bytes    int64
}

// meterMessage counts a stream message or datagram that has fully arrived at time at.
func (s *Sim) meterMessage(pl *payload, to *host, flags uint32, at int64) {
	s.meters.hosts[to.id].down.add(pl.wireBytes, at)
	if flags&flagDuplicate == 0 {
		s.meters.hosts[s.endpoints[pl.src].hostID].up.add(pl.wireBytes, at)
	}
}

// meterPacket counts a TCP packet that has arrived.
func (s *Sim) meterPacket(p *packet) {
	from, to := p.flow.from.host, p.flow.to.host
	s.meters.hosts[from.id].up.add(p.size()+from.tx.framing, s.now)
	s.meters.hosts[to.id].down.add(p.size()+to.rx.framing, s.now)
	for _, q := range [...]*uplinkQueue{p.flow.siteOut, p.flow.siteIn} {
		if q != nil {
			q.meter.add(p.size(), s.now)
		}
	}
	if from.station != nil {
		from.station.channel.meter.add(p.size(), s.now)
	}
	if to.station != nil {
		to.station.channel.meter.add(p.size(), s.now)
	}
	if c := to.plainChannel; c != nil && c == from.plainChannel {
		c.meter.add(p.size()+c.link.framing, s.now)
	}
}

// meterLimitedCopy records a copy that will leave its rate limits at time at.
func (s *Sim) meterLimitedCopy(c limitedCopy, at int64) {
	s.settleLimitedCopies()
	s.meters.limited.Push(at, c)
	s.meters.largestCopy = max(s.meters.largestCopy, c.bytes)
	s.meters.maxLimits = max(s.meters.maxLimits, int64(len(s.faults.activeLinkFaults)))
}

// settleLimitedCopies charges the copies that have left to the active limits. It must be called before those change.
func (s *Sim) settleLimitedCopies() {
	for s.meters.limited.Len() > 0 {
		at, c := s.meters.limited.Min()
		if at >= s.now {
			return
		}
		s.meters.limited.Pop()
		for _, x := range s.faults.activeLinkFaults {
			if x.Kind == FaultCapacity && x.affectsLink(c.from, c.to) {
				s.queueOf(x, c.from).meter.add(c.bytes, at)
			}
		}
	}
}

// Overruns returns the access links, channels, uplinks and capacity faults that have carried more than their rates
// allow since the start of the run or fault. The results of a run with an overrun are wrong.
func (s *Sim) Overruns() (list []Overrun) {
	check := func(m linkMeter, limit, slack int64, format string, args ...any) {
		if m.bytes-slack-limit/1000 > limit { // a thousandth covers the rounding of times
			list = append(list, Overrun{Link: fmt.Sprintf(format, args...), Bytes: m.bytes, Limit: limit})
		}
	}
	for i, m := range s.meters.hosts {
		h := s.hosts[i]
		if h.link.Up > 0 {
			// Packets that wait for a radio grow after they have crossed the link.
			slack := h.link.Burst + h.maxPacketBytes
			if h.station != nil {
				slack += radioQueueLimit * h.maxPacketBytes
			}
			check(m.up, bytesIn(m.up.lastAt, uint64(h.link.Up)), slack, "the link from %s", h.name)
		}
		if h.link.Down > 0 {
			slack := h.link.Burst + h.maxPacketBytes
			check(m.down, bytesIn(m.down.lastAt, uint64(h.link.Down)), slack, "the link to %s", h.name)
		}
	}
	for i, c := range s.tcp.channels {
		spec, m := s.cfg.Topology.Channels[i], c.meter
		if c.plain != nil {
			m = c.plain.meter
		}
		for place := range s.cfg.Topology.Places {
			if s.cfg.Topology.ChannelOf(place) == i {
				spec.Rate = max(spec.Rate, s.cfg.Topology.RadioOf(place).Rate)
			}
		}
		if spec.DoubleSpeed {
			spec.Rate *= 2
		}
		check(m, bytesIn(m.lastAt, uint64(spec.Rate)), spec.Burst+defaultMTU, "channel %s", spec.Name)
	}
	for i, u := range s.tcp.uplinks {
		if u != nil {
			p := &s.cfg.Topology.Places[i]
			check(u.up.meter, p.Uplink.Up.BytesBy(u.up.meter.lastAt), 0, "the uplink from %s", p.Name)
			check(u.down.meter, p.Uplink.Down.BytesBy(u.down.meter.lastAt), 0, "the uplink to %s", p.Name)
		}
	}
	s.settleLimitedCopies()
	for _, x := range s.faults.all {
		for id, q := range x.queues {
			if q != nil { // each earlier limit may have transmitted a part of one copy
				check(q.meter, bytesIn(min(s.now, x.endTime())-x.begin, uint64(x.Rate)),
					s.meters.maxLimits*s.meters.largestCopy, "the capacity fault at %v on node %d",
					time.Duration(x.begin), s.procs[id].node)
			}
		}
	}
	return list
}
