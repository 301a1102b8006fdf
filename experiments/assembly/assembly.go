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

// Options of an assembly that the scenario does not have.
type Options struct {
	// Cluster is the id that messages are bound to.
	Cluster uint64
	// Apart gives every process, twins and the collector included, a machine of its
	// own, client hosts like those of replicas. The agents beside a replica then
	// neither fail nor lie with it, except for its source agent.
	Apart bool
	// Federated gives the validators public keys, with which other simulations verify their certificates.
	Federated bool
}

// Assembly is a simulation in the making.
type Assembly struct {
	Scenario *scenario.Scenario
	Entry    *protocols.Entry
	Topology *topology.Topology
	Costs    *Costs
	// Config is common to all nodes.
	Config protocols.Config
	// Kernel has the settings of the scenario; the caller may add to it until Build.
	Kernel netsim.Config
	// Sim is there after Build.
	Sim *netsim.Sim
	// Hosts of the replicas, and the cores of each of these hosts.
	Hosts []netsim.HostID
	Cores map[netsim.HostID]int64
	// Links of all hosts, those of clients included.
	Links map[netsim.HostID]*topology.Link
	// Gateways are the hosts of gateways, except those on hosts of replicas.
	Gateways []netsim.HostID

	// Gossip is nil without a section of that name.
	Gossip *Gossip
	// Federation, if it is set before UseGateways, connects the portals to other ledgers.
	Federation *portalsim.Federation

	opt    Options
	parts  *protocolParts
	turns  *turnovers // nil unless the protocol runs under package epoch
	agents []workloads.Agent
	plan   *Faults
	lies   map[protocols.NodeID]protocols.Adversary
	twins  []twin
	faulty []bool // replicas
	// controller is the machine of all client hosts with placement: controller, once it exists.
	controller *netsim.HostID
}

// twin is a further endpoint with the identity of a Byzantine replica.
type twin struct {
	id  protocols.NodeID
	lie protocols.Adversary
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
		Scenario: s, opt: o, lies: make(map[protocols.NodeID]protocols.Adversary),
		faulty: make([]bool, s.Machines()), Cores: make(map[netsim.HostID]int64), Links: make(map[netsim.HostID]*topology.Link),
	}
	var err error
	if a.parts, err = p.protocol(s); err != nil {
		return nil, err
	}
	a.Entry = a.parts.entry
	if a.Topology, err = p.topology(s.Topology, s.EffectiveTopology()); err != nil {
		return nil, err
	}
	if a.Costs, err = p.costs(s, a.Topology, o.Apart); err != nil {
		return nil, err
	}
	a.Config = protocols.Config{
		Cluster: o.Cluster, N: s.N, F: s.F, Replicas: protocols.Replicas(s.N), Options: s.Options.Resolved,
		SingleRelease: true,
	}
	a.Kernel = a.kernel()
	a.observeProofs()
	if s.Membership != nil || s.Gossip.Tiered() && cluster.Changing(a.Entry) {
		if err = a.withEpochs(); err != nil {
			return nil, err
		}
	}
	if s.Gossip != nil {
		if a.Gossip, err = newGossip(s); err != nil {
			return nil, err
		}
	}
	faulty := s.Byzantine()
	if a.Entry.FaultModel == protocols.CrossFault && !lossesInTurn(s) { // losing a log is such a fault, too
		faulty = append(faulty, s.Forgetful()...)
	}
	for _, n := range faulty {
		a.faulty[NodeID(n)] = true
	}
	return a, nil
}

// lossesInTurn reports whether several disks are lost, each after the replica that lost the previous one has recovered.
func lossesInTurn(s *scenario.Scenario) bool {
	var wiped []scenario.Node
	single := *s
	for i, f := range s.Faults {
		if single.Faults = s.Faults[i : i+1]; len(single.Forgetful()) == 0 {
			continue
		}
		if f.Disk != "wipe" || len(f.Nodes) != 1 {
			return false
		}
		if n := len(wiped); n > 0 && (f.On == nil || f.On.Note != protocols.NoteRecovered || f.On.Node != wiped[n-1]) {
			return false
		}
		wiped = append(wiped, f.Nodes[0])
	}
	return len(wiped) > 1
}

