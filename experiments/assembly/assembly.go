// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"fmt"
	"slices"

	"github.com/edgebft/edgebft/experiments/internal/followers"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/byzantine"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// Options holds the settings of an assembly that are not part of the scenario.
type Options struct {
	// Cluster is the cluster's id. Message authentication binds every message to this id.
	Cluster uint64
	// Apart gives every process its own machine, including twins and the client that advances ledger time. It also gives
	// client hosts the replicas' hardware. A replica's agents then no longer fail or become Byzantine together with the
	// replica. The only exception is the replica's source agent, which passes blocks to the relays.
	Apart bool
	// Federated gives the validators public keys, with which other simulations verify their certificates.
	Federated bool
}

// Assembly is a simulation under construction.
type Assembly struct {
	Scenario *scenario.Scenario
	Entry    *protocols.Entry
	Topology *topology.Topology
	Costs    *Costs
	// Config is common to all nodes.
	Config protocols.Config
	// Kernel is the simulator configuration derived from the scenario. The caller may extend it before calling Build.
	Kernel netsim.Config
	// Sim is set by Build.
	Sim *netsim.Sim
	// Hosts holds the host of each replica, and Cores the number of cores of each such host.
	Hosts []netsim.HostID
	Cores map[netsim.HostID]int64
	// Links holds the link of every host, including client hosts.
	Links map[netsim.HostID]*topology.Link
	// Gateways lists the hosts of the gateways that do not share a replica's host.
	Gateways []netsim.HostID

	// Gossip is nil unless the scenario has a gossip section.
	Gossip *Gossip
	// Federation, if it is set before UseGateways, connects the portals to other ledgers.
	Federation *portalsim.Federation

	opt         Options
	parts       *protocolParts
	reconfig    *reconfigDriver // nil unless the protocol runs under package epoch
	agents      []workloads.Agent
	faultPlan   *Faults
	adversaryOf map[protocols.NodeID]protocols.Adversary
	twins       []twin
	isFaulty    []bool // indexed by replica
	// controllerHost is the machine that all client hosts share if the scenario sets "placement: controller". It is nil
	// until that machine has been added.
	controllerHost *netsim.HostID
}

// twin is an additional simulated node that uses the identity of a Byzantine replica.
type twin struct {
	id        protocols.NodeID
	adversary protocols.Adversary
}

// Begin starts the assembly of a resolved scenario.
func (p *Parts) Begin(s *scenario.Scenario, o Options) (*Assembly, error) {
	if !s.Resolved() {
		return nil, fmt.Errorf("the scenario is not resolved")
	}
	if s.Federation != nil {
		return nil, s.Document().Errorf("federation", "this command runs one ledger; use edgebft sim or edgebft sweep")
	}
	a := &Assembly{
		Scenario: s, opt: o, adversaryOf: make(map[protocols.NodeID]protocols.Adversary),
		isFaulty: make([]bool, s.Machines()), Cores: make(map[netsim.HostID]int64),
		Links: make(map[netsim.HostID]*topology.Link),
	}
	var err error
	if a.parts, err = p.cachedProtocolParts(s); err != nil {
		return nil, err
	}
	a.Entry = a.parts.entry
	if a.Topology, err = p.cachedTopology(s.Topology, s.EffectiveTopology()); err != nil {
		return nil, err
	}
	if a.Costs, err = p.selectCosts(s, a.Topology, o.Apart); err != nil {
		return nil, err
	}
	a.Config = protocols.Config{
		Cluster: o.Cluster, N: s.N, F: s.F, Replicas: protocols.Replicas(s.N), Options: s.Options.Resolved,
		SingleRelease: true,
	}
	a.Kernel = a.kernelConfig()
	a.addProofObserver()
	if s.Membership != nil || s.Gossip.Tiered() && cluster.Changing(a.Entry) {
		if err = a.enableEpochs(); err != nil {
			return nil, err
		}
	}
	if s.Gossip != nil {
		if a.Gossip, err = newGossip(s); err != nil {
			return nil, err
		}
	}
	faulty := s.Byzantine()
	// In the XFT model, losing the log also counts as a non-crash fault.
	if a.Entry.FaultModel == protocols.CrossFault && !diskLossesAreSequential(s) {
		faulty = append(faulty, s.Forgetful()...)
	}
	for _, n := range faulty {
		a.isFaulty[NodeID(n)] = true
	}
	return a, nil
}

