// SPDX-License-Identifier: Apache-2.0

package suite_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// expandEmbedded expands a suite, and checks that no cell uses the deprecated block gossip.
func expandEmbedded(t *testing.T, name, profile string) []*suite.Cell {
	t.Helper()
	s, err := suite.Load(name, profile)
	require.NoError(t, err)
	require.NotEmpty(t, s.Doc)
	out, err := s.Expand(run.Catalog())
	require.NoError(t, err)
	require.NotEmpty(t, out)
	for _, c := range out {
		if g := c.Scenario.Gossip; g != nil && g.Blocks() {
			require.True(t, g.Tiered(), "%s: %s uses the deprecated roster: ledger", name, c.Label())
		}
	}
	return out
}

// The embedded suites refer only to existing protocols, options, attacks and topologies.
func TestEmbeddedSuites(t *testing.T) {
	require.Equal(t, []string{"aliph", "blockchain", "city-day", "contention", "edge", "edge-scale", "faults", "federation", "marketplace", "pag", "protocol-claims", "quickstart", "rbft", "rbft-calm", "resilience", "rivals", "scalability", "stress", "turnover", "xpaxos"}, suite.Names())
	for _, name := range suite.Names() {
		s, err := suite.Load(name, "")
		require.NoError(t, err)
		if !testenv.All() && slices.Contains(s.ProfileNames(), "quick") {
			expandEmbedded(t, name, "quick")
			continue
		}
		expandEmbedded(t, name, "")
		for _, p := range s.ProfileNames() {
			expandEmbedded(t, name, p)
		}
	}
	sizes, rates := map[int]bool{}, map[string]bool{}
	for _, c := range expandEmbedded(t, "quickstart", "") {
		sizes[c.Scenario.N], rates[c.Scenario.Workload.Rate.String()] = true, true
	}
	require.Len(t, sizes, 3)
	require.GreaterOrEqual(t, len(rates), 2)
}

func TestDocumentedSuitesExpand(t *testing.T) {
	paths, err := filepath.Glob("../../docs/results/suites/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		expandEmbedded(t, path, "")
	}
}

// The suite "faults" covers every fault kind, every kind of disk loss, and every generic attack. Gossip faults are
// covered by the suite "pag" instead.
func TestFaultsSuiteIsComplete(t *testing.T) {
	kinds, disks, attacks := map[string]bool{}, map[string]bool{}, map[string]bool{}
	clients := false
	for _, c := range slices.Concat(expandEmbedded(t, "faults", "laptop"), expandEmbedded(t, "pag", "")) {
		for _, f := range c.Scenario.Faults {
			kinds[f.Kind], disks[f.Disk] = true, true
			for _, n := range f.Nodes {
				_, client := n.Client()
				clients = clients || client
			}
		}
		for _, a := range c.Scenario.Adversaries {
			attacks[a.Attack] = true
		}
	}
	for _, k := range scenario.FaultKinds() {
		require.Contains(t, kinds, k.Name)
	}
	for _, disk := range []string{"", "torn", "wipe", "forget"} {
		require.Contains(t, disks, disk)
	}
	for _, a := range run.Catalog().Attacks {
		require.Contains(t, attacks, a.Name)
	}
	require.True(t, clients)
}

func TestEdgeAppliesToProtocolsThatHaveIt(t *testing.T) {
	for _, c := range []struct{ matrix, set, want string }{
		{"protocol: [chain, kauri]", "options.edge=true", "[chain (edge) kauri]"},
		{"protocol: [pbft, kauri]", "options.edge=[false, true]", "[pbft edge=false pbft edge=true kauri edge=false]"},
		{"protocol: [kauri]", "options.edge=true", "kauri has no option edge; remove it, or use one of: aliph"},
		{"variant: {a: {protocol: kauri, options.edge: true}}", "seed=1", "kauri has no option edge"},
	} {
		s, err := suite.Parse("s.yaml", []byte("{suite: s, base: {f: 1}, matrix: {"+c.matrix+"}}"), "")
		require.NoError(t, err)
		s, err = s.With([]string{c.set})
		require.NoError(t, err)
		all, err := s.Expand(run.Catalog())
		var labels []string
		for _, cell := range all {
			labels = append(labels, cell.Label())
		}
		require.Contains(t, fmt.Sprint(labels, err), c.want)
	}
}

// Every site in the benchmark suite can be deployed, except in the run that measures a device gateway.
func TestBenchmarkIsDeployableAndCoversFiveSizes(t *testing.T) {
	sizes := map[string][]int{}
	for _, c := range expandEmbedded(t, "marketplace", "") {
		shape := result.ShapeOf(c.Scenario)
		require.Equal(t, c.Run != "gateway", shape.Entry == "portal" && shape.Undeployable == "", c.Label())
		if (suite.Match{"run": "replicas or large"}).Selects(c) {
			sizes[c.Scenario.Protocol] = append(sizes[c.Scenario.Protocol], c.Scenario.N)
		}
	}
	for _, protocol := range []string{"quorum", "chain", "rbft", "xpaxos"} {
		require.Equal(t, []int{4, 7, 10, 16, 31}, slices.Compact(sizes[protocol]), protocol)
	}
}

func TestBenchmarkGivesAllWorkloadsTheSameLoads(t *testing.T) {
	loads := map[string][]int{}
	for _, c := range expandEmbedded(t, "marketplace", "") {
		if s := c.Scenario; c.Run == "" && s.Protocol == "chain" {
			loads[s.Workload.App] = append(loads[s.Workload.App], s.Clients)
		}
	}
	require.Len(t, loads, 4)
	for app, devices := range loads {
		require.Equal(t, []int{1, 8, 64, 256, 1024, 4096}, devices, app)
	}
}

func TestScalabilityComparesTheProtocolsUnderEqualLoads(t *testing.T) {
	series := map[string]bool{}
	for _, c := range expandEmbedded(t, "scalability", "") {
		if s := c.Scenario; s.Gateways != nil {
			require.Contains(t, []int{1, 4096}, s.Clients, c.Label())
			require.False(t, s.Protocol == "rbft" && s.Edge(), c.Label())
			series[fmt.Sprint(s.Protocol, s.Topology, s.Clients, s.Gateways.Options().Portals)] = true
		}
	}
	require.Len(t, series, 4*3*2*2)
	for _, c := range expandEmbedded(t, "scalability", "quick") {
		require.Equal(t, "pbft", c.Scenario.Protocol)
	}
}
