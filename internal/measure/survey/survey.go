// SPDX-License-Identifier: Apache-2.0

// Package survey measures a set of boards and their network, and derives a profile and a topology for the simulator. No
// protocol runs during a survey, so running a protocol later is an independent test of the result.
//
// [MeasureCosts] and [MeasureNetwork] direct the probes of package hostprobe. [Infer] is a pure function from the
// measurements to a topology, and [Model.Compare] repeats the main measurements in the simulator.
//
// Hosts are numbered: first the boards, then the controlling machine.
package survey

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/measure/hostprobe"
)

const (
	// MinBoards and MaxBoards bound the number of boards in a survey. A topology has at most 64 places, and the
	// controller takes one of them.
	MinBoards, MaxBoards = 2, 63
	// maxPeers is the maximum number of peers that exchange data with a host while its link is measured.
	maxPeers = 4

	// Sizes of pings, in bytes. The long ping fits into TCP's initial congestion window.
	shortPingBytes, packetPingBytes, longPingBytes = hostprobe.PongBytes, 1400, 9 * segmentBytes
	pingPause                                      = 2 * time.Millisecond

	// maxGoodputForPacketTiming is the rate in bit/s above which single packets are too short to time from user space.
	maxGoodputForPacketTiming = 120e6
	// These are the datagram sizes of packet trains, in bytes. maxPacketRate is the maximum number of small datagrams per
	// second, so that the network is the bottleneck rather than a CPU.
	largeDatagramBytes, minSmallDatagramBytes, maxPacketRate = 1400, 100, 8000
)

// flow is traffic from one host to another.
type flow struct{ from, to int }

// rttQuantiles holds quantiles of a round-trip time.
type rttQuantiles struct{ median, p90 time.Duration }

// network is a real or simulated network. The flows of one call run at the same time.
type network interface {
	ping(ctx context.Context, flows []flow, bytes int, pause time.Duration) ([]rttQuantiles, error)
	// transfer returns the total TCP goodput in bit/s.
	transfer(ctx context.Context, flows []flow) (float64, error)
}

// Measurements describes a network. Rates are TCP goodput in bit/s.
type Measurements struct {
	boardNames         []string              // of the boards
	localBoards        []int                 // the board on which the controller runs, if any
	wireless           []bool                // by host
	bitRates           []float64             // by host, as its system reports it; 0 if unknown
	boardHosts         []string              // the boards' addresses without ports; may be empty
	rtt                map[flow]rttQuantiles // for the flows of pingRounds
	idleRTTs           [][]time.Duration     // round-trip times after a period of silence, by board
	pairGoodputs       []float64             // goodput from each board to the next, measured separately
	totalRingGoodput   float64               // total goodput when every board sends to the next at once
	allHostsGoodput    float64               // total goodput when all boards and the controller send at once
	upRates, downRates []float64             // each host's goodput to and from several peers at once

	// The remaining fields describe the bottleneck on the path to the first board. They are zero if that measurement was
	// skipped.

	shortPingRTT, packetPingRTT, longPingRTT     time.Duration // medians for the three sizes of pings
	largeDatagramArrivals, smallDatagramArrivals hostprobe.Arrivals
	smallDatagramBytes                           int
}

func (m *Measurements) boardCount() int      { return len(m.boardNames) }
func (m *Measurements) controllerIndex() int { return len(m.boardNames) }

// pingRounds returns a schedule of pings, as rounds of concurrent flows, that covers every pair of hosts once. Each
// host sends at most once per round, and the controller, which accepts no connections, only sends.
func (m *Measurements) pingRounds() [][]flow {
	n := m.boardCount()
	rounds := make([][]flow, n)
	for r := range rounds {
		rounds[r] = []flow{{m.controllerIndex(), r}}
		for i := range n {
			if distance := r + 1; 2*distance < n || 2*distance == n && i < distance {
				rounds[r] = append(rounds[r], flow{i, (i + distance) % n})
			}
		}
	}
	return rounds
}

func (m *Measurements) ringFlows() (flows []flow) {
	for i := range m.boardCount() {
		flows = append(flows, flow{i, (i + 1) % m.boardCount()})
	}
	return flows
}