// kernelConfig translates the scenario's network keys into a simulator configuration.
func (a *Assembly) kernelConfig() netsim.Config {
	s := a.Scenario
	k := netsim.Config{
		Seed: uint64(s.Seed), Cluster: a.opt.Cluster, Table: a.parts.messageTable, Topology: a.Topology,
		Wire: s.Wire, RealCrypto: s.Crypto == "real", Points: s.Points, Federated: a.opt.Federated,
	}
	if s.Duplicate > 0 || s.Reorder > 0 {
		k.Datagram = netsim.Impairments{DuplicatePPM: int64(s.Duplicate), ReorderPPM: int64(s.Reorder), Window: HoldBack}
	}
	if s.NIC.Sched == "fair" {
		k.Sched = netsim.Fair
	}
	if s.NIC.Forward == "store" {
		k.Forward = netsim.Store
	}
	switch s.Transport {
	case "datagram":
		k.Transport = netsim.Datagram
	case "tcp":
		k.Transport = netsim.TCP
	}
	if p := &s.Schedule; p.Kind == scenario.PCTCP {
		k.Priorities = &netsim.Priorities{Depth: p.Depth, Messages: p.Messages, Tick: p.Tick.Std(), Until: protocols.Time(p.For)}
	}
	if s.Loss > 0 {
		k.Faults = []netsim.Fault{{Kind: netsim.FaultLoss, PPM: int64(s.Loss)}}
	}
	return k
}

// Equip sets the replicas' application and their co-located agents, and builds the adversaries and the faults.
func (a *Assembly) Equip(app func() protocols.Application, agents []workloads.Agent) error {
	app, err := a.setUpBlockGossip(app)
	if err != nil {
		return err
	}
	a.Config.NewApplication, a.agents = app, agents
	if o := a.Scenario.Gateways.Options(); o.Portals {
		for i := range o.Count {
			a.Config.Readers = append(a.Config.Readers, o.IDs(i)[0])
		}
	}
	if err := a.buildAdversaries(); err != nil {
		return err
	}
	colocated := make(map[protocols.NodeID][]protocols.NodeID)
	if !a.opt.Apart {
		for _, g := range agents {
			colocated[g.Beside] = append(colocated[g.Beside], g.ID)
		}
	}
	for r := range protocols.NodeID(a.Scenario.Machines()) {
		colocated[r] = append(colocated[r], byzantine.Colocated(a.Scenario, r)...)
	}
	a.faultPlan = NewFaults(a.Scenario, colocated)
	faults, err := a.faultPlan.All()
	a.Kernel.Faults = append(a.Kernel.Faults, faults...)
	return err
}

// buildAdversaries creates the scenario's adversaries and twins.
func (a *Assembly) buildAdversaries() error {
	roles, err := a.parts.attacks.Roles(a.Scenario, func(replica protocols.NodeID) (ids []protocols.NodeID) {
		// Even on a separate machine, the agent that passes blocks to the relays is Byzantine if its replica is, because
		// both sign with the same key.
		if a.opt.Apart && a.Scenario.Gossip.Tiered() {
			return byzantine.Colocated(a.Scenario, replica)
		}
		if a.opt.Apart {
			return nil
		}
		return append(workloads.Beside(a.agents, replica), byzantine.Colocated(a.Scenario, replica)...)
	})
	if err != nil {
		return err
	}
	for _, r := range roles {
		a.adversaryOf[r.Node] = r.New(a.Config)
		for k := 1; k < r.Attack.Copies && r.Node == r.Self; k++ {
			if !r.Node.IsReplica() {
				return fmt.Errorf("attack %s runs several endpoints with one identity, which clients cannot have; give it to a replica, not to c%d", r.Attack.Name, r.Node-protocols.FirstClient)
			}
			c := a.Config
			c.Copy = k
			a.twins = append(a.twins, twin{r.Node, r.New(c)})
		}
	}
	for i := range a.Scenario.Gateways.Options().Count { // an adversary controls all clients of a gateway
		if ids := a.Scenario.GatewayIDs(i); a.Lies(ids[0]) {
			for _, id := range ids[1:] {
				a.adversaryOf[id] = a.adversaryOf[ids[0]]
			}
		}
	}
	return a.assignFreeRiders()
}

// Correct reports whether a node is expected to uphold the protocol's invariants.
func (a *Assembly) Correct(id protocols.NodeID) bool { return !a.Lies(id) && !a.Faulty(id) }

// Lies reports whether a node is Byzantine, that is, controlled by an adversary.
func (a *Assembly) Lies(id protocols.NodeID) bool { return a.adversaryOf[id] != nil }

