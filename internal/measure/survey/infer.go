// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
)

// Sizes on a network with an MTU of 1,500 bytes.
const (
	segmentBytes, tcpHeaderBytes, udpHeaderBytes = 1448, 52, 28
	packetBytes                                  = segmentBytes + tcpHeaderBytes
	ethernetFraming                              = 38
	// maxFraming allows for a tunnel. A larger result means that a CPU limited the small packets.
	maxFraming = 128
)

const (
	// sharedRatio is the threshold between separate links and a shared channel. It applies to the goodput of all pairs at
	// once, divided by the sum of their individual goodputs. That ratio is near 1 on separate links, and at most 1/2 on
	// one channel.
	sharedRatio = 0.65
	// A host whose goodput is at most slowHostRatio times the channel's goodput is taken to have a bottleneck of its own.
	slowHostRatio = 0.75
	// A host is taken to be wired to the access point if its goodput is at least oneHopRatio times the goodput between
	// two wireless stations.
	oneHopRatio = 1.4

	// Bounds of the topology format.
	minRTT                         = 2 * time.Microsecond
	minChannelRate, maxChannelRate = 100e3, 100e9
)

// Sharing describes whether the hosts have separate links or share a channel.
type Sharing string

// Values of Sharing. The values for shared channels have the same names as the kinds of channel in a topology.
const (
	Separate Sharing = "separate"
	Plain    Sharing = "plain"
	WiFi     Sharing = "wifi"
)

// Model is the network that explains a set of measurements. Rates are in bit/s, including headers.
type Model struct {
	Sharing Sharing
	// ControllerShares reports whether the controlling machine is on the boards' channel.
	ControllerShares bool

	measured                             *Measurements
	costs                                *profile.Profile
	channelRate                          float64
	upRates, downRates                   []float64 // by host; 0 is unlimited
	framingBytes, burstBytes, queueBytes int64     // in bytes; 0 if unknown
	paths                                map[flow]roundTrip
}

// Infer derives a model from measurements. costs, which may be nil, is the profile that will be simulated with it.
func Infer(ctx context.Context, m *Measurements, costs *profile.Profile) (*Model, error) {
	x := &Model{
		Sharing: m.inferSharing(), measured: m, costs: costs, framingBytes: m.inferFraming(), paths: maps.Clone(m.rtt),
	}
	x.inferRates()
	x.burstBytes = x.inferBurst()
	if wait := m.largeArrivals.FullQueue; wait > 0 {
		x.queueBytes = max(int64(wait.Seconds()*x.lineRate(m.downRates[0])/8), 2*packetBytes)
	}
	if x.Sharing == WiFi {
		if err := x.fitRadioRate(ctx); err != nil {
			return nil, err
		}
	}
	return x, x.inferPaths(ctx)
}

func (m *Measurements) wirelessBoards() (n int) {
	for _, wireless := range m.wireless[:m.boardCount()] {
		if wireless {
			n++
		}
	}
	return n
}

func (m *Measurements) inferSharing() Sharing {
	var alone float64
	for _, rate := range m.pairRates {
		alone += rate
	}
	switch {
	case m.ringRate > sharedRatio*alone:
		return Separate
	case 2*m.wirelessBoards() >= m.boardCount():
		return WiFi
	}
	return Plain
}

// inferFraming returns the link's overhead per packet in bytes, or 0 if it is unknown. It assumes that the trains of
// large and small packets arrived at the same bit rate, and solves for the overhead.
func (m *Measurements) inferFraming() int64 {
	large, small := m.largeArrivals.PerSecond, m.smallArrivals.PerSecond
	if large == 0 || small <= large {
		return 0
	}
	bytes := math.Round((large*largeDatagram-small*float64(m.smallBytes))/(small-large)) - udpHeaderBytes
	if bytes < -udpHeaderBytes || bytes > maxFraming {
		return 0
	}
	return max(int64(bytes), 1)
}

