// SPDX-License-Identifier: Apache-2.0

package assembly_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/assembly"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/netsim/observe"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

const twinsScenario = "{protocol: pbft, clients: 4, client_hosts: 2, adversaries: [{nodes: [1], attack: twins}], workload: {app: market, kind: closed}}"

// assemble assembles a scenario without a load.
func assemble(t *testing.T, text string, o assembly.Options) *assembly.Assembly {
	t.Helper()
	a, err := assembly.NewParts(run.Catalog()).Begin(resolveScenario(t, text), o)
	require.NoError(t, err)
	s := a.Scenario
	w, err := workloads.New(workloads.Spec{App: s.Workload.App, Kind: workloads.Closed, Outstanding: 1, Keys: s.Workload.Keys, Options: s.Workload.Options.Values}, workloads.Env{
		Scheme: netsim.AppSchemeOf(&a.Kernel), N: s.N, F: s.F, Clients: s.Spread(), Outstanding: 1, Collector: protocols.Group{a.Collector()},
	})
	require.NoError(t, err)
	require.NoError(t, a.Equip(w.NewApplication, w.Agents))
	require.NoError(t, a.Build(assembly.Crew{
		Checker: observe.New(observe.Config{N: s.N, Correct: a.Correct}),
		Primary: func() protocols.NodeID { return 0 },
		Process: func(int, scenario.Process) (assembly.Load, error) { return assembly.Load{}, nil },
		Collector: func(inner protocols.Client, _ protocols.NodeID) protocols.Client {
			return w.Collector(inner)
		},
	}))
	return a
}

// listNodeHosts lists each node with its host, in the order in which the nodes were added.
func listNodeHosts(a *assembly.Assembly) (on []string) {
	for _, n := range a.Sim.Stats().Nodes {
		role, number := netsim.Role(n.ID)
		on = append(on, fmt.Sprintf("%s%d@%d", role[:1], number, n.Host))
	}
	return on
}

// Pins the placement of nodes and their order of creation, because host ids and thus trace hashes depend on both.
func TestLayout(t *testing.T) {
	together := assemble(t, twinsScenario, assembly.Options{Cluster: 1})
	require.Equal(t, []string{
		"r0@0", "r1@1", "r2@2", "r3@3", "r1@1", "a0@0", "a1@1", "a2@2", "a3@3", "c0@4",
		"c4@4", "c2@5",
	}, listNodeHosts(together))
	require.Equal(t, []bool{false, true}, []bool{together.Lies(protocols.FirstAgent), together.Lies(protocols.FirstAgent + 1)}, "a replica's adversary also controls its co-located agent")
	apart := assemble(t, twinsScenario, assembly.Options{Cluster: 1, Apart: true})
	require.Equal(t, []string{
		"r0@0", "r1@1", "r1@2", "r2@3", "r3@4", "a0@0", "a1@1", "a2@3", "a3@4", "c4@5",
		"c0@6", "c2@7",
	}, listNodeHosts(apart))
	require.False(t, apart.Lies(protocols.FirstAgent+1))
	for _, a := range []*assembly.Assembly{together, apart} {
		require.Equal(t, []bool{true, false, true}, []bool{a.Correct(0), a.Correct(1), a.Correct(protocols.FirstClient)})
	}
	shared := assemble(t, "{protocol: pbft, clients: 2, hosts: [0, 1, 0, 1], workload: {app: market, kind: closed}}", assembly.Options{Cluster: 1})
	require.Equal(t, []netsim.HostID{0, 1, 0, 1}, shared.Hosts)
}

// Client hosts are servers by default, and have the replicas' hardware with Options.Apart.
func TestCostsOfClientHosts(t *testing.T) {
	const text = "{protocol: pbft, clients: 1, costs: pi4, cores: 2, workload: {app: market, kind: closed}}"
	names := func(o assembly.Options) (list []string) {
		a := assemble(t, text, o)
		list = append(list, a.Costs.Replica(0).Name, a.Costs.Client(0).Name)
		for _, p := range a.Costs.Used {
			list = append(list, p.Name)
		}
		return list
	}
	require.Equal(t, []string{"pi4", "server", "pi4", "server"}, names(assembly.Options{}))
	require.Equal(t, []string{"pi4", "pi4", "pi4"}, names(assembly.Options{Apart: true}))
}

// One Parts value serves many scenarios, and never confuses a file with the embedded topology of the same name.
func TestPartsAreShared(t *testing.T) {
	parts := assembly.NewParts(run.Catalog())
	begin := func(change func(*scenario.Scenario)) *assembly.Assembly {
		s := resolveScenario(t, "{protocol: pbft, clients: 1}")
		change(s)
		a, err := parts.Begin(s, assembly.Options{})
		require.NoError(t, err)
		return a
	}
	same := func(*scenario.Scenario) {}
	a, b := begin(same), begin(same)
	require.Same(t, a.Topology, b.Topology)
	require.Same(t, a.Kernel.Table, b.Kernel.Table)
	file := begin(func(s *scenario.Scenario) {
		s.TopologyFile = &scenario.File{Path: "lan", Data: []byte(`
schema: 1
name: mine
doc: a file
links: {access: {up: 1Gbit/s, down: 1Gbit/s}}
places: [{name: here, link: access}]
within: {rtt: {median: 300us, p99: 1ms}}
replicas: [here]
clients: [here]
`)}
	})
	require.Equal(t, "mine", file.Topology.Name)
	require.Same(t, a.Topology, begin(same).Topology)
}
