// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// Network holds network.yaml: the injected network faults, which apply in addition to the topology. The file outlives
// the processes, so a replica that restarts during a partition is still partitioned.
type Network struct {
	Schema int `key:"schema" min:"1" max:"1" doc:"version of this file format"`
	// Revision identifies the version of the file that a process has applied.
	Revision int64             `key:"revision" min:"0" doc:"increases with every change"`
	Groups   [][]scenario.Node `key:"groups" doc:"sides of a partition; unlisted replicas form an additional side, and unlisted clients reach all sides"`
	Paths    []Link            `key:"paths" doc:"faults on individual paths, each in one direction"`

	doc *strict.Document
}

// Link is an entry of network.yaml: the faults injected on the path from one process to another.
type Link struct {
	From   scenario.Node   `key:"from" doc:"sender: a replica (0), a relay (m0), or a client (c0) to select its process"`
	To     scenario.Node   `key:"to" doc:"receiver"`
	Delay  strict.Duration `key:"delay" max:"600000000000" doc:"additional one-way delay"`
	Jitter strict.Duration `key:"jitter" max:"600000000000" doc:"uniformly distributed delay, added to delay"`
	Rate   strict.BitRate  `key:"rate" min:"0" doc:"bit rate of the path; 0 uses the topology's rate"`
	Stall  bool            `key:"stall" doc:"hold back all traffic on the path"`
}

// Same reports whether the link behaves normally, that is, has no injected fault.
func (l *Link) Same() bool { return l.Delay == 0 && l.Jitter == 0 && l.Rate == 0 && !l.Stall }

// String formats the link in the syntax of the command "edgebft cluster fault".
func (l *Link) String() string {
	s := fmt.Sprintf("%s->%s", l.From, l.To)
	if l.Delay != 0 {
		s += " delay=" + l.Delay.String()
	}
	if l.Jitter != 0 {
		s += " jitter=" + l.Jitter.String()
	}
	if l.Rate != 0 {
		s += " rate=" + l.Rate.String()
	}
	if l.Stall {
		s += " stalled"
	}
	return s
}

// Partition formats the groups in the syntax of the command "edgebft cluster fault". It returns "" if there is no
// partition.
func (n *Network) Partition() string {
	sides := make([]string, len(n.Groups))
	for i, g := range n.Groups {
		names := make([]string, len(g))
		for j, x := range g {
			names[j] = string(x)
		}
		sides[i] = strings.Join(names, ",")
	}
	return strings.Join(sides, "|")
}

// Lines returns one line of text for each injected fault.
func (n *Network) Lines() []string {
	var out []string
	if p := n.Partition(); p != "" {
		out = append(out, "partition "+p)
	}
	for i := range n.Paths {
		out = append(out, n.Paths[i].String())
	}
	return out
}

// Network reads network.yaml; without that file there are no faults.
func (c *Cluster) Network() (*Network, error) {
	path := c.Path(NetworkFile)
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return &Network{Schema: 1}, nil
	}
	doc, err := strict.Read(path)
	if err != nil {
		return nil, err
	}
	n := &Network{Schema: 1}
	if err := doc.Decode(n); err != nil {
		return nil, err
	}
	n.doc = doc
	return n, c.CheckNetwork(n)
}

// CheckNetwork validates the injected network faults in n. For example, they must name only nodes of this cluster.
func (c *Cluster) CheckNetwork(n *Network) error {
	fail := func(path, format string, args ...any) error {
		if n.doc != nil {
			return n.doc.Errorf(path, format, args...)
		}
		return fmt.Errorf(format, args...)
	}
	side := make(map[int]int)
	for i, g := range n.Groups {
		key := fmt.Sprintf("groups[%d]", i)
		if len(g) == 0 {
			return fail(key, "a side of the partition is empty")
		}
		for _, x := range g {
			p, err := c.processNumber(x)
			if err != nil {
				return fail(key, "%v", err)
			}
			if j, twice := side[p]; twice {
				return fail(key, "%s appears twice in the partition (sides %d and %d); list each process once", x, j+1, i+1)
			}
			side[p] = i
		}
	}
	if len(n.Groups) == 1 {
		inside := 0
		for p := range side {
			if p < len(c.Replicas) {
				inside++
			}
		}
		if inside == len(c.Replicas) {
			return fail("groups", "one side with all %d replicas is not a partition; omit some, or add a second side", len(c.Replicas))
		}
	}
	for i := range n.Paths {
		l, key := &n.Paths[i], fmt.Sprintf("paths[%d]", i)
		from, err := c.processNumber(l.From)
		if err != nil {
			return fail(key+".from", "%v", err)
		}
		to, err := c.processNumber(l.To)
		if err != nil {
			return fail(key+".to", "%v", err)
		}
		if from == to {
			return fail(key+".to", "the path from %s to %s needs two different processes", l.From, l.To)
		}
	}
	return nil
}

