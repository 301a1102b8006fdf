// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

const comparisonSuite = `
suite: s
base: {workload: {kind: closed}, window: {warmup: 1s, measure: 5s}}
matrix: {protocol: [beta, alpha], f: [1, 2], clients: [8, 16]}
runs:
  - {name: gateway, set: {gateways: {count: 1}}, matrix: {protocol: [beta, alpha], clients: [8, 16]}}
  - {name: networks, set: {topology: metro}, matrix: {protocol: [beta, alpha], clients: [8, 16]}}
  - {name: healthy, set: {protocol: alpha, explain: latency, workload: {kind: open, rate: 100/s}}}
  - {name: crash, set: {protocol: alpha, workload: {kind: open, rate: 100/s}, faults: [{kind: crash, nodes: [0], at: 2s}]}}
  - {name: slow-leader, set: {protocol: alpha, workload: {kind: open, rate: 100/s}, adversaries: [{nodes: [0], attack: silent}]}}
`

func comparedGroups(t *testing.T) []*Group {
	return syntheticGroups(t, comparisonSuite, func(c *suite.Cell, r *result.Result) {
		r.LatencyMS.Mean, r.Outcomes = 10e6, []result.WorkloadOutcome{{Name: "settled", Count: 50, PerS: 10e6}}
		switch c.Run + " " + r.Protocol {
		case " alpha":
			r.GoodputTPS = 200e6
		case "gateway alpha":
			r.GoodputTPS = 105e6
		case "networks alpha": // still rising
			r.GoodputTPS = result.Fixed(r.Clients) * 1e6
		case "crash alpha":
			r.LongestOutageMS, r.TimedOut = 2500e6, 7
		case "slow-leader alpha":
			r.LatencyMS.Mean, r.Outcomes[0].PerS = 120e6, 2e6
		}
	})
}

func TestOverviewRanksOnlyOutsideTheNoise(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte(comparisonSuite), "")
	require.NoError(t, err)
	table, sentences := Overview(nil, s, comparedGroups(t))
	require.Equal(t, [][]string{{"beta", "3", "1", "100", "10.0"}, {"alpha", "4", "1", "200", "10.0"}}, table.Rows)
	require.Equal(t, []string{
		"Peak throughput: alpha leads.",
		"Latency: alpha and beta tie within noise.",
		"Largest cluster (n = 7, f = 2): alpha 200, beta 100 (n = 5, f = 2); alpha leads.",
		"Metro: beta 100, alpha ≥16.0; no ranking, as not all peaks were reached.",
		"Through device gateways: alpha 105, beta 100; alpha and beta tie within noise. " +
			"The ranking differs from the table's. Not deployable: device gateways exist only in experiments.",
		"Crash (Microbenchmark, 100/s), longest outage / timeouts: alpha 2.50 s / 7.",
		"Slow leader (Microbenchmark, 100/s), goodput / outcomes / mean latency against a healthy run: " +
			"alpha 100 % / 20 % / 12.0×.",
	}, sentences)
}

func TestOverviewNamesCommonLoadBelowPeaks(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte(comparisonSuite), "")
	require.NoError(t, err)
	_, sentences := Overview(nil, s, syntheticGroups(t, comparisonSuite, func(_ *suite.Cell, r *result.Result) {
		r.GoodputTPS = result.Fixed(r.Clients*r.N) * 1e6
	}))
	require.Contains(t, sentences, "Largest cluster with 16 clients (n = 7, f = 2): alpha 112, beta 80.0 (n = 5, f = 2).")
	require.Contains(t, sentences, "Metro, with 16 clients: alpha 64.0, beta 48.0.")
}

func TestSecurityComesFromFaultRunsOnTheSameNetwork(t *testing.T) {
	cards := Scorecards(nil, "", comparedGroups(t))
	require.Len(t, cards, 3, "gateways and networks have their own cards")
	require.Equal(t, "f = 1, checks held, 1 of 1 attacks survived, at least 0.20 kept; slow leader: goodput 100 %, "+
		"outcomes 20 %, latency 12.0×; crash: outage 2.50 s, 7 timeouts (micro, open loop)", cards[0].Scores[0].securityText())
	for _, s := range []Score{cards[0].Scores[1], cards[1].Scores[0], cards[2].Scores[0]} {
		require.Equal(t, "f = 1, checks held, no attack run", s.securityText())
	}
}

func TestOmittedCountsUndecidedRuns(t *testing.T) {
	groups := comparedGroups(t)
	records := []*store.Record{groups[0].Records[0], groups[1].Records[0]}
	require.Empty(t, Omitted(records, groups))
	records[0].Manifest.State = string(result.UndecidedState)
	require.Equal(t, "Figures and conclusions leave out 1 of 2 runs: 1 undecided.", Omitted(records, groups[1:]))
}

func TestAttackIsNamedAfterItsVariant(t *testing.T) {
	const text = `
suite: s
base: {protocol: alpha, workload: {kind: closed}, window: {warmup: 1s, measure: 5s}}
runs:
  - name: faults
    matrix: {variant: {slow-leader: {adversaries: [{nodes: [0], attack: silent}]}}}
`
	groups := syntheticGroups(t, text, func(*suite.Cell, *result.Result) {})
	require.Equal(t, "slow leader", disturbanceName(filter(groups, func(g *Group) bool { return !g.faultFree() })))
}

