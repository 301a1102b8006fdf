// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"fmt"

	"github.com/edgebft/edgebft/experiments/internal/followers"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster/byzantine"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/pag/baseline"
	"github.com/edgebft/edgebft/pag/blocks" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/pag/roster" //lint:ignore SA1019 roster: ledger is still supported
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// Gossip is the layer of members beside the committee.
type Gossip struct {
	// Config is common to all members. The caller adds Produce, Deliver and Sizes before Build.
	Config *pag.Config
	// Members, by number, and the sources are the nodes of the present lives. A stream has one
	// source, blocks have a validator beside each replica.
	Members, Sources []protocols.Node
	// Registrar orders evictions from a stream; nil for ways without verdicts, and for blocks, where
	// the committee does.
	Registrar *pag.Registrar
	// Blocks is nil for a stream, and for relays and leaves. The caller may add Applied before Build.
	Blocks *blocks.Config
	// Followers is set by Equip if the members are relays and leaves. Sources is then empty.
	Followers *followers.Group

	way *scenario.Gossip
}

func newGossip(s *scenario.Scenario) (*Gossip, error) {
	g := s.Gossip
	c, err := g.Config(s.Seed)
	if err != nil {
		return nil, err
	}
	return &Gossip{Config: c, Members: make([]protocols.Node, g.Nodes+g.Leaves), Sources: make([]protocols.Node, 1), way: g}, nil
}

// withGossip adds the messages of all ways to a table.
func withGossip(t *protocols.MessageTable, g *scenario.Gossip) *protocols.MessageTable {
	var types []protocols.MessageType
	for _, mt := range t.Types() {
		types = append(types, *mt)
	}
	if g.Tiered() {
		return protocols.NewMessageTable(types, relay.MessageTypes())
	}
	return protocols.NewMessageTable(types, pag.MessageTypes(), baseline.MessageTypes(), blocks.MessageTypes(), roster.MessageTypes())
}

// node makes a member or the source.
func (g *Gossip) node() protocols.Node {
	switch g.way.Way {
	case scenario.WayPush:
		return baseline.NewPush(g.Config, g.way.Offers)
	case scenario.WayLedger:
		return baseline.NewLedger(g.Config, baseline.Fabric())
	case scenario.WayUnicast:
		return baseline.NewUnicast(g.Config)
	}
	if g.Blocks != nil {
		return blocks.NewEdge(g.Blocks)
	}
	return pag.New(g.Config)
}

// follow lets members follow the blocks of the committee, which keeps their membership beside the application
// if members may be excluded. It returns the application of the replicas.
func (a *Assembly) follow(app func() protocols.Application) (func() protocols.Application, error) {
	g, s := a.Gossip, a.Scenario
	if !s.Gossip.Blocks() {
		return app, nil
	}
	if s.Gossip.Tiered() {
		a.followInTiers(app)
		return app, nil
	}
	agents := scenario.Validators(s.N)
	genesis := *g.Config.Genesis
	genesis.Sources = agents
	g.Config.Genesis, g.Config.Committee, g.Config.Faulty = &genesis, nil, 0
	g.Sources = make([]protocols.Node, s.Machines())
	g.Blocks = &blocks.Config{
		N: s.N, F: s.F, Block: uint64(a.Config.Options.Int(scenario.BlockOption)), Validators: agents,
		Gossip: g.Config, Piece: int(g.way.PieceBytes), NewApplication: app, Protocol: a.Entry,
	}
	if g.way.Evict {
		r := &roster.Config{Judge: netsim.JudgeOf(&a.Kernel)}
		g.Blocks.Roster = r
		g.Blocks.NewApplication = func() protocols.Application { return roster.NewLedger(r, app()) }
	}
	a.Config.Readers = scenario.Validators(s.Machines())
	if a.turns != nil {
		g.Blocks.Members = &blocks.Members{Founding: a.turns.founding, Validators: a.Config.Readers}
	}
	return g.Blocks.NewApplication, g.Blocks.Check()
}

