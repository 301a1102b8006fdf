// SPDX-License-Identifier: Apache-2.0

package run

import (
	"fmt"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/experiments/internal/setup"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/cluster/byzantine"
	"github.com/edgebft/edgebft/protocols"
)

// Loopback is the topology name that a result records if the nodes communicated over the loopback interface of one
// machine.
const Loopback = setup.Loopback

// Shape returns the topology file to emulate on the connections between a scenario's real processes, or nil if the
// links are not shaped.
func Shape(s *scenario.Scenario) ([]byte, error) { return setup.Shape(s) }

// Apart reports whether each client host gets its own identity, connections and link when a scenario runs on real
// processes. Otherwise all client hosts share one set. Sharing is cheaper, and makes no difference if links are not
// shaped and no node is Byzantine.
func Apart(s *scenario.Scenario) bool { return setup.Apart(s) }

// localFaultKinds are the kinds of fault that can be injected into real processes.
var localFaultKinds = append([]string{"crash", "pause"}, setup.NetworkFaults...)

// OfNetwork reports whether a kind of fault affects the network between real processes.
func OfNetwork(kind string) bool { return setup.OfNetwork(kind) }

// NamesPrimary reports whether a fault targets the role "primary" rather than a fixed replica.
func NamesPrimary(f *scenario.Fault) bool { return setup.NamesPrimary(f) }

// checkMode refuses settings that the mode of a scenario cannot apply. Settings that describe simulated machines
// (costs, cores, placement, nic, crypto, wire) have no effect on real machines.
func checkMode(s *scenario.Scenario, fail func(path, format string, args ...any) error) error {
	if s.Mode == scenario.Sim {
		if s.Fsync != "" {
			return fail("fsync", "fsync is a policy of real processes; in the simulator the cost of a sync follows from the disk of the profile: leave it out, or write mode: local")
		}
		return nil
	}
	if s.Mode == scenario.Cluster {
		if err := checkClusterMode(s, fail); err != nil {
			return err
		}
	}
	switch {
	case s.Transport == "datagram":
		return fail("transport", "real processes talk over TCP; write transport: tcp or stream, or mode: sim")
	case s.Loss > 0:
		return fail("loss", "mode %s cannot emulate packet loss; leave loss out, or write mode: sim", s.Mode)
	case len(s.Hosts) > 0:
		return fail("hosts", "in mode local all processes share this machine; leave hosts out, or write mode: sim")
	case s.Cores > 0:
		return fail("cores", "in mode local replicas have the cores of this machine; leave cores out, or write mode: sim")
	case s.Gateways != nil && s.Gateways.Count > setup.MaxApart:
		return fail("gateways.count", "in mode local each gateway is a process, and there are at most %d, not %d; write fewer, or mode: sim", setup.MaxApart, s.Gateways.Count)
	// Scenarios with portals are exempt, because their clients connect over HTTP and need no separate identities.
	case setup.NeedApart(s) && !Apart(s) && !s.Gateways.Options().Portals:
		return fail("client_hosts", "with gateways or Byzantine clients each client host has its own connections, and each Byzantine client counts as a host; mode local allows at most %d, not %d: use fewer, or write mode: sim", setup.MaxApart, len(s.Spread()))
	case s.Trace.Record != "none":
		return fail("trace.record", "real processes record no trace; leave it out, or write mode: sim")
	case s.Explain != "":
		return fail("explain", "critical paths and reruns need the simulator; leave explain out, or write mode: sim")
	case s.Trace.Requests:
		return fail("trace.requests", "requests are recorded one by one in mode: sim only; latency.hlog has their distribution")
	case len(s.Points) > 0:
		return fail("points", "failpoints are enabled by edgebft check only")
	}
	if err := checkAdversaries(s, fail); err != nil {
		return err
	}
	if err := checkPartitions(s, fail); err != nil {
		return err
	}
	for i := range s.Faults {
		if err := checkLocalFault(s, &s.Faults[i], fmt.Sprintf("faults[%d]", i), fail); err != nil {
			return err
		}
	}
	return nil
}

// checkAdversaries refuses the attacks that real processes cannot run.
func checkAdversaries(s *scenario.Scenario, fail func(path, format string, args ...any) error) error {
	roles, err := byzantine.For(s, s.Entry(), nil).Roles(s, s.GatewaysBeside)
	if err != nil {
		return fail("adversaries", "%v", err)
	}
	for _, r := range roles {
		switch {
		case r.Attack.Copies > 1:
			return fail("adversaries", "%s runs several endpoints with one identity, and a real replica talks to one process of each identity only; choose another attack (equivocate is the nearest), or write mode: sim", r.Attack.Name)
		case r.Node.IsClient() && s.Gateways.Options().Portals:
			return fail("adversaries", "real portals and their devices run no attacks; "+
				"choose replicas without a portal, or write mode: sim")
		case r.Node.IsReplica() && s.Entry().Hosts&protocols.Native != 0:
			return fail("adversaries", "replicas of %s use their own transport, which adversaries cannot intercept; choose another protocol, or leave adversaries out", s.Protocol)
		}
	}
	return nil
}