// processNumber returns the number of the process that runs a node. Processes are numbered in this order: replicas,
// client ranges, relay slots. A removed relay keeps its number, because network.yaml may still name it.
func (c *Cluster) processNumber(x scenario.Node) (int, error) {
	if i, ok := x.Replica(); ok {
		if i >= len(c.Replicas) {
			return 0, fmt.Errorf("there is no replica %s; the cluster has 0 to %d", x, len(c.Replicas)-1)
		}
		return i, nil
	}
	if i, ok := x.Gateway(); ok && i < len(c.Gateways) {
		return c.hostingProcess(len(c.Replicas) + len(c.Clients) + i), nil
	}
	if slot, end, ok := x.Members(); ok && end == slot+1 && c.relaySlotCount > 0 {
		if slot >= c.relaySlotCount {
			return 0, fmt.Errorf("there is no relay %s; the last is m%d, which is relay-%[2]d", x, c.relaySlotCount-1)
		}
		return c.firstRelayProcess() + slot, nil
	}
	i, ok := x.Client()
	if !ok {
		return 0, fmt.Errorf("%q is not a valid process; give a replica (0) or a client (c0)", string(x))
	}
	for k, g := range c.grantsWithLinkShaping() {
		if id := int64(protocols.FirstClient) + int64(i); id >= g.First && id < g.First+int64(g.Count) {
			return len(c.Replicas) + k, nil
		}
	}
	var known []string
	for _, g := range c.grantsWithLinkShaping() {
		first := g.First - int64(protocols.FirstClient)
		known = append(known, fmt.Sprintf("c%d to c%d", first, first+int64(g.Count)-1))
	}
	return 0, fmt.Errorf("there is no client %s; the cluster has %s", x, strings.Join(known, ", "))
}

// firstRelayProcess returns the process number of relay slot 0.
func (c *Cluster) firstRelayProcess() int {
	return len(c.Replicas) + len(c.Clients) + len(c.Gateways) + len(c.Portals)
}

// processNumbers returns the numbers of all processes, without the empty relay slots.
func (c *Cluster) processNumbers() (list []int) {
	for p := range c.firstRelayProcess() {
		list = append(list, p)
	}
	for _, r := range c.currentRelays {
		list = append(list, c.firstRelayProcess()+r.Slot)
	}
	return list
}

// gatewayIndex returns the gateway index of a process, and whether the process is a device gateway.
func (c *Cluster) gatewayIndex(process int) (int, bool) {
	i := process - len(c.Replicas) - len(c.Clients)
	return i, i >= 0 && i < len(c.Gateways)
}

// hostingProcess maps a gateway that runs on a replica's machine to that replica, because the gateway shares the
// replica's location and faults. Any other process is mapped to itself.
func (c *Cluster) hostingProcess(process int) int {
	if i, ok := c.gatewayIndex(process); ok && c.scenario.Gateways.Beside() {
		return i % c.scenario.N
	}
	return process
}

// Processes lists all processes, each identified by its first node: the replicas, then the client ranges, then the
// relays. A gateway on a replica's machine is represented by that replica.
func (c *Cluster) Processes() []scenario.Node {
	var out []scenario.Node
	for _, p := range c.processNumbers() {
		if c.hostingProcess(p) == p {
			out = append(out, c.processName(p))
		}
	}
	return out
}

