// SPDX-License-Identifier: Apache-2.0

package netref

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/profile"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// minMeasureTime is the shortest simulated measurement. The rows that were measured with ns-3 have shorter
	// measurement periods, which would make the simulated results noisy.
	minMeasureTime = 10 * time.Second
	// pollInterval is the virtual time between checks for cancellation.
	pollInterval = 50 * time.Millisecond
	// privateLinkQueueBytes bounds the queues of a private link, in bytes.
	privateLinkQueueBytes = 64 << 20
)

// meter accumulates the operations that complete after the warm-up.
type meter struct {
	warmupEnd protocols.Time
	// These times delimit the measurement: the completion of the warm-up's last operation, and the completion of the
	// latest operation.
	from, to           protocols.Time
	operationCount     int
	totalLatency       time.Duration // sum
	hasDroppedMessages bool
}

func (m *meter) record(began, now protocols.Time) {
	if now < m.warmupEnd {
		m.from = now
		return
	}
	m.to = now
	m.operationCount++
	m.totalLatency += now.Sub(began)
}

// simulate returns the simulator's counterpart of r.Reference.
func (r *Row) simulate(ctx context.Context, seed uint64) (float64, error) {
	m := &meter{warmupEnd: protocols.Time(r.Warmup)}
	sim, err := r.buildSimulation(seed, m)
	if err != nil {
		return 0, err
	}
	end := r.Warmup + max(r.Measure, minMeasureTime)
	for now := time.Duration(0); now < end && !m.hasDroppedMessages; now += pollInterval {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		if err := sim.Run(protocols.Time(min(now+pollInterval, end))); err != nil {
			return 0, err
		}
	}
	switch {
	case m.hasDroppedMessages:
		return 0, exit.Errorf(exit.Usage, "%s: a send queue overflowed; lower size, count or window, or raise pause_ms", r.Origin)
	case m.operationCount == 0:
		return 0, exit.Errorf(exit.Usage, "%s: no operation completed in the measured %v; raise measure_ms", r.Origin, end-r.Warmup)
	case r.Pause > 0:
		return 1000 * m.totalLatency.Seconds() / float64(m.operationCount), nil
	}
	return float64(m.operationCount) / m.to.Sub(m.from).Seconds(), nil
}

// buildSimulation builds the simulation of a row. After the row's hosts, it adds a wired host that receives uploads and
// has no processing costs.
func (r *Row) buildSimulation(seed uint64, m *meter) (*netsim.Sim, error) {
	top, err := r.topology()
	if err != nil {
		return nil, err
	}
	costs, err := profile.Load(cmp.Or(r.Profile, top.Places[0].Profile, "none"))
	if err != nil {
		return nil, err
	}
	sim, err := netsim.New(netsim.Config{Seed: seed, Table: messageTable, Topology: top, Transport: netsim.TCP, NoRing: true})
	if err != nil {
		return nil, err
	}
	p, wired := patterns[r.Pattern], r.N+r.Clients
	for i := range wired + 1 {
		n := &node{row: r, meter: m, self: i, kind: p.kind}
		var spec netsim.HostSpec
		if i == wired {
			spec.Place, spec.Link = r.Sites, &top.Places[0].Link
		} else {
			n.targets, spec.Profile, spec.Place = p.targets(r, i), costs, i%max(r.Sites, 1)
		}
		if r.FarFrom <= i && i < r.FarTo {
			spec.Place = farPlace
		}
		host, err := sim.AddHost(spec)
		if err != nil {
			return nil, err
		}
		lanes := func() []protocols.Node { return []protocols.Node{n} }
		if _, err := sim.AddNode(netsim.NodeSpec{ID: protocols.NodeID(i), Host: host, New: lanes}); err != nil {
			return nil, err
		}
	}
	return sim, nil
}

func (r *Row) topology() (*topology.Topology, error) {
	if r.Link == sharedUplink {
		return r.sitesTopology()
	}
	if r.Link != privateLink {
		return r.wifiTopology()
	}
	// The reference link serialises each packet once, so only the uplink has a rate.
	return &topology.Topology{
		Name:   privateLink,
		Places: []topology.Place{{Name: "hosts", Link: topology.Link{Up: r.Rate, Queue: privateLinkQueueBytes}}},
		Paths:  [][]topology.Path{{{Floor: int64(r.RTT / 2), LossPPM: r.LossPPM}}},
	}, nil
}

// farPlace is the place of the hosts in the column "far". The Wi-Fi topologies have two equal places.
const farPlace = 1

func (r *Row) wifiTopology() (*topology.Topology, error) {
	loaded, err := topology.Load(r.Link)
	if err != nil {
		return nil, err
	}
	t := *loaded
	t.Places = slices.Clone(t.Places)
	t.Places[farPlace].Radio = topology.Radio{Rate: r.Rate, ErrorsPPM: r.LossPPM}
	return &t, nil
}
