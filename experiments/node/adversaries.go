// SPDX-License-Identifier: Apache-2.0

package node

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/byzantine"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/adversary"
	"github.com/edgebft/edgebft/workloads"
)

// Adversaries is a flag of the daemon, for experiments: it names a scenario, and the nodes of the process that are
// adversaries there are Byzantine. Nothing else makes a process so, and no file that it reads by itself. It needs
// WithParent, and a cluster on the loopback interface whose ledger belongs to nobody.
const Adversaries = "--adversaries"

// Files of a cluster with adversaries.
const (
	// AdversariesFile is the scenario for the flag Adversaries.
	AdversariesFile = "adversaries.yaml"
	// LoadFile says when the load began, in ns since 1970. Adversaries keep still until it appears, and count their
	// times from then.
	LoadFile = "load-start"
)

// errNoLab is why the daemon for edge nodes refuses the parts of an experiment.
var errNoLab = errors.New("this daemon was built for edge nodes (make edge), without gateways and Byzantine nodes; for this experiment use the edgebftd from make build, or no edgebftd at all, in which case edgebft acts as the daemon")

// Liars are the adversaries of a run on real processes. A nil value has none.
type Liars struct {
	roles map[protocols.NodeID]*byzantine.Role
	c     *Cluster
	began atomic.Int64 // of the load, 0 until it is known
}

// Liars returns the adversaries of a scenario for the nodes of this system.
func (x *System) Liars(s *scenario.Scenario) (*Liars, error) {
	return x.cluster.liars(s, x.Table, x.Load.Agents)
}

// LiarsOf returns the adversaries of a scenario, to ask which replicas, clients, gateways and members have one.
func (c *Cluster) LiarsOf(s *scenario.Scenario) (*Liars, error) { return c.liars(s, nil, nil) }

func (c *Cluster) liars(s *scenario.Scenario, table *protocols.MessageTable, agents []workloads.Agent) (*Liars, error) {
	roles, err := byzantine.For(s, s.Entry(), table).Roles(s, func(replica protocols.NodeID) []protocols.NodeID {
		return append(workloads.Beside(agents, replica), s.GatewaysBeside(replica)...)
	})
	l := &Liars{c: c, roles: make(map[protocols.NodeID]*byzantine.Role)}
	for i, r := range roles {
		if r.Attack.Copies > 1 {
			return nil, fmt.Errorf("attack %s runs several endpoints with one identity, which real processes do not support", r.Attack.Name)
		}
		l.roles[r.Node] = &roles[i]
	}
	return l, err
}

// Lies reports whether a node has an adversary.
func (l *Liars) Lies(id protocols.NodeID) bool { return l != nil && l.roles[id] != nil }

// Of builds the adversary of a node, nil for a correct one.
func (l *Liars) Of(id protocols.NodeID, c *protocols.Config) protocols.Adversary {
	if !lab || !l.Lies(id) {
		return nil
	}
	own := *c
	own.Elapsed = l.elapsed
	return l.roles[id].New(own)
}

// elapsed is how long the load has lasted. Until that has begun every call looks for the file, so that the very first
// request meets the attack.
func (l *Liars) elapsed() time.Duration {
	began := l.began.Load()
	if began == 0 {
		at, _ := readTime(l.c.Path(LoadFile)) // what cannot be read begins no attack
		if began = int64(at); began == 0 {
			return -1
		}
		l.began.Store(began)
	}
	return max(time.Duration(time.Now().UnixNano()-began), 0)
}

// liars returns the adversaries that the process of a node was started with.
func (n *Node) liars(x *System) (*Liars, error) {
	if !lab || n.adversaries == nil {
		return nil, nil
	}
	return x.Liars(n.adversaries)
}

// ofMember is Of for a process of the gossip, which knows members by their numbers.
func (l *Liars) ofMember(id protocols.NodeID) protocols.Adversary {
	r := l.roles[scenario.FirstMember+id]
	if r == nil {
		return nil
	}
	own := byzantine.Role{Node: id, Self: id, Attack: r.Attack, Options: r.Options}
	for _, peer := range r.Peers {
		own.Peers = append(own.Peers, peer-scenario.FirstMember)
	}
	n := l.c.scenario.Gossip.Nodes
	return own.New(protocols.Config{N: n, Replicas: protocols.Replicas(n), Elapsed: l.elapsed})
}

// relayAdversary returns the adversary of a relay in an experiment, or nil. Member m0 of a scenario is relay-0.
func (n *Node) relayAdversary(x *System, slot int) (protocols.Adversary, error) {
	if !lab {
		return nil, nil
	}
	lies, err := n.liars(x)
	if err != nil {
		return nil, err
	}
	s, id := x.cluster.scenario, enrol.RelayID(slot)
	role, cfg := byzantine.Role{Node: id, Self: id}, *x.Config(id, s)
	switch member := scenario.FirstMember + protocols.NodeID(slot); {
	case lies.Lies(member):
		r := lies.roles[member]
		role.Attack, role.Options, cfg.Elapsed = r.Attack, r.Options, lies.elapsed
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

// readAdversaries reads the scenario of the flag Adversaries, if this cluster may have any.
func (c *Cluster) readAdversaries(path string, catalog *scenario.Catalog, logger *slog.Logger) (*scenario.Scenario, error) {
	if c.founding != nil {
		return nil, fmt.Errorf("%s is for experiments, but this cluster runs a marketplace with real users; omit the flag", Adversaries)
	}
	for i, r := range c.Replicas {
		if host, _, _ := net.SplitHostPort(r.Address); !net.ParseIP(host).IsLoopback() {
			return nil, fmt.Errorf("%s is for experiments on one machine, but replica %d listens at %s, which is not a loopback address; omit the flag", Adversaries, i, r.Address)
		}
	}
	s, err := scenario.Load(path)
	if err != nil {
		return nil, err
	}
	known := *catalog
	known.Attacks = adversary.All(nil)
	if err := s.Resolve(&known); err != nil {
		return nil, err
	}
	if own := c.scenario; s.Protocol != own.Protocol || s.N != own.N || s.Gossip.Processes() != own.Gossip.Processes() {
		return nil, fmt.Errorf("%s does not match the cluster, which runs %s with n = %d", path, own.Protocol, own.N)
	}
	logger.Warn("this process is Byzantine on purpose", "adversaries", path)
	return s, nil
}