// followInTiers creates relays and leaves, whose roster is not part of the application.
func (a *Assembly) followInTiers(app func() protocols.Application) {
	c := followers.Config{Scenario: a.Scenario, Replicas: a.Config, Gossip: a.Gossip.Config, Byzantine: a.Lies}
	c.Replicas.NewApplication = app
	if t := a.turns; t != nil {
		c.Founding, c.Links = t.founding, func() []epoch.Link { return t.links }
	}
	a.Gossip.Followers, a.Gossip.Sources = followers.New(c), nil
	if a.turns == nil { // otherwise each epoch has its own
		a.Config.Readers = a.Gossip.Followers.Readers(nil)
	}
}

// sourceAgents puts a source agent on the host of each replica.
func (a *Assembly) sourceAgents() error {
	for replica := range protocols.NodeID(len(a.Hosts)) {
		id := enrol.AgentID(replica)
		if _, err := a.Sim.AddNode(netsim.NodeSpec{
			ID: id, Host: a.Hosts[replica], Adversary: a.lies[id],
			New: func() []protocols.Node { return []protocols.Node{a.Gossip.Followers.NewSource(replica)} },
		}); err != nil {
			return err
		}
	}
	return nil
}

// validators puts an agent beside each replica that injects blocks, for roster: ledger.
func (a *Assembly) validators(watch func(inner protocols.Client, id protocols.NodeID) protocols.Client) error {
	for i, host := range a.Hosts {
		id := scenario.FirstValidator + protocols.NodeID(i)
		if err := a.Sim.AddClients(netsim.ClientsSpec{Host: host, First: id, Count: 1, Adversary: a.lies[id], New: func(protocols.NodeID) protocols.Client {
			v := blocks.NewValidator(a.Gossip.Blocks, i, watch(a.newClient(id), id))
			a.Gossip.Sources[i] = v
			return v
		}}); err != nil {
			return err
		}
	}
	return nil
}

// MemberPlace is where the machine of a member stands: members are at the places of gateways.
func (a *Assembly) MemberPlace(i int) int { return a.GatewayPlace(i) }

// members puts each member on a machine of its own, as well as the source of a stream.
func (a *Assembly) members(c *Crew) error {
	g := a.Gossip
	if g == nil {
		return nil
	}
	add := func(id protocols.NodeID, name string, place int, node func() protocols.Node) error {
		host, err := a.machine(place, name)
		if err != nil {
			return err
		}
		_, err = a.Sim.AddNode(netsim.NodeSpec{ID: id, Host: host, Adversary: a.lies[id], New: func() []protocols.Node { return []protocols.Node{node()} }})
		return err
	}
	for i := range g.Members {
		if err := add(scenario.FirstMember+protocols.NodeID(i), fmt.Sprintf("member-%d", i), a.MemberPlace(i), func() protocols.Node {
			if g.Followers != nil {
				g.Members[i] = g.Followers.NewMember(i)
			} else {
				g.Members[i] = g.node()
			}
			return g.Members[i]
		}); err != nil {
			return err
		}
	}
	if g.way.Tiered() {
		return a.sourceAgents()
	}
	if g.way.Blocks() {
		return a.validators(c.Agent)
	}
	if err := add(scenario.SourceID, "source", a.Place(0), func() protocols.Node {
		g.Sources[0] = g.node()
		return g.Sources[0]
	}); err != nil {
		return err
	}
	if g.way.Way != scenario.WayPAG {
		return nil
	}
	return add(scenario.RegistrarID, "registrar", a.Place(0), func() protocols.Node {
		g.Registrar = pag.NewRegistrar(g.Config, g.way.Evict)
		return newOffice(g.Registrar, a.Scenario)
	})
}

// freeRiders gives the first members the attack that saves them most.
func (a *Assembly) freeRiders() error {
	if a.Gossip == nil || a.Gossip.way.Riders() == 0 {
		return nil
	}
	attack := a.parts.attacks.OfMembers(a.Gossip.way.FreeRide())
	o, err := protocols.ResolveOptions(attack.Options, nil)
	if err != nil {
		return err
	}
	ids := make([]protocols.NodeID, a.Gossip.way.Riders())
	for i := range ids {
		ids[i] = scenario.FirstMember + protocols.NodeID(i)
	}
	for _, id := range ids {
		role := byzantine.Role{Node: id, Self: id, Attack: attack, Options: o, Peers: ids}
		a.lies[id] = role.New(a.Config)
	}
	return nil
}
