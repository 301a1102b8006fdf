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

// Gossip is the dissemination layer, whose members run alongside the consensus committee.
type Gossip struct {
	// Config is common to all members. The caller adds Produce, Deliver and Sizes before Build.
	Config *pag.Config
	// Members and Sources hold the current incarnation of each node, by number. A gossiped data stream has one source. If
	// ledger blocks are gossiped, the sources are validator agents, one per replica.
	Members, Sources []protocols.Node
	// Registrar decides the order in which members are evicted from a gossiped stream. It is nil if the dissemination
	// method convicts no members. It is also nil if blocks are gossiped, because the replicas then order the evictions.
	Registrar *pag.Registrar
	// Blocks configures the gossip of ledger blocks. It is nil if a data stream is gossiped, or if the members are relays
	// and leaves. The caller may set Blocks.Applied before Build.
	Blocks *blocks.Config
	// Followers is set by Equip if the members are relays and leaves. Sources is then empty.
	Followers *followers.Group

	spec *scenario.Gossip
}

func newGossip(s *scenario.Scenario) (*Gossip, error) {
	g := s.Gossip
	c, err := g.Config(s.Seed)
	if err != nil {
		return nil, err
	}
	return &Gossip{Config: c, Members: make([]protocols.Node, g.Nodes+g.Leaves), Sources: make([]protocols.Node, 1), spec: g}, nil
}

// withGossipMessages returns table t extended by the gossip message types.
func withGossipMessages(t *protocols.MessageTable, g *scenario.Gossip) *protocols.MessageTable {
	var types []protocols.MessageType
	for _, mt := range t.Types() {
		types = append(types, *mt)
	}
	if g.Tiered() {
		return protocols.NewMessageTable(types, relay.MessageTypes())
	}
	return protocols.NewMessageTable(types, pag.MessageTypes(), baseline.MessageTypes(), blocks.MessageTypes(), roster.MessageTypes())
}