// checkClusterMode rejects settings that mode "cluster" cannot apply, because that mode uses real machines and unshaped
// links.
func checkClusterMode(s *scenario.Scenario, fail func(path, format string, args ...any) error) error {
	switch {
	case s.TopologyFile == nil && !slices.Contains(setup.Unshaped, s.Topology):
		return fail("topology", "mode cluster uses the real network links, and cannot emulate topology %s; "+
			"leave topology out, name the file that edgebft calibrate --machines wrote, or write mode: local", s.Topology)
	case len(s.Hosts) > 0:
		return fail("hosts", "in mode cluster each replica has a machine of its own; leave hosts out, or write mode: sim")
	case s.Cores > 0:
		return fail("cores", "in mode cluster replicas have the cores of their machines; leave cores out, or write mode: sim")
	case s.Gateways != nil && (!s.Gateways.Beside() || s.Gateways.Count > s.N):
		return fail("gateways", "in mode cluster each gateway shares the machine of one replica; write place: replicas "+
			"and a count of at most %d, or mode: local", s.N)
	case len(s.Adversaries) > 0:
		return fail("adversaries", "Byzantine replicas are not allowed in a cluster that spans machines; leave adversaries out, or write mode: local")
	case s.Gossip != nil:
		return fail("gossip", "gossip members run on this machine only; leave gossip out, or write mode: local")
	}
	for i := range s.Faults {
		if f := &s.Faults[i]; OfNetwork(f.Kind) {
			return fail(fmt.Sprintf("faults[%d].kind", i), "mode cluster cannot inject faults into links between machines: it supports crash and pause, not %s; leave it out, or write mode: local", f.Kind)
		}
		for _, n := range s.Faults[i].Nodes {
			if g, is := n.Gateway(); is {
				return fail(fmt.Sprintf("faults[%d].nodes", i), "in mode cluster gateway %s fails together with its replica; "+
					"name replica %d, or write mode: local", n, g)
			}
		}
	}
	return nil
}

func checkLocalFault(s *scenario.Scenario, f *scenario.Fault, path string, fail func(path, format string, args ...any) error) error {
	if !slices.Contains(localFaultKinds, f.Kind) {
		return fail(path+".kind", "mode %s can inject %s into real processes, not %s; leave it out, or write mode: sim", s.Mode, strings.Join(localFaultKinds, ", "), f.Kind)
	}
	if OfNetwork(f.Kind) {
		return checkNetworkFault(s, f, path, fail)
	}
	if f.On != nil {
		return fail(path+".on", "faults of real processes need a fixed time; write at, or mode: sim")
	}
	if f.Kind == "crash" && f.For > 0 && s.Fsync == "off" {
		return fail(path+".for", "with fsync: off a killed replica loses its votes and must not restart; write fsync: never or always, or leave for out")
	}
	if f.Disk != "" && f.Disk != "keep" && f.Disk != "wipe" {
		return fail(path+".disk", "mode %s can keep or wipe the log of a replica, not %s; write keep or wipe, or mode: sim", s.Mode, f.Disk)
	}
	for _, n := range f.Nodes {
		if _, is := n.Client(); is {
			return fail(path+".nodes", "all clients of mode %s run in the measuring process; faults apply to replicas and gateways, not %s", s.Mode, n)
		}
	}
	return nil
}

func checkNetworkFault(s *scenario.Scenario, f *scenario.Fault, path string, fail func(path, format string, args ...any) error) error {
	if f.On != nil {
		return fail(path+".on", "faults of real processes need a fixed time; write at, or mode: sim")
	}
	if f.OneWay {
		return fail(path+".one_way", "a TCP connection that is cut in one direction fails in both; leave one_way out, or write mode: sim")
	}
	for _, list := range append([][]scenario.Node{f.Nodes, f.From, f.To}, f.Groups...) {
		named := 0
		for _, n := range list {
			if _, _, is := n.Members(); is {
				return fail(path, "mode local cannot inject faults into the links of members; members can crash and pause")
			}
			if _, is := n.Client(); is {
				named++
			}
			if i, is := n.Gateway(); is && s.Gateways.Beside() {
				return fail(path, "in mode local gateway %s has the links of its replica; name replica %d, or write gateways.place: own", n, i%s.N)
			}
		}
		if named > 0 && named < s.Clients && !Apart(s) {
			return fail(path, "the clients of mode local are one process; name all %d of them, or none", s.Clients)
		}
	}
	return nil
}

// checkPartitions refuses partitions that overlap in time.
func checkPartitions(s *scenario.Scenario, fail func(path, format string, args ...any) error) error {
	for i := range s.Faults {
		for j := range i {
			a, b := &s.Faults[j], &s.Faults[i]
			if !isPartition(a) || !isPartition(b) {
				continue
			}
			if b.At > a.At {
				a, b = b, a
			}
			// The partitions overlap if the earlier partition (b) is still active when the later partition (a) starts.
			if b.For == 0 || b.At+b.For > a.At {
				return fail(fmt.Sprintf("faults[%d].at", i), "mode local supports one %s at a time, and faults[%d] is still active at that time; remove the overlap, or write mode: sim", s.Faults[i].Kind, j)
			}
		}
	}
	return nil
}

// isPartition reports whether a fault divides the network.
func isPartition(f *scenario.Fault) bool { return f.Kind == "partition" || f.Kind == "isolate" }