func TestAttackIsComparedDespiteDerivedWorkloadOptions(t *testing.T) {
	groups := comparedGroups(t)
	for _, g := range filter(groups, func(g *Group) bool { return !g.faultFree() }) {
		var err error
		g.Scenario, err = g.Scenario.Clone("workload.options.horizon=6000")
		require.NoError(t, err)
	}
	require.Equal(t, 1, Scorecards(nil, "", groups)[0].Scores[0].Attacks)
}

func TestLargestClusterIncludesRowsWithOneSize(t *testing.T) {
	for name, c := range map[string]struct {
		base, single string
		peakClients  int
		want         string
	}{
		"the same size": {
			"{}", "{protocol: [beta], f: [2], clients: [8, 16]}", 4,
			"Largest cluster (n = 7, f = 2): alpha 28.0, beta 20.0 (n = 5, f = 2); alpha leads; no such run of alpha batch=1.",
		},
		"a smaller size": {"{}", "{protocol: [beta], f: [1], clients: [8, 16]}", 4, ""},
		"devices beyond the common load": {
			"{gateways: {count: 1}}", "{protocol: [beta], f: [2], clients: [8, 16]}", 32,
			"Largest cluster with 16 devices (n = 7, f = 2): alpha 112, beta 80.0 (n = 5, f = 2); no such run of alpha batch=1. " +
				"Not deployable: device gateways exist only in experiments.",
		},
		"a heavier load than the others": {
			"{gateways: {count: 1}}", "{protocol: [beta], f: [2], clients: [8, 16, 32]}", 32,
			"Largest cluster with 16 devices (n = 7, f = 2): alpha 112, beta 80.0 (n = 5, f = 2); no such run of alpha batch=1. " +
				"Not deployable: device gateways exist only in experiments.",
		},
	} {
		text := `
suite: s
base: ` + c.base + `
matrix: {protocol: [alpha], f: [1], clients: [4, 8]}
runs:
  - {name: large, matrix: {protocol: [alpha], f: [2], clients: [8, 16]}}
  - {name: small, matrix: {protocol: [alpha], options.batch: [1], f: [1], clients: [4, 8]}}
  - {name: single, matrix: ` + c.single + `}`
		s, err := suite.Parse("s.yaml", []byte(text), "")
		require.NoError(t, err)
		_, sentences := Overview(nil, s, syntheticGroups(t, text, func(_ *suite.Cell, r *result.Result) {
			r.GoodputTPS = result.Fixed(min(r.Clients, c.peakClients)*r.N) * 1e6
		}))
		sentences = slices.DeleteFunc(sentences, func(s string) bool { return !strings.HasPrefix(s, "Largest cluster") })
		require.Equal(t, c.want, strings.Join(sentences, " "), name)
	}
}

func TestPeakWithMoreReplicasListsOnlySearchedRows(t *testing.T) {
	const text = `
suite: s
base: {protocol: alpha, workload: {kind: closed}}
matrix: {options.batch: [1], f: [1, 2], clients: [4, 8, 16]}
runs:
  - {name: largest, matrix: {options.batch: [1], f: [3], clients: [4, 8, 16]}}
  - {name: both, matrix: {options.batch: [2], f: [1, 2], clients: [4, 8, 16]}}
  - {name: single, matrix: {options.batch: [3], f: [2], clients: [4, 8, 16]}}
  - {name: small, matrix: {options.batch: [4], f: [1], clients: [4, 8, 16]}}`
	perClient := map[string]result.Fixed{"": 25e6, "largest": 25e6, "both": 50e6, "single": 100e6, "small": 200e6}
	for name, c := range map[string]struct {
		unsearchedRuns []string
		want           string
	}{
		"the row with one size was searched": {
			[]string{"largest"},
			"alpha batch=3 400, alpha batch=2 200, alpha batch=1 100; alpha batch=3 leads; no such run of alpha batch=4.",
		},
		"that row ran at listed loads": {
			[]string{"largest", "single"},
			"alpha batch=2 200, alpha batch=1 100; alpha batch=2 leads; no such run of alpha batch=3 and alpha batch=4.",
		},
	} {
		groups := syntheticGroups(t, text, func(c *suite.Cell, r *result.Result) {
			r.GoodputTPS = result.Fixed(min(r.Clients, 4)) * perClient[c.Run]
		})
		for _, g := range groups {
			i := slices.IndexFunc(g.Axes, func(a scenario.Axis) bool { return a.Path == "clients" })
			if !slices.Contains(c.unsearchedRuns, g.Run) {
				g.Axes[i].Value = "auto:" + g.Axes[i].Value
			}
		}
		sentences := scalingSentences(Scorecards(nil, "", groups))
		require.NotEmpty(t, sentences, name)
		assert.Equal(t, "Peak with more replicas (n = 7, f = 2): "+c.want, sentences[0], name)
	}
}
