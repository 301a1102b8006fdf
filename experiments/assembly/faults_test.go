// SPDX-License-Identifier: Apache-2.0

package assembly_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/protocols"
)

func resolveScenario(t *testing.T, text string) *scenario.Scenario {
	t.Helper()
	s, err := scenario.Parse("test.yaml", []byte(text))
	require.NoError(t, err)
	require.NoError(t, s.Resolve(run.Catalog()))
	return s
}

// Isolated nodes cannot reach each other either, co-located agents fail with their replica, and a client process counts
// once.
func TestFaultsAreTranslated(t *testing.T) {
	type list = []protocols.NodeID
	const a, c = protocols.FirstAgent, protocols.FirstClient
	beside := map[protocols.NodeID][]protocols.NodeID{0: {a}, 1: {a + 1}, 2: {a + 2}, 3: {a + 3}}
	cut := func(nodes, peers list, oneWay bool) netsim.Fault {
		return netsim.Fault{Kind: netsim.FaultPartition, Nodes: nodes, Peers: peers, OneWay: oneWay}
	}
	late := func(nodes, peers list) netsim.Fault {
		return netsim.Fault{Kind: netsim.FaultDelay, Nodes: nodes, Peers: peers, OneWay: true, Delay: time.Millisecond}
	}
	groups := func(g ...list) netsim.Fault {
		return netsim.Fault{Kind: netsim.FaultPartition, Groups: g}
	}
	leader := list{netsim.Leader}
	for text, want := range map[string][]netsim.Fault{
		"{kind: crash, nodes: [2]}":                                       {{Kind: netsim.FaultCrash, Nodes: list{2, a + 2}}},
		"{kind: pause, nodes: [1, primary], for: 1ms}":                    {{Kind: netsim.FaultPause, Nodes: list{1, a + 1, netsim.Leader}, For: time.Millisecond}},
		"{kind: disk-misdirect, nodes: [2], misdirect: 5%, for: 1ms}":     {{Kind: netsim.FaultDiskMisdirect, Nodes: list{2, a + 2}, PPM: 50_000, For: time.Millisecond}},
		"{kind: isolate, nodes: [0, 1]}":                                  {cut(list{0, a}, nil, false), cut(list{1, a + 1}, nil, false)},
		"{kind: isolate, nodes: [primary], one_way: true}":                {cut(leader, nil, true)},
		"{kind: isolate, nodes: [c0, c1, c2]}":                            {cut(list{c}, nil, false)},
		"{kind: slow-link, delay: 1ms}":                                   {late(nil, nil)},
		"{kind: slow-link, delay: 1ms, from: [0, 1]}":                     {late(list{0, a}, nil), late(list{1, a + 1}, nil)},
		"{kind: slow-link, delay: 1ms, to: [0, c3]}":                      {late(nil, list{0, a, c + 3})},
		"{kind: slow-link, delay: 1ms, from: [0, 1], to: [1, 2]}":         {late(list{0, a}, list{1, a + 1, 2, a + 2}), late(list{1, a + 1}, list{2, a + 2})},
		"{kind: slow-link, delay: 1ms, from: [c0, c1, c2], to: [1]}":      {late(list{c}, list{1, a + 1})},
		"{kind: slow-link, delay: 1ms, from: [primary], to: [0]}":         {late(leader, list{0, a})},
		"{kind: partition, groups: [[primary, 1], [2, 3]]}":               {groups(list{netsim.Leader, 1, a + 1}, list{2, a + 2, 3, a + 3}, list{0, a})},
		"{kind: partition, groups: [[0, c3]]}":                            {groups(list{0, a, c + 3}, list{1, a + 1, 2, a + 2, 3, a + 3})},
		"{kind: partition, groups: [[0], [1]], one_way: true}":            {cut(list{0, a}, list{1, a + 1, 2, a + 2, 3, a + 3}, true)},
		"{kind: partition, groups: [[primary], [0, 1, 2, 3]], at: 3ms}":   {{Kind: netsim.FaultPartition, Groups: [][]protocols.NodeID{leader, {0, a, 1, a + 1, 2, a + 2, 3, a + 3}}, At: protocols.Time(3 * time.Millisecond)}},
		"{kind: crash, nodes: [primary], on: {event: executed}, at: 2ms}": {{Kind: netsim.FaultCrash, Nodes: leader, At: protocols.Time(2 * time.Millisecond), On: &netsim.Trigger{Event: protocols.EventExecuted, Node: protocols.Nobody, Nth: 1}}},
	} {
		s := resolveScenario(t, "{protocol: pbft, f: 1, clients: 5, client_hosts: 3, adversaries: [{nodes: [c3], attack: silent}], faults: ["+text+"]}")
		if text == "{kind: isolate, nodes: [c0, c1, c2]}" || text == "{kind: slow-link, delay: 1ms, from: [c0, c1, c2], to: [1]}" {
			s = resolveScenario(t, "{protocol: pbft, f: 1, clients: 3, client_hosts: 1, faults: ["+text+"]}")
		}
		got, err := assembly.NewFaults(s, beside).All()
		require.NoError(t, err, "%s", text)
		require.Equal(t, want, got, "%s", text)
	}
}
