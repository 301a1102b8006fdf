// SPDX-License-Identifier: Apache-2.0

// Package wifi models one IEEE 802.11 channel with an access point: a half-duplex medium with random backoff,
// collisions and frame aggregation. All radios are in range of each other and use one rate, and only collisions destroy
// frames.
//
// The caller adds stations, queues packets with Uplink and Downlink, and calls Advance at the time that Next returns.
// Traffic between two stations takes both calls. Times are in nanoseconds.
package wifi

import (
	"math"

	"github.com/edgebft/edgebft/netsim/internal/container"
	"github.com/edgebft/edgebft/netsim/topology"
)

// Constants of best-effort traffic in 802.11n and 802.11ac.
const (
	slotTime             = 9_000
	aifs                 = 43_000 // idle time before backoff counters run
	blockAck             = 48_000 // including the gap before it
	minWindow, maxWindow = 16, 1024
	frameOverhead        = 42 // bytes per packet: MAC and LLC headers, checksum, delimiter
	maxAggregateBytes    = 65_535
	maxAggregateTime     = 5_484_000
	// MaxAggregate is the maximum number of packets in one transmission.
	MaxAggregate = 64
)

// neighbourBurst is the assumed duration of one transmission in a neighbouring network.
const neighbourBurst = 2_000_000

// Never is the result of Next on an idle channel.
const Never = math.MaxInt64

// Packet is an IP packet.
type Packet interface {
	// Seal returns the size in bytes, which must not change afterwards. A packet that waits in a station can still
	// grow.
	Seal() int64
}

// Counters are totals since time 0.
type Counters struct {
	// Airtime is the time spent on transmissions and on the contention for them. Collided is the part of it that
	// collisions wasted, and Neighbours the further time that other networks took.
	Airtime, Collided, Neighbours int64
	// Aggregates and Packets count deliveries over one hop. Dropped counts packets that found the access point's queue
	// full.
	Aggregates, Packets, Dropped int64
}

// Station is a host's association with the access point.
type Station[P Packet] struct {
	radio    radio[P]
	up, down container.FIFO[queued[P]]
}

type queued[P Packet] struct {
	packet P
	order  int64
}

type radio[P Packet] struct {
	id int32
	// queues holds the non-empty queues, one per next hop, ordered by their oldest packet.
	queues           container.Heap[*container.FIFO[queued[P]]]
	contentionWindow uint64
	backoffEnd       int64 // the value of Channel.slots at which the backoff counter reaches 0
	draws            uint64
	aggregateLen     int // packets in the current transmission, from the front of the first queue
}

type state uint8

const (
	idle state = iota // backoff counters run
	transmitting
	yielding // a neighbouring network is transmitting
)

// Channel is the medium with its radios.
type Channel[P Packet] struct {
	spec     topology.Channel
	maxBytes int64 // size limit of an aggregate
	random   func(radio int32, counter uint64) uint64
	deliver  func(P)

	accessPoint radio[P]
	buffered    int64 // bytes in the access point
	stations    int32
	lastOrder   int64

	state      state
	busyUntil  int64 // when the medium is released or, in state idle, when the first slot begins
	slots      int64 // number of backoff slots that elapsed before busyUntil
	contenders container.Heap[*radio[P]]
	senders    []*radio[P]
	received   []P
	// afterAggregate is set if the last transmission delivered several packets.
	afterAggregate bool

	neighbourAt    int64
	neighbourDraws uint64

	counters  Counters
	countedTo int64
}

// New returns an idle channel. random is a pure function that returns 64 uniform bits. Advance calls deliver for each
// packet that has crossed the channel; deliver may queue packets.
func New[P Packet](spec topology.Channel, random func(radio int32, counter uint64) uint64, deliver func(P)) *Channel[P] {
	c := &Channel[P]{spec: spec, random: random, deliver: deliver, accessPoint: radio[P]{contentionWindow: minWindow}}
	c.maxBytes = min(maxAggregateBytes, (maxAggregateTime-spec.Preamble)*spec.Rate/8e9)
	c.scheduleNeighbour()
	return c
}

// scaled returns the duration d, halved if the channel has DoubleSpeed set.
func (c *Channel[P]) scaled(d int64) int64 {
	if c.spec.DoubleSpeed {
		return d / 2
	}
	return d
}

// AddStation associates a station.
func (c *Channel[P]) AddStation() *Station[P] {
	c.stations++
	return &Station[P]{radio: radio[P]{id: c.stations, contentionWindow: minWindow}}
}

// Stations returns the number of stations.
func (c *Channel[P]) Stations() int { return int(c.stations) }

// Uplink queues a packet from a station to the access point. The caller bounds this queue.
func (c *Channel[P]) Uplink(now int64, from *Station[P], p P) {
	c.enqueue(now, &from.radio, &from.up, p)
}

// Downlink queues a packet from the access point to a station. It returns false if the queue is full.
func (c *Channel[P]) Downlink(now int64, to *Station[P], p P) bool {
	size := p.Seal()
	if c.buffered+size > c.spec.Queue {
		c.counters.Dropped++
		return false
	}
	c.buffered += size
	c.enqueue(now, &c.accessPoint, &to.down, p)
	return true
}