// kernel translates the keys of the network.
func (a *Assembly) kernel() netsim.Config {
	s := a.Scenario
	k := netsim.Config{
		Seed: uint64(s.Seed), Cluster: a.opt.Cluster, Table: a.parts.table, Topology: a.Topology,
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

// Equip gives the replicas an application, with the agents that stand beside them,
// and builds the adversaries and the faults.
func (a *Assembly) Equip(app func() protocols.Application, agents []workloads.Agent) error {
	app, err := a.follow(app)
	if err != nil {
		return err
	}
	a.Config.NewApplication, a.agents = app, agents
	if o := a.Scenario.Gateways.Options(); o.Portals {
		for i := range o.Count {
			a.Config.Readers = append(a.Config.Readers, o.IDs(i)[0])
		}
	}
	if err := a.adversaries(); err != nil {
		return err
	}
	beside := make(map[protocols.NodeID][]protocols.NodeID)
	if !a.opt.Apart {
		for _, g := range agents {
			beside[g.Beside] = append(beside[g.Beside], g.ID)
		}
	}
	for r := range protocols.NodeID(a.Scenario.Machines()) {
		beside[r] = append(beside[r], byzantine.Colocated(a.Scenario, r)...)
	}
	a.plan = NewFaults(a.Scenario, beside)
	faults, err := a.plan.All()
	a.Kernel.Faults = append(a.Kernel.Faults, faults...)
	return err
}

// adversaries builds those of the scenario.
func (a *Assembly) adversaries() error {
	roles, err := a.parts.attacks.Roles(a.Scenario, func(replica protocols.NodeID) (ids []protocols.NodeID) {
		if a.opt.Apart && a.Scenario.Gossip.Tiered() { // a source agent signs with its replica's key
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
		a.lies[r.Node] = r.New(a.Config)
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
				a.lies[id] = a.lies[ids[0]]
			}
		}
	}
	return a.freeRiders()
}

// Correct reports whether a node is expected to keep its promises.
func (a *Assembly) Correct(id protocols.NodeID) bool { return !a.Lies(id) && !a.Faulty(id) }

// Lies reports whether a node has an adversary.
func (a *Assembly) Lies(id protocols.NodeID) bool { return a.lies[id] != nil }

// Faulty reports whether a replica may break its promises: it has an adversary, or forgets its signed
// messages.
func (a *Assembly) Faulty(id protocols.NodeID) bool {
	return id.IsReplica() && int(id) < len(a.faulty) && a.faulty[id]
}

// Anarchy returns an observer that knows when the system is in anarchy, for a protocol of the
// model of cross-fault tolerance; nil for other protocols, and for more replicas than it can
// watch.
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
		Recovers: lossesInTurn(s),
	})
}

// Crew holds the parts that the caller adds to the system.
type Crew struct {
	// Checker audits the applications of the replicas.
	Checker *observe.Checker
	// Observers, the checker among them; those of the protocol come behind them.
	Observers []protocols.Observer
	// Primary is the replica that leads now, which faults may name.
	Primary func() protocols.NodeID
	// Process returns the load of a process of clients.
	Process func(i int, p scenario.Process) (Load, error)
	// Collector wraps the client that makes ledger time advance; nil if the
	// application keeps no time.
	Collector func(inner protocols.Client, id protocols.NodeID) protocols.Client
	// Device returns a client that asks gateways, Gateway one of these around a client of the
	// protocol; for scenarios with gateways.
	Device  func(id protocols.NodeID) protocols.Client
	Gateway func(inner protocols.Client, id protocols.NodeID) protocols.Client
	// Ordered, if not nil, is shown the operations that change the members.
	Ordered func(client protocols.NodeID, op []byte)
	// Agent may wrap the client by which an agent of the gossip submits operations.
	Agent func(inner protocols.Client, id protocols.NodeID) protocols.Client
}

// Load drives one process of clients.
type Load struct {
	protocols.Load
	// Outstanding bounds the open operations of each client.
	Outstanding int
	// Record receives the samples; may be nil.
	Record func(protocols.Sample)
}

// Build makes the simulation.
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
	k.Leader = func() []protocols.NodeID { return a.plan.Machine(c.Primary()) }
	var err error
	if a.Sim, err = netsim.New(k); err != nil {
		return err
	}
	if err := a.replicas(c.Checker); err != nil {
		return err
	}
	if err := a.clients(&c); err != nil {
		return err
	}
	return a.members(&c)
}

// Collector is the id of the client that makes ledger time advance: one more than
// the load has.
func (a *Assembly) Collector() protocols.NodeID {
	return protocols.FirstClient + protocols.NodeID(a.Scenario.Clients)
}

// hostmate returns the first replica on the host of a replica.
func (a *Assembly) hostmate(i int) int {
	s := a.Scenario
	switch {
	case s.Placement == "shared":
		return 0
	case len(s.Hosts) > 0:
		return slices.Index(s.Hosts, s.Hosts[i])
	}
	return i
}

// Place returns the place of the host of a replica: an index into Topology.Places.
func (a *Assembly) Place(replica int) int {
	return a.Topology.Replicas[a.hostmate(replica)%len(a.Topology.Replicas)]
}

// addHost adds a machine. Where priorities decide when messages arrive, its link has
// no rate.
func (a *Assembly) addHost(spec netsim.HostSpec) (netsim.HostID, error) {
	if a.Kernel.Priorities != nil {
		spec.Link = &topology.Link{MTU: a.Topology.Places[spec.Place].Link.MTU}
	}
	h, err := a.Sim.AddHost(spec)
	a.Links[h] = &a.Topology.Places[spec.Place].Link
	return h, err
}

func (a *Assembly) replicaHost(i int, name string) (netsim.HostID, error) {
	return a.machine(a.Place(i), name)
}

