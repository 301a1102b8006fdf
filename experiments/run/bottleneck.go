// SPDX-License-Identifier: Apache-2.0

package run

// bottleneck returns the busiest resource of a replica between two counts, and its busy time in nanoseconds. The
// resources are a lane (core), the cores of a host on average (cpu), the disk, and each direction of the link.
func (x *run) bottleneck(from, to counters) (resource string, busy int64) {
	consider := func(name string, t int64) {
		if t > busy {
			resource, busy = name, t
		}
	}
	through := func(bytes, rate int64) int64 { // exact to a microsecond
		if rate == 0 {
			return 0
		}
		return bytes * 8_000_000 / rate * 1000
	}
	for i := range to.lanes {
		consider("core", to.lanes[i]-from.lanes[i])
	}
	for i, h := range x.Hosts {
		link := &x.Topology.Places[x.Place(i)].Link
		consider("uplink", through(to.sent[h]-from.sent[h], link.Up))
		consider("downlink", through(to.received[h]-from.received[h], link.Down))
		consider("cpu", (to.hosts[h]-from.hosts[h])/x.Cores[h])
	}
	// Group commit keeps a disk busy at any load, and lets it take more. Another resource that is saturated is the limit.
	if busy*10 < int64(x.s.Window.Measure)*9 {
		for _, h := range x.Hosts {
			consider("disk", to.disks[h]-from.disks[h])
		}
	}
	return resource, busy
}
