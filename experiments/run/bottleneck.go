// SPDX-License-Identifier: Apache-2.0

package run

import (
	"slices"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/internal/display"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

// transmitNanos returns the time in nanoseconds to send a number of bytes at a rate in bit/s, with microsecond
// precision.
func transmitNanos(bytes, rate int64) int64 {
	if rate == 0 {
		return 0
	}
	return bytes * 8_000_000 / rate * 1000
}

// isSaturated reports whether a busy time covers at least nine tenths of the measured window.
func (x *run) isSaturated(busy int64) bool { return busy*10 >= int64(x.s.Window.Measure)*9 }

// findBottleneck returns the busiest resource of a correct replica between two counter readings, and its busy time in
// nanoseconds. The resources are a lane (core), the cores of a host on average (cpu), the disk, each direction of the
// link, the Wi-Fi bus, and the shared channels and uplinks. If none of them is saturated, a portal's window that is
// nearly always full takes their place.
func (x *run) findBottleneck(from, to counters) (resource string, busy int64) {
	consider := func(name string, t int64) {
		if t > busy {
			resource, busy = name, t
		}
	}
	for i := range to.busyTimeByLane {
		consider("core", to.busyTimeByLane[i]-from.busyTimeByLane[i])
	}
	for i, h := range x.Hosts {
		if x.Lies(protocols.NodeID(i)) {
			continue
		}
		link := &x.Topology.Places[x.Place(i)].Link
		// Cap the time at the window length, because the sent bytes include bytes that a full link has queued or dropped.
		consider("uplink", min(transmitNanos(to.sentBytesByHost[h]-from.sentBytesByHost[h], link.Up), int64(x.s.Window.Measure)))
		consider("downlink", transmitNanos(to.receivedBytesByHost[h]-from.receivedBytesByHost[h], link.Down))
		consider("bus", to.busTimeByHost[h]-from.busTimeByHost[h])
		consider("cpu", (to.cpuByHost[h]-from.cpuByHost[h])/x.Cores[h])
	}
	consider("site-uplink", x.uplinkBusyTime(from, to))
	// A channel or a disk looks busy well below its capacity, because both batch their work (Wi-Fi frame aggregation,
	// group commit), and the batches grow with the load. Channels and disks therefore count only if no other resource is
	// saturated.
	if !x.isSaturated(busy) {
		for i, c := range to.channels {
			consider("channel", c.Airtime+c.Neighbours-from.channels[i].Airtime-from.channels[i].Neighbours)
		}
	}
	if !x.isSaturated(busy) {
		for i, h := range x.Hosts {
			if !x.Lies(protocols.NodeID(i)) {
				consider("disk", to.syncTimeByHost[h]-from.syncTimeByHost[h])
			}
		}
	}
	// An event loop that shares the cores with signature checks is saturated before the cores are, because it also waits
	// for them. From eight tenths of the time, a larger window gains nothing.
	isCPUBound := false
	if !x.isSaturated(busy) {
		for i, t := range to.runnableTimeByLoop {
			if runnable := t - from.runnableTimeByLoop[i]; runnable*10 >= int64(x.s.Window.Measure)*8 {
				consider("cpu", runnable)
				isCPUBound = true
			}
		}
	}
	// Any saturated resource fills the window too, by slowing down the requests in flight.
	if !x.isSaturated(busy) && !isCPUBound {
		for i, t := range to.fullTimeByPortal {
			if full := int64(t - from.fullTimeByPortal[i]); x.isSaturated(full) {
				consider(display.PortalWindow, full)
			}
		}
	}
	// Cap the busy time at the window length. Work is counted in full when it begins, so the last disk sync or CPU step
	// may extend beyond the window.
	return resource, min(busy, int64(x.s.Window.Measure))
}

// measurePortalWindows adds the correct portals to x.portalWindows as the crew creates them.
func (x *run) measurePortalWindows(crew *assembly.Crew) {
	newNode := crew.Gateway
	crew.Gateway = func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		node := newNode(inner, id)
		if !x.Lies(id) {
			x.portalWindows.Add(id, node)
		}
		return node
	}
}

// warnOfClientHostBottleneck adds a warning if clients wait for a resource that they share with the other clients of
// their host.
func (x *run) warnOfClientHostBottleneck(r *result.Result, from, to counters) {
	if x.s.Placement == "shared" {
		return
	}
	// Detect faults and congestion outside the client hosts. Both also fill the clients' TCP windows, but adding client
	// connections would not help in those cases.
	congested := len(x.s.Faults) > 0 || r.Validity.BottleneckPermille >= 900 && r.Validity.Bottleneck != "disk" ||
		slices.ContainsFunc(r.Channels, func(c result.Channel) bool { return c.Utilization.Float() >= 0.9 })
	var resource string
	var limited int
	for i, n := range to.clientStats {
		h, link := n.Host, x.Links[n.Host]
		switch {
		case n.Clients == 1 || x.Lies(n.ID):
			continue
		case x.isSaturated(n.CPU - from.clientStats[i].CPU):
			resource = "CPUs"
		case x.isSaturated(transmitNanos(to.sentBytesByHost[h]-from.sentBytesByHost[h], link.Up)),
			x.isSaturated(transmitNanos(to.receivedBytesByHost[h]-from.receivedBytesByHost[h], link.Down)):
			resource = "links"
		case x.isSaturated(to.busTimeByHost[h] - from.busTimeByHost[h]):
			resource = "Wi-Fi buses"
		case !congested && r.Committed > 0 && 5*meanSendWaitNanos(from.clientStats[i], n) > int64(r.LatencyMS.Mean):
			resource = "TCP connections"
		default:
			continue
		}
		limited++
	}
	switch {
	case limited == 0 || 4*limited < len(to.clientStats):
	case x.s.Placement == "controller" && (resource == "links" || resource == "Wi-Fi buses"):
		r.Warnings = append(r.Warnings, "the link of the machine that runs the clients limits the load")
	default:
		r.Warnings = append(r.Warnings, "the "+resource+" of the client hosts limit the load; if that is not intended, raise client_hosts")
	}
}

// meanSendWaitNanos returns the mean time in nanoseconds that the messages of a process waited in their connections.
func meanSendWaitNanos(from, to *netsim.NodeStats) int64 {
	var messages uint64
	for class := range to.Sent {
		messages += to.Sent[class].Messages - from.Sent[class].Messages
	}
	return (to.SendQueued - from.SendQueued) / int64(max(messages, 1))
}
