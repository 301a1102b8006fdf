// SPDX-License-Identifier: Apache-2.0

package wifi

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/netsim/topology"
)

// losing returns draws that lose the frames with the given numbers, counted from 1. Each backoff is the longest
// possible.
func losing(frames ...uint64) func(int32, uint64) uint64 {
	return func(id int32, counter uint64) uint64 {
		switch {
		case id >= 0:
			return maxWindow - 1
		case slices.Contains(frames, counter):
			return 0
		}
		return 999_999
	}
}

var lossyRadio = topology.Radio{ErrorsPPM: 100_000}

func TestContentionWindowDoublesOnlyIfNoPacketArrives(t *testing.T) {
	for name, c := range map[string]struct {
		packets int
		lost    []uint64
		// backoffs holds the slots before each further transmission.
		backoffs []int64
	}{
		"a lone packet, lost three times": {1, []uint64{1, 2, 3}, []int64{31, 63, 127}},
		"one of two packets":              {2, []uint64{1}, []int64{15}},
		"both packets, and then one":      {2, []uint64{1, 2, 3}, []int64{31, 15}},
	} {
		d := newDriver(wifi4Channel, losing(c.lost...))
		station := d.Channel.AddStation(lossyRadio)
		for range c.packets {
			d.queueUplink(station, smallPacketBytes)
		}
		var backoffs []int64
		for d.transmit(); d.Next() != Never; d.transmit() {
			backoffs = append(backoffs, (d.Next()-d.now-aifs)/slotTime)
		}
		require.Equal(t, c.backoffs, backoffs, name)
		require.Len(t, d.delivered, c.packets, name)
	}
}

func TestLostPacketIsRepeatedAloneAndHoldsBackLaterPackets(t *testing.T) {
	d := newDriver(wifi4Channel, losing(2))
	station := d.Channel.AddStation(lossyRadio)
	var sent []*packet
	for range 3 {
		sent = append(sent, d.queueDownlink(station, smallPacketBytes))
	}
	d.transmit()
	require.Equal(t, sent[:1], d.delivered)
	start := d.Next()
	d.transmit()
	require.EqualValues(t, smallPacketAirtime, d.now-start)
	for i, p := range sent {
		require.Same(t, p, d.delivered[i])
	}
	require.Zero(t, d.accessPointBytes)
}

func TestLostPacketLimitsTheWindowOfTheNextAggregate(t *testing.T) {
	d := newDriver(wifi4Channel, losing(1))
	station := d.Channel.AddStation(lossyRadio)
	for range 2 * MaxAggregate {
		d.queueUplink(station, 100)
	}
	d.transmit()
	d.transmit()
	require.Len(t, d.delivered, MaxAggregate)
}

func TestSlowStationSendsSmallAggregatesAndProlongsCollisions(t *testing.T) {
	const slowRate = 7_200_000
	d := newDriver(wifi4Channel, seededRandom(1))
	slow, fast := d.Channel.AddStation(topology.Radio{Rate: slowRate}), d.AddStation()
	for range 10 {
		d.queueUplink(slow, 1500)
		d.queueUplink(fast, 1500)
	}
	d.transmit()
	require.Empty(t, d.delivered)
	require.EqualValues(t, 36_000+3*1542*int64(8e9)/slowRate+48_000, d.Counters(d.now).Collided)
	require.Zero(t, fast.Airtime())

	d.runUntil(second)
	require.EqualValues(t, 4+1, d.Counters(d.now).Aggregates)
	require.Equal(t, d.Counters(d.now).Airtime, slow.Airtime()+fast.Airtime())
}

func TestFrameErrorsCostTheirShareOfTheThroughput(t *testing.T) {
	deliver := func(spec topology.Radio) float64 {
		d := newDriver(wifi4Channel, seededRandom(1))
		station := d.Channel.AddStation(spec)
		for range 10_000 {
			d.queueUplink(station, 1500)
		}
		d.runUntil(second)
		return float64(len(d.delivered))
	}
	require.InDelta(t, 0.9, deliver(lossyRadio)/deliver(topology.Radio{}), 0.02)
}
