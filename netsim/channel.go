// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/netsim/internal/container"
	"github.com/edgebft/edgebft/netsim/internal/wifi"
	"github.com/edgebft/edgebft/netsim/topology"
)

const (
	// radioQueueLimit bounds the packets in a station to two aggregates: one on the air, and the next. Further data
	// waits in its connection.
	radioQueueLimit = 2 * wifi.MaxAggregate
	// busQueueLimit bounds the received packets that wait for the bus.
	busQueueLimit = 1024
)

// channel is a channel of the topology. If plain is set, the other fields, which describe Wi-Fi, are not.
type channel struct {
	*wifi.Channel[*packet]
	plain *plainChannel
	index uint32
	meter linkMeter
	timer alarm
}

// station is the Wi-Fi interface of a host.
type station struct {
	*wifi.Station[*packet]
	channel *channel
	// sendTimes holds the send time of each packet that has not yet reached the access point.
	sendTimes container.FIFO[int64]
	bus       radioBus
	delay     int64 // profile.Profile.WiFiDelay, in ns
}

// radioDelay returns the time in ns that a packet spends in the drivers and firmware of its sender and its receiver.
// Both parts are charged after the channel, so that the sender's part does not count as queueing: a delayed packet
// neither occupies the radio's queue nor absorbs later messages.
func radioDelay(from, to *host) (delay int64) {
	for _, st := range [...]*station{from.station, to.station} {
		if st != nil {
			delay += st.delay
		}
	}
	return delay
}

// full reports whether the radio's queue is full. It may be called on a nil station, which stands for a wired host.
func (st *station) full() bool { return st != nil && st.sendTimes.Len() >= radioQueueLimit }

// radioBus connects a host to its radio. It carries one packet at a time, and alternates between the directions.
type radioBus struct {
	rate              uint64 // bit/s; 0 is unlimited
	outbound, inbound container.FIFO[*packet]
	currentPacket     *packet
	// addedBytes counts the bytes appended to packets after their transfer began. The next transfer pays for them.
	addedBytes int64
	busyTime   int64 // total transfer time in ns
	timer      alarm
}

// checkChannels validates the channels of the topology.
func (c *Config) checkChannels() error {
	t := c.Topology
	for i := range t.Channels {
		if err := t.Channels[i].Check(); err != nil {
			return fmt.Errorf("netsim: topology %q: %w", t.Name, err)
		}
	}
	for i, p := range t.Places {
		if err := t.CheckRadio(i); err != nil {
			return fmt.Errorf("netsim: topology %q: %w", t.Name, err)
		}
		switch {
		case p.Channel == "":
		case t.ChannelOf(i) < 0:
			return fmt.Errorf("netsim: topology %q: place %s names the unknown channel %q; add it to Channels", t.Name,
				p.Name, p.Channel)
		case c.Transport != TCP:
			return fmt.Errorf("netsim: topology %q has a shared channel, which needs transport \"tcp\", not %q", t.Name,
				c.Transport)
		}
	}
	return nil
}

func (s *Sim) openChannels() {
	for i, spec := range s.cfg.Topology.Channels {
		if spec.Plain {
			s.tcp.channels = append(s.tcp.channels, &channel{plain: newPlainChannel(&spec)})
			continue
		}
		random := func(radio int32, counter uint64) uint64 { return s.draw(drawBackoff, int32(i), radio, counter) }
		c := &channel{index: uint32(i)}
		c.Channel = wifi.New(spec, random, func(p *packet) {
			p.airtime += c.AirtimeOf(p)
			s.forwardPacket(p)
		})
		s.tcp.channels = append(s.tcp.channels, c)
		s.setChannelAlarm(c)
	}
}

// capacity returns ChannelStats.Capacity for a hop to or from the given radio.
func (c *channel) capacity(spec *topology.Channel, radio topology.Radio) int64 {
	const payload = defaultMTU - tcpHeaderBytes
	if c.plain != nil {
		return int64(c.plain.link.rate) / 8 * payload / (defaultMTU + c.plain.link.framing)
	}
	packets, duration := c.FullAggregate(defaultMTU, radio.Rate)
	errorFree := packets * payload * 1000 * (1_000_000 - spec.NeighboursPPM) / duration
	return errorFree * (1_000_000 - radio.ErrorsPPM) / 1_000_000
}