// wireBytes returns the size on a link of a TCP packet with the given payload.
func (x *Model) wireBytes(payload float64) float64 {
	return payload + tcpHeaderBytes + float64(cmp.Or(x.framingBytes, ethernetFraming))
}

// lineRate returns the rate of a link that carries the given goodput.
func (x *Model) lineRate(goodput float64) float64 {
	return goodput * x.wireBytes(segmentBytes) / segmentBytes
}

func (x *Model) inferRates() {
	m := x.measured
	controller := m.controller()
	switch x.Sharing {
	case Plain: // a controller that bypasses the channel adds its own goodput to the total
		x.ControllerShares = m.allHostsRate < m.ringRate+m.upRates[controller]/2
	case WiFi:
		x.ControllerShares = max(m.upRates[controller], m.downRates[controller]) < oneHopRatio*m.ringRate
	}
	// The channel also carries one TCP acknowledgement for every two segments.
	x.channelRate = x.lineRate(m.ringRate) + m.ringRate*x.wireBytes(0)/(2*segmentBytes)
	for host := range controller + 1 {
		limit := func(goodput float64) float64 {
			if (x.isOnChannel(host) || x.Sharing == WiFi) && goodput > slowHostRatio*m.ringRate {
				return 0
			}
			return x.lineRate(goodput)
		}
		x.upRates, x.downRates = append(x.upRates, limit(m.upRates[host])), append(x.downRates, limit(m.downRates[host]))
	}
}

func (x *Model) isOnChannel(host int) bool {
	return x.Sharing != Separate && (host != x.measured.controller() || x.ControllerShares)
}

// inferBurst returns the size of the bottleneck's token bucket, up to the size of a long ping. On a physical link a
// full packet takes its serialisation time, and the result is 0.
func (x *Model) inferBurst() int64 {
	m := x.measured
	delayedBytes := func(rtt time.Duration) float64 {
		return max(rtt-m.shortRTT, 0).Seconds() * x.lineRate(m.pairRates[m.boardCount()-1]) / 8
	}
	if m.longRTT == 0 || delayedBytes(m.packetRTT) > packetPingBytes/2 {
		return 0
	}
	packet := x.wireBytes(segmentBytes)
	return int64(max(longPingBytes/segmentBytes*packet-delayedBytes(m.longRTT), packet))
}

// fitRadioRate finds the physical rate at which simulated pairs reach the measured total. Contention and aggregation
// leave no closed form, but goodput is nearly proportional to the rate.
func (x *Model) fitRadioRate(ctx context.Context) error {
	const steps, hops = 4, 2
	x.channelRate *= hops
	for range steps {
		n, err := x.simulatedNetwork()
		if err != nil {
			return err
		}
		goodput, err := n.transfer(ctx, x.measured.ringFlows())
		if err != nil {
			return err
		}
		x.channelRate *= x.measured.ringRate / goodput
	}
	return nil
}

// inferPaths subtracts from each round trip the time that the simulator adds for links, channels and CPUs.
func (x *Model) inferPaths(ctx context.Context) error {
	for f, t := range x.paths {
		t.median = max(t.median, minRTT)
		x.paths[f] = roundTrip{t.median, t.median}
	}
	n, err := x.simulatedNetwork()
	if err != nil {
		return err
	}
	flows := slices.Concat(x.measured.pingRounds()...)
	simulated, err := n.ping(ctx, flows, shortPingBytes, pingPause)
	if err != nil {
		return err
	}
	for i, f := range flows {
		t, added := x.measured.rtt[f], simulated[i].median-x.paths[f].median
		x.paths[f] = roundTrip{max(t.median-added, minRTT), max(t.p90-added, minRTT)}
	}
	return nil
}

func (x *Model) simulatedNetwork() (simulatedNetwork, error) {
	t, err := topology.Parse("measured topology", x.Encode("measured"))
	return simulatedNetwork{t, x.costs}, err
}
