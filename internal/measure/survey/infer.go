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
	// slowHostRatio is the share of a channel's goodput below which a host has a bottleneck of its own.
	slowHostRatio = 0.75
	// oneHopRatio is the goodput, relative to two stations, from which a host is taken to be wired to the access point.
	oneHopRatio = 1.4

	// Bounds of the topology format.
	minRTT                         = 2 * time.Microsecond
	minChannelRate, maxChannelRate = 100e3, 100e9
)

// Sharing is the kind of a network.
type Sharing string

// Kinds of network. The shared ones are named like the kinds of channel in a topology.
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

	measured              *Measurements
	costs                 *profile.Profile
	rate                  float64   // of the channel
	up, down              []float64 // by host; 0 is unlimited
	framing, burst, queue int64     // in bytes; 0 if unknown
	paths                 map[flow]roundTrip
}

// Infer derives a model from measurements. costs, which may be nil, is the profile that will be simulated with it.
func Infer(ctx context.Context, m *Measurements, costs *profile.Profile) (*Model, error) {
	x := &Model{Sharing: m.sharing(), measured: m, costs: costs, framing: m.framing(), paths: maps.Clone(m.rtt)}
	x.inferRates()
	x.burst = x.inferBurst()
	if wait := m.large.FullQueue; wait > 0 {
		x.queue = max(int64(wait.Seconds()*x.lineRate(m.down[0])/8), 2*packetBytes)
	}
	if x.Sharing == WiFi {
		if err := x.fitRadioRate(ctx); err != nil {
			return nil, err
		}
	}
	return x, x.inferPaths(ctx)
}

func (m *Measurements) wirelessBoards() (n int) {
	for _, wireless := range m.wireless[:m.boards()] {
		if wireless {
			n++
		}
	}
	return n
}

func (m *Measurements) sharing() Sharing {
	var alone float64
	for _, rate := range m.pairs {
		alone += rate
	}
	switch {
	case m.ring > sharedRatio*alone:
		return Separate
	case 2*m.wirelessBoards() >= m.boards():
		return WiFi
	}
	return Plain
}

// framing solves for the overhead per packet at which both trains had the same bit rate.
func (m *Measurements) framing() int64 {
	large, small := m.large.PerSecond, m.small.PerSecond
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
	return payload + tcpHeaderBytes + float64(cmp.Or(x.framing, ethernetFraming))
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
		x.ControllerShares = m.everyone < m.ring+m.up[controller]/2
	case WiFi:
		x.ControllerShares = max(m.up[controller], m.down[controller]) < oneHopRatio*m.ring
	}
	// One acknowledgement for two segments crosses the channel too.
	x.rate = x.lineRate(m.ring) + m.ring*x.wireBytes(0)/(2*segmentBytes)
	for host := range controller + 1 {
		limit := func(goodput float64) float64 {
			if (x.onChannel(host) || x.Sharing == WiFi) && goodput > slowHostRatio*m.ring {
				return 0
			}
			return x.lineRate(goodput)
		}
		x.up, x.down = append(x.up, limit(m.up[host])), append(x.down, limit(m.down[host]))
	}
}

func (x *Model) onChannel(host int) bool {
	return x.Sharing != Separate && (host != x.measured.controller() || x.ControllerShares)
}

// inferBurst returns the size of the bottleneck's token bucket, up to the size of a long ping. On a physical link a
// full packet takes its serialisation time, and the result is 0.
func (x *Model) inferBurst() int64 {
	m := x.measured
	delayedBytes := func(rtt time.Duration) float64 {
		return max(rtt-m.shortRTT, 0).Seconds() * x.lineRate(m.pairs[m.boards()-1]) / 8
	}
	if m.longRTT == 0 || delayedBytes(m.packetRTT) > packetPing/2 {
		return 0
	}
	packet := x.wireBytes(segmentBytes)
	return int64(max(longPing/segmentBytes*packet-delayedBytes(m.longRTT), packet))
}

// fitRadioRate finds the physical rate at which simulated pairs reach the measured total. Contention and aggregation
// leave no closed form, but goodput is nearly proportional to the rate.
func (x *Model) fitRadioRate(ctx context.Context) error {
	const steps, hops = 4, 2
	x.rate *= hops
	for range steps {
		n, err := x.simulated()
		if err != nil {
			return err
		}
		goodput, err := n.transfer(ctx, x.measured.ringFlows())
		if err != nil {
			return err
		}
		x.rate *= x.measured.ring / goodput
	}
	return nil
}

// inferPaths subtracts from each round trip the time that the simulator adds for links, channels and CPUs.
func (x *Model) inferPaths(ctx context.Context) error {
	for f, t := range x.paths {
		t.median = max(t.median, minRTT)
		x.paths[f] = roundTrip{t.median, t.median}
	}
	n, err := x.simulated()
	if err != nil {
		return err
	}
	flows := slices.Concat(x.measured.pingRounds()...)
	simulated, err := n.ping(ctx, flows, shortPing, pingPause)
	if err != nil {
		return err
	}
	for i, f := range flows {
		t, added := x.measured.rtt[f], simulated[i].median-x.paths[f].median
		x.paths[f] = roundTrip{max(t.median-added, minRTT), max(t.p90-added, minRTT)}
	}
	return nil
}

func (x *Model) simulated() (simulatedNetwork, error) {
	t, err := topology.Parse("measured topology", x.Encode("measured"))
	return simulatedNetwork{t, x.costs}, err
}
