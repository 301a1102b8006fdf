// SPDX-License-Identifier: Apache-2.0

package netsim

import (
	"fmt"
	"math"

	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
)

// host is a machine: cores, a NIC and a disk that everything on it shares.
type host struct {
	id    int32
	name  string
	place int
	link  topology.Link

	profile   *profile.Profile // nil if the host has no CPU or disk costs
	ioCosts   profile.Sockets  // socket costs of the run's transport
	wakeCosts *profile.Wake    // nil if processes never sleep
	cpu       hostCPU
	sched     coreScheduler

	// Sim.start derives the next four flags from the configuration.
	fastMode          bool // messages are handled when they reach the NIC, with no check for faults
	mayRunEarly       bool // messages may be handled early while no fault can interfere
	parallelAdmission bool // admission runs on any core, outside the lanes
	sharedNIC         bool // several lanes send through the NIC

	tx, rx                     nic
	maxTxBacklog, maxRxBacklog int64 // limits of the NIC's queues, in ns

	plainChannel   *plainChannel // nil unless the host's place is on one
	maxPacketBytes int64         // MTU plus Ethernet overhead
	egress         egressState
	port           egressPort // used only with TCP
	station        *station   // nil for a wired host

	disk      disk
	clock     clock
	baseClock ClockSpec // clock error without faults
	procs     []*proc
	laneCount int
}

// hostCPU holds the cores of a host. scalePermille equals baseScalePermille unless a slow-CPU fault is active.
type hostCPU struct {
	busyUntil         []int64 // when each core becomes free
	scalePermille     int64   // factor on every CPU cost, in per mille
	baseScalePermille int64   // the profile's cost factor, without faults
	scaleValidUntil   int64   // earliest end of an active slow-CPU fault, or MaxInt64
	lastAdmissionEnd  int64   // latest completion time of a parallel admission
}

// AddHost adds a machine and returns its id.
func (s *Sim) AddHost(spec HostSpec) (HostID, error) {
	t := s.cfg.Topology
	if spec.Place < 0 || spec.Place >= len(t.Places) {
		return 0, fmt.Errorf("netsim: host %q is at place %d; topology %q has places 0 to %d", spec.Name, spec.Place,
			t.Name, len(t.Places)-1)
	}
	h := &host{
		id: int32(len(s.hosts)), name: spec.Name, place: spec.Place, link: t.Places[spec.Place].Link,
		profile: spec.Profile, cpu: hostCPU{scalePermille: 1000, scaleValidUntil: math.MaxInt64},
		disk: disk{syncScalePermille: 1000},
	}
	if h.name == "" {
		h.name = fmt.Sprintf("host%d", h.id)
	}
	if spec.Link != nil {
		h.link = *spec.Link
	}
	if h.profile == nil {
		h.profile = s.cfg.Profile
	}
	if h.profile != nil && h.profile.Free() {
		h.profile = nil
	}
	if h.profile != s.lastProfile.given {
		s.lastProfile.given, s.lastProfile.derived = h.profile, h.profile.Derived()
	}
	h.profile = s.lastProfile.derived
	if p := h.profile; p != nil {
		h.ioCosts, h.wakeCosts = profile.Sockets{Send: p.Send, Recv: p.Recv}, p.Wake
		if s.cfg.Transport == Datagram && p.UDP != nil {
			h.ioCosts = *p.UDP
		}
		h.ioCosts.Send.Byte += p.TLSPerByte
		h.ioCosts.Recv.Byte += p.TLSPerByte
	}
	l := &h.link
	if l.MTU == 0 {
		l.MTU = defaultMTU
	}
	if l.Up < 0 || l.Down < 0 || l.Queue < 0 || l.MTU < minMTU || l.MTU > maxMTU {
		return 0, fmt.Errorf("netsim: host %q: link up %d, down %d, queue %d, MTU %d; none may be negative, and an MTU is 0 (for %d) or %d to %d",
			h.name, l.Up, l.Down, l.Queue, l.MTU, defaultMTU, minMTU, maxMTU)
	}
	if min(l.Framing, l.Burst, l.Buffer) < 0 {
		return 0, fmt.Errorf("netsim: host %q: link framing %d, burst %d, buffer %d; none may be negative",
			h.name, l.Framing, l.Burst, l.Buffer)
	}
	if spec.Link == nil {
		if err := s.joinChannel(h); err != nil {
			return 0, err
		}
	}
	h.maxPacketBytes = l.MTU + etherOverhead
	if l.Queue == 0 {
		l.Queue = DefaultQueue
	}
	h.tx, h.rx = newNIC(l.Up, l.Framing, l.Burst), newNIC(l.Down, l.Framing, l.Burst)
	cores := spec.Cores
	if cores == 0 && h.profile != nil {
		cores = h.profile.Cores
	}
	if cores == 0 {
		cores = 1
	}
	if cores < 0 || cores > 4096 {
		return 0, fmt.Errorf("netsim: host %q has %d cores; allowed are 1 to 4096", h.name, cores)
	}
	h.cpu.busyUntil = make([]int64, cores)
	if h.profile != nil {
		if h.profile.ScalePermille < 0 {
			return 0, fmt.Errorf("netsim: profile %q scales by %d per mille; it must not be negative", h.profile.Name,
				h.profile.ScalePermille)
		}
		if h.profile.ScalePermille > 0 {
			h.cpu.scalePermille = h.profile.ScalePermille
		}
	}
	if err := h.clock.set(s, h.id, spec.Clock); err != nil {
		return 0, fmt.Errorf("netsim: host %q: %w", h.name, err)
	}
	h.cpu.baseScalePermille, h.baseClock = h.cpu.scalePermille, spec.Clock
	s.hosts = append(s.hosts, h)
	return HostID(h.id), nil
}

// leastBusyCore returns the core that is free first, the lowest index on ties.
func (c *hostCPU) leastBusyCore() int {
	best := 0
	for i := 1; i < len(c.busyUntil); i++ {
		if c.busyUntil[i] < c.busyUntil[best] {
			best = i
		}
	}
	return best
}

func (s *Sim) host(id HostID) (*host, error) {
	if id < 0 || int(id) >= len(s.hosts) {
		return nil, fmt.Errorf("netsim: host %d does not exist; there are %d", id, len(s.hosts))
	}
	return s.hosts[id], nil
}
