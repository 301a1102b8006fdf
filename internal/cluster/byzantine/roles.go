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
	protocolAttacks, genericAttacks, gossipAttacks []protocols.Attack
}

// For returns the attacks available against a scenario's protocol and gossip. If table is nil, the attacks can be
// looked up but not instantiated. hostAttacks are additional attacks that only the calling host supports.
func For(s *scenario.Scenario, e *protocols.Entry, table *protocols.MessageTable, hostAttacks ...protocols.Attack) *Attacks {
	a := &Attacks{
		protocolAttacks: slices.Concat(e.Attacks, e.ClientAttacks),
		genericAttacks:  slices.Concat(adversary.All(table), stealth.Attacks(e), hostAttacks),
	}
	if s.Gossip != nil {
		a.gossipAttacks = s.Gossip.Attacks()
	}
	if s.Gossip.Tiered() {
		a.genericAttacks = append(a.genericAttacks, relay.ValidatorAttacks(table)...)
	}
	return a
}

// findAttack returns the last attack with the given name, or nil.
func findAttack(list []protocols.Attack, name string) *protocols.Attack {
	for i := len(list) - 1; i >= 0; i-- {
		if list[i].Name == name {
			return &list[i]
		}
	}
	return nil
}

// OfMembers returns the gossip attack with the given name, or nil.
func (a *Attacks) OfMembers(name string) *protocols.Attack { return findAttack(a.gossipAttacks, name) }

// Colocated returns the ids of the gateways and of the block-forwarding agent that run on a replica's machine. These
// nodes share the replica's faults and its adversary, as the application's agents do.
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

// Role assigns an attack to one Byzantine node.
type Role struct {
	Node protocols.NodeID
	// Self is the node that the scenario names as Byzantine. It equals Node, unless Node is Byzantine only because it
	// shares a replica's machine; Self is then that replica.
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
// role applies. The callback "colocated" returns the other nodes on a replica's machine.
func (a *Attacks) Roles(s *scenario.Scenario, colocated func(replica protocols.NodeID) []protocols.NodeID) (roles []Role, err error) {
	for i := range s.Adversaries {
		adv := &s.Adversaries[i]
		own, generic := a.protocolAttacks, findAttack(a.genericAttacks, adv.Attack)
		if _, _, members := adv.Nodes[0].Members(); members {
			own = a.gossipAttacks
		}
		attack := findAttack(own, adv.Attack)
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
			// An adversary that controls a replica controls its whole machine. The other nodes on that machine run the
			// generic attack, because protocol-specific attacks do not cover agents' messages.
			for _, other := range colocated(id) {
				roles = append(roles, Role{other, id, generic, adv.Options.Resolved, peers})
			}
		}
	}
	return roles, nil
}
