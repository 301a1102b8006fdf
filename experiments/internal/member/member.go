// SPDX-License-Identifier: Apache-2.0

// Package member creates the gossip nodes that run as real processes, from package pag or from a baseline, as the
// scenario specifies. [Node] has the same methods for all of them, so that packages node and deploy depend on none of
// these protocols.
package member

import (
	"strings"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/baseline"
	"github.com/edgebft/edgebft/pag/sethash"
	"github.com/edgebft/edgebft/protocols"
)

// Types that appear in the reports of processes.
type (
	// Config is the configuration that all gossip nodes share.
	Config = pag.Config
	// Epoch is a list of members and the round in which it takes effect.
	Epoch = pag.Epoch
	// Traffic counts the data that a member sent, by purpose.
	Traffic = pag.Traffic
)

// NewConfig returns the configuration of the gossip processes. They are numbered from 0: first the members, then the
// source, then the registrar.
func NewConfig(s *scenario.Scenario) (*Config, error) {
	g := s.Gossip
	c, err := g.Config(s.Seed)
	if err != nil {
		return nil, err
	}
	source := protocols.NodeID(g.Nodes)
	// Relays need no initial member list, because they get theirs from signed rosters. They may also be too few for a
	// valid PAG epoch.
	if !g.Tiered() {
		c.Genesis = &pag.Epoch{Members: protocols.Replicas(g.Nodes), Sources: []protocols.NodeID{source}, Seed: c.Genesis.Seed}
	}
	c.Committee = protocols.Group{source + 1}
	c.Plans = nil // the plans were computed for other member ids
	// Real processes use real cryptography instead of the modelled hash.
	if c.Scheme, err = sethash.New(strings.TrimPrefix(g.Hash, sethash.ModelledPrefix)); err != nil {
		return nil, err
	}
	if c.Buffermap, err = sethash.NewBuffermap(g.Buffermap, c.Scheme); err != nil {
		return nil, err
	}
	c.Metered, c.Sizes = true, pag.PublishedSizes()
	c.Produce = func(_ protocols.NodeID, round uint64) [][]byte { return g.Make(round) }
	return c, c.Check()
}

// Messages returns the message table for PAG and all baselines.
func Messages() *protocols.MessageTable {
	return protocols.NewMessageTable(pag.MessageTypes(), baseline.MessageTypes())
}

// Node is a member, the source or the registrar. Its methods may be called only from the event loop (lane) that runs
// the node.
type Node struct {
	protocols.Node
	// Adversary is set for a free rider or another Byzantine member, and nil for a correct node.
	Adversary protocols.Adversary

	config    *Config
	registrar *pag.Registrar // nil for members and the source
	// cachedVerdicts lists the verdicts encoded so far, and encodedVerdicts caches their encodings in the same order.
	cachedVerdicts  []*pag.Verdict
	encodedVerdicts [][]byte
}

// New creates the node of a process. The callback "deliver" is called for every update that a member receives in time,
// with the rounds of the update's creation and arrival.
func New(s *scenario.Scenario, id protocols.NodeID, deliver func(created, in uint64)) (*Node, error) {
	g := s.Gossip
	c, err := NewConfig(s)
	if err != nil {
		return nil, err
	}
	c.Deliver = func(_ protocols.NodeID, _ protocols.Time, round uint64, u *pag.Update) { deliver(u.Created, round) }
	n := &Node{config: c}
	switch {
	case c.Committee.Index(id) >= 0:
		n.registrar = pag.NewRegistrar(c, g.Evict)
		n.Node = n.registrar
		return n, nil
	case g.Way == scenario.WayPush:
		n.Node = baseline.NewPush(c, g.Offers)
	case g.Way == scenario.WayLedger:
		n.Node = baseline.NewLedger(c, baseline.Fabric())
	case g.Way == scenario.WayUnicast:
		n.Node = baseline.NewUnicast(c)
	default:
		n.Node = pag.New(c)
	}
	if int(id) < g.Riders() {
		for _, a := range g.Attacks() {
			if a.Name != g.FreeRide() {
				continue
			}
			o, err := protocols.ResolveOptions(a.Options, nil)
			if err != nil {
				return nil, err
			}
			n.Adversary = a.New(&protocols.Config{Self: id, N: g.Nodes, Replicas: protocols.Replicas(g.Nodes)}, o, nil)
		}
	}
	return n, nil
}

// BeginAt sets the start time of the first round. Call it before Start.
func (n *Node) BeginAt(t protocols.Time) { n.config.Start = t }

// Sent returns the node's outgoing traffic, counted in two ways: "encoded" uses the actual message sizes, and
// "published" uses the sizes of the PAG authors' simulator (pag.PublishedSizes). Only PAG nodes count the latter.
func (n *Node) Sent() (encoded, published Traffic) {
	if x, ok := n.Node.(interface{ Encoded() Traffic }); ok {
		encoded = x.Encoded()
	}
	if x, ok := n.Node.(*pag.Node); ok {
		published = x.Traffic()
	}
	return encoded, published
}

// Epochs returns the epochs that the registrar has announced, or nil for other nodes.
func (n *Node) Epochs() []*Epoch {
	if n.registrar == nil {
		return nil
	}
	return n.registrar.Epochs()
}

// Verdicts returns the verdicts that the registrar has verified, encoded by package evidence, or nil for other nodes.
func (n *Node) Verdicts() ([][]byte, error) {
	if n.registrar == nil {
		return nil, nil
	}
	for i, v := range n.registrar.Verdicts {
		if i < len(n.cachedVerdicts) && n.cachedVerdicts[i] == v {
			continue
		}
		data, err := evidence.Encode(v)
		if err != nil {
			return nil, err
		}
		n.cachedVerdicts, n.encodedVerdicts = append(n.cachedVerdicts[:i:i], v), append(n.encodedVerdicts[:i:i], data)
	}
	return n.encodedVerdicts, nil
}
