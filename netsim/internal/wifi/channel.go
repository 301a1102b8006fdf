// SPDX-License-Identifier: Apache-2.0

// Package wifi models one IEEE 802.11 channel with an access point: a half-duplex medium with random backoff,
// collisions and frame aggregation. All radios are in range of each other.
//
// Each station has a fixed rate and a frame error rate, which apply in both directions between it and the access point:
//   - An aggregate is sent at its station's rate, and the limit of its duration applies at that rate.
//   - Without a collision, each packet is lost independently, whatever its size. Acknowledgements are never lost.
//   - A lost packet keeps its place in the queue, and is repeated until it arrives. The receiver releases packets in
//     order, so TCP sees a delay but no loss.
//   - If no packet of an aggregate arrives, the sender doubles its contention window, as after a collision.
//
// The caller adds stations, queues packets with Uplink and Downlink, and calls Advance at the time that Next returns.
// Traffic between two stations takes both calls. Times are in nanoseconds.
package wifi

import (
	"cmp"
	"math"

	"github.com/edgebft/edgebft/netsim/internal/container"
	"github.com/edgebft/edgebft/netsim/topology"
)

// Constants of best-effort traffic in 802.11n and 802.11ac.
const (
	slotTime             = 9_000
	aifs                 = 43_000 // idle time before backoff counters run
	blockAckTime         = 48_000 // duration of a block acknowledgement, including the interframe gap before it
	minWindow, maxWindow = 16, 1024
	frameOverhead        = 42 // bytes per packet: MAC and LLC headers, checksum, delimiter
	maxAggregateBytes    = 65_535
	maxAggregateTime     = 5_484_000
	// MaxAggregate is the maximum number of packets in one transmission, and the window of a block acknowledgement.
	MaxAggregate = 64
)

// neighbourBurstTime is the assumed duration of one transmission in a neighbouring network.
const neighbourBurstTime = 2_000_000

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
	radio                      radio[P]
	uplinkQueue, downlinkQueue packetQueue[P]
	spec                       topology.Radio
	maxBytes                   int64 // size limit of an aggregate
	errorDrawCount             uint64
	airtime                    int64
}

// Airtime returns the station's part of Counters.Airtime: its transmissions in both directions, and the contention
// before them. A collision counts for the station with the longest transmission.
func (s *Station[P]) Airtime() int64 { return s.airtime }

// packetQueue holds the packets for one direction between a station and the access point. Its first packet has not
// arrived.
type packetQueue[P Packet] struct {
	container.FIFO[queuedPacket[P]]
	station *Station[P]
}

type queuedPacket[P Packet] struct {
	packet     P
	enqueueSeq int64
	hasArrived bool // the receiver holds it back behind a lost packet
}

type radio[P Packet] struct {
	id int32
	// queues holds the non-empty queues, one per next hop, ordered by their oldest packet.
	queues           container.Heap[*packetQueue[P]]
	contentionWindow uint64
	backoffEndSlot   int64 // the value of Channel.elapsedSlots at which the backoff counter reaches 0
	backoffDrawCount uint64
	// The current transmission has the packets that have not arrived among the first aggregateSpan of the first queue.
	aggregateSpan int
}

type mediumState uint8

const (
	idle mediumState = iota // the medium is free, and the backoff counters count down
	transmitting
	neighbourTransmitting // a neighbouring network is transmitting
)