func (c *Channel[P]) enqueue(now int64, r *radio[P], q *container.FIFO[queued[P]], p P) {
	if r.queues.Len() == 0 {
		c.accountAirtime(now)
		switch {
		case r.backoffEnd > c.slotsAt(now): // the backoff after the radio's last transmission is still running
		case c.findsBusy(now):
			c.backOff(r, c.slots)
		default: // no backoff: transmit in the next slot, once the medium has been idle for AIFS
			r.backoffEnd = c.slotsAt(now + c.scaled(slotTime))
		}
		c.contenders.Push(r.backoffEnd, r)
	}
	if c.lastOrder++; q.Len() == 0 {
		r.queues.Push(c.lastOrder, q)
	}
	q.Push(queued[P]{p, c.lastOrder})
}

// findsBusy reports whether a packet that is queued now finds the medium busy. A receiver obtains the first packets of
// an aggregate while the rest is still on the air, whereas Advance delivers them all at its end. The packets that they
// cause, which are queued in the following AIFS, therefore count as queued during the aggregate.
func (c *Channel[P]) findsBusy(now int64) bool {
	return c.state != idle || c.afterAggregate && now < c.busyUntil
}

// slotsAt returns the number of idle slots up to a time, assuming that the state does not change until then.
func (c *Channel[P]) slotsAt(at int64) int64 {
	if c.state != idle || at <= c.busyUntil {
		return c.slots
	}
	return c.slots + (at-c.busyUntil)/c.scaled(slotTime)
}

func (c *Channel[P]) backOff(r *radio[P], from int64) {
	r.draws++
	r.backoffEnd = from + int64(c.random(r.id, r.draws)%r.contentionWindow)
}

// scheduleNeighbour draws the time at which a neighbour next claims the channel.
func (c *Channel[P]) scheduleNeighbour() {
	if c.spec.NeighboursPPM == 0 {
		c.neighbourAt = Never
		return
	}
	c.neighbourDraws++
	meanGap := neighbourBurst * 1_000_000 / c.spec.NeighboursPPM
	c.neighbourAt += 1 + int64(c.random(-1, c.neighbourDraws)%uint64(2*meanGap))
}

// Next returns the time of the next call to Advance. Queueing a packet can make it earlier.
func (c *Channel[P]) Next() int64 {
	switch {
	case c.state != idle:
		return c.busyUntil
	case c.contenders.Len() == 0:
		return c.neighbourAt
	}
	due, _ := c.contenders.Min()
	return min(c.busyUntil+(due-c.slots)*c.scaled(slotTime), c.neighbourAt)
}

// Advance begins or ends a transmission.
func (c *Channel[P]) Advance(now int64) {
	c.accountAirtime(now)
	c.slots = c.slotsAt(now)
	c.endTransmission()
	c.afterAggregate = len(c.received) > 1
	switch {
	case c.neighbourAt <= now: // neighbours always win, so that they get their share at any load
		c.state, c.busyUntil = yielding, now+neighbourBurst
		c.scheduleNeighbour()
	case c.state == idle:
		c.state, c.busyUntil = transmitting, now+c.scaled(c.beginTransmission())
	default:
		c.state, c.busyUntil = idle, now+c.scaled(aifs)
	}
	for _, p := range c.received {
		c.deliver(p)
	}
	c.received = c.received[:0]
}

// beginTransmission lets all radios whose counter is 0 send an aggregate, and returns the duration of the longest.
func (c *Channel[P]) beginTransmission() int64 {
	var longest int64
	for c.contenders.Len() > 0 {
		due, r := c.contenders.Min()
		if due > c.slots {
			break
		}
		c.senders = append(c.senders, c.contenders.Pop())
		_, q := r.queues.Min()
		var bytes int64
		for r.aggregateLen = 0; r.aggregateLen < min(q.Len(), MaxAggregate); r.aggregateLen++ {
			size := q.At(r.aggregateLen).packet.Seal() + frameOverhead
			if r.aggregateLen > 0 && bytes+size > c.maxBytes {
				break
			}
			bytes += size
		}
		longest = max(longest, bytes)
	}
	// Under EDCA the other radios decrement their counters at this slot boundary too, before they sense the
	// transmission.
	c.slots++
	return c.spec.Preamble + longest*8e9/c.spec.Rate + blockAck
}

// endTransmission completes the aggregate of a sole sender. Senders that collided keep their packets.
func (c *Channel[P]) endTransmission() {
	for _, r := range c.senders {
		if len(c.senders) > 1 {
			r.contentionWindow = min(2*r.contentionWindow, maxWindow)
		} else {
			r.contentionWindow = minWindow
			c.dequeue(r)
		}
		if c.backOff(r, c.slots); r.queues.Len() > 0 {
			c.contenders.Push(r.backoffEnd, r)
		}
	}
	c.senders = c.senders[:0]
}

func (c *Channel[P]) dequeue(r *radio[P]) {
	q := r.queues.Pop()
	for range r.aggregateLen {
		p := q.Pop().packet
		if r == &c.accessPoint {
			c.buffered -= p.Seal()
		}
		c.received = append(c.received, p)
	}
	if q.Len() > 0 {
		r.queues.Push(q.At(0).order, q)
	}
	c.counters.Aggregates++
	c.counters.Packets += int64(r.aggregateLen)
}

// accountAirtime attributes the time since the last call to the current state.
func (c *Channel[P]) accountAirtime(now int64) {
	elapsed := now - c.countedTo
	c.countedTo = now
	switch {
	case c.state == yielding:
		c.counters.Neighbours += elapsed
	case c.state == transmitting || c.contenders.Len() > 0:
		c.counters.Airtime += elapsed
	}
	if len(c.senders) > 1 {
		c.counters.Collided += elapsed
	}
}

// Counters returns the totals up to now.
func (c *Channel[P]) Counters(now int64) Counters {
	c.accountAirtime(now)
	return c.counters
}
