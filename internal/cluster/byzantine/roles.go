// SPDX-License-Identifier: Apache-2.0

// Package byzantine assigns the attacks of a scenario to its Byzantine nodes, for both the simulator and real
// processes.
package byzantine

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/consensus/stealth"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
)

// Attacks lists the attacks available to the nodes of a scenario. It is read-only, so runs can share it.
type Attacks struct {
	own, generic, members []protocols.Attack
}

// For returns the attacks on a scenario's protocol and gossip, given their message table. With a nil table, the attacks
// can be looked up but not instantiated. hostAttacks are additional attacks that only the calling host supports.
func For(s *scenario.Scenario, e *protocols.Entry, table *protocols.MessageTable, hostAttacks ...protocols.Attack) *Attacks {
	a := &Attacks{
		own:     slices.Concat(e.Attacks, e.ClientAttacks),
		generic: slices.Concat(adversary.All(table), stealth.Attacks(e), hostAttacks),
	}
	if s.Gossip != nil {
		a.members = s.Gossip.Attacks()
	}
	if s.Gossip.Tiered() {
		a.generic = append(a.generic, relay.ValidatorAttacks(table)...)
	}
	return a
}

// find returns the last attack with the given name, or nil.
func find(list []protocols.Attack, name string) *protocols.Attack {
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].Name == name {
			return &list[i]
		}
	}
	return nil
}

// OfMembers returns the gossip attack with the given name, or nil.
func (a *Attacks) OfMembers(name string) *protocols.Attack { return find(a.members, name) }

// Colocated returns the gateways and the block agent on a replica's machine. Like the application's agents, they share
// the replica's faults and its adversary.
func Colocated(s *scenario.Scenario, replica protocols.NodeID) []protocols.NodeID {
	ids := s.GatewaysBeside(replica)
	switch {
	case s.Gossip.Tiered():
		ids = append(ids, enrol.AgentID(replica))
	case s.Gossip.Blocks():
		ids = append(ids, scenario.FirstValidator+replica)
	}
	return ids
}

// Role is the attack of one node.
type Role struct {
	Node protocols.NodeID
	// Self is the node named in the scenario: Node itself, or the replica whose machine Node shares.
	Self    protocols.NodeID
	Attack  *protocols.Attack
	Options protocols.Options
	// Peers are the colluding nodes.
	Peers protocols.Group
}

// New builds the adversary, from the configuration that is common to all nodes.
func (r *Role) New(c protocols.Config) protocols.Adversary {
	c.Self = r.Self
	return r.Attack.New(&c, r.Options, r.Peers)
}

// Roles returns the roles of a resolved scenario's adversaries, in scenario order. If a node has two roles, the later
// one applies. colocated returns the other nodes on a replica's machine.
func (a *Attacks) Roles(s *scenario.Scenario, colocated func(replica protocols.NodeID) []protocols.NodeID) (roles []Role, err error) {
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
			if g, ok := n.Gateway(); ok {
				peers = append(peers, s.GatewayIDs(g)...)
			} else {
				peers = append(peers, n.IDs()...)
			}
		}
		for _, id := range peers {
			roles = append(roles, Role{id, id, attack, adv.Options.Resolved, peers})
			if generic == nil || !id.IsReplica() {
				continue
			}
			// An adversary that controls a replica controls its whole machine. The other nodes there run the generic
			// attack, because protocol-specific attacks do not cover agents' messages.
			for _, other := range colocated(id) {
				roles = append(roles, Role{other, id, generic, adv.Options.Resolved, peers})
			}
		}
	}
	return roles, nil
}
