// SPDX-License-Identifier: Apache-2.0

package run

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
)

// payloadTotals counts the transactions of the devices and their results.
type payloadTotals struct{ requestCount, requestBytes, resultCount, resultBytes int64 }

func (p *payloadTotals) add(st *load.Stats) {
	p.requestCount, p.requestBytes = p.requestCount+int64(st.Submitted), p.requestBytes+int64(st.Bytes)
	p.resultCount, p.resultBytes = p.resultCount+int64(st.Completed), p.resultBytes+int64(st.ResultBytes)
}

// countHostsOn counts how many of the selected nodes' hosts are on the given channel, and how many are not.
func (x *run) countHostsOn(channel string, selected func(protocols.NodeID) bool) (on, off int64) {
	return x.countHostsAt(func(p topology.Place) bool { return p.Channel == channel }, selected)
}

// countHostsAt counts how many of the selected nodes' hosts are at a matching place, and how many are not.
func (x *run) countHostsAt(matches func(topology.Place) bool, selected func(protocols.NodeID) bool) (on, off int64) {
	seen := make(map[string]bool)
	for _, n := range x.Sim.Nodes() {
		if !selected(n.ID) || seen[n.Host] {
			continue
		}
		seen[n.Host] = true
		if slices.ContainsFunc(x.Topology.Places, func(p topology.Place) bool { return p.Name == n.Place && matches(p) }) {
			on++
		} else {
			off++
		}
	}
	return on, off
}

// channelMaxRate returns the maximum transaction rate (result.Channel.LimitTPS) of a channel with the given capacity in
// bytes per second. It returns 0 if transactions can avoid the channel. It also returns 0 for workloads other than the
// marketplace, because their operations need not reach every replica.
func (x *run) channelMaxRate(c *topology.Channel, capacity int64, total counters) result.Fixed {
	p := total.payload
	if !x.workload.App.Ledger || p.resultCount == 0 || x.s.Placement == "shared" || x.s.Membership != nil {
		return 0
	}
	replicas, otherReplicas := x.countHostsOn(c.Name, protocols.NodeID.IsReplica)
	devices, otherDevices := x.countHostsOn(c.Name, x.isLoadGenerator)
	hops := x.weighHops(c, capacity, total.radios)
	// Add up the hops that a request (index 0) and its reply (index 1) must at least take. The array "on" is for a device
	// on the channel, and "off" is for any other device. On Wi-Fi, a message crosses the channel once for each end that
	// is a wireless station. Copies are therefore cheapest if their sender is not on the channel, or has the best radio.
	on := [2]int64{hops.device + hops.replicas + (replicas-1)*hops.best, hops.device + hops.best}
	off := [2]int64{hops.replicas, hops.best}
	switch {
	case c.Plain && otherReplicas > 0:
		return 0
	case c.Plain: // a message crosses a plain channel only if both ends are on it
		on, off = [2]int64{replicas * idealHop, idealHop}, [2]int64{}
	case otherReplicas > 0:
		on, off = [2]int64{hops.replicas + hops.device, hops.device}, [2]int64{hops.replicas, 0}
	}
	const scale = 100 // keeps fractions of a byte
	request, reply := scale*p.requestBytes/p.requestCount, scale*p.resultBytes/p.resultCount
	bytesOn, bytesOff := (on[0]*request+on[1]*reply)/idealHop, (off[0]*request+off[1]*reply)/idealHop
	bytes := (devices*bytesOn + otherDevices*bytesOff) / (devices + otherDevices)
	if bytes == 0 {
		return 0
	}
	return result.FixedRatio(scale*capacity, bytes)
}

// idealHop is the weight of a hop at the channel's rate and without frame errors.
const idealHop = 1000

// hopWeights holds the airtime per byte of some hops over a Wi-Fi channel, relative to idealHop.
type hopWeights struct {
	replicas int64 // one hop to each replica on the channel
	device   int64 // the mean of the devices on the channel
	best     int64 // the minimum of all stations
}

func (x *run) weighHops(c *topology.Channel, capacity int64, radios []netsim.RadioStats) (w hopWeights) {
	var devices int64
	for _, r := range radios {
		place := &x.Topology.Places[r.Place]
		if place.Channel != c.Name {
			continue
		}
		isHere := func(p topology.Place) bool { return p.Name == place.Name }
		replicasHere, _ := x.countHostsAt(isHere, protocols.NodeID.IsReplica)
		devicesHere, _ := x.countHostsAt(isHere, x.isLoadGenerator)
		weight := idealHop * capacity / max(r.Capacity, 1)
		w.replicas += replicasHere * weight
		w.device += devicesHere * weight
		w.best = min(cmp.Or(w.best, weight), weight)
		devices += devicesHere
	}
	w.device /= max(devices, 1)
	return w
}