// Channel is the medium with its radios.
type Channel[P Packet] struct {
	spec    topology.Channel
	random  func(radio int32, counter uint64) uint64
	deliver func(P)

	accessPoint      radio[P]
	accessPointBytes int64 // bytes in the access point
	stationCount     int32
	lastEnqueueSeq   int64

	state mediumState
	// busyUntil is when the current transmission ends. While the medium is idle, it is when the first backoff slot
	// begins.
	busyUntil    int64
	elapsedSlots int64 // number of backoff slots that elapsed before busyUntil
	contenders   container.Heap[*radio[P]]
	senders      []*radio[P]
	slowest      *Station[P] // the station of the longest current transmission
	received     []P
	// lastTxWasMultiPacket is set if the last transmission delivered several packets.
	lastTxWasMultiPacket bool

	nextNeighbourBurstAt int64
	neighbourDrawCount   uint64

	counters            Counters
	airtimeCountedUntil int64
	// The last delivered aggregate had aggregateBytes, and took aggregateAirtime with the contention and collisions before
	// it. chargedAirtime is the total of all such times.
	aggregateBytes, aggregateAirtime, chargedAirtime int64
	// stationsAirtime is the total of Station.Airtime.
	stationsAirtime int64
}

// New returns an idle channel. random is a pure function that returns 64 uniform bits. Advance calls deliver for each
// packet that has crossed the channel; deliver may queue packets.
func New[P Packet](spec topology.Channel, random func(radio int32, counter uint64) uint64, deliver func(P)) *Channel[P] {
	c := &Channel[P]{spec: spec, random: random, deliver: deliver, accessPoint: radio[P]{contentionWindow: minWindow}}
	c.scheduleNeighbourBurst()
	return c
}

// scaledDuration returns the duration d, halved if the channel has DoubleSpeed set.
func (c *Channel[P]) scaledDuration(d int64) int64 {
	if c.spec.DoubleSpeed {
		return d / 2
	}
	return d
}

// AddStation associates a station. If spec has no rate, the station uses the channel's rate.
func (c *Channel[P]) AddStation(spec topology.Radio) *Station[P] {
	c.stationCount++
	spec.Rate = cmp.Or(spec.Rate, c.spec.Rate)
	s := &Station[P]{radio: radio[P]{id: c.stationCount, contentionWindow: minWindow}, spec: spec}
	s.maxBytes = c.maxBytes(spec.Rate)
	s.uplinkQueue.station, s.downlinkQueue.station = s, s
	return s
}

// maxBytes returns the size limit of an aggregate at a bit rate.
func (c *Channel[P]) maxBytes(rate int64) int64 {
	return min(maxAggregateBytes, (maxAggregateTime-c.spec.Preamble)*rate/8e9)
}

// Stations returns the number of stations.
func (c *Channel[P]) Stations() int { return int(c.stationCount) }

// Uplink queues a packet from a station to the access point. The caller bounds this queue.
func (c *Channel[P]) Uplink(now int64, from *Station[P], p P) {
	c.enqueue(now, &from.radio, &from.uplinkQueue, p)
}

// Downlink queues a packet from the access point to a station. It returns false if the queue is full.
func (c *Channel[P]) Downlink(now int64, to *Station[P], p P) bool {
	size := p.Seal()
	if c.accessPointBytes+size > c.spec.Queue {
		c.counters.Dropped++
		return false
	}
	c.accessPointBytes += size
	c.enqueue(now, &c.accessPoint, &to.downlinkQueue, p)
	return true
}

func (c *Channel[P]) enqueue(now int64, r *radio[P], q *packetQueue[P], p P) {
	if r.queues.Len() == 0 {
		c.accountAirtime(now)
		switch {
		case r.backoffEndSlot > c.elapsedSlotsAt(now): // the backoff after the radio's last transmission is still running
		case c.isMediumBusy(now):
			c.backOff(r, c.elapsedSlots)
		default: // no backoff: transmit in the next slot, once the medium has been idle for AIFS
			r.backoffEndSlot = c.elapsedSlotsAt(now + c.scaledDuration(slotTime))
		}
		c.contenders.Push(r.backoffEndSlot, r)
	}
	c.lastEnqueueSeq++
	if q.Len() == 0 {
		r.queues.Push(c.lastEnqueueSeq, q)
	}
	q.Push(queuedPacket[P]{packet: p, enqueueSeq: c.lastEnqueueSeq})
}

