// SPDX-License-Identifier: Apache-2.0

package wifi

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
)

const second = 1_000_000_000

var (
	wifi4Channel = topology.Channel{Rate: 72_200_000, Preamble: 36_000, Queue: 4 << 20}
	wifi5Channel = topology.Channel{Rate: 433_300_000, Preamble: 40_000, Queue: 4 << 20}
)

// A 200-byte message makes a 252-byte packet. Its airtime on wifi4Channel consists of the preamble, 294 bytes at 72.2
// Mbit/s and the block ack.
const (
	smallPacketBytes   = 252
	smallPacketAirtime = 36_000 + 32_576 + 48_000
)

type packet struct{ size, deliveredAt int64 }

func (p *packet) Seal() int64 { return p.size }

// channelDriver owns a channel and its clock.
type channelDriver struct {
	*Channel[*packet]
	now       int64
	delivered []*packet
	onDeliver func()
}

func newDriver(spec topology.Channel, random func(int32, uint64) uint64) *channelDriver {
	d := &channelDriver{onDeliver: func() {}}
	d.Channel = New(spec, random, func(p *packet) {
		p.deliveredAt = d.now
		d.delivered = append(d.delivered, p)
		d.onDeliver()
	})
	return d
}

func (d *channelDriver) AddStation() *Station[*packet] { return d.Channel.AddStation(topology.Radio{}) }

func constantRandom(v uint64) func(int32, uint64) uint64 {
	return func(int32, uint64) uint64 { return v }
}

func seededRandom(seed uint64) func(int32, uint64) uint64 {
	return func(radio int32, counter uint64) uint64 { return rand.NewPCG(seed<<32+uint64(radio), counter).Uint64() }
}

func (d *channelDriver) runUntil(end int64) {
	for d.Next() <= end {
		if d.Next() < d.now {
			panic("the next event is in the past")
		}
		d.now = d.Next()
		d.Advance(d.now)
	}
	d.now = end
}

// transmit runs until the next transmission has ended.
func (d *channelDriver) transmit() {
	d.runUntil(d.Next())
	d.runUntil(d.Next())
}

func (d *channelDriver) queueUplink(from *Station[*packet], size int64) *packet {
	p := &packet{size: size}
	d.Uplink(d.now, from, p)
	return p
}

// queueDownlink queues a downlink packet and returns it, or nil if it is dropped.
func (d *channelDriver) queueDownlink(to *Station[*packet], size int64) *packet {
	if p := (&packet{size: size}); d.Downlink(d.now, to, p) {
		return p
	}
	return nil
}

func TestLonePacketIsSentInTheNextSlot(t *testing.T) {
	d := newDriver(wifi4Channel, constantRandom(5))
	d.runUntil(100_000)
	p := d.queueUplink(d.AddStation(), smallPacketBytes)
	d.runUntil(second)
	require.EqualValues(t, 108_000+smallPacketAirtime, p.deliveredAt)
	require.Equal(t, Counters{Airtime: 8_000 + smallPacketAirtime, Aggregates: 1, Packets: 1}, d.Counters(d.now))
	require.Equal(t, int64(Never), d.Next())
}

func TestChannelAccessTimeAfterATransmission(t *testing.T) {
	const end = 9_000 + smallPacketAirtime // end of the first transmission
	for _, c := range []struct {
		name          string
		sameStation   bool
		queued, start int64
	}{
		{"a busy medium causes a backoff", false, end - 1, end + 43_000 + 5*9_000},
		{"an idle medium needs only AIFS", false, end + 10_000, end + 43_000},
		{"the last sender completes its backoff", true, end + 60_000, end + 43_000 + 5*9_000},
		{"the backoff expires without packets", true, end + 100_000, end + 43_000 + 7*9_000},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newDriver(wifi4Channel, constantRandom(5))
			station := d.AddStation()
			d.queueUplink(station, smallPacketBytes)
			d.runUntil(c.queued)
			if !c.sameStation {
				station = d.AddStation()
			}
			p := d.queueUplink(station, smallPacketBytes)
			d.runUntil(second)
			require.Equal(t, c.start+smallPacketAirtime, p.deliveredAt)
		})
	}
}

func TestForwardingBacksOffOnlyAfterAnAggregate(t *testing.T) {
	for _, c := range []struct{ packets, delay, start int64 }{
		{1, 10_000, 43_000},
		{2, 10_000, 43_000 + 5*9_000},
		{2, 50_000, 43_000 + 9_000}, // after AIFS
	} {
		d := newDriver(wifi4Channel, constantRandom(5))
		from := d.AddStation()
		for range c.packets {
			d.queueUplink(from, smallPacketBytes)
		}
		d.transmit()
		end := d.now
		d.runUntil(end + c.delay)
		d.queueDownlink(d.AddStation(), smallPacketBytes)
		require.Equal(t, end+c.start, d.Next(), "%+v", c)
	}
}

func TestAggregateLimitsAndAirtime(t *testing.T) {
	for _, c := range []struct {
		name          string
		spec          topology.Channel
		size          int64
		packets       int
		transmitNanos int64
	}{
		{"duration", wifi4Channel, 1500, 31, 36_000 + 5_296_620}, // 47,802 bytes; 32 packets would take 5,503 µs
		{"bytes", wifi5Channel, 1500, 42, 40_000 + 1_195_735},    // 64,764 bytes
		{"packets", wifi4Channel, 52, 64, 36_000 + 666_592},      // 6,016 bytes
		{"one oversized packet", topology.Channel{Rate: 1_000_000}, 1500, 1, 12_336_000},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newDriver(c.spec, constantRandom(0))
			station := d.AddStation()
			for range 100 {
				d.queueUplink(station, c.size)
			}
			d.transmit()
			require.Len(t, d.delivered, c.packets)
			require.Equal(t, 9_000+c.transmitNanos+48_000, d.now)
		})
	}
}