func (c *Cluster) processName(process int) scenario.Node {
	if i, ok := c.gatewayIndex(process); ok {
		return scenario.Node(fmt.Sprintf("g%d", i))
	}
	if process < len(c.Replicas) {
		return scenario.Node(fmt.Sprint(process))
	}
	if slot := process - c.firstRelayProcess(); slot >= 0 {
		return scenario.Node(fmt.Sprintf("m%d", slot))
	}
	return scenario.Node(fmt.Sprintf("c%d", c.firstNode(process)-protocols.FirstClient))
}

// Process returns the name of the process that runs a node, as listed by [Cluster.Processes].
func (c *Cluster) Process(x scenario.Node) (scenario.Node, error) {
	i, err := c.processNumber(x)
	if err != nil {
		return "", err
	}
	return c.processName(i), nil
}

// firstNode returns the first node of a process.
func (c *Cluster) firstNode(process int) protocols.NodeID {
	if process < len(c.Replicas) {
		return protocols.NodeID(process)
	}
	if slot := process - c.firstRelayProcess(); slot >= 0 {
		return enrol.RelayID(slot)
	}
	return protocols.NodeID(c.grantsWithLinkShaping()[process-len(c.Replicas)].First)
}

// Topology returns the topology that the links emulate, or nil.
func (c *Cluster) Topology() *topology.Topology { return c.topology }

// locationIndex returns the index of a process's location in the topology.
func (c *Cluster) locationIndex(process int) int {
	t, process := c.topology, c.hostingProcess(process)
	if i, ok := c.gatewayIndex(process); ok {
		return t.Gateways[i%len(t.Gateways)]
	}
	if process < len(c.Replicas) {
		return t.Replicas[process%len(t.Replicas)]
	}
	places := t.Clients
	if slot := process - c.firstRelayProcess(); slot >= 0 {
		return places[slot%len(places)]
	}
	if len(c.Gateways) > 0 {
		places = t.Devices
	}
	return places[(process-len(c.Replicas))%len(places)]
}

// processOf returns the number of the process with the given first node, or -1.
func (c *Cluster) processOf(first protocols.NodeID) int {
	if first >= 0 && int(first) < len(c.Replicas) {
		return int(first)
	}
	if i := slices.IndexFunc(c.grantsWithLinkShaping(), func(g Grant) bool { return g.First == int64(first) }); i >= 0 {
		return len(c.Replicas) + i
	}
	if slot, ok := enrol.Slot(first); ok && slot < c.relaySlotCount {
		return c.firstRelayProcess() + slot
	}
	return -1
}

// Link returns the access link of the process with the given first node. Without a topology, the link has an unlimited
// rate and no price.
func (c *Cluster) Link(first protocols.NodeID) *topology.Link {
	p := c.processOf(first)
	if c.topology == nil || p < 0 {
		return new(topology.Link)
	}
	return &c.topology.Places[c.locationIndex(p)].Link
}

