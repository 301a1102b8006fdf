// SPDX-License-Identifier: Apache-2.0

// Package byzantine assigns the attacks of a scenario to its Byzantine nodes, for both the simulator and real processes.
package byzantine

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// Attacks are those that the nodes of a scenario can run. Runs only read them, and can share them.
type Attacks struct {
	own, generic, members []protocols.Attack
}

// For returns the attacks on the protocol and the gossip of a scenario, whose messages stand in the table. With a
// nil table they can be named, but not built.
func For(s *scenario.Scenario, e *protocols.Entry, table *protocols.MessageTable) *Attacks {
	a := &Attacks{own: slices.Concat(e.Attacks, e.ClientAttacks), generic: adversary.All(table)}
	if s.Gossip != nil {
		a.members = s.Gossip.Attacks()
	}
	return a
}

// find returns the last attack of a name, or nil.
func find(list []protocols.Attack, name string) *protocols.Attack {
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].Name == name {
			return &list[i]
		}
	}
	return nil
}

// OfMembers returns an attack that only members of the gossip have, or nil.
func (a *Attacks) OfMembers(name string) *protocols.Attack { return find(a.members, name) }

// Role is the attack of one node.
type Role struct {
	Node protocols.NodeID
	// Self is whom the scenario names: the node, or the replica on whose machine it is.
	Self    protocols.NodeID
	Attack  *protocols.Attack
	Options protocols.Options
	// Peers collude with it.
	Peers protocols.Group
}

// New builds the adversary, from the configuration that is common to all nodes.
func (r *Role) New(c protocols.Config) protocols.Adversary {
	c.Self = r.Self
	return r.Attack.New(&c, r.Options, r.Peers)
}

// Roles returns the roles of the adversaries of a resolved scenario, in its order; of two for one node the later one
// counts. beside returns the other nodes on the machine of a replica.
func (a *Attacks) Roles(s *scenario.Scenario, beside func(replica protocols.NodeID) []protocols.NodeID) (roles []Role, err error) {
	for i := range s.Adversaries {
		adv := &s.Adversaries[i]
		own, generic := a.own, find(a.generic, adv.Attack)
		if _, _, members := adv.Nodes[0].Members(); members {
			own = a.members
		}
		attack := find(own, adv.Attack)
		if attack == nil {
			attack = generic
		}
		if attack == nil {
			return nil, fmt.Errorf("attack %q cannot be built for %s", adv.Attack, s.Protocol)
		}
		var peers protocols.Group
		for _, n := range adv.Nodes {
			peers = append(peers, n.IDs()...)
		}
		for _, id := range peers {
			roles = append(roles, Role{id, id, attack, adv.Options.Resolved, peers})
			if generic == nil || !id.IsReplica() {
				continue
			}
			// An adversary that has the replica has the whole machine. The protocol's own attacks have no
			// messages of agents.
			for _, other := range beside(id) {
				roles = append(roles, Role{other, id, generic, adv.Options.Resolved, peers})
			}
		}
	}
	return roles, nil
}
