// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/internal/measure/sessionsim"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// sessions holds the devices of a run with signed sessions, and their checker.
type sessions struct {
	fleet *sessionsim.Fleet
	model *sessionsim.Model
}

func hasSessions(s *scenario.Scenario) bool { return s.Workload.App == sessionsim.AppName }

// addSessionsToCatalog adds the application and the attack of signed sessions, which only exploration supports.
func addSessionsToCatalog(c *scenario.Catalog) {
	c.Attacks = append(slices.Clip(c.Attacks), sessionsim.HostileAttack())
	if app := sessionsim.App(); c.Apps != nil { // a nil list accepts all names
		c.Apps = append(slices.Clip(c.Apps), scenario.App{Name: app.Name, Doc: app.Doc, Own: &app})
	}
}

// installSessions installs the application of signed sessions on the replicas.
func (x *simulation) installSessions() error {
	x.scheme = netsim.AppSchemeOf(&x.Kernel)
	cfg := sessionsim.Config{
		Scheme: x.scheme, Timeout: x.s.Gateways.Patience.Std(), Instances: x.Entry.BaseInstances,
		BundleInterval: pacing.Interval(x.s.Options.Resolved), Now: func() protocols.Time { return x.Sim.Now() },
	}
	for i := range x.s.Gateways.Count {
		cfg.Gateways = append(cfg.Gateways, x.s.GatewayIDs(i)[0])
	}
	spec, fleet := x.s.Spec(), sessionsim.NewFleet(cfg)
	newApplication := func() protocols.Application {
		return spec.Own.NewApplication(&spec, &workloads.Env{Scheme: x.scheme}, protocols.Options{})
	}
	x.sessions = &sessions{fleet: fleet, model: fleet.Check(newApplication())}
	return x.Equip(newApplication, nil)
}

// addSessionGateways turns the clients into devices with signed sessions. The history that is compared with the agreed
// order holds the requests of the gateways, including those of a hostile gateway.
func (x *simulation) addSessionGateways(crew *assembly.Crew) {
	history, newNode := x.checkers.history, x.sessions.fleet.NewGateways()
	crew.Device = x.sessions.fleet.NewDevice
	crew.Gateway = func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		history.Restarted(id)
		return newNode(history.Watch(inner, id), id)
	}
}

// markSessionPaths adds the cases of signed sessions to the rare paths that a run has reached.
func (x *simulation) markSessionPaths(reached *[rarePathCount]bool) {
	if x.sessions == nil {
		return
	}
	n := x.sessions.fleet.Counts
	reached[pathSession], reached[pathSessionRetry] = n.Executed > 0, n.Retried > 0
	reached[pathForgedRequest], reached[pathRevokedRequest] = n.Forged > 0, n.Revoked > 0
	reached[pathSessionWithRollback] = reached[pathSession] && reached[pathRollback]
	reached[pathSessionWithStateTransfer] = reached[pathSession] && reached[pathStateTransfer]
}

const sessionsStrategy = "sessions"

// supportsSessions reports whether the strategy "sessions" applies.
func (sp *Space) supportsSessions() bool {
	return sp.supportsFeatureCombinations() && sp.customApp == "" && sp.catalog.Apps != nil
}

// drawSessions replaces the clients of a schedule by devices with signed sessions. They send through up to three
// gateways, which may crash. The first gateway, which devices prefer, is usually hostile.
func (sp *Space) drawSessions(f *faultDraw) {
	s := f.s
	s.Adversaries = slices.DeleteFunc(s.Adversaries, func(a scenario.Adversary) bool { return namesClient(a.Nodes) })
	s.Clients = int(f.between(2, 6))
	s.ClientHosts = int(f.between(1, 2))
	for i := range s.Faults {
		if namesClient(s.Faults[i].Nodes) {
			s.Faults[i].Nodes = f.drawClientProcess()
		}
	}
	w := &s.Workload
	w.App, w.Outstanding, w.ReplyBytes, w.Keys = sessionsim.AppName, 1, 0, 1
	w.Think = strict.Duration((s.Window.Total() * time.Duration(s.Clients) / time.Duration(f.between(30, 80))).Round(time.Microsecond))
	s.Checks.Linearizability = false // histories are still checked against the agreed order

	s.Gateways = new(scenario.Gateways)
	g := s.Gateways
	g.SetDefaults()
	g.Count, g.Delay, g.Patience = int(f.between(1, 3)), 0, strict.Duration(f.duration(f.horizon/16, f.horizon/4))
	for i := range g.Count {
		if f.oneIn(4) {
			at := f.durationBetween(0, f.horizon*3/4)
			s.Faults = append(s.Faults, scenario.Fault{
				Kind: "crash", Nodes: []scenario.Node{portalNode(i)}, At: at,
				For: strict.Duration(f.duration(f.horizon/100, f.horizon-at.Std())),
			})
		}
	}
	if sp.entry.FaultModel == protocols.CrossFault && len(f.byzantine)+len(f.wiped) == 0 {
		f.muteReplica() // XPaxos rarely rolls back otherwise
	}
	f.sortFaults()
	if len(s.Adversaries) == 0 && f.oneIn(6) { // protocol-specific attacks assume a fixed membership
		s.Membership = drawReconfigurations(s, sp.entry, 1, f.horizon, f.draw)
	}
	if !f.oneIn(4) && !sp.benign {
		set := map[string]string{"until": s.Window.Measure.String()}
		if f.oneIn(6) && s.Topology == "lan" && s.Transport == "stream" { // large requests would congest other networks
			set["large"] = f.intString(1, 2)
		}
		s.Adversaries = append(s.Adversaries, scenario.Adversary{
			Nodes: []scenario.Node{portalNode(0)}, Attack: sessionsim.Hostile, Options: scenario.Options{Set: set},
		})
	}
}

func namesClient(nodes []scenario.Node) bool {
	return slices.ContainsFunc(nodes, func(n scenario.Node) bool {
		_, ok := n.Client()
		return ok
	})
}
