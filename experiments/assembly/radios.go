// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/topology"
)

// hopCost is the time for one hop over a Wi-Fi channel, in thousandths of the time at the channel's rate without frame
// errors.
type hopCost struct{ perByte, perTransmission int64 }

func (a hopCost) max(b hopCost) hopCost {
	return hopCost{max(a.perByte, b.perByte), max(a.perTransmission, b.perTransmission)}
}

// hopCosts returns the mean and the highest cost of a group's hosts on a channel. Both are zero if it has none there.
func hopCosts(t *topology.Topology, channel int, places []int, hosts int) (mean, highest hopCost) {
	var stations int64
	for i := range hosts {
		place := places[i%len(places)]
		if t.ChannelOf(place) != channel {
			continue
		}
		r := t.RadioOf(place)
		cost := hopCost{1000 * t.Channels[channel].Rate / r.EffectiveRate(), 1e9 / (1_000_000 - r.ErrorsPPM)}
		mean.perByte += cost.perByte
		mean.perTransmission += cost.perTransmission
		highest = highest.max(cost)
		stations++
	}
	stations = max(stations, 1)
	return hopCost{mean.perByte / stations, mean.perTransmission / stations}, highest
}

// equivalentChannel returns a channel with equal, error-free radios that is as slow as the given channel in the worst
// view. In that view, the slowest replica leads, so one end of each message is that replica. The other end is an
// average replica or client host.
func equivalentChannel(s *scenario.Scenario, t *topology.Topology, channel int) *topology.Channel {
	c := t.Channels[channel]
	if c.Plain || !t.HasRadioSettings() {
		return &c
	}
	replicas, leader := hopCosts(t, channel, t.Replicas, s.Machines())
	clients, _ := hopCosts(t, channel, clientPlaces(s, t), s.ClientHosts)
	cost := replicas.max(clients)
	if leader != (hopCost{}) {
		cost = hopCost{(cost.perByte + leader.perByte) / 2, (cost.perTransmission + leader.perTransmission) / 2}
	}
	if cost == (hopCost{}) { // neither replicas nor clients use the channel
		return &c
	}
	c.Rate = max(1000*c.Rate/max(cost.perByte, 1), 1000)
	c.Preamble += (int64(channelAccessTime) + c.Preamble) * (cost.perTransmission - 1000) / 1000
	return &c
}

// fastestChannel returns a channel at the rate of its fastest radio, for lower bounds.
func fastestChannel(t *topology.Topology, channel int) *topology.Channel {
	c := t.Channels[channel]
	for place := range t.Places {
		if t.ChannelOf(place) == channel {
			c.Rate = max(c.Rate, t.RadioOf(place).Rate)
		}
	}
	return &c
}
