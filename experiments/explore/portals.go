// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"fmt"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/format/strict"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

const portalsStrategy = "portals"

// addGateways makes the clients devices. Their waits are still checked, but the history that is compared with the
// agreed order holds the requests of the gateways or portals.
func (x *simulation) addGateways(crew *assembly.Crew) {
	w := x.own
	if x.market != nil {
		w = x.market.Workload
	}
	watch := func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		if x.Lies(id) {
			return inner
		}
		return x.judges.history.Watch(inner, id)
	}
	x.UseGateways(crew, w, watch, func(uint64, int) {})
}

// drawPortals replaces the load of a combined schedule by the marketplace behind portals, which may crash.
func drawPortals(s *scenario.Scenario, horizon time.Duration, d draw) {
	s.Gateways = new(scenario.Gateways)
	g, w := s.Gateways, &s.Workload
	g.SetDefaults()
	g.Mode, g.Count, g.Batch = "portal", int(d.between(1, 3)), oneOf(d, 1, 4, 100, 100)
	g.Delay = d.during(100*time.Millisecond, time.Second) // so that a light load forms bundles
	s.Clients = min(s.Clients, 16)
	drawMarket(s, 2*horizon, false)
	w.Kind, w.Rate, w.Think = workloads.Closed, 0, d.during(horizon/8, horizon/2)
	for i := range g.Count {
		if d.oneIn(3) {
			at := d.during(0, horizon/2)
			s.Faults = append(s.Faults, scenario.Fault{
				Kind: "crash", Nodes: []scenario.Node{scenario.Node(fmt.Sprint("g", i))}, At: at,
				For: oneOf(d, d.during(time.Millisecond, time.Second), strict.Duration(horizon)-at),
			})
		}
	}
}

// certificateDelay is the further wait that XPaxos states for the devices of a portal, which answers from certified
// blocks. With f=2, a Byzantine replica can withhold its CONFIRM for client_timeout_max in all but one of ten groups.
func certificateDelay(e *protocols.Entry, s *scenario.Scenario) time.Duration {
	if !s.Gateways.Options().Portals || e.FaultModel != protocols.CrossFault || s.F < 2 || len(s.Byzantine()) == 0 {
		return 0
	}
	return 9 * s.Options.Resolved.Duration("client_timeout_max")
}
