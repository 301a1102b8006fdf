// SPDX-License-Identifier: Apache-2.0

package run

import (
	"time"

	"github.com/edgebft/edgebft/experiments/result"
)

// reportChannels reports the use of the shared channels between two counter readings.
func (x *run) reportChannels(r *result.Result, from, to counters) {
	window := max(int64(x.s.Window.Measure), 1)
	for i, b := range to.channels {
		a := from.channels[i]
		airtime, neighbours := b.Airtime-a.Airtime, b.Neighbours-a.Neighbours
		radios, _ := x.countHostsOn(b.Name, x.isLoadGenerator)
		c := result.Channel{
			Name: b.Name, Stations: b.Stations, DeviceRadios: int(radios),
			Utilization:         result.FixedRatio(airtime+neighbours, window),
			Neighbours:          result.FixedRatio(neighbours, window),
			Collisions:          result.FixedRatio(b.Collided-a.Collided, window),
			PacketsPerAggregate: result.FixedRatio(b.Packets-a.Packets, max(b.Aggregates-a.Aggregates, 1)),
			Dropped:             b.Dropped - a.Dropped,
			LimitTPS:            x.channelMaxRate(&x.Topology.Channels[i], b.Capacity, to),
		}
		if x.Topology.Channels[i].Plain {
			c.DeviceRadios = 0
		}
		if r.Committed > 0 {
			c.AirtimeMSPerReq = new(result.FixedRatio(airtime, r.Committed*int64(time.Millisecond)))
		}
		r.Channels = append(r.Channels, c)
	}
}