// peerFlows returns the flows from a host to several boards, and the reverse flows. Several boards are needed, because
// a single peer could itself be the bottleneck.
func (m *Measurements) peerFlows(host int) (out, in []flow) {
	for i := range min(m.boardCount(), maxPeers) {
		peer := (host + 1 + i) % m.boardCount()
		if loopback := peer == host || host == m.controllerIndex() && slices.Contains(m.localBoards, peer); !loopback {
			out, in = append(out, flow{host, peer}), append(in, flow{peer, host})
		}
	}
	return out, in
}

func (m *Measurements) allHostsFlows() []flow {
	if m.localBoards != nil { // the controller runs on a board, whose own flow already saturates the link
		return m.ringFlows()
	}
	out, _ := m.peerFlows(m.controllerIndex())
	return slices.Concat(m.ringFlows(), out)
}

func (m *Measurements) measureDelays(ctx context.Context, n network) error {
	m.rtt = make(map[flow]rttQuantiles)
	for _, flows := range m.pingRounds() {
		times, err := n.ping(ctx, flows, shortPingBytes, pingPause)
		if err != nil {
			return err
		}
		for i, f := range flows {
			m.rtt[f] = times[i]
		}
	}
	return nil
}

func (m *Measurements) measureRates(ctx context.Context, n network, progress func(string)) (err error) {
	goodput := func(flows ...flow) (rate float64) {
		if err != nil {
			return 0
		}
		if rate, err = n.transfer(ctx, flows); err != nil && ctx.Err() == nil { // a radio can stall for a whole transfer
			rate, err = n.transfer(ctx, flows)
		}
		return rate
	}
	progress("bandwidth of pairs, alone and then all at once")
	for _, f := range m.ringFlows() {
		m.pairGoodputs = append(m.pairGoodputs, goodput(f))
	}
	// A shared channel's rate is inferred only from the ring measurement, so take the median of three transfers.
	rings := []float64{goodput(m.ringFlows()...), goodput(m.ringFlows()...), goodput(m.ringFlows()...)}
	slices.Sort(rings)
	m.totalRingGoodput, m.allHostsGoodput = rings[1], goodput(m.allHostsFlows()...)
	for host := 0; host <= m.controllerIndex() && err == nil; host++ {
		progress(fmt.Sprintf("bandwidth of %s (%d of %d)", m.hostName(host), host+1, m.boardCount()+1))
		out, in := m.peerFlows(host)
		m.upRates, m.downRates = append(m.upRates, goodput(out...)), append(m.downRates, goodput(in...))
	}
	if err != nil {
		return err
	}
	// A host's link is at least as fast as any transfer that used it, and interference can only lower a measurement. So
	// if a transfer between two boards was faster than a host's measured rate, use the faster rate.
	for i, f := range m.ringFlows() {
		m.upRates[f.from], m.downRates[f.to] = max(m.upRates[f.from], m.pairGoodputs[i]), max(m.downRates[f.to], m.pairGoodputs[i])
	}
	return nil
}

// measureRTTsBySize measures the round trips of pings of three sizes, with pauses in which a token bucket can refill.
func (m *Measurements) measureRTTsBySize(ctx context.Context, n network) error {
	results := []*time.Duration{&m.shortPingRTT, &m.packetPingRTT, &m.longPingRTT}
	for i, bytes := range []int{shortPingBytes, packetPingBytes, longPingBytes} {
		refill := time.Duration(1.5 * 8 * float64(bytes) / m.pairGoodputs[m.boardCount()-1] * float64(time.Second))
		times, err := n.ping(ctx, []flow{{m.boardCount() - 1, 0}}, bytes, max(refill, pingPause))
		if err != nil {
			return err
		}
		*results[i] = times[0].median
	}
	return nil
}

const controllerName = "this machine"

func (m *Measurements) hostName(host int) string {
	if host == m.controllerIndex() {
		return controllerName
	}
	return m.boardNames[host]
}

func quantiles(times []time.Duration) rttQuantiles {
	slices.Sort(times)
	return rttQuantiles{times[len(times)/2], times[(len(times)-1)*9/10]}
}