// Faulty reports whether a replica may violate the protocol's invariants, because it is Byzantine or loses the log of
// its signed messages.
func (a *Assembly) Faulty(id protocols.NodeID) bool {
	return id.IsReplica() && int(id) < len(a.isFaulty) && a.isFaulty[id]
}

// Anarchy returns an observer that detects when a cross-fault (XFT) protocol is in anarchy. It returns nil for other
// protocols, and for more than observe.MaxAnarchyReplicas replicas.
func (a *Assembly) Anarchy() (*observe.Anarchy, error) {
	s := a.Scenario
	if a.Entry.FaultModel != protocols.CrossFault || s.N > observe.MaxAnarchyReplicas {
		return nil, nil
	}
	if !slices.ContainsFunc(a.Entry.Options, func(o protocols.Option) bool {
		return o.Name == protocols.DeltaOption && o.Kind == protocols.OptionDuration
	}) {
		return nil, fmt.Errorf("%s has the fault model %s and no option %q; declare it as a duration (protocols.DeltaOption)", a.Entry.Name, a.Entry.FaultModel, protocols.DeltaOption)
	}
	return observe.NewAnarchy(observe.AnarchyConfig{
		N: s.N, T: s.F, Delta: s.Options.Resolved.Duration(protocols.DeltaOption), Adversary: a.Lies, Volatile: s.Volatile(),
		Recovers: diskLossesAreDetected(s),
	})
}

// Crew holds the parts of a simulation that the caller supplies, such as the load generators and the observers.
type Crew struct {
	// Checker audits the applications of the replicas.
	Checker *observe.Checker
	// Observers lists the run's observers, and must include the checker. The protocol's own observers are appended to
	// this list.
	Observers []protocols.Observer
	// Primary returns the current primary, for faults that target it.
	Primary func() protocols.NodeID
	// Process returns the load generator of a client process.
	Process func(i int, p scenario.Process) (Load, error)
	// Collector wraps the client that makes ledger time advance; nil if the
	// application keeps no time.
	Collector func(inner protocols.Client, id protocols.NodeID) protocols.Client
	// Device and Gateway are for scenarios with gateways. Device creates a client that sends its requests to gateways.
	// Gateway wraps a protocol client in a gateway.
	Device  func(id protocols.NodeID) protocols.Client
	Gateway func(inner protocols.Client, id protocols.NodeID) protocols.Client
	// Ordered, if not nil, is called with each reconfiguration operation.
	Ordered func(client protocols.NodeID, op []byte)
	// Agent, if set, wraps the client through which a gossip agent submits operations.
	Agent func(inner protocols.Client, id protocols.NodeID) protocols.Client
	// OnMutant, if set, is called with each message that an adversary has mutated and authenticated anew, and with the
	// name of the changed field.
	OnMutant func(mutant protocols.WireMessage, field string)
	// OnStateChange, if set, is like protocols.Config.OnStateChange, for all replicas.
	OnStateChange func(replica protocols.NodeID, app protocols.Application)
}

// Load drives one client process.
type Load struct {
	protocols.Load
	// Outstanding bounds the number of unanswered operations of each client.
	Outstanding int
	// Record receives the samples; may be nil.
	Record func(protocols.Sample)
}

// Build creates the simulation.
func (a *Assembly) Build(c Crew) error {
	k := a.Kernel
	k.Observers = append(k.Observers, c.Observers...)
	if a.Scenario.Gossip.Tiered() {
		k.Observers = append(k.Observers, a.Gossip.Followers)
	}
	if own := a.Entry.Observers; own != nil {
		config := a.Config
		for _, o := range own(&config, a.Correct) {
			if l, ok := o.(protocols.LiarObserver); ok {
				l.Liars(a.Lies)
			}
			k.Observers = append(k.Observers, o)
		}
	}
	a.shareKeys(c.OnMutant)
	k.Leader = func() []protocols.NodeID { return a.faultPlan.Machine(c.Primary()) }
	var err error
	if a.Sim, err = netsim.New(k); err != nil {
		return err
	}
	if err := a.addReplicas(c.Checker, c.OnStateChange); err != nil {
		return err
	}
	if err := a.addClients(&c); err != nil {
		return err
	}
	return a.addGossipMembers(&c)
}

// Collector returns the id of the client that advances ledger time. It is the first id after the workload's clients.
func (a *Assembly) Collector() protocols.NodeID {
	return protocols.FirstClient + protocols.NodeID(a.Scenario.Clients)
}

