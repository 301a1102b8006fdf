// SPDX-License-Identifier: Apache-2.0

package choose

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
)

func loadNeed(t *testing.T, file string, set ...string) *Need {
	t.Helper()
	n, err := Load(file, set...)
	require.NoError(t, err)
	return n
}

func candidateNames(list []Candidate) (out []string) {
	for _, c := range list {
		out = append(out, c.Name)
	}
	return out
}

// The candidates follow from the fault requirements and the number of nodes, without any simulation.
func TestCandidates(t *testing.T) {
	for _, c := range []struct {
		set  []string
		want []string
	}{
		{nil, []string{"aliph", "azyzzyva", "chain", "pbft", "quorum", "rbft", "zlight"}},
		{[]string{"faults=cross-fault"}, []string{"aliph", "azyzzyva", "chain", "pbft", "quorum", "rbft", "xpaxos", "zlight"}},
		{[]string{"faults=crash", "nodes=3"}, []string{"etcd-raft", "xpaxos"}},
		{[]string{"faults=cross-fault", "nodes=3"}, []string{"xpaxos"}},
		{[]string{"devices=100", "faults=crash"}, []string{"aliph", "chain", "pbft", "quorum", "rbft", "xpaxos", "zlight"}},
		{[]string{"nodes=3"}, nil},
		{[]string{"nodes=3", "rivals=true"}, nil},
		{[]string{"rivals=true"}, []string{"aardvark", "aliph", "azyzzyva", "bullshark", "chain", "hotstuff", "jolteon", "kauri", "pbft", "prime", "quorum", "r-aliph", "rbft", "simplex", "spinning", "tendermint", "zlight"}},
		{[]string{"survive=2"}, nil},
		{[]string{"survive=2", "nodes=7"}, []string{"aliph", "azyzzyva", "chain", "pbft", "quorum", "rbft", "zlight"}},
		// On lossy links, the option ask_all adds a separate candidate.
		{[]string{"topology=wifi-busy"}, []string{"aliph", "azyzzyva", "chain", "pbft", "pbft ask_all", "quorum", "rbft", "zlight"}},
	} {
		in, out, err := Candidates(loadNeed(t, "", c.set...), catalog.Protocols())
		require.NoError(t, err)
		require.Equal(t, c.want, candidateNames(in), "%v", c.set)
		for _, u := range out {
			require.NotContains(t, c.want, u.Protocol)
			require.NotEmpty(t, u.Why)
		}
	}
}

// Every built-in example gives a valid suite, and a valid cluster scenario for each candidate.
func TestExamplesMakeSuitesAndClusters(t *testing.T) {
	c := &scenario.Catalog{Registry: catalog.Protocols()}
	require.Len(t, Examples(), 4)
	for _, name := range Examples() {
		n := loadNeed(t, name)
		in, _, err := Candidates(n, c.Registry)
		require.NoError(t, err)
		require.NotEmpty(t, in)
		text, err := Suite(n, in)
		require.NoError(t, err)
		s, err := suite.Parse(name, text, "")
		require.NoError(t, err, string(text))
		cells, err := s.Expand(c)
		require.NoError(t, err, string(text))
		if n.Devices > 0 {
			require.Len(t, cells, 3*len(in))
		} else {
			require.Len(t, cells, 5*len(in))
		}
		for i := range in {
			text, err := Cluster(n, &in[i])
			require.NoError(t, err)
			s, err := scenario.Parse("cluster.yaml", text)
			require.NoError(t, err, string(text))
			require.NoError(t, s.Resolve(c), string(text))
			require.Equal(t, in[i].N, s.N)
		}
	}
}

func TestClusterTimeoutsFollowTheLinks(t *testing.T) {
	derived := func(topology string) map[string]string {
		n := loadNeed(t, "", "faults=cross-fault", "topology="+topology)
		in, _, err := Candidates(n, catalog.Protocols())
		require.NoError(t, err)
		text, err := Cluster(n, &in[slices.IndexFunc(in, func(c Candidate) bool { return c.Name == "xpaxos" })])
		require.NoError(t, err)
		s, err := scenario.Parse("cluster.yaml", text)
		require.NoError(t, err)
		require.NoError(t, s.Resolve(run.Catalog()))
		return s.Derived()
	}
	for _, option := range []string{"delta", "resend", "client_timeout", "request_timeout", "view_change_timeout"} {
		require.NotContains(t, derived("lan"), "options."+option)
		require.Contains(t, derived("lte-m"), "options."+option)
	}
}

// The tightest requirement determines the margin, and the verdict lists the requirements that are missed.
func TestMargins(t *testing.T) {
	latency := func(got float64) Check { return Check{What: "99th percentile", Unit: " ms", Asked: 100, Got: got} }
	peak := func(got float64) Check {
		return Check{What: "highest load", Unit: " ops/s", Asked: 50, Got: got, Least: true}
	}
	for _, c := range []struct {
		checks  []Check
		margin  float64
		verdict string
	}{
		{[]Check{latency(50), peak(75)}, 0.5, "fits, margin 50 % (highest load)"},
		{[]Check{latency(80), peak(500)}, 0.25, "fits, margin 25 % (99th percentile)"},
		{[]Check{latency(100), peak(50)}, 0, "fits, margin 0 % (99th percentile)"},
		{[]Check{latency(200), peak(40)}, -0.5, "99th percentile 200.0 ms, required 100 ms; highest load 40.00 ops/s, required 50 ops/s"},
		{[]Check{latency(math.NaN()), peak(0)}, -1, "no 99th percentile; exceeds the latency limit at every load"},
	} {
		m := Measured{Checks: c.checks}
		require.InDelta(t, c.margin, m.Margin(), 1e-9)
		require.Equal(t, c.verdict, m.Verdict())
	}
}

