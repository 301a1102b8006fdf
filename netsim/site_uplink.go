// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"

	"github.com/edgebft/edgebft/netsim/topology"
)

// UplinkStats holds the counters of the shared uplink of a place.
type UplinkStats struct {
	Place    int // index into Topology.Places
	Up, Down UplinkTraffic
}

// UplinkTraffic holds the counters of one direction of an uplink.
type UplinkTraffic struct {
	// Bytes is the size of the IP packets transmitted so far, and Capacity the size that the link could have carried.
	Bytes, Capacity int64
	// Packets counts the packets that entered the queue, and Dropped those that found it full.
	Packets, Dropped int64
	// Wait is the total time in ns from entering the queue to the end of the transmission.
	Wait int64
}

// siteUplink is the shared uplink of a place.
type siteUplink struct{ up, down uplinkQueue }

// uplinkQueue is one direction of a siteUplink: a drop-tail queue, followed by loss and delay. Packets stay in order.
type uplinkQueue struct {
	id    int32 // key of its random draws
	rate  *topology.Rate
	limit int64 // size of the queue in bytes
	path  pathInfo
	// reserved is the value of rate.BytesBy at which the last queued packet will have been transmitted.
	reserved int64
	route    routeState
	stats    UplinkTraffic
	meter    linkMeter
}

// checkUplinks validates the uplinks of the topology.
func (c *Config) checkUplinks() error {
	for i, p := range c.Topology.Places {
		u := p.Uplink
		if u == nil {
			continue
		}
		name := fmt.Sprintf("netsim: topology %q: the uplink of %s", c.Topology.Name, p.Name)
		switch {
		case c.Transport != TCP:
			return fmt.Errorf("%s needs transport \"tcp\", not %q", name, c.Transport)
		case u.Up == nil || u.Down == nil || u.Queue < 0:
			return fmt.Errorf("%s needs both rates, and a queue size that is not negative", name)
		}
		path := u.Path
		if path.Floor == 0 { // the path between the places provides the mandatory delay
			path.Floor = 1
		}
		if err := c.checkPath(i, i, &path); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (s *Sim) openUplinks() {
	s.tcp.uplinks = make([]*siteUplink, len(s.cfg.Topology.Places))
	for i, p := range s.cfg.Topology.Places {
		if u := p.Uplink; u != nil {
			queue := func(id int, rate *topology.Rate) uplinkQueue {
				return uplinkQueue{id: int32(id), rate: rate, limit: uplinkQueueLimit(u, rate), path: newPathInfo(u.Path)}
			}
			s.tcp.uplinks[i] = &siteUplink{up: queue(2*i, u.Up), down: queue(2*i+1, u.Down)}
		}
	}
}

// uplinksBetween returns the queues through which a packet leaves the place of one host and enters the place of
// another. Either may be nil.
func (s *Sim) uplinksBetween(from, to *host) (out, in *uplinkQueue) {
	if from.place == to.place {
		return nil, nil
	}
	if u := s.tcp.uplinks[from.place]; u != nil {
		out = &u.up
	}
	if u := s.tcp.uplinks[to.place]; u != nil {
		in = &u.down
	}
	return out, in
}

// medianDelay may be called on a nil queue.
func (q *uplinkQueue) medianDelay() int64 {
	if q == nil {
		return 0
	}
	return q.path.medianDelay
}

// crossUplink queues a packet. It returns the time at which the packet reaches the other end, or false if it was
// dropped.
func (s *Sim) crossUplink(q *uplinkQueue, p *packet) (int64, bool) {
	served := q.rate.BytesBy(s.now)
	if backlog := q.reserved - served; backlog > 0 && backlog+p.size() > q.limit {
		q.stats.Dropped++
		s.dropPacket(p)
		return 0, false
	}
	q.reserved = max(q.reserved, served) + p.size()
	departure := min(max(q.rate.TimeFor(q.reserved), s.now), endOfTime)
	q.stats.Packets++
	q.stats.Bytes += p.size()
	q.stats.Wait += departure - s.now
	if q.path.LossPPM > 0 && q.route.loses(&q.path, departure, s.draw(drawUplinkLoss, q.id, 0, uint64(q.stats.Packets))) {
		s.dropPacket(p)
		return 0, false
	}
	delay := q.path.Floor
	if q.path.Jitter != nil { // a function of time, so all hosts of the place see the same delay
		delay += q.path.Jitter.Sample(q.path.jitterProcess.Quantile(s.draw(drawUplinkJitter, q.id, 0, 0), departure))
	}
	q.route.lastArrival = max(q.route.lastArrival, saturatingAdd(departure, delay))
	return q.route.lastArrival, true
}

// statsAt returns the totals without the bytes that are still queued.
func (q *uplinkQueue) statsAt(now int64) UplinkTraffic {
	stats := q.stats
	stats.Capacity = q.rate.BytesBy(now)
	stats.Bytes -= max(q.reserved-stats.Capacity, 0)
	return stats
}

// uplinkQueueLimit returns the queue size in bytes for the direction with rate r.
func uplinkQueueLimit(u *topology.Uplink, r *topology.Rate) int64 {
	if u.Queue > 0 {
		return u.Queue
	}
	return max(r.Mean()/8/4, 64<<10)
}