// radioStats returns Stats.Radios.
func (s *Sim) radioStats() (list []RadioStats) {
	t := s.cfg.Topology
	if len(s.tcp.channels) == 0 {
		return nil
	}
	byPlace := make([]RadioStats, len(t.Places))
	for _, h := range s.hosts {
		if h.station != nil {
			byPlace[h.place].Stations++
			byPlace[h.place].Airtime += h.station.Airtime()
		}
	}
	for place, r := range byPlace {
		if r.Stations > 0 {
			i := t.ChannelOf(place)
			r.Place, r.Capacity = place, s.tcp.channels[i].capacity(&t.Channels[i], t.RadioOf(place))
			list = append(list, r)
		}
	}
	return list
}

// joinChannel connects a host to the channel of its place, if that has one.
func (s *Sim) joinChannel(h *host) error {
	i := s.cfg.Topology.ChannelOf(h.place)
	if i < 0 {
		return nil
	}
	c := s.tcp.channels[i]
	if c.plain != nil {
		h.plainChannel = c.plain
		c.plain.stats.Stations++
		return nil
	}
	if c.Stations() == topology.MaxStations {
		return fmt.Errorf("netsim: host %q: channel %q already has the maximum of %d stations; use fewer hosts or more channels",
			h.name, s.cfg.Topology.Channels[i].Name, topology.MaxStations)
	}
	h.station = &station{Station: c.AddStation(s.cfg.Topology.RadioOf(h.place)), channel: c}
	h.link.MTU = min(h.link.MTU, defaultMTU)
	if h.profile != nil {
		h.station.bus.rate = uint64(h.profile.WiFiBus)
		h.station.delay = h.profile.WiFiDelay / 1000
	}
	return nil
}

func (s *Sim) setChannelAlarm(c *channel) { s.setAlarm(&c.timer, c.Next(), evChannel, c.index) }

// enterChannel queues a packet in a station, or in the access point for that station.
func (s *Sim) enterChannel(st *station, p *packet) {
	if p.hop == hopChannelUp {
		st.channel.Uplink(s.now, st.Station, p)
	} else if !st.channel.Downlink(s.now, st.Station, p) {
		s.dropPacket(p)
	}
	s.setChannelAlarm(st.channel)
}

// chargePacketGrowth accounts for bytes that were appended to a packet while it waited for the sender's Wi-Fi radio.
// They take time on the sender's link and on the bus to the radio.
func (s *Sim) chargePacketGrowth(p *packet, bytes int64) {
	f, h := p.flow, p.flow.from.host
	f.from.stats.Sent[f.class].Wire += uint64(bytes)
	q, r := serialisationTime(bytes, h.tx.rate)
	h.tx.serve(s.now, q, r)
	if b := &h.station.bus; p.hop > hopBusOut || p == b.currentPacket {
		b.addedBytes += bytes
	}
}

func (s *Sim) enterBus(h *host, p *packet) {
	switch b := &h.station.bus; {
	case b.rate == 0:
		s.forwardPacket(p)
	case b.currentPacket == nil:
		s.startBusTransfer(h, p)
	case p.hop == hopBusOut:
		b.outbound.Push(p)
	case b.inbound.Len() < busQueueLimit:
		b.inbound.Push(p)
	default:
		s.dropPacket(p)
	}
}

func (s *Sim) startBusTransfer(h *host, p *packet) {
	b := &h.station.bus
	took, _ := serialisationTime(p.size()+b.addedBytes, b.rate)
	b.currentPacket, b.addedBytes = p, 0
	b.busyTime += int64(took)
	s.setAlarm(&b.timer, saturatingAdd(s.now, int64(took)), evBusTransferDone, uint32(h.id))
}

// onBusTransferDone ends a transfer and starts the next.
func (s *Sim) onBusTransferDone(h *host) {
	b := &h.station.bus
	done := b.currentPacket
	b.currentPacket = nil
	if b.inbound.Len() > 0 && (done.hop == hopBusOut || b.outbound.Len() == 0) {
		s.startBusTransfer(h, b.inbound.Pop())
	} else if b.outbound.Len() > 0 {
		s.startBusTransfer(h, b.outbound.Pop())
	}
	s.forwardPacket(done)
}
