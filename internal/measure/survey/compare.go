// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"context"
	"fmt"
	"slices"
)

// relativeTolerance is the largest relative difference between a simulated and a measured value that is not reported.
const relativeTolerance = 0.2

// delayToleranceMS is the difference in round-trip time below which no mismatch is reported. It allows for the costs of
// TLS and of hand-offs between goroutines, which only simulated pings include.
const delayToleranceMS = 0.25

// Comparison holds the results of one measurement (probe), on the real network and in the simulator.
type Comparison struct {
	Probe     string  `json:"probe"`
	Unit      string  `json:"unit"`
	Measured  float64 `json:"measured"`
	Simulated float64 `json:"simulated"`
}

// Compare repeats the main measurements in the simulator, on the topology that [Model.Encode] produces.
func (x *Model) Compare(ctx context.Context) ([]Comparison, error) {
	n, err := x.simulatedNetwork()
	if err != nil {
		return nil, err
	}
	m := x.measured
	paths := []flow{m.medianPath(false), m.medianPath(true)}
	times, err := n.ping(ctx, paths, shortPingBytes, pingPause)
	if err != nil {
		return nil, err
	}
	var list []Comparison
	for i, name := range []string{"round trip between boards", "round trip from this machine"} {
		measured := m.rtt[paths[i]].median
		list = append(list, Comparison{name, "ms", 1e3 * measured.Seconds(), 1e3 * times[i].median.Seconds()})
	}
	out, in := m.peerFlows(m.controllerIndex())
	for _, t := range []struct {
		name     string
		flows    []flow
		measured float64
	}{
		{"one pair alone", m.ringFlows()[:1], m.pairGoodputs[0]},
		{"all pairs at once", m.ringFlows(), m.totalRingGoodput},
		{"all pairs and this machine", m.allHostsFlows(), m.allHostsGoodput},
		{"from this machine", out, m.upRates[m.controllerIndex()]},
		{"to this machine", in, m.downRates[m.controllerIndex()]},
	} {
		goodput, err := n.transfer(ctx, t.flows)
		if err != nil {
			return nil, err
		}
		list = append(list, Comparison{t.name, "Mbit/s", t.measured / 1e6, goodput / 1e6})
	}
	return list, nil
}

// Warnings lists the reasons to distrust the model, given the result of Compare.
func (x *Model) Warnings(compared []Comparison) (list []string) {
	m := x.measured
	for _, c := range mismatchedProbes(compared) {
		list = append(list, c.describeError()+"; if the network or the machines were busy, calibrate again")
	}
	if n := m.wirelessBoardCount(); n > 0 && (n < m.boardCount() || x.Sharing != WiFi) {
		list = append(list, fmt.Sprintf("%d of %d boards use Wi-Fi, but all are simulated with %s", n, m.boardCount(), x))
	}
	if m.longPingRTT > 0 && m.largeDatagramArrivals.PerSecond == 0 {
		list = append(list, "too little UDP traffic arrived, so Ethernet framing and a large queue are assumed")
	}
	return append(list, m.idleWarnings()...)
}

// Goodput returns the measured rates from and to a board, in bit/s.
func (m *Measurements) Goodput(board int) (up, down float64) {
	return m.upRates[board], m.downRates[board]
}

// String describes the network in a few words.
func (x *Model) String() string {
	if x.Sharing == Separate {
		rates := slices.Concat(x.upRates[:x.measured.boardCount()], x.downRates[:x.measured.boardCount()])
		return fmt.Sprintf("separate links of %.1f to %.1f Mbit/s", slices.Min(rates)/1e6, slices.Max(rates)/1e6)
	}
	medium, controller := "link", "without"
	if x.Sharing == WiFi {
		medium = "Wi-Fi channel"
	}
	if x.ControllerShares {
		controller = "including"
	}
	return fmt.Sprintf("one shared %s of %.1f Mbit/s, %s the controlling machine", medium, x.channelRate/1e6, controller)
}