// Among protocols that meet all requirements twofold, the cheapest wins, and latency breaks ties. Otherwise the
// largest margin wins.
func TestRecommendationOrder(t *testing.T) {
	protocol := func(name string, p99, usd, cpu float64) *Measured {
		return &Measured{Candidate: Candidate{Name: name}, Cost: usd, CPU: cpu, P99: p99, Checks: []Check{{What: "99th percentile", Asked: 100, Got: p99}}}
	}
	seeded := func(name string, p99 float64, usd ...float64) *Measured {
		m := protocol(name, p99, usd[1], 1)
		m.costBySeed = usd
		return m
	}
	for _, c := range []struct {
		name, why string
		all       []*Measured // by margin
	}{
		{"fast", "2 tie", []*Measured{protocol("small", 50, 1, 4), protocol("fast", 10, 1.09, 9), protocol("late", 51, 0.1, 1)}},
		{"cheap", "the cheapest of 2", []*Measured{protocol("fast", 10, 1.11, 1), protocol("cheap", 50, 1, 4)}},
		{"cheap", "the cheapest of 2", []*Measured{seeded("fast", 10, 1.08, 1.09, 1.1), seeded("cheap", 50, 0.99, 1, 1.01)}},
		{"fast", "2 tie", []*Measured{seeded("fast", 10, 1.1, 1.2, 1.3), seeded("cheap", 50, 0.9, 1, 1.15)}},
		{"cheap", "the cheapest of 2", []*Measured{protocol("fast", 10, 2, 1), protocol("cheap", 50, 1, 4)}},
		{"fast", "the only protocol that meets all requirements", []*Measured{protocol("fast", 50, 2, 4), protocol("cheap", 51, 1, 1)}},
		{"fast", "the largest margin of the 2", []*Measured{protocol("fast", 60, 2, 4), protocol("cheap", 70, 1, 1), protocol("late", 101, 0.1, 1)}},
		{"only", "the only protocol that fits", []*Measured{protocol("only", 99, 2, 4), protocol("late", 101, 1, 1)}},
		{"fast", "2 tie", []*Measured{protocol("fast", 10, math.NaN(), 9), protocol("small", 50, math.NaN(), 4)}}, // no prices
	} {
		a := &Advice{All: c.all}
		n := len(a.All)
		a.pickBest()
		require.Equal(t, c.name, a.Best.Name)
		require.Contains(t, a.Why, c.why)
		require.Len(t, a.All, n)
		require.Same(t, a.Best, a.All[0])
	}
}

// The window is just long enough to measure the number of requests that a 99th percentile needs.
func TestMeasuredTimeFollowsTheLoad(t *testing.T) {
	for rate, want := range map[string]time.Duration{"20/s": 20 * time.Second, "250/s": 10 * time.Second, "10k/s": 5 * time.Second} {
		require.Equal(t, want, loadNeed(t, "", "rate="+rate).windowLength(maxWindow))
	}
}

func TestErrorsNameTheKey(t *testing.T) {
	for set, want := range map[string]string{
		"node=4": "nodes", "latency=5": "unit", "faults=byzantin": "byzantine", "nodes=0": "minimum is 1", "name=A b": "not a valid name",
	} {
		_, err := Load("", set)
		require.ErrorContains(t, err, want, set)
	}
	_, err := Load("fram")
	require.ErrorContains(t, err, "farm")
}

func TestEmptyDescriptionIsRejected(t *testing.T) {
	file := filepath.Join(t.TempDir(), "site.yaml")
	for _, text := range []string{"", "# to do\n", "---\n"} {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		_, err := Load(file)
		require.ErrorContains(t, err, "the file is empty", text)
	}
}

func TestSharedChannelAddsEdgeCandidates(t *testing.T) {
	n := loadNeed(t, "", "topology=site-5ghz", "faults=crash", "nodes=3")
	in, _, err := Candidates(n, catalog.Protocols())
	require.NoError(t, err)
	require.Equal(t, []string{"etcd-raft", "xpaxos", "xpaxos (edge)"}, candidateNames(in))
	text, err := Suite(n, in)
	require.NoError(t, err)
	s, err := suite.Parse("s.yaml", text, "")
	require.NoError(t, err)
	cells, err := s.Expand(run.Catalog())
	require.NoError(t, err)
	for i, want := range []string{"", "false", "true"} {
		cell := cells[slices.IndexFunc(cells, suite.Match{suite.Variant: in[i].Name}.Selects)]
		require.Equal(t, want, cell.Scenario.Options.Set["edge"])
		text, err := Cluster(n, &in[i])
		require.NoError(t, err)
		cluster, err := scenario.Parse("cluster.yaml", text)
		require.NoError(t, err)
		require.Equal(t, want == "true", cluster.Edge())
	}
}