// newNode creates a gossip member or the source.
func (g *Gossip) newNode() protocols.Node {
	switch g.spec.Way {
	case scenario.WayPush:
		return baseline.NewPush(g.Config, g.spec.Offers)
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

// setUpBlockGossip configures the gossip members to follow the committee's blocks. It returns the replicas'
// application, which also maintains the gossip membership if members can be evicted.
func (a *Assembly) setUpBlockGossip(app func() protocols.Application) (func() protocols.Application, error) {
	g, s := a.Gossip, a.Scenario
	if !s.Gossip.Blocks() {
		return app, nil
	}
	if s.Gossip.Tiered() {
		a.setUpRelaysAndLeaves(app)
		return app, nil
	}
	agents := scenario.Validators(s.N)
	genesis := *g.Config.Genesis
	genesis.Sources = agents
	g.Config.Genesis, g.Config.Committee, g.Config.Faulty = &genesis, nil, 0
	g.Sources = make([]protocols.Node, s.Machines())
	g.Blocks = &blocks.Config{
		N: s.N, F: s.F, Block: uint64(a.Config.Options.Int(scenario.BlockOption)), Validators: agents,
		Gossip: g.Config, Piece: int(g.spec.PieceBytes), NewApplication: app, Protocol: a.Entry,
	}
	if g.spec.Evict {
		r := &roster.Config{Judge: netsim.JudgeOf(&a.Kernel)}
		g.Blocks.Roster = r
		g.Blocks.NewApplication = func() protocols.Application { return roster.NewLedger(r, app()) }
	}
	a.Config.Readers = scenario.Validators(s.Machines())
	if a.reconfig != nil {
		g.Blocks.Members = &blocks.Members{Founding: a.reconfig.foundingRecord, Validators: a.Config.Readers}
	}
	return g.Blocks.NewApplication, g.Blocks.Check()
}

// setUpRelaysAndLeaves creates the relays and leaves that follow the ledger. Their membership is not stored in the
// application's state.
func (a *Assembly) setUpRelaysAndLeaves(app func() protocols.Application) {
	c := followers.Config{Scenario: a.Scenario, Replicas: a.Config, Gossip: a.Gossip.Config, Byzantine: a.Lies}
	c.Replicas.NewApplication = app
	if t := a.reconfig; t != nil {
		c.Founding, c.Links = t.foundingRecord, func() []epoch.Link { return t.epochChain }
	}
	a.Gossip.Followers, a.Gossip.Sources = followers.New(c), nil
	// Config.Readers lists the nodes that may read blocks. With a fixed membership, the list is set once, here. With
	// reconfigurations, it is set per epoch.
	if a.reconfig == nil {
		a.Config.Readers = a.Gossip.Followers.Readers(nil)
	}
}

// addSourceAgents puts a source agent on the host of each replica.
func (a *Assembly) addSourceAgents() error {
	for replica := range protocols.NodeID(len(a.Hosts)) {
		id := enrol.AgentID(replica)
		if _, err := a.Sim.AddNode(netsim.NodeSpec{
			ID: id, Host: a.Hosts[replica], Adversary: a.adversaryOf[id],
			New: func() []protocols.Node { return []protocols.Node{a.Gossip.Followers.NewSource(replica)} },
		}); err != nil {
			return err
		}
	}
	return nil
}

// addValidatorAgents adds an agent to each replica's host. The agent injects blocks into the gossip. These agents are
// used if the scenario sets "roster: ledger".
func (a *Assembly) addValidatorAgents(watch func(inner protocols.Client, id protocols.NodeID) protocols.Client) error {
	for i, host := range a.Hosts {
		id := scenario.FirstValidator + protocols.NodeID(i)
		if err := a.Sim.AddClients(netsim.ClientsSpec{Host: host, First: id, Count: 1, Adversary: a.adversaryOf[id], New: func(protocols.NodeID) protocols.Client {
			v := blocks.NewValidator(a.Gossip.Blocks, i, watch(a.newClient(id), id))
			a.Gossip.Sources[i] = v
			return v
		}}); err != nil {
			return err
		}
	}
	return nil
}

// MemberPlace returns the place of a gossip member's machine. Members use the same places as gateways.
func (a *Assembly) MemberPlace(i int) int { return a.GatewayPlace(i) }

// addGossipMembers gives each gossip member its own machine. The source of a stream also gets its own machine.
func (a *Assembly) addGossipMembers(c *Crew) error {
	g := a.Gossip
	if g == nil {
		return nil
	}
	add := func(id protocols.NodeID, name string, place int, node func() protocols.Node) error {
		host, err := a.addHostWithReplicaHardware(place, name)
		if err != nil {
			return err
		}
		_, err = a.Sim.AddNode(netsim.NodeSpec{ID: id, Host: host, Adversary: a.adversaryOf[id], New: func() []protocols.Node { return []protocols.Node{node()} }})
		return err
	}
	for i := range g.Members {
		if err := add(scenario.FirstMember+protocols.NodeID(i), fmt.Sprintf("member-%d", i), a.MemberPlace(i), func() protocols.Node {
			if g.Followers != nil {
				g.Members[i] = g.Followers.NewMember(i)
			} else {
				g.Members[i] = g.newNode()
			}
			return g.Members[i]
		}); err != nil {
			return err
		}
	}
	if g.spec.Tiered() {
		return a.addSourceAgents()
	}
	if g.spec.Blocks() {
		return a.addValidatorAgents(c.Agent)
	}
	if err := add(scenario.SourceID, "source", a.Place(0), func() protocols.Node {
		g.Sources[0] = g.newNode()
		return g.Sources[0]
	}); err != nil {
		return err
	}
	if g.spec.Way != scenario.WayPAG {
		return nil
	}
	return add(scenario.RegistrarID, "registrar", a.Place(0), func() protocols.Node {
		g.Registrar = pag.NewRegistrar(g.Config, g.spec.Evict)
		return newChurnRegistrar(g.Registrar, a.Scenario)
	})
}

// assignFreeRiders turns the lowest-numbered gossip members into free riders. They run the attack that saves a member
// the most resources.
func (a *Assembly) assignFreeRiders() error {
	if a.Gossip == nil || a.Gossip.spec.Riders() == 0 {
		return nil
	}
	attack := a.parts.attacks.OfMembers(a.Gossip.spec.FreeRide())
	o, err := protocols.ResolveOptions(attack.Options, nil)
	if err != nil {
		return err
	}
	ids := make([]protocols.NodeID, a.Gossip.spec.Riders())
	for i := range ids {
		ids[i] = scenario.FirstMember + protocols.NodeID(i)
	}
	for _, id := range ids {
		role := byzantine.Role{Node: id, Self: id, Attack: attack, Options: o, Peers: ids}
		a.adversaryOf[id] = role.New(a.Config)
	}
	return nil
}