// isMediumBusy reports whether a packet that is queued now finds the medium busy. The idle gap (AIFS) after a
// multi-packet transmission also counts as busy, to correct for a simplification. A real receiver gets the first
// packets while the rest are on the air, so its responses find the medium busy. Advance delivers all packets at the
// end, so the same responses are queued during the gap.
func (c *Channel[P]) isMediumBusy(now int64) bool {
	return c.state != idle || c.lastTxWasMultiPacket && now < c.busyUntil
}

// elapsedSlotsAt returns the number of idle slots up to a time, assuming that the state does not change until then.
func (c *Channel[P]) elapsedSlotsAt(at int64) int64 {
	if c.state != idle || at <= c.busyUntil {
		return c.elapsedSlots
	}
	return c.elapsedSlots + (at-c.busyUntil)/c.scaledDuration(slotTime)
}

func (c *Channel[P]) backOff(r *radio[P], from int64) {
	r.backoffDrawCount++
	r.backoffEndSlot = from + int64(c.random(r.id, r.backoffDrawCount)%r.contentionWindow)
}

// scheduleNeighbourBurst draws the time at which a neighbour next claims the channel.
func (c *Channel[P]) scheduleNeighbourBurst() {
	if c.spec.NeighboursPPM == 0 {
		c.nextNeighbourBurstAt = Never
		return
	}
	c.neighbourDrawCount++
	meanGap := neighbourBurstTime * 1_000_000 / c.spec.NeighboursPPM
	c.nextNeighbourBurstAt += 1 + int64(c.random(-1, c.neighbourDrawCount)%uint64(2*meanGap))
}

// Next returns the time of the next call to Advance. Queueing a packet can make it earlier.
func (c *Channel[P]) Next() int64 {
	switch {
	case c.state != idle:
		return c.busyUntil
	case c.contenders.Len() == 0:
		return c.nextNeighbourBurstAt
	}
	due, _ := c.contenders.Min()
	return min(c.busyUntil+(due-c.elapsedSlots)*c.scaledDuration(slotTime), c.nextNeighbourBurstAt)
}

// Advance begins or ends a transmission.
func (c *Channel[P]) Advance(now int64) {
	c.accountAirtime(now)
	c.elapsedSlots = c.elapsedSlotsAt(now)
	c.endTransmission()
	c.lastTxWasMultiPacket = len(c.received) > 1
	switch {
	case c.nextNeighbourBurstAt <= now: // other networks always win the medium, to get their airtime at any load
		c.state, c.busyUntil = neighbourTransmitting, now+neighbourBurstTime
		c.scheduleNeighbourBurst()
	case c.state == idle:
		c.state, c.busyUntil = transmitting, now+c.scaledDuration(c.beginTransmission())
	default:
		c.state, c.busyUntil = idle, now+c.scaledDuration(aifs)
	}
	for _, p := range c.received {
		c.deliver(p)
	}
	c.received = c.received[:0]
}

// beginTransmission lets all radios whose counter is 0 send an aggregate, and returns the duration of the longest.
func (c *Channel[P]) beginTransmission() int64 {
	longest := int64(-1)
	for c.contenders.Len() > 0 {
		due, r := c.contenders.Min()
		if due > c.elapsedSlots {
			break
		}
		c.senders = append(c.senders, c.contenders.Pop())
		_, q := r.queues.Min()
		if duration := r.fillAggregate(q) * 8e9 / q.station.spec.Rate; duration > longest {
			longest, c.slowest = duration, q.station
		}
	}
	// Under EDCA the other radios decrement their counters at this slot boundary too, before they sense the
	// transmission.
	c.elapsedSlots++
	return c.spec.Preamble + longest + blockAckTime
}

// fillAggregate selects the packets of the radio's next transmission from a queue, and returns their size.
func (r *radio[P]) fillAggregate(q *packetQueue[P]) (bytes int64) {
	for r.aggregateSpan = 0; r.aggregateSpan < min(q.Len(), MaxAggregate); r.aggregateSpan++ {
		p := q.At(r.aggregateSpan)
		if p.hasArrived {
			continue
		}
		size := p.packet.Seal() + frameOverhead
		if bytes > 0 && bytes+size > q.station.maxBytes {
			break
		}
		bytes += size
	}
	return bytes
}