func TestCollisionsDoubleTheWindow(t *testing.T) {
	// Both stations always choose the last backoff slot, so they keep colliding. On its eighth draw, station 1 chooses
	// an earlier slot.
	d := newDriver(wifi4Channel, func(radio int32, counter uint64) uint64 {
		if radio == 1 && counter == 8 {
			return 4093
		}
		return 4095
	})
	a, b := d.AddStation(), d.AddStation()
	short, long := d.queueUplink(a, 52), d.queueUplink(b, smallPacketBytes)
	for _, window := range []int64{32, 64, 128, 256, 512, 1024, 1024} {
		d.transmit()
		require.Equal(t, d.now+aifs+(window-1)*slotTime, d.Next())
	}
	d.transmit()
	require.Empty(t, d.delivered)

	d.transmit()
	require.Equal(t, d.now+aifs+slotTime, d.Next(), "the loser counted the slot in which the winner began, and then froze")
	d.transmit()
	require.Equal(t, []*packet{short, long}, d.delivered)
	require.EqualValues(t, 8*smallPacketAirtime, d.Counters(d.now).Collided, "a collision lasts as long as its longest frame")
	d.queueUplink(b, smallPacketBytes)
	require.Equal(t, d.now+aifs+15*slotTime, d.Next(), "success resets the window")
}

func TestAccessPointServesTheStationWithTheOldestPacket(t *testing.T) {
	d := newDriver(wifi4Channel, constantRandom(0))
	a, b := d.AddStation(), d.AddStation()
	b1, a1, b2 := d.queueDownlink(b, 101), d.queueDownlink(a, 102), d.queueDownlink(b, 103)
	d.runUntil(d.Next())
	b3, a2 := d.queueDownlink(b, 104), d.queueDownlink(a, 105) // too late for the first aggregate
	d.runUntil(second)
	require.Equal(t, []*packet{b1, b2, a1, a2, b3}, d.delivered)
	require.EqualValues(t, 3, d.Counters(d.now).Aggregates)
}

func TestAccessPointQueueIsBounded(t *testing.T) {
	spec := wifi4Channel
	spec.Queue = 3000
	d := newDriver(spec, constantRandom(0))
	a, b := d.AddStation(), d.AddStation()
	require.NotNil(t, d.queueDownlink(a, 1500))
	require.NotNil(t, d.queueDownlink(b, 1500))
	require.Nil(t, d.queueDownlink(a, 1))
	d.transmit()
	require.NotNil(t, d.queueDownlink(b, 1500))
	require.Nil(t, d.queueDownlink(b, 1))
	d.runUntil(second)
	require.Len(t, d.delivered, 3)
	require.EqualValues(t, 2, d.Counters(d.now).Dropped)
}

func TestNeighboursTakeTheirShareAtAnyLoad(t *testing.T) {
	const elapsed = 100 * second
	for _, ppm := range []int64{100_000, 500_000, 900_000} {
		for _, backlog := range []int{0, 100} {
			spec := wifi4Channel
			spec.NeighboursPPM = ppm
			d := newDriver(spec, seededRandom(1))
			station := d.AddStation()
			d.onDeliver = func() { d.queueUplink(station, 1500) }
			for range backlog {
				d.queueUplink(station, 1500)
			}
			d.runUntil(elapsed)
			c := d.Counters(elapsed)
			require.InEpsilon(t, elapsed/1_000_000*ppm, c.Neighbours, 0.03)
			if backlog == 0 {
				require.Zero(t, c.Airtime)
				continue
			}
			require.Equal(t, elapsed-c.Neighbours, c.Airtime)
			const perPacket = (43_000 + 67_500 + 36_000 + 5_296_620 + 48_000) / 31
			require.InEpsilon(t, c.Airtime/perPacket, c.Packets, 0.02)
		}
	}
}

func TestRandomTrafficKeepsOrderAndFitsIntoElapsedTime(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		spec := []topology.Channel{wifi4Channel, wifi5Channel}[seed%2]
		spec.NeighboursPPM, spec.Queue = rng.Int64N(3)*300_000, 50_000
		d := newDriver(spec, seededRandom(seed))
		stations := make([]*Station[*packet], 1+rng.IntN(40))
		for i := range stations {
			stations[i] = d.AddStation()
		}
		sent, queueOf := map[int][]*packet{}, map[*packet]int{}
		maxGap := 1 + rng.Int64N(500_000)
		var bytes int64
		for range 1000 {
			queue := rng.IntN(2 * len(stations))
			send := []func(*Station[*packet], int64) *packet{d.queueUplink, d.queueDownlink}[queue%2]
			if p := send(stations[queue/2], 52+rng.Int64N(1449)); p != nil {
				sent[queue], queueOf[p] = append(sent[queue], p), queue
				bytes += p.size + frameOverhead
			}
			d.runUntil(d.now + rng.Int64N(maxGap))
			c := d.Counters(d.now)
			require.LessOrEqual(t, c.Airtime+c.Neighbours, d.now, "seed %d", seed)
		}
		d.runUntil(d.now + 10*second)
		received := map[int][]*packet{}
		for _, p := range d.delivered {
			received[queueOf[p]] = append(received[queueOf[p]], p)
		}
		require.Equal(t, sent, received, "seed %d", seed)
		c := d.Counters(d.now)
		require.EqualValues(t, 1000, c.Packets+c.Dropped, "seed %d", seed)
		minAirtime := bytes*8*second/spec.Rate + c.Aggregates*(spec.Preamble+blockAckTime)
		require.GreaterOrEqual(t, c.Airtime-c.Collided, minAirtime, "seed %d", seed)
	}
}