// firstReplicaOnHost returns the lowest-numbered replica on the host of replica i.
func (a *Assembly) firstReplicaOnHost(i int) int {
	s := a.Scenario
	switch {
	case s.Placement == "shared":
		return 0
	case len(s.Hosts) > 0:
		return slices.Index(s.Hosts, s.Hosts[i])
	}
	return i
}

// Place returns the location of a replica's host, as an index into Topology.Places.
func (a *Assembly) Place(replica int) int {
	return a.Topology.Replicas[a.firstReplicaOnHost(replica)%len(a.Topology.Replicas)]
}

// addHost adds a machine. The machine's link has no rate limit if the simulator schedules deliveries by priority.
func (a *Assembly) addHost(spec netsim.HostSpec) (netsim.HostID, error) {
	if a.Kernel.Priorities != nil {
		spec.Link = &topology.Link{MTU: a.Topology.Places[spec.Place].Link.MTU}
	}
	h, err := a.Sim.AddHost(spec)
	a.Links[h] = &a.Topology.Places[spec.Place].Link
	return h, err
}

func (a *Assembly) addReplicaHost(i int, name string) (netsim.HostID, error) {
	return a.addHostWithReplicaHardware(a.Place(i), name)
}

// addHostWithReplicaHardware adds a host with the hardware that replicas have at the given place.
func (a *Assembly) addHostWithReplicaHardware(place int, name string) (netsim.HostID, error) {
	s, p := a.Scenario, a.Costs.Replica(place)
	h, err := a.addHost(netsim.HostSpec{Name: name, Place: place, Cores: s.Cores, Profile: p})
	if err != nil {
		return 0, err
	}
	a.Cores[h] = int64(s.Cores)
	if s.Cores == 0 && p != nil {
		a.Cores[h] = int64(p.Cores)
	}
	a.Cores[h] = max(a.Cores[h], 1)
	return h, nil
}

func (a *Assembly) addReplica(c protocols.Config, host netsim.HostID, adversary protocols.Adversary, isTwin bool) error {
	_, err := a.Sim.AddNode(netsim.NodeSpec{
		ID: c.Self, Host: host, Adversary: adversary, Lanes: a.Entry.Lanes(&c), Twin: isTwin,
		New: func() []protocols.Node { return a.Entry.NewReplica(&c) },
	})
	return err
}

// addReplicas puts the replicas, their twins and the agents on their hosts.
func (a *Assembly) addReplicas(
	checker *observe.Checker, onStateChange func(protocols.NodeID, protocols.Application),
) error {
	a.Hosts = make([]netsim.HostID, a.Scenario.Machines())
	for i := range a.Hosts {
		if first := a.firstReplicaOnHost(i); first < i {
			a.Hosts[i] = a.Hosts[first]
		} else {
			var err error
			if a.Hosts[i], err = a.addReplicaHost(i, fmt.Sprintf("replica-%d", i)); err != nil {
				return err
			}
		}
		c := a.Config
		c.Self = protocols.NodeID(i)
		c.NewApplication = checker.Audit(c.Self, c.NewApplication)
		if g := a.Scenario.Gossip; g == nil || g.Tiered() {
			c.NewApplication = followers.KeepCoalescing(c.NewApplication)
		}
		for _, g := range a.agents {
			// Do not attach an agent to a replica that a reconfiguration will remove. A simulated ledger keeps its initial
			// set of clock agents, so the agent must keep running after its replica has left.
			if g.Beside == c.Self && !a.removesReplica(c.Self) {
				g.Attach(&c)
			}
		}
		if self, ofAgent := c.Self, c.OnStateChange; onStateChange != nil {
			c.OnStateChange = func(app protocols.Application) {
				if ofAgent != nil {
					ofAgent(app)
				}
				onStateChange(self, app)
			}
		}
		if err := a.addReplica(c, a.Hosts[i], a.adversaryOf[c.Self], false); err != nil {
			return err
		}
		if a.opt.Apart {
			if err := a.addTwins(c.Self); err != nil {
				return err
			}
		}
	}
	if !a.opt.Apart {
		if err := a.addTwins(protocols.Nobody); err != nil {
			return err
		}
	}
	for _, g := range a.agents {
		if _, err := a.Sim.AddNode(netsim.NodeSpec{
			ID: g.ID, Host: a.Hosts[g.Beside], Adversary: a.adversaryOf[g.ID],
			New: func() []protocols.Node { return []protocols.Node{g.New()} },
		}); err != nil {
			return err
		}
	}
	return nil
}