// machine adds a host as replicas have it at a place.
func (a *Assembly) machine(place int, name string) (netsim.HostID, error) {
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

func (a *Assembly) addReplica(c protocols.Config, host netsim.HostID, lie protocols.Adversary, copied bool) error {
	_, err := a.Sim.AddNode(netsim.NodeSpec{
		ID: c.Self, Host: host, Adversary: lie, Lanes: a.Entry.Lanes(&c), Twin: copied,
		New: func() []protocols.Node { return a.Entry.NewReplica(&c) },
	})
	return err
}

// replicas puts the replicas, their twins and the agents on their hosts.
func (a *Assembly) replicas(checker *observe.Checker) error {
	a.Hosts = make([]netsim.HostID, a.Scenario.Machines())
	for i := range a.Hosts {
		if first := a.hostmate(i); first < i {
			a.Hosts[i] = a.Hosts[first]
		} else {
			var err error
			if a.Hosts[i], err = a.replicaHost(i, fmt.Sprintf("replica-%d", i)); err != nil {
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
			// A simulated ledger keeps its first clocks, so the clock of a replica that leaves must outlast it.
			if g.Beside == c.Self && !a.leaves(c.Self) {
				g.Attach(&c)
			}
		}
		if err := a.addReplica(c, a.Hosts[i], a.lies[c.Self], false); err != nil {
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
			ID: g.ID, Host: a.Hosts[g.Beside], Adversary: a.lies[g.ID],
			New: func() []protocols.Node { return []protocols.Node{g.New()} },
		}); err != nil {
			return err
		}
	}
	return nil
}

// addTwins adds the twins of a replica, or all for Nobody.
func (a *Assembly) addTwins(of protocols.NodeID) error {
	for i, t := range a.twins {
		if of != protocols.Nobody && of != t.id {
			continue
		}
		host := a.Hosts[t.id]
		if a.opt.Apart {
			var err error
			if host, err = a.replicaHost(int(t.id), fmt.Sprintf("twin-%d-of-%d", i, t.id)); err != nil {
				return err
			}
		}
		c := a.Config
		c.Self = t.id
		if err := a.addReplica(c, host, t.lie, true); err != nil {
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

func (a *Assembly) clientHost(name string, i int) (netsim.HostID, error) {
	if a.Scenario.Placement == "shared" {
		return a.Hosts[0], nil
	}
	if a.controller != nil {
		return *a.controller, nil
	}
	places := clientPlaces(a.Scenario, a.Topology)
	place := places[i%len(places)]
	host, err := a.addHost(netsim.HostSpec{Name: name, Place: place, Cores: a.Costs.clientCores, Profile: a.Costs.Client(place)})
	if a.Scenario.Placement == "controller" {
		a.controller = &host
	}
	return host, err
}

// clients puts the clients on their hosts, and the collector.
func (a *Assembly) clients(c *Crew) error {
	if a.opt.Apart && c.Collector != nil {
		host, err := a.clientHost("collector", a.Scenario.Clients)
		if err != nil {
			return err
		}
		if err := a.collector(c, host); err != nil {
			return err
		}
	}
	for i, p := range a.Scenario.ClientProcesses() {
		place := i
		if a.opt.Apart {
			place = p.First
		}
		host, err := a.clientHost(fmt.Sprintf("clients-%d", i), place)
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
			Load: l.Load, Outstanding: l.Outstanding, Adversary: a.lies[first], Record: l.Record,
		}); err != nil {
			return err
		}
		if i == 0 && !a.opt.Apart && c.Collector != nil {
			if err := a.collector(c, host); err != nil {
				return err
			}
		}
	}
	if err := a.operator(c); err != nil {
		return err
	}
	return a.gateways(c)
}

// GatewayPlace is where the host of a gateway stands that is on none of a replica.
func (a *Assembly) GatewayPlace(i int) int { return a.Topology.Gateways[i%len(a.Topology.Gateways)] }

// gateways puts them on machines like those of replicas at their places.
func (a *Assembly) gateways(c *Crew) error {
	g := a.Scenario.Gateways
	if g == nil {
		return nil
	}
	for i := range g.Count {
		ids, host := a.Scenario.GatewayIDs(i), a.Hosts[i%a.Scenario.N]
		if !g.Beside() && a.Scenario.Placement != "shared" {
			var err error
			if host, err = a.machine(a.GatewayPlace(i), fmt.Sprintf("gateway-%d", i)); err != nil {
				return err
			}
			a.Gateways = append(a.Gateways, host)
		}
		if err := a.Sim.AddClients(netsim.ClientsSpec{
			Host: host, First: ids[0], Count: len(ids), Adversary: a.lies[ids[0]],
			New: func(id protocols.NodeID) protocols.Client { return c.Gateway(a.newClient(id), id) },
		}); err != nil {
			return err
		}
	}
	return nil
}

func (a *Assembly) collector(c *Crew, host netsim.HostID) error {
	return a.Sim.AddClients(netsim.ClientsSpec{
		Host: host, First: a.Collector(), Count: 1,
		New: func(id protocols.NodeID) protocols.Client { return c.Collector(a.newClient(id), id) },
	})
}
