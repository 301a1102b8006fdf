// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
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
	seen := make(map[string]bool)
	for _, n := range x.Sim.Nodes() {
		if !selected(n.ID) || seen[n.Host] {
			continue
		}
		seen[n.Host] = true
		if slices.ContainsFunc(x.Topology.Places, func(p topology.Place) bool { return p.Name == n.Place && p.Channel == channel }) {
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
func (x *run) channelMaxRate(c *topology.Channel, capacity int64, p payloadTotals) result.Fixed {
	if !x.workload.App.Ledger || p.resultCount == 0 || x.s.Placement == "shared" || x.s.Membership != nil {
		return 0
	}
	replicas, otherReplicas := x.countHostsOn(c.Name, protocols.NodeID.IsReplica)
	devices, otherDevices := x.countHostsOn(c.Name, x.isLoadGenerator)
	// Count the minimum number of times that a request (index 0) and its reply (index 1) cross the channel. The array
	// "on" is for a device on the channel, and "off" is for any other device. On Wi-Fi, a message crosses the channel
	// once for each end that is a wireless station. Copies are therefore cheapest if their sender is not on the channel.
	on, off := [2]int64{2 * replicas, 2}, [2]int64{replicas, 1}
	switch {
	case c.Plain && otherReplicas > 0:
		return 0
	case c.Plain: // a message crosses a plain channel only if both ends are on it
		on, off = [2]int64{replicas, 1}, [2]int64{}
	case otherReplicas > 0:
		on, off = [2]int64{replicas + 1, 1}, [2]int64{replicas, 0}
	}
	const scale = 100 // keeps fractions of a byte
	request, reply := scale*p.requestBytes/p.requestCount, scale*p.resultBytes/p.resultCount
	bytes := (devices*(on[0]*request+on[1]*reply) + otherDevices*(off[0]*request+off[1]*reply)) / (devices + otherDevices)
	if bytes == 0 {
		return 0
	}
	return result.FixedRatio(scale*capacity, bytes)
}
