// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/netsim/topology"

// plainChannel is a drop-tail queue with a fixed rate. Every packet between two of its hosts crosses it once.
type plainChannel struct {
	link       nic
	maxBacklog int64 // size of the queue, in ns
	stats      ChannelStats
	meter      linkMeter
}

func newPlainChannel(spec *topology.Channel) *plainChannel {
	rate := spec.Rate
	if spec.DoubleSpeed {
		rate *= 2
	}
	return &plainChannel{
		link: newNIC(rate, spec.Framing, spec.Burst), maxBacklog: drainTime(spec.Queue, uint64(rate)),
		stats: ChannelStats{Name: spec.Name},
	}
}

func (s *Sim) enterPlainChannel(c *plainChannel, p *packet) {
	if c.link.readyAt()-s.now > c.maxBacklog {
		c.stats.Dropped++
		s.dropPacket(p)
		return
	}
	start := max(c.link.busyUntil, s.now)
	done := c.link.servePacket(s.now, p.size())
	c.stats.Airtime += c.link.busyUntil - start
	p.airtime += c.link.busyUntil - start
	c.stats.Aggregates++
	c.stats.Packets++
	p.hop = hopBusIn // a wired host has no bus, so its downlink is next
	s.forwardPacketAt(p, done)
}

// statsAt returns the totals without the transmission time that is still in the future.
func (c *plainChannel) statsAt(now int64) ChannelStats {
	stats := c.stats
	stats.Airtime -= max(c.link.busyUntil-now, 0)
	return stats
}
