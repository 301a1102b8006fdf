// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// estimatePerformance returns the performance that a workload should expect, based on the link delays and on the cost
// of verifying one signature per transaction. The parameter "replicas" lists the replicas' places. The parameter "host"
// is the first replica's CPU profile, or nil without CPU costs. The parameter fsync is the sync time of the slowest
// disk.
func estimatePerformance(
	s *scenario.Scenario, t *topology.Topology, replicas []int, host *profile.Profile, fsync time.Duration,
	radio radioDelays,
) workloads.Estimate {
	phases := 3
	if slices.Contains(s.Entry().BaseInstances, "chain") {
		phases = s.N - 1
	}
	clients := t.Clients
	if s.Gateways != nil {
		clients = t.Gateways
	}
	// Use the 90th percentile of the delay, because a protocol phase has to wait for its slower messages.
	const slowPPM = 900_000
	_, between := delayRange(t, replicas, replicas, slowPPM)
	// In Chain, each phase is one hop to the next replica, so use the mean hop delay. The total must still cover the
	// three phases of Chain's backup protocol.
	if phases > 3 && s.SiteKey() != "" {
		between = max(meanHopDelay(t, s.N, slowPPM), 3*between/time.Duration(phases))
	}
	nearest, _ := delayRange(t, clients, replicas, medianPPM)
	_, farthest := delayRange(t, clients, replicas, slowPPM)
	e := workloads.Estimate{MinLatency: 2*nearest + fsync}
	e.Latency, e.Interval = estimateChannelDelays(s, t)
	e.Latency += uplinkDelay(s, t, int64(s.ClientHosts), packetOverheadBytes, packetOverheadBytes, slowPPM)
	e.Latency += 2*farthest + time.Duration(phases)*(between+fsync)
	e.Latency += 2*(radio.client+radio.replica) + time.Duration(phases)*2*radio.replica
	if host != nil {
		cores := int64(max(host.Cores, 1))
		if s.Cores > 0 {
			cores = int64(s.Cores)
		}
		e.Interval = max(e.Interval, time.Duration(host.Ops[protocols.OpAppVerify].At(requestBytes)/1000*host.ScalePermille/1000/cores))
	}
	if g := s.Gateways; g != nil {
		// A transaction waits until its batch is due, or until the gateway's previous request has completed.
		nearest, farthest = delayRange(t, t.Devices, t.Gateways, medianPPM)
		e.Latency += 2*farthest + max(g.Delay.Std(), e.Latency)
		e.MinLatency += nearest
	}
	return e
}

// delayRange returns the typical delay of the best and of the worst source place. A source's typical delay is the
// median, over all destination places, of the route's delay at quantile ppm.
func delayRange(t *topology.Topology, from, to []int, ppm int64) (least, greatest time.Duration) {
	if len(to) == 0 {
		return 0, 0
	}
	for k, i := range from {
		delays := make([]time.Duration, len(to))
		for n, j := range to {
			delays[n] = routeDelay(t, i, j, ppm)
		}
		slices.Sort(delays)
		d := delays[len(delays)/2]
		if k == 0 || d < least {
			least = d
		}
		greatest = max(greatest, d)
	}
	return least, greatest
}
