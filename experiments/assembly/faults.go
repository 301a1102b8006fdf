// SPDX-License-Identifier: Apache-2.0

package assembly

import (
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// HoldBack is the default bound on the extra delay of a reordered or duplicated datagram.
const HoldBack = 20 * time.Millisecond

// NodeID returns the id of a node that a scenario names. For the name "primary", it returns netsim.Leader.
func NodeID(n scenario.Node) protocols.NodeID { return NodeIDs([]scenario.Node{n})[0] }

// NodeIDs returns the ids of a list of nodes.
func NodeIDs(list []scenario.Node) []protocols.NodeID {
	ids := make([]protocols.NodeID, 0, len(list))
	for _, n := range list {
		named := n.IDs()
		if len(named) == 0 {
			named = append(named, netsim.Leader)
		}
		ids = append(ids, named...)
	}
	return ids
}

// Faults translates the faults of a scenario for the simulator.
type Faults struct {
	scenario *scenario.Scenario
	// colocatedAgents holds the agents on the host of each replica, which fail together with it.
	colocatedAgents map[protocols.NodeID][]protocols.NodeID
	// firstClientOfProcess maps each client to the first client of its process.
	firstClientOfProcess map[protocols.NodeID]protocols.NodeID
}

// NewFaults returns the fault translator for a resolved scenario. The parameter "beside" maps each replica to the
// agents on its host, and may be nil.
func NewFaults(s *scenario.Scenario, beside map[protocols.NodeID][]protocols.NodeID) *Faults {
	t := &Faults{scenario: s, colocatedAgents: beside, firstClientOfProcess: make(map[protocols.NodeID]protocols.NodeID,
		s.Clients)}
	for _, p := range s.ClientProcesses() {
		first := protocols.FirstClient + protocols.NodeID(p.First)
		for c := range protocols.NodeID(p.Count) {
			t.firstClientOfProcess[first+c] = first
		}
	}
	for i := range s.Gateways.Options().Count {
		t.firstClientOfProcess[gateway.First+protocols.NodeID(i)] = s.GatewayIDs(i)[0]
	}
	return t
}

// Machine returns a replica and the nodes that fail with it.
func (t *Faults) Machine(replica protocols.NodeID) []protocols.NodeID {
	return append([]protocols.NodeID{replica}, t.colocatedAgents[replica]...)
}

// groupByMachine returns the groups of nodes that fail together, one group for each replica or client process in list.
func (t *Faults) groupByMachine(list []scenario.Node) [][]protocols.NodeID {
	var out [][]protocols.NodeID
	seen := make(map[protocols.NodeID]bool)
	for _, id := range NodeIDs(list) {
		if first, ok := t.firstClientOfProcess[id]; ok {
			id = first
		}
		if !seen[id] {
			seen[id] = true
			out = append(out, t.Machine(id))
		}
	}
	return out
}

// All translates all faults.
func (t *Faults) All() ([]netsim.Fault, error) {
	var out []netsim.Fault
	for i := range t.scenario.Faults {
		fs, err := t.Translate(&t.scenario.Faults[i])
		if err != nil {
			return nil, err
		}
		out = append(out, fs...)
	}
	return out, nil
}

// Translate converts a scenario fault to simulator faults. It returns several faults if the affected nodes must also be
// separated from each other.
func (t *Faults) Translate(f *scenario.Fault) ([]netsim.Fault, error) {
	base := netsim.Fault{At: protocols.Time(f.At), For: f.For.Std(), Delay: f.Delay.Std(), Jitter: f.Jitter.Std()}
	if f.On != nil {
		base.On = &netsim.Trigger{Node: protocols.Nobody, Nth: uint64(f.On.Count), Note: f.On.Note}
		if i, ok := f.On.Node.Gateway(); ok {
			base.On.Node = t.scenario.GatewayIDs(i)[0]
		} else if f.On.Node != "" {
			base.On.Node = NodeID(f.On.Node)
		}
		for k := protocols.EventExecuted; k.String() != "?"; k++ {
			if k.String() == f.On.Event {
				base.On.Event = k
			}
		}
	}
	nodes := func(kind netsim.FaultKind) []netsim.Fault {
		out := base
		out.Kind, out.Nodes = kind, slices.Concat(t.groupByMachine(f.Nodes)...)
		return []netsim.Fault{out}
	}
	paths := func(kind netsim.FaultKind, ppm int64) []netsim.Fault {
		out := base
		out.Kind, out.PPM, out.OneWay = kind, ppm, true
		return t.faultsPerSender(out, t.groupByMachine(f.From), t.groupByMachine(f.To))
	}
	switch f.Kind {
	case "crash":
		out := nodes(netsim.FaultCrash)
		out[0].Wipe = f.Disk == "wipe" || f.Disk == "forget"
		out[0].Torn, out[0].Amnesia = f.Disk == "torn", f.Disk == "forget"
		return out, nil
	case "pause":
		return nodes(netsim.FaultPause), nil
	case "isolate":
		out := base
		out.Kind, out.OneWay = netsim.FaultPartition, f.OneWay
		return t.faultsPerSender(out, t.groupByMachine(f.Nodes), nil), nil
	case "partition":
		out := base
		out.Kind, out.Groups = netsim.FaultPartition, t.partitionGroups(f)
		if f.OneWay && len(out.Groups) > 1 {
			out.Nodes, out.Peers, out.OneWay = out.Groups[0], slices.Concat(out.Groups[1:]...), true
			out.Groups = nil
		}
		return []netsim.Fault{out}, nil
	case "slow-link":
		return paths(netsim.FaultDelay, 0), nil
	case "loss":
		return paths(netsim.FaultLoss, int64(f.Loss)), nil
	case "duplicate":
		base.Jitter = HoldBack
		return paths(netsim.FaultDuplicate, int64(f.Duplicate)), nil
	case "corrupt":
		return paths(netsim.FaultCorrupt, int64(f.Corrupt)), nil
	case "reorder":
		base.Jitter = HoldBack
		return paths(netsim.FaultReorder, int64(f.Reorder)), nil
	case "capacity":
		base.Rate = int64(f.Rate)
		return paths(netsim.FaultCapacity, 0), nil
	case "leave":
		return nil, nil // handled by churnRegistrar
	case "disk-corrupt":
		base.PPM = int64(f.Corrupt)
		return nodes(netsim.FaultDiskCorrupt), nil
	case "disk-misdirect":
		base.PPM = int64(f.Misdirect)
		return nodes(netsim.FaultDiskMisdirect), nil
	case "disk-error":
		return nodes(netsim.FaultDiskError), nil
	case "disk-full":
		base.Room = int64(f.Room)
		return nodes(netsim.FaultDiskFull), nil
	case "clog":
		base.Messages = f.Messages
		return paths(netsim.FaultClog, 0), nil
	case "slow-cpu":
		base.Permille = int64(f.Slowdown) * 1000
		return nodes(netsim.FaultSlowCPU), nil
	case "slow-disk":
		base.Permille, base.Delay = 1000, f.Fsync.Std()
		return nodes(netsim.FaultSlowDisk), nil
	case "clock":
		base.Clock = netsim.ClockSpec{
			Shape: clockShapes[f.Shape], Offset: int64(f.Offset), Drift: int64(f.Drift) * 1000,
			Amplitude: int64(f.Amplitude), Period: int64(f.Period),
		}
		return nodes(netsim.FaultClock), nil
	}
	return nil, fmt.Errorf("the simulator has no fault %q", f.Kind)
}

var clockShapes = map[string]netsim.ClockShape{"periodic": netsim.ClockPeriodic, "step": netsim.ClockStep, "noisy": netsim.ClockNoisy}

// faultsPerSender returns one copy of f for each sending machine. A single fault would not suffice, because netsim does
// not apply a fault between the nodes that the fault lists. An empty list of senders or of receivers stands for all
// nodes.
func (t *Faults) faultsPerSender(f netsim.Fault, from, to [][]protocols.NodeID) []netsim.Fault {
	if len(from) == 0 {
		f.Peers = slices.Concat(to...)
		return []netsim.Fault{f}
	}
	var out []netsim.Fault
	for _, machine := range from {
		x := f
		x.Nodes = machine
		for _, other := range to {
			if other[0] != machine[0] {
				x.Peers = append(x.Peers[:len(x.Peers):len(x.Peers)], other...)
			}
		}
		if len(to) == 0 || len(x.Peers) > 0 {
			out = append(out, x)
		}
	}
	return out
}

// partitionGroups returns the groups of a partition. Unlisted replicas form an additional group.
func (t *Faults) partitionGroups(f *scenario.Fault) [][]protocols.NodeID {
	var groups [][]protocols.NodeID
	named := make(map[protocols.NodeID]bool)
	for _, g := range f.Groups {
		ids := slices.Concat(t.groupByMachine(g)...)
		for _, id := range ids {
			named[id] = true
		}
		groups = append(groups, ids)
	}
	var rest []protocols.NodeID
	for r := range protocols.NodeID(t.scenario.Machines()) {
		if !named[r] {
			rest = append(rest, t.Machine(r)...)
		}
	}
	if len(rest) > 0 {
		groups = append(groups, rest)
	}
	return groups
}
