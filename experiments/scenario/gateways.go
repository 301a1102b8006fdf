// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/consensus/edge"
	"github.com/edgebft/edgebft/internal/consensus/pacing"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Gateways configures the gateways between the clients and the replicas. Clients behind gateways are called devices.
type Gateways struct {
	Count    int             `key:"count" min:"1" max:"1024" doc:"number of gateways: g0, g1, ..."`
	Mode     string          `key:"mode" enum:"transparent,pipelined,anchored,portal,portal-unbundled" doc:"portal: the portals of a deployed marketplace, by default one, without delay; portal-unbundled: the same before ledger rules 7; transparent: requests hold the transactions as devices signed them; pipelined: the same with the batching policy of a portal; anchored: the Merkle root of readings, of which devices get proofs (micro)"`
	Place    string          `key:"place" enum:"own,replicas" doc:"own: each gateway has its own machine, of the same type as a replica's at that place; replicas: each gateway shares a replica's machine and fails with it"`
	Batch    int             `key:"batch" min:"1" max:"4096" doc:"maximum number of transactions per request; with portals, per HTTP request of a client host"`
	Delay    strict.Duration `key:"delay" max:"3600000000000" doc:"maximum batching delay of a transaction, in addition to waiting for the request in flight"`
	Patience strict.Duration `key:"patience" min:"1" max:"3600000000000" doc:"timeout after which a device fails over to another gateway"`
	Check    strict.PPM      `key:"check" max:"1000000" doc:"fraction of answers that a device cross-checks with another gateway"`
}

// SetDefaults implements strict.Defaulter.
func (g *Gateways) SetDefaults() {
	*g = Gateways{
		Count: 4, Mode: "transparent", Place: "own", Batch: gateway.DefaultBatch, Delay: strict.Duration(gateway.DefaultDelay),
		Patience: strict.Duration(gateway.DefaultPatience), Check: gateway.DefaultCheckPPM,
	}
}

// Options returns the options for package gateway. A nil receiver returns the zero value, which means no gateways.
func (g *Gateways) Options() gateway.Options {
	if g == nil {
		return gateway.Options{}
	}
	return gateway.Options{
		Count: g.Count, Anchored: g.Mode == "anchored", Batch: g.Batch, Delay: g.Delay.Std(), Patience: g.Patience.Std(), CheckPPM: int(g.Check),
		Portals: g.Mode == "portal" || g.Mode == "portal-unbundled", Unbundled: g.Mode == "portal-unbundled",
		Pipelined: g.Mode == "pipelined",
	}
}

// gatewayOptions is like [Gateways.Options], but also sets the fields that follow the protocol's options.
func (s *Scenario) gatewayOptions() gateway.Options {
	o := s.Gateways.Options()
	o.Edge = s.Gateways != nil && edge.On(s.Options.Resolved)
	if o.Portals && !o.Unbundled {
		o.BundleInterval = pacing.Interval(s.Options.Resolved)
	}
	return o
}

// GatewayIDs returns the client ids of gateway i of a resolved scenario. The first id also identifies the gateway's
// process.
func (s *Scenario) GatewayIDs(i int) protocols.Group {
	o := s.gatewayOptions()
	return o.IDs(i)
}

// Beside reports whether gateways are on the machines of replicas.
func (g *Gateways) Beside() bool { return g != nil && g.Place == "replicas" }

// GatewaysBeside returns the gateways on the machine of a replica.
func (s *Scenario) GatewaysBeside(replica protocols.NodeID) (ids []protocols.NodeID) {
	if s.Gateways.Beside() && replica.IsReplica() {
		for i := int(replica); i < s.Gateways.Count; i += s.N {
			ids = append(ids, s.GatewayIDs(i)[0])
		}
	}
	return ids
}

// portalDefaults returns a copy of s.Gateways with the portal defaults applied, and the keys that were defaulted.
func (s *Scenario) portalDefaults() (g Gateways, keys []string) {
	var defaults Gateways
	defaults.SetDefaults()
	omitted := func(key string, isDefault bool) bool {
		if isDefault && !s.doc.HasKey("gateways."+key) {
			keys = append(keys, key)
			return true
		}
		return false
	}
	if g = *s.Gateways; omitted("count", g.Count == defaults.Count) {
		g.Count = 1
	}
	if omitted("delay", g.Delay == defaults.Delay) {
		g.Delay = 0
	}
	if omitted("check", g.Check == defaults.Check) {
		g.Check = 0
	}
	return g, keys
}

// resolvePortals gives a scenario with portals the defaults of a deployed marketplace.
func (s *Scenario) resolvePortals() {
	if s.expandPortalsShorthand(); s.Gateways.Options().Portals {
		g, _ := s.portalDefaults()
		if s.Portals > 0 && !s.doc.HasKey("gateways.count") {
			g.Count = s.Portals
		}
		if s.federated && s.Membership != nil { // a portal must stay up when validators leave
			g.Place = "own"
		}
		s.Gateways = &g
		s.applyBlockDefaults()
	}
	s.Portals = 0
}

// checkGateways rejects gateway configurations that are not modelled.
func (s *Scenario) checkGateways() error {
	switch {
	case s.Gateways == nil:
	case s.NIC.Sched == "fair" && s.Gateways.Beside():
		return s.doc.Errorf("nic.sched", "fair is modelled for one node per host, not together with gateways on the replicas' hosts; choose fifo")
	case !s.Gateways.Options().Portals:
	case !s.Certifies():
		return s.doc.Errorf("gateways.mode", "the portals of a scenario need certified blocks, which %s does not produce", s.Protocol)
	case s.Options.Resolved.Int(BlockOption) != 1:
		return s.doc.Errorf("options."+BlockOption, "portals answer from certified blocks, so each batch needs one; leave it out")
	case s.Gateways.Check != 0:
		return s.doc.Errorf("gateways.check", "devices do not cross-check the answers of portals; leave it out")
	case s.Gossip.Blocks() && !s.Gossip.Tiered():
		return s.doc.Errorf("gossip.roster", "portals need the followers of a real cluster; write roster: signed")
	}
	return nil
}
