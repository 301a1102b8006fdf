// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster/byzantine"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Files of a cluster with adversaries.
const (
	// AdversariesFile is the scenario for the daemon's flag --adversaries.
	AdversariesFile = "adversaries.yaml"
	// LoadFile contains the start time of the load, in ns since 1970. Adversaries do not attack until the file exists,
	// and their schedules are relative to that time.
	LoadFile = "load-start"
)

// Liars holds the adversaries (Byzantine nodes) of a run on real processes. A nil *Liars has no adversaries.
type Liars struct {
	roles     map[protocols.NodeID]*byzantine.Role
	cluster   *Cluster
	loadStart atomic.Int64 // start time of the load; 0 until LoadFile has been read
}

// Liars returns the adversaries of a scenario for the nodes of this system.
func (x *System) Liars(s *scenario.Scenario) (*Liars, error) {
	return NewLiars(x.cluster, s, x.Table, x.Load.Agents)
}

// LiarsOf returns the adversaries of a scenario, for callers that only need to look up which nodes are Byzantine.
func (c *Cluster) LiarsOf(s *scenario.Scenario) (*Liars, error) { return NewLiars(c, s, nil, nil) }

// NewLiars returns the adversaries of a scenario for a process with the given message types and agents.
func NewLiars(c *Cluster, s *scenario.Scenario, table *protocols.MessageTable, agents []workloads.Agent) (*Liars, error) {
	roles, err := byzantine.For(s, s.Entry(), table).Roles(s, func(replica protocols.NodeID) []protocols.NodeID {
		return append(workloads.Beside(agents, replica), byzantine.Colocated(s, replica)...)
	})
	l := &Liars{cluster: c, roles: make(map[protocols.NodeID]*byzantine.Role)}
	for i, r := range roles {
		if r.Attack.Copies > 1 {
			return nil, fmt.Errorf("attack %s runs several endpoints with one identity, which real processes do not support", r.Attack.Name)
		}
		l.roles[r.Node] = &roles[i]
	}
	return l, err
}

// Lies reports whether a node is Byzantine.
func (l *Liars) Lies(id protocols.NodeID) bool { return l != nil && l.roles[id] != nil }

// Of builds the adversary of a node. It returns nil for a correct node.
func (l *Liars) Of(id protocols.NodeID, c *protocols.Config) protocols.Adversary {
	if !Lab || !l.Lies(id) {
		return nil
	}
	own := *c
	own.Elapsed = l.timeSinceLoadStart
	return l.roles[id].New(own)
}

// timeSinceLoadStart returns the time since the load generator started, or -1 if it has not started. Until then, every
// call checks whether LoadFile exists, so that an attack already affects the first request.
func (l *Liars) timeSinceLoadStart() time.Duration {
	began := l.loadStart.Load()
	if began == 0 {
		at, _ := readTimeFile(l.cluster.Path(LoadFile)) // an unreadable file starts no attack
		if began = int64(at); began == 0 {
			return -1
		}
		l.loadStart.Store(began)
	}
	return max(time.Duration(time.Now().UnixNano()-began), 0)
}

// MemberAdversary is like [Liars.Of], but for a gossip process. id is the node id in the gossip network, which numbers
// its members from 0.
func MemberAdversary(l *Liars, id protocols.NodeID) protocols.Adversary {
	r := l.roles[scenario.FirstMember+id]
	if r == nil {
		return nil
	}
	own := byzantine.Role{Node: id, Self: id, Attack: r.Attack, Options: r.Options}
	for _, peer := range r.Peers {
		own.Peers = append(own.Peers, peer-scenario.FirstMember)
	}
	n := l.cluster.scenario.Gossip.Nodes
	return own.New(protocols.Config{N: n, Replicas: protocols.Replicas(n), Elapsed: l.timeSinceLoadStart})
}

// RelayAdversary returns the adversary that controls a relay in an experiment, or nil if the relay is correct. A
// scenario refers to the relay in slot N as gossip member mN.
func RelayAdversary(x *System, adversaries *Liars, slot int) (_ protocols.Adversary, err error) {
	if !Lab {
		return nil, nil
	}
	s, id := x.cluster.scenario, enrol.RelayID(slot)
	role, cfg := byzantine.Role{Node: id, Self: id}, *x.Config(id, s)
	switch member := scenario.FirstMember + protocols.NodeID(slot); {
	case adversaries.Lies(member):
		r := adversaries.roles[member]
		role.Attack, role.Options, cfg.Elapsed = r.Attack, r.Options, adversaries.timeSinceLoadStart
		for _, peer := range r.Peers {
			role.Peers = append(role.Peers, enrol.RelayID(int(peer-scenario.FirstMember)))
		}
	case s.Gossip.Tiered() && slot < s.Gossip.Riders():
		role.Attack = byzantine.For(s, s.Entry(), x.Table).OfMembers(s.Gossip.FreeRide())
		if role.Options, err = protocols.ResolveOptions(role.Attack.Options, nil); err != nil {
			return nil, err
		}
	default:
		return nil, nil
	}
	return firstClientOnly{role.New(cfg)}, nil
}

// firstClientOnly restricts an adversary to the first client of a pool.
type firstClientOnly struct{ protocols.Adversary }

// Env implements protocols.Adversary.
func (a firstClientOnly) Env(client int, inner protocols.Env) protocols.Env {
	if client > 0 {
		return inner
	}
	return a.Adversary.Env(client, inner)
}

// Node implements protocols.Adversary.
func (a firstClientOnly) Node(client int, inner protocols.Node) protocols.Node {
	if client > 0 {
		return inner
	}
	return a.Adversary.Node(client, inner)
}