// endTransmission completes the aggregate of a sole sender. Senders that collided keep their packets.
func (c *Channel[P]) endTransmission() {
	if len(c.senders) == 0 {
		return
	}
	c.slowest.airtime += c.counters.Airtime - c.stationsAirtime
	c.stationsAirtime = c.counters.Airtime
	arrivals := 0
	if len(c.senders) == 1 {
		arrivals = c.receiveAggregate(c.senders[0])
	}
	for _, r := range c.senders {
		if arrivals == 0 {
			r.contentionWindow = min(2*r.contentionWindow, maxWindow)
		} else {
			r.contentionWindow = minWindow
		}
		c.backOff(r, c.elapsedSlots)
		if r.queues.Len() > 0 {
			c.contenders.Push(r.backoffEndSlot, r)
		}
	}
	c.senders = c.senders[:0]
}

// receiveAggregate draws the frame errors of a radio's transmission, and returns the number of packets that arrive.
func (c *Channel[P]) receiveAggregate(r *radio[P]) (arrivals int) {
	_, q := r.queues.Min()
	for i := range r.aggregateSpan {
		if p := q.At(i); !p.hasArrived && !c.drawFrameError(q.station) {
			p.hasArrived = true
			arrivals++
		}
	}
	if arrivals > 0 {
		c.counters.Aggregates++
		c.counters.Packets += int64(arrivals)
	}
	if q.At(0).hasArrived {
		c.release(r)
	}
	return arrivals
}

// drawFrameError reports whether a station's next frame is lost. The draws use negative ids below the neighbours' id,
// so that they disturb no backoff.
func (c *Channel[P]) drawFrameError(s *Station[P]) bool {
	if s.spec.ErrorsPPM == 0 {
		return false
	}
	s.errorDrawCount++
	return c.random(-1-s.radio.id, s.errorDrawCount)%1_000_000 < uint64(s.spec.ErrorsPPM)
}

// release passes the packets of a radio's first queue to the receiver, up to the first one that has not arrived.
func (c *Channel[P]) release(r *radio[P]) {
	q := r.queues.Pop()
	c.aggregateBytes, c.aggregateAirtime, c.chargedAirtime = 0, c.counters.Airtime-c.chargedAirtime, c.counters.Airtime
	for q.Len() > 0 && q.At(0).hasArrived {
		p := q.Pop().packet
		c.aggregateBytes += p.Seal() + frameOverhead
		if r == &c.accessPoint {
			c.accessPointBytes -= p.Seal()
		}
		c.received = append(c.received, p)
	}
	if q.Len() > 0 {
		r.queues.Push(q.At(0).enqueueSeq, q)
	}
}

// accountAirtime attributes the time since the last call to the current state.
func (c *Channel[P]) accountAirtime(now int64) {
	elapsed := now - c.airtimeCountedUntil
	c.airtimeCountedUntil = now
	switch {
	case c.state == neighbourTransmitting:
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

// AirtimeOf returns a packet's share, by size, of the airtime of the aggregate that is being delivered.
func (c *Channel[P]) AirtimeOf(p P) int64 {
	return c.aggregateAirtime * (p.Seal() + frameOverhead) / c.aggregateBytes
}

// FullAggregate returns the number of packets of a size in a full aggregate at a bit rate, and the mean time that a
// sole sender needs for it.
func (c *Channel[P]) FullAggregate(packetBytes, rate int64) (packets, duration int64) {
	size := packetBytes + frameOverhead
	packets = min(max(c.maxBytes(rate)/size, 1), MaxAggregate)
	access := aifs + (minWindow-1)*slotTime/2 + c.spec.Preamble + blockAckTime
	return packets, c.scaledDuration(access + packets*size*8e9/rate)
}
