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
	ethernetFramingBytes                         = 38
	// maxFramingBytes is the largest plausible overhead per packet, including tunnel headers. A larger estimate means
	// that a CPU, not the link, limited the rate of small packets.
	maxFramingBytes = 128
)

const (
	// sharedChannelThreshold is the threshold between separate links and a shared channel. It applies to the goodput of
	// all pairs at once, divided by the sum of their individual goodputs. That ratio is near 1 on separate links, and at
	// most 1/2 on one channel.
	sharedChannelThreshold = 0.65
	// A host whose goodput is at most slowHostRatio times the channel's goodput is taken to have a bottleneck of its own.
	slowHostRatio = 0.75
	// A host is taken to be wired to the access point if its goodput is at least wiredHostGoodputRatio times the goodput
	// between two wireless stations.
	wiredHostGoodputRatio = 1.4

	// These are the limits that a topology file allows.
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
	pathRTTs                             map[flow]rttQuantiles
}

// Infer derives a model from measurements. The parameter costs is the hardware profile that will be simulated together
// with the model, or nil.
func Infer(ctx context.Context, m *Measurements, costs *profile.Profile) (*Model, error) {
	x := &Model{
		Sharing: m.inferSharing(), measured: m, costs: costs, framingBytes: m.inferFramingBytes(), pathRTTs: maps.Clone(m.rtt),
	}
	x.inferRates()
	x.burstBytes = x.inferBurstBytes()
	if wait := m.largeDatagramArrivals.FullQueue; wait > 0 {
		x.queueBytes = max(int64(wait.Seconds()*x.lineRate(m.downRates[0])/8), 2*packetBytes)
	}
	if x.Sharing == WiFi {
		if err := x.fitRadioRate(ctx); err != nil {
			return nil, err
		}
	}
	return x, x.inferPathDelays(ctx)
}

func (m *Measurements) wirelessBoardCount() (n int) {
	for _, wireless := range m.wireless[:m.boardCount()] {
		if wireless {
			n++
		}
	}
	return n
}

func (m *Measurements) inferSharing() Sharing {
	var alone float64
	for _, rate := range m.pairGoodputs {
		alone += rate
	}
	switch {
	case m.totalRingGoodput > sharedChannelThreshold*alone:
		return Separate
	case 2*m.wirelessBoardCount() >= m.boardCount():
		return WiFi
	}
	return Plain
}

// inferFramingBytes returns the link's overhead per packet in bytes, or 0 if it is unknown. It assumes that the packet
// trains with large and with small packets arrived at the same bit rate, and solves for the overhead.
func (m *Measurements) inferFramingBytes() int64 {
	large, small := m.largeDatagramArrivals.PerSecond, m.smallDatagramArrivals.PerSecond
	if large == 0 || small <= large {
		return 0
	}
	bytes := math.Round((large*largeDatagramBytes-small*float64(m.smallDatagramBytes))/(small-large)) - udpHeaderBytes
	if bytes < -udpHeaderBytes || bytes > maxFramingBytes {
		return 0
	}
	return max(int64(bytes), 1)
}

// wireBytes returns the size on a link of a TCP packet with the given payload.
func (x *Model) wireBytes(payload float64) float64 {
	return payload + tcpHeaderBytes + float64(cmp.Or(x.framingBytes, ethernetFramingBytes))
}

// lineRate returns the rate of a link that carries the given goodput.
func (x *Model) lineRate(goodput float64) float64 {
	return goodput * x.wireBytes(segmentBytes) / segmentBytes
}

func (x *Model) inferRates() {
	m := x.measured
	controller := m.controllerIndex()
	switch x.Sharing {
	// If the controller had its own link, its traffic would raise the total goodput. If the total hardly rises, the
	// controller shares the boards' channel.
	case Plain:
		x.ControllerShares = m.allHostsGoodput < m.totalRingGoodput+m.upRates[controller]/2
	case WiFi:
		x.ControllerShares = max(m.upRates[controller], m.downRates[controller]) < wiredHostGoodputRatio*m.totalRingGoodput
		if x.hasSlowBoard() { // that board lowers the ring's goodput more than the controller's
			x.ControllerShares = m.wireless[controller]
		}
	}
	// The channel also carries one TCP acknowledgement for every two segments.
	x.channelRate = x.lineRate(m.totalRingGoodput) + m.totalRingGoodput*x.wireBytes(0)/(2*segmentBytes)
	for host := range controller + 1 {
		limit := func(goodput float64) float64 {
			if x.isSlowRadio(host) {
				return 0
			}
			if (x.isOnChannel(host) || x.Sharing == WiFi) && goodput > slowHostRatio*m.totalRingGoodput {
				return 0
			}
			return x.lineRate(goodput)
		}
		x.upRates, x.downRates = append(x.upRates, limit(m.upRates[host])), append(x.downRates, limit(m.downRates[host]))
	}
}

func (x *Model) isOnChannel(host int) bool {
	return x.Sharing != Separate && (host != x.measured.controllerIndex() || x.ControllerShares)
}

// inferBurstBytes estimates the size of the bottleneck's token bucket, in bytes. The estimate cannot exceed the size of
// the longest ping. It returns 0 if even a single packet is delayed by its serialisation time, which indicates a
// physical link without a token bucket.
func (x *Model) inferBurstBytes() int64 {
	m := x.measured
	delayedBytes := func(rtt time.Duration) float64 {
		return max(rtt-m.shortPingRTT, 0).Seconds() * x.lineRate(m.pairGoodputs[m.boardCount()-1]) / 8
	}
	if m.longPingRTT == 0 || delayedBytes(m.packetPingRTT) > packetPingBytes/2 {
		return 0
	}
	packet := x.wireBytes(segmentBytes)
	return int64(max(longPingBytes/segmentBytes*packet-delayedBytes(m.longPingRTT), packet))
}

// fitRadioRate adjusts the Wi-Fi channel's bit rate so that the simulated total goodput matches the measured total. It
// iterates, because contention and frame aggregation rule out a formula. Each step assumes that goodput is proportional
// to the bit rate, which is nearly true.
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
		x.channelRate *= x.measured.totalRingGoodput / goodput
	}
	return nil
}

// inferPathDelays computes the delay of each path for the topology. The simulator adds its own delays for links,
// channels and CPUs, so these are subtracted from the measured round-trip times.
func (x *Model) inferPathDelays(ctx context.Context) error {
	for f, t := range x.pathRTTs {
		t.median = max(t.median, minRTT)
		x.pathRTTs[f] = rttQuantiles{t.median, t.median}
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
		t, added := x.measured.rtt[f], simulated[i].median-x.pathRTTs[f].median
		x.pathRTTs[f] = rttQuantiles{max(t.median-added, minRTT), max(t.p90-added, minRTT)}
	}
	return nil
}

func (x *Model) simulatedNetwork() (simulatedNetwork, error) {
	t, err := topology.Parse("measured topology", x.Encode("measured"))
	return simulatedNetwork{t, x.costs}, err
}
