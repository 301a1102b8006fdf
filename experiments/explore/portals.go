// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/internal/measure/sessionsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
	"github.com/edgebft/edgebft/workloads/gateway"
)

const portalsStrategy = "portals"

// addGateways turns the clients into devices behind gateways or portals. The liveness check still covers the devices,
// but the history that is compared with the agreed order holds the requests of the gateways or portals.
func (x *simulation) addGateways(crew *assembly.Crew) {
	w := x.customWorkload
	if x.market != nil {
		w = x.market.Workload
	}
	watch := func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		if !x.followsProtocol(id) {
			return inner
		}
		return x.checkers.history.Watch(inner, id)
	}
	x.UseGateways(crew, w, watch, func(uint64, int) {})
}

// followsProtocol reports whether a node is correct, or belongs to a hostile portal or gateway, which tampers with
// transactions but follows the consensus protocol.
func (x *simulation) followsProtocol(id protocols.NodeID) bool {
	if !id.IsClient() || !x.Lies(id) {
		return x.Correct(id)
	}
	index, _ := gateway.Locate(id)
	for _, a := range slices.Backward(x.s.Adversaries) {
		if slices.Contains(a.Nodes, portalNode(index)) {
			return a.Attack == portalsim.Hostile || a.Attack == sessionsim.Hostile
		}
	}
	return false
}

// obstructionObserver makes the liveness bound count from the end of the attack and the backlog of a hostile portal or
// gateway.
type obstructionObserver struct{ x *simulation }

// Observe implements protocols.Observer.
func (o obstructionObserver) Observe(at protocols.Time, node protocols.NodeID, ev *protocols.Event) {
	switch {
	case ev.Note == portalsim.NoteObstruction && o.x.Lies(node):
		o.x.liveness.Postpone(at, "a hostile portal last delayed them")
	case ev.Note == sessionsim.NoteObstruction && o.x.Lies(node):
		o.x.liveness.Postpone(at, "a hostile gateway last delayed them")
	}
}

// Finish implements protocols.Observer.
func (obstructionObserver) Finish(protocols.Time) []protocols.Violation { return nil }

func portalNode(i int) scenario.Node { return scenario.Node("g" + strconv.Itoa(i)) }

// drawPortals replaces the load of a combined schedule by the marketplace behind portals, which may crash.
func (sp *Space) drawPortals(s *scenario.Scenario, horizon time.Duration, d draw) {
	s.Gateways = new(scenario.Gateways)
	g, w := s.Gateways, &s.Workload
	g.SetDefaults()
	g.Mode, g.Count, g.Batch = "portal", int(d.between(1, 3)), oneOf(d, 1, 4, 100, 100)
	g.Delay = d.durationBetween(100*time.Millisecond, time.Second) // so that portals bundle even under a light load
	s.Clients = min(s.Clients, 16)
	drawMarket(s, 2*horizon, false)
	w.Kind, w.Rate, w.Think = workloads.Closed, 0, d.durationBetween(horizon/8, horizon/2)
	// omit services: they make up most of the genesis state, which the checkers read in full after each request
	if !d.oneIn(8) {
		w.Mix = map[string]int{"register": 1, "auction": 3, "channel": 3, "transfer": 1}
	}
	if d.oneIn(50) { // many devices send at once, so that their batches fill the window of outstanding requests
		s.Clients, s.ClientHosts, g.Batch = int(d.between(64, 320)), 1, 1024
		w.Mix, w.Options.Set["users"] = map[string]int{"transfer": 1}, strconv.Itoa(s.Clients)
		w.Think = d.durationBetween(horizon/2, horizon)
	}
	// Usually shorten the checkpoint interval, because a light load would not reach a checkpoint otherwise. A short
	// interval also shortens the range of sequence numbers that PBFT fills with null requests after a disk loss.
	if interval := oneOf(d, "8", "16"); !d.oneIn(8) {
		sp.setCheckpointInterval(s, interval)
	}
	for i := range g.Count {
		if d.oneIn(3) {
			at := d.durationBetween(0, horizon/2)
			s.Faults = append(s.Faults, scenario.Fault{
				Kind: "crash", Nodes: []scenario.Node{portalNode(i)}, At: at,
				For: oneOf(d, d.durationBetween(time.Millisecond, time.Second), strict.Duration(horizon)-at),
			})
		}
	}
}

func (sp *Space) setCheckpointInterval(s *scenario.Scenario, interval string) {
	for _, o := range sp.entry.Options {
		if strings.HasSuffix(o.Name, "checkpoint") {
			s.Options.Set[o.Name] = interval
		}
	}
}

// maybeMakePortalByzantine may make the first portal Byzantine. The first portal is the one that devices prefer.
func (sp *Space) maybeMakePortalByzantine(s *scenario.Scenario, horizon time.Duration, d draw) {
	a, until := scenario.Adversary{Nodes: []scenario.Node{portalNode(0)}}, d.durationBetween(horizon/2, horizon)
	switch attack := sp.drawClientAttack(s, d); {
	case d.oneIn(4):
		a.Attack, a.Options.Set = portalsim.Hostile, map[string]string{"until": until.String()}
		if d.oneIn(8) {
			a.Options.Set["large"] = d.intString(1, 3)
		}
	case d.oneIn(3) && s.Gateways.Count > 1 && attack != nil:
		a.Attack, a.Options.Set = attack.Name, drawAttackOptions(attack, horizon, d)
		// Crash the Byzantine portal eventually. Devices stay with a portal as long as it answers their status requests, so
		// they would otherwise never be served.
		s.Faults = slices.DeleteFunc(s.Faults, func(f scenario.Fault) bool { return slices.Equal(f.Nodes, a.Nodes) })
		s.Faults = append(s.Faults, scenario.Fault{Kind: "crash", Nodes: a.Nodes, At: until})
	default:
		return
	}
	s.Adversaries = append(s.Adversaries, a)
}

// certificateDelay returns the extra time that a device behind a portal may have to wait under XPaxos. A portal answers
// only from certified blocks, and a Byzantine replica can delay a certificate by withholding its CONFIRM. With f=2,
// Byzantine replicas can cause this delay in nine of the ten synchronous groups, and each delay lasts
// client_timeout_max. The result is 0 with f<2 or without Byzantine replicas.
func certificateDelay(e *protocols.Entry, s *scenario.Scenario) time.Duration {
	if !s.Gateways.Options().Portals || e.FaultModel != protocols.CrossFault || s.F < 2 || len(s.Byzantine()) == 0 {
		return 0
	}
	return 9 * s.Options.Resolved.Duration("client_timeout_max")
}