// addTwins adds the twins of the given replica. Given protocols.Nobody, it adds the twins of all replicas.
func (a *Assembly) addTwins(of protocols.NodeID) error {
	for i, t := range a.twins {
		if of != protocols.Nobody && of != t.id {
			continue
		}
		host := a.Hosts[t.id]
		if a.opt.Apart {
			var err error
			if host, err = a.addReplicaHost(int(t.id), fmt.Sprintf("twin-%d-of-%d", i, t.id)); err != nil {
				return err
			}
		}
		c := a.Config
		c.Self = t.id
		if err := a.addReplica(c, host, t.adversary, true); err != nil {
			return err
		}
	}
	return nil
}

func (a *Assembly) newClient(id protocols.NodeID) protocols.Client {
	c := a.Config
	c.Self = id
	return a.Entry.NewClient(&c)
}

func (a *Assembly) hostForClients(name string, i int) (netsim.HostID, error) {
	if a.Scenario.Placement == "shared" {
		return a.Hosts[0], nil
	}
	if a.controllerHost != nil {
		return *a.controllerHost, nil
	}
	places := clientPlaces(a.Scenario, a.Topology)
	place := places[i%len(places)]
	host, err := a.addHost(netsim.HostSpec{Name: name, Place: place, Cores: a.Costs.clientCores, Profile: a.Costs.Client(place)})
	if a.Scenario.Placement == "controller" {
		a.controllerHost = &host
	}
	return host, err
}

// addClients puts all protocol clients on their hosts: the workload's clients, the client that advances ledger time
// (the collector), the client that submits reconfigurations (the operator), and the gateways.
func (a *Assembly) addClients(c *Crew) error {
	if a.opt.Apart && c.Collector != nil {
		host, err := a.hostForClients("collector", a.Scenario.Clients)
		if err != nil {
			return err
		}
		if err := a.addCollector(c, host); err != nil {
			return err
		}
	}
	for i, p := range a.Scenario.ClientProcesses() {
		place := i
		if a.opt.Apart {
			place = p.First
		}
		host, err := a.hostForClients(fmt.Sprintf("clients-%d", i), place)
		if err != nil {
			return err
		}
		l, err := c.Process(i, p)
		if err != nil {
			return err
		}
		first := protocols.FirstClient + protocols.NodeID(p.First)
		newClient := a.newClient
		if a.Scenario.Gateways != nil {
			newClient = c.Device
		}
		if err := a.Sim.AddClients(netsim.ClientsSpec{
			Host: host, First: first, Count: p.Count, New: newClient,
			Load: l.Load, Outstanding: l.Outstanding, Adversary: a.adversaryOf[first], Record: l.Record,
		}); err != nil {
			return err
		}
		if i == 0 && !a.opt.Apart && c.Collector != nil {
			if err := a.addCollector(c, host); err != nil {
				return err
			}
		}
	}
	if err := a.addOperator(c); err != nil {
		return err
	}
	return a.addGateways(c)
}

// GatewayPlace returns the location of gateway i, as an index into Topology.Places. The result applies only to a
// gateway with its own host.
func (a *Assembly) GatewayPlace(i int) int { return a.Topology.Gateways[i%len(a.Topology.Gateways)] }

// addGateways adds the gateways. A gateway with its own host gets the hardware that replicas have at its place.
func (a *Assembly) addGateways(c *Crew) error {
	g := a.Scenario.Gateways
	if g == nil {
		return nil
	}
	for i := range g.Count {
		ids, host := a.Scenario.GatewayIDs(i), a.Hosts[i%a.Scenario.N]
		if !g.Beside() && a.Scenario.Placement != "shared" {
			var err error
			if host, err = a.addHostWithReplicaHardware(a.GatewayPlace(i), fmt.Sprintf("gateway-%d", i)); err != nil {
				return err
			}
			a.Gateways = append(a.Gateways, host)
		}
		if err := a.Sim.AddClients(netsim.ClientsSpec{
			Host: host, First: ids[0], Count: len(ids), Adversary: a.adversaryOf[ids[0]],
			New: func(id protocols.NodeID) protocols.Client { return c.Gateway(a.newClient(id), id) },
		}); err != nil {
			return err
		}
	}
	return nil
}

func (a *Assembly) addCollector(c *Crew, host netsim.HostID) error {
	return a.Sim.AddClients(netsim.ClientsSpec{
		Host: host, First: a.Collector(), Count: 1,
		New: func(id protocols.NodeID) protocols.Client { return c.Collector(a.newClient(id), id) },
	})
}
