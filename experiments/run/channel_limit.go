// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/load"
)

// payload counts the transactions of the devices and their results.
type payload struct{ requests, requestBytes, results, resultBytes int64 }

func (p *payload) add(st *load.Stats) {
	p.requests, p.requestBytes = p.requests+int64(st.Submitted), p.requestBytes+int64(st.Bytes)
	p.results, p.resultBytes = p.results+int64(st.Completed), p.resultBytes+int64(st.ResultBytes)
}

// hostsOn counts the hosts of the selected nodes that are on a channel, and those that are not.
func (x *run) hostsOn(channel string, selected func(protocols.NodeID) bool) (on, off int64) {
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

// channelLimit returns result.Channel.LimitTPS for a capacity in bytes per second. It is 0 if transactions can avoid the
// channel, and for other workloads than the marketplace, whose operations need not reach every replica.
func (x *run) channelLimit(c *topology.Channel, capacity int64, p payload) result.Fixed {
	if !x.load.App.Ledger || p.results == 0 || x.s.Placement == "shared" || x.s.Membership != nil {
		return 0
	}
	replicas, otherReplicas := x.hostsOn(c.Name, protocols.NodeID.IsReplica)
	devices, otherDevices := x.hostsOn(c.Name, x.generatesLoad)
	// on and off hold the minimum number of channel crossings of {request, reply}, for a device on and off the channel.
	// On Wi-Fi, a message crosses once for each endpoint that is a station, so copies are cheapest if a host off the
	// channel sends them.
	on, off := [2]int64{2 * replicas, 2}, [2]int64{replicas, 1}
	switch {
	case c.Plain && otherReplicas > 0:
		return 0
	case c.Plain: // only a message between two of its hosts crosses it
		on, off = [2]int64{replicas, 1}, [2]int64{}
	case otherReplicas > 0:
		on, off = [2]int64{replicas + 1, 1}, [2]int64{replicas, 0}
	}
	const scale = 100 // keeps fractions of a byte
	request, reply := scale*p.requestBytes/p.requests, scale*p.resultBytes/p.results
	bytes := (devices*(on[0]*request+on[1]*reply) + otherDevices*(off[0]*request+off[1]*reply)) / (devices + otherDevices)
	if bytes == 0 {
		return 0
	}
	return result.FixedRatio(scale*capacity, bytes)
}