// Shape returns the delays, rates and partitions for the links of a process, combining the topology with the faults in
// n.
func (c *Cluster) Shape(n *Network, self protocols.NodeID) (nettcp.Shape, error) {
	s := nettcp.Shape{Paths: make(map[protocols.NodeID]nettcp.Path)}
	total := c.firstRelayProcess() + c.relaySlotCount
	own := c.processOf(self)
	if own < 0 {
		return s, fmt.Errorf("node %d is not the first id of any process in the cluster", self)
	}
	paths := make([]nettcp.Path, total) // indexed by hostingProcess
	home := c.hostingProcess(own)
	if t := c.topology; t != nil {
		here := c.locationIndex(own)
		s.Up, s.Down = t.Places[here].Link.Up, t.Places[here].Link.Down
		if i := t.ChannelOf(here); i >= 0 { // real processes cannot share a channel; each gets the full rate
			rate := t.Channels[i].Rate
			s.Up, s.Down = min(cmp.Or(s.Up, rate), rate), min(cmp.Or(s.Down, rate), rate)
		}
		for p := range total {
			route := &t.Paths[here][c.locationIndex(p)]
			paths[p].Delay = protocols.Time(route.Floor).Sub(0)
			paths[p].IndependentJitter = t.IndependentJitter
			if route.Jitter != nil {
				paths[p].Jitter = route.Jitter
			}
		}
	}
	for i := range n.Paths {
		l := &n.Paths[i]
		from, err := c.processNumber(l.From)
		if err != nil {
			return s, err
		}
		to, err := c.processNumber(l.To)
		if err != nil {
			return s, err
		}
		if from != home {
			continue
		}
		x := &paths[to]
		x.Delay, x.Uniform = min(x.Delay+l.Delay.Std(), nettcp.MaxDelay), min(x.Uniform+l.Jitter.Std(), nettcp.MaxDelay)
		if r := int64(l.Rate); r > 0 && (x.Rate == 0 || r < x.Rate) {
			x.Rate = r
		}
		x.Stall = x.Stall || l.Stall
	}
	side, err := c.partitionSides(n)
	if err != nil {
		return s, err
	}
	for _, p := range c.processNumbers() {
		if there := c.hostingProcess(p); there != home && !slices.Contains(c.revokedFirstIDs, int64(c.firstNode(p))) {
			paths[there].Cut = side[there] != side[home] && side[there] >= 0 && side[home] >= 0
			s.Paths[c.firstNode(p)] = paths[there]
		}
	}
	return s, nil
}

// partitionSides returns each process's side of the partition, or -1 for a process that reaches all sides.
func (c *Cluster) partitionSides(n *Network) ([]int, error) {
	side := make([]int, c.firstRelayProcess()+c.relaySlotCount)
	for p := range side {
		if side[p] = len(n.Groups); p >= len(c.Replicas) || len(n.Groups) == 0 {
			side[p] = -1
		}
	}
	for i, g := range n.Groups {
		for _, x := range g {
			p, err := c.processNumber(x)
			if err != nil {
				return nil, err
			}
			side[p] = i
		}
	}
	return side, nil
}

// Change replaces the faults of the path from l.From to l.To. If l has no faults, the path's entry is removed.
func (n *Network) Change(l Link) {
	i := slices.IndexFunc(n.Paths, func(x Link) bool { return x.From == l.From && x.To == l.To })
	switch {
	case i < 0 && !l.Same():
		n.Paths = append(n.Paths, l)
	case i >= 0 && l.Same():
		n.Paths = slices.Delete(n.Paths, i, i+1)
	case i >= 0:
		n.Paths[i] = l
	}
}

// Path returns the faults that are injected on the link from one node to another.
func (n *Network) Path(from, to scenario.Node) Link {
	for _, l := range n.Paths {
		if l.From == from && l.To == to {
			return l
		}
	}
	return Link{From: from, To: to}
}

// readTopology reads the cluster's topology file.
func (c *Cluster) readTopology() error {
	if c.TopologyFile == "" {
		return nil
	}
	path := filepath.Join(c.Dir, c.TopologyFile)
	data, err := bounded.ReadFile(path, bounded.Small)
	if err != nil {
		return c.doc.Errorf("topology", "%w", err)
	}
	if c.topology, err = topology.Parse(path, data); err != nil {
		return err
	}
	if err := CheckTopology(c.topology); err != nil {
		return c.doc.Errorf("topology", "%w", err)
	}
	return nil
}

// CheckTopology rejects topologies that real links cannot emulate.
func CheckTopology(t *topology.Topology) error {
	if t.HasUplinks() {
		return fmt.Errorf("topology %s has shared uplinks, which separate processes cannot emulate; use mode sim, "+
			"or mode cluster behind real or shaped uplinks", t.Name)
	}
	if t.HasRadioSettings() {
		return fmt.Errorf("topology %s has radios with their own rate or frame errors, which shaped links between "+
			"processes cannot emulate; use mode sim, or create a cluster on real machines with --hosts", t.Name)
	}
	if len(t.Changes) > 0 {
		return fmt.Errorf("topology %s has changes, which only the simulator applies during a run; remove changes, and use slow-link faults or edgebft cluster fault shape", t.Name)
	}
	return nil
}
