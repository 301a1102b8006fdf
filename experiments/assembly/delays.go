// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"slices"
	"sync"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/topology"
)

const (
	// Quantiles of a path's delay, in parts per million.
	medianPPM, tailPPM = 500_000, 990_000
	// minRTO is the shortest retransmission timeout of TCP on Linux.
	minRTO = 200 * time.Millisecond
	// frequentLossPPM is the minimum packet loss rate at which the estimated delay between replicas includes a whole
	// retransmission. Rarer losses need no such allowance, because the replicas' timeouts allow for several times the
	// estimated delay.
	frequentLossPPM = 1000
	// requestBytes is the size of a marketplace request with its authenticator, batchBytes the size of a small batch.
	requestBytes, batchBytes = 256, 4096
	// maxBatchRequests caps the queue for which derived timeouts allow, because they also delay the detection of a
	// crash. It is the default size of a batch. Behind a longer queue, probes find progress.
	maxBatchRequests = 64
)

// sharedParts caches the embedded profiles for Delays, which runs for every cell of a suite.
var sharedParts = struct {
	sync.Mutex
	*Parts
}{Parts: NewParts(nil)}

// Delays estimates the message delays from which a scenario's timeouts are derived. A delay is the sum of:
//   - the 99th percentile of the slowest path, plus one TCP retransmission timeout if that path loses packets;
//   - the time to send a copy to every replica through the sender's link;
//   - the wait for a shared channel (channelDelays) or uplink (uplinkDelay), and the delay of the radios at both ends;
//   - the 99th percentile of syncing one batch on the slowest disk of a replica.
func Delays(s *scenario.Scenario) (scenario.Delays, error) {
	sharedParts.Lock()
	defer sharedParts.Unlock()
	t, err := topofile.LoadShared(s.Topology, s.EffectiveTopology())
	if err != nil {
		return scenario.Delays{}, err
	}
	costs, err := sharedParts.selectCosts(s, t, false)
	if err != nil {
		return scenario.Delays{}, err
	}
	replicas := t.Replicas[:min(len(t.Replicas), s.Machines())]
	clients := t.Clients
	if s.Gateways != nil {
		clients = slices.Concat(t.Gateways, t.Devices)
	}
	size := int64(s.Workload.RequestBytes) + requestBytes
	var fsync, medianSync time.Duration
	for _, place := range replicas {
		if p := costs.Replica(place); p != nil {
			fsync = max(fsync, time.Duration(p.SyncTime(0, max(size, batchBytes), tailPPM)/1000)) // from picoseconds
			medianSync = max(medianSync, time.Duration(p.SyncTime(0, size, medianPPM)/1000))
		}
	}
	replicaWait, clientWait := channelDelays(s, t, size)
	radio := radioDelays{radioDelay(t, replicas, costs.Replica), radioDelay(t, clients, costs.Client)}
	uplink := uplinkDelay(s, t, s.ActiveClients(), size+packetOverheadBytes, max(size, batchBytes), tailPPM)
	replicaWait += uplink + 2*radio.replica
	clientWait += uplink + radio.client + radio.replica
	d := scenario.Delays{Replica: fsync + replicaWait + maxTransferDelay(t, replicas, replicas, int64(s.N-1)*max(size, batchBytes), frequentLossPPM)}
	d.Client = max(d.Replica, fsync+clientWait+maxTransferDelay(t, clients, replicas, int64(s.N)*size, 1))
	// Unlike d.Replica, a hop omits the wait for a shared channel. A pass meets that backlog once, not at every
	// replica.
	hop := fsync + 2*radio.replica + maxTransferDelay(t, replicas, replicas, 0, frequentLossPPM)
	d.Batch = maxTransmitTime(t, replicas, min(s.ActiveClients(), maxBatchRequests)*size)
	d.Pass = 2*d.Client + d.Batch + time.Duration(s.N-1)*(hop+d.Batch)
	for i := range t.Channels {
		d.SharedChannel = d.SharedChannel || 2*countStations(t, i, t.Replicas, s.N) > s.N
	}
	d.Expected = estimatePerformance(s, t, replicas, costs.Replica(replicas[0]), medianSync, radio)
	d.Expected.Stall = d.Client + d.Replica
	return d, nil
}

// maxTransferDelay returns the longest time to deliver a message of the given size between the two lists of places.
// Both directions of a path count, because every message is answered.
func maxTransferDelay(t *topology.Topology, from, to []int, bytes, lossPPM int64) (longest time.Duration) {
	for _, i := range from {
		transmit := maxTransmitTime(t, []int{i}, bytes)
		for _, j := range to {
			longest = max(longest, transmit+tailDelay(t, i, j, lossPPM), transmit+tailDelay(t, j, i, lossPPM))
		}
	}
	return longest
}

// maxTransmitTime returns the time that the slowest private link among the places needs to send the given bytes.
func maxTransmitTime(t *topology.Topology, places []int, bytes int64) (longest time.Duration) {
	for _, i := range places {
		if rate := t.Places[i].Link.Up; rate > 0 {
			longest = max(longest, time.Duration(bytes*8_000_000/rate)*time.Microsecond)
		}
	}
	return longest
}

// tailDelay returns the one-way delay that a route rarely exceeds. If the route loses any packets, minRTO is added. If
// its loss rate is at least lossPPM, one round-trip time is added as well, so that the result covers a whole
// retransmission timeout.
func tailDelay(t *topology.Topology, from, to int, lossPPM int64) time.Duration {
	delay, loss := t.Route(from, to, tailPPM)
	d := time.Duration(delay)
	if loss > 0 {
		d += minRTO
	}
	if loss >= lossPPM {
		d += 2 * routeDelay(t, from, to, medianPPM)
	}
	return d
}
