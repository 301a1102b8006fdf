// SPDX-License-Identifier: Apache-2.0

// Package setup interprets the links, hosts, faults and history model of a scenario for both runners: package run for
// the simulator and package deploy for real processes.
package setup

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/netsim/topology"
	"github.com/edgebft/edgebft/workloads/kv"
)

// Loopback is the topology name that a result records if the nodes communicated over the loopback interface of one
// machine.
const Loopback = "loopback"

// Unshaped lists the topologies that need no traffic shaping between real processes. The loopback interface replaces
// their links, and the result records this substitution.
var Unshaped = []string{"lan", "real"}

// Shape returns the topology file that the connections between a scenario's real processes emulate, or nil if the
// machine's links are used without traffic shaping.
func Shape(s *scenario.Scenario) ([]byte, error) {
	switch {
	case s.Mode == scenario.Cluster: // real machines use their real links
		return nil, nil
	case s.TopologyFile == nil && slices.Contains(Unshaped, s.Topology):
		return nil, nil
	case s.EffectiveTopology() != nil:
		return s.EffectiveTopology().Data, nil
	}
	return topology.Source(s.Topology)
}

// MaxApart bounds the number of gateways, and the number of separate client hosts (see [Apart]), because each such host
// connects to every gateway and replica.
const MaxApart = 64

// Apart reports whether each client host gets its own identity, connections and link in a run with real processes.
// Otherwise all client hosts share them, which is cheaper and makes no difference without traffic shaping or Byzantine
// nodes.
func Apart(s *scenario.Scenario) bool {
	hosts, shaped := len(s.Spread()), s.TopologyFile != nil || !slices.Contains(Unshaped, s.Topology)
	// The connections affect the order of requests, so a run that is compared with its simulation needs the same
	// connections as the simulation.
	return s.Mode != scenario.Sim && hosts <= MaxApart &&
		(NeedApart(s) || s.Placement == "controller" || s.Mode == scenario.Local && shaped && hosts > 1)
}

// NeedApart reports whether a scenario requires separate client hosts (see [Apart]), which it does if it has gateways
// or Byzantine clients.
func NeedApart(s *scenario.Scenario) bool {
	return s.Gateways != nil || slices.ContainsFunc(s.Adversaries, func(a scenario.Adversary) bool {
		return slices.ContainsFunc(a.Nodes, func(n scenario.Node) bool { _, is := n.Client(); return is })
	})
}

// NetworkFaults are the fault kinds that affect the network between real processes.
var NetworkFaults = []string{"partition", "isolate", "slow-link", "clog"}

// OfNetwork reports whether a kind of fault affects the network between real processes.
func OfNetwork(kind string) bool { return slices.Contains(NetworkFaults, kind) }

// NamesPrimary reports whether a fault targets the primary by role rather than by replica id.
func NamesPrimary(f *scenario.Fault) bool {
	return slices.ContainsFunc(append([][]scenario.Node{f.Nodes, f.From, f.To}, f.Groups...), func(list []scenario.Node) bool {
		return slices.Contains(list, scenario.Primary)
	})
}

// Interval returns the interval that figures show for a fault. It returns false for an event-triggered fault, whose
// time is not known in advance.
func Interval(f *scenario.Fault, end time.Duration) (result.FaultInterval, bool) {
	if f.On != nil {
		return result.FaultInterval{}, false
	}
	label := f.Kind
	if len(f.Nodes) > 0 {
		names := make([]string, len(f.Nodes))
		for i, n := range f.Nodes {
			names[i] = string(n)
		}
		label += " " + strings.Join(names, ",")
	}
	to := end
	if f.For > 0 {
		to = min(end, f.At.Std()+f.For.Std())
	}
	if f.Kind == "disk-corrupt" { // this fault is instantaneous
		to = f.At.Std()
	}
	return result.FaultInterval{Label: label, FromS: result.Seconds(f.At), ToS: result.Seconds(to)}, true
}

// KVModel is the porcupine model of the key-value application.
func KVModel() observe.Model {
	return observe.Model{
		Key: func(op []byte) (string, bool) {
			in, err := kv.DecodeInput(op)
			return strconv.FormatUint(uint64(in.Key), 10), err == nil
		},
		Init: func(string) any { return kv.Initial },
		Step: func(state any, op, res []byte) (bool, any) {
			in, out, err := kv.Decode(op, res)
			if err != nil {
				return false, state
			}
			return kv.Step(state.(uint64), in, out)
		},
		After: func(op, res []byte) (any, bool) {
			in, out, err := kv.Decode(op, res)
			if err != nil || out.Unknown {
				return nil, false
			}
			legal, after := kv.Step(out.Previous, in, out)
			return after, legal
		},
	}
}

// ChannelWarning explains how real processes differ from a topology with shared channels.
const ChannelWarning = "real processes cannot emulate a shared channel: each host has a private link at the channel's bit rate, " +
	"so throughput and latency can be far better than on Wi-Fi; use mode sim to model the channel"
