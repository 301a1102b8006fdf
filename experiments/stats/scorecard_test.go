// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

const scorecardSuite = `
suite: s
base: {workload: {kind: open, rate: 500/s, timeout: 1s}, window: {warmup: 100ms, measure: 1s}}
matrix:
  protocol: [alpha, beta]
  f: [1, 2]
  variant: {calm: {}, silent: {adversaries: [{nodes: [0], attack: silent}]}}
runs:
  - {name: alone, set: {protocol: beta, workload.rate: 1k/s, topology: metro}}
  - {name: unmatched, set: {protocol: beta, options.batch: 2, adversaries: [{nodes: [0], attack: silent}]}}
  - {name: crash, set: {protocol: beta, faults: [{kind: crash, at: 1s, nodes: [0]}], adversaries: [{nodes: [1], attack: silent}], beyond_f: true}}
`

// Protocols are compared under equal conditions, and each attack is compared with its fault-free run.
func TestScorecard(t *testing.T) {
	_, g := suiteAndGroups(t, scorecardSuite)
	tput := func(name, run, f, variant string) float64 {
		for _, x := range g {
			if x.Run == run && x.Value("protocol") == name && x.Value("f") == f && x.Value("variant") == variant {
				return medianOf("throughput", x)
			}
		}
		return math.NaN()
	}
	scores, same := Scorecard("", g)
	require.True(t, same)
	require.Len(t, scores, 2)
	for i, name := range []string{"alpha", "beta"} {
		s := scores[i]
		require.Equal(t, name, s.Of)
		require.Equal(t, tput(name, "", "1", "calm"), s.Throughput, "%s: runs under other conditions are ignored", name)
		require.Equal(t, tput(name, "", "2", "calm")/s.Throughput, s.Scalability)
		require.Equal(t, []int{2, 2}, []int{s.Attacks, s.Survived}, "an attack without a fault-free baseline does not count")
		require.Equal(t, min(tput(name, "", "1", "silent")/tput(name, "", "1", "calm"), tput(name, "", "2", "silent")/tput(name, "", "2", "calm")), s.Kept)
		require.Positive(t, s.LatencyMS)
	}
	require.Equal(t, []int{4, 7, 3, 5}, []int{scores[0].Replicas, scores[0].MostReplicas, scores[1].Replicas, scores[1].MostReplicas})

	for _, x := range g {
		if len(x.Scenario.Adversaries) > 0 && x.Value("protocol") == "alpha" && x.Value("f") == "2" {
			x.Records[0].Manifest.State = string(result.Violated)
		}
	}
	scores, _ = Scorecard("protocol", g)
	require.Equal(t, 1, scores[0].Survived, "an attack that violates safety does not count as survived")

	header, rows, _ := ScoreTable(scores, same)
	require.Len(t, rows[0], len(header))
	require.Contains(t, rows[0][5], "SAFETY VIOLATED, 1 of 2 attacks survived")
	require.Equal(t, "Safety was violated in runs of alpha.", Card{Scores: scores}.Conclusions()[0])
}

// syntheticGroups returns the groups of a suite, with results filled in by set. Nothing is run or stored.
func syntheticGroups(t *testing.T, text string, set func(*suite.Cell, *result.Result)) []*Group {
	t.Helper()
	s, err := suite.Parse("s.yaml", []byte(text), "")
	require.NoError(t, err)
	cells, err := s.Expand(testrun.Catalog())
	require.NoError(t, err)
	var records []*store.Record
	positions := map[string][]scenario.Position{}
	for _, c := range cells {
		r := result.New(c.Scenario)
		r.Committed, r.GoodputTPS, r.Steady.Steady = 100, 100e6, true
		r.LatencyMS = result.Latency{P50: 10e6, P99: 20e6, Count: 100}
		m := store.NewManifest(c.Scenario, s.Name, c.Axes, &store.Environment{})
		m.State, positions[c.ID] = string(result.OK), c.Positions()
		set(c, r)
		records = append(records, &store.Record{Manifest: m, Result: r})
	}
	groups, err := GroupsAt(records, positions)
	require.NoError(t, err)
	return groups
}

// rowNamesByTitle returns the row names of each card, keyed by its title.
func rowNamesByTitle(cards []Card) map[string][]string {
	out := map[string][]string{}
	for _, c := range cards {
		for _, s := range c.Scores {
			out[c.Title] = append(out[c.Title], s.Of)
		}
	}
	return out
}

func TestScorecardsNeverMixConditions(t *testing.T) {
	const micro = "micro on lan, closed loop"
	both := []string{"alpha", "beta"}
	for axis, titles := range map[string][]string{
		"topology: [lan, metro]":           {micro, "micro on metro, closed loop"},
		"workload.app: [micro, market]":    {micro, "market on lan, closed loop"},
		"mode: [sim, local]":               {micro, micro + ", mode local"},
		"workload.request_bytes: [8B, 9B]": {micro + ", request_bytes 8B", micro + ", request_bytes 9B"},
		"cores: [1, 4]":                    {micro + ", cores 1", micro + ", cores 4"},
		"window.measure: [1s, 2s]":         {micro + ", window.measure 1s", micro + ", window.measure 2s"},
		"clients: [1, 4]":                  {micro},

		"variant: {closed: {}, open: {workload: {kind: open, rate: 9/s}}}": {micro, "micro on lan, open loop"},
	} {
		want := map[string][]string{}
		for _, title := range titles {
			want[title] = both
		}
		groups := syntheticGroups(t, "{suite: s, base: {f: 1}, matrix: {protocol: [alpha, beta], "+axis+"}}", func(*suite.Cell, *result.Result) {})
		require.Equal(t, want, rowNamesByTitle(Scorecards(nil, "", groups)), axis)
	}
}

func TestScorecardRows(t *testing.T) {
	for _, c := range []struct {
		matrix, by string
		want       []string
	}{
		{"variant: {a: {protocol: alpha}, a-gateway: {protocol: alpha, gateways: {}}, b: {protocol: beta}}", "protocol", []string{"a", "b"}},
		{"variant: {plain: {}, small: {options.batch: 1}}", "", []string{"alpha plain", "alpha small"}},
		{"options.batch: [1, 2]", "", []string{"alpha batch=1", "alpha batch=2"}},
		{"topology: [lan, metro]", "topology", []string{"lan", "metro"}},
	} {
		groups := syntheticGroups(t, "{suite: s, base: {protocol: alpha}, matrix: {"+c.matrix+"}}", func(*suite.Cell, *result.Result) {})
		cards := Scorecards(nil, c.by, groups)
		require.Len(t, cards, 1, c.matrix)
		require.Equal(t, c.want, rowNamesByTitle(cards)[cards[0].Title], c.matrix)
	}
}

func TestAxisOfAPortalKeySeparatesSystems(t *testing.T) {
	groups := syntheticGroups(t, `
suite: s
base: {protocol: alpha, gateways: {count: 1}}
matrix: {gateways.patience: [1s, 3s]}
`, func(*suite.Cell, *result.Result) {})
	for _, g := range groups {
		g.Axes[0].Path = "portal.timeout" // the test's protocols cannot serve portals
	}
	require.Len(t, Scorecards(nil, "", groups)[0].Scores, 2)
}

func TestDerivedValuesDoNotSplitScorecards(t *testing.T) {
	groups := syntheticGroups(t, `
suite: s
base: {f: 1}
matrix: {protocol: [alpha, beta]}
runs: [{name: large, set: {f: 2, options.batch: 9, workload.keys: 7, window.measure: 1s}, matrix: {protocol: [alpha, beta]}}]
`, func(c *suite.Cell, r *result.Result) {
		if c.Run == "large" {
			r.Derived = map[string]string{"options.batch": "9", "workload.keys": "7"}
		}
	})
	cards := Scorecards(nil, "", groups)
	require.Equal(t, map[string][]string{"micro on lan, closed loop": {"alpha", "beta"}}, rowNamesByTitle(cards))
	require.Equal(t, []int{7, 5}, []int{cards[0].Scores[0].MostReplicas, cards[0].Scores[1].MostReplicas})
}

// curves gives the goodput of each variant at f = 1 and f = 2, for 1, 2 and 3 clients.
var curves = map[string][2][3]int64{
	"flat":   {{500, 1000, 990}, {400, 500, 500}},
	"near":   {{500, 960, 900}, {100, 200, 300}},
	"rising": {{100, 200, 400}, {50, 100, 200}},
	"backup": {{300, 600, 600}, {90, 90, 90}},
}

func curvesCard(t *testing.T, change func(variant string, r *result.Result)) Card {
	groups := syntheticGroups(t, `
suite: s
base: {protocol: alpha, workload: {app: market}}
matrix:
  variant: {flat: {}, near: {protocol: beta}, rising: {options.batch: 1}, backup: {options.batch: 2}}
  f: [1, 2]
  clients: [1, 2, 3]
`, func(c *suite.Cell, r *result.Result) {
		variant := c.Axes[0].Value
		r.GoodputTPS, r.ThroughputTPS = result.Fixed(curves[variant][r.F-1][r.Clients-1])*1e6, 5000e6
		r.Validity.Bottleneck, r.Validity.BottleneckPermille = "disk", 300
		switch variant {
		case "flat":
			r.Validity.Bottleneck, r.Validity.BottleneckPermille = "uplink", 975
		case "rising":
			r.LatencyMS.P50 = 5e6
		case "backup":
			r.Instances = []result.Instance{{Kind: "quorum", Committed: 2}, {Kind: "backup", Committed: 98}}
			r.LatencyMS.P50 = 9e6
		}
		change(variant, r)
	})
	cards := Scorecards(testrun.Catalog(), "", groups)
	require.Len(t, cards, 1)
	return cards[0]
}

func TestScoreTableComparesPeakWithPeak(t *testing.T) {
	card := curvesCard(t, func(string, *result.Result) {})
	header, rows, _ := ScoreTable(card.Scores, card.SameLoads)
	require.Equal(t, "peak goodput ops/s", header[2])
	require.Equal(t, [][]string{
		{"backup (backup 98 %)", "4", "600.0", "9.00", "0.15 (n 4 to 7)", "BFT, f = 1, checks held, no attack run", "-", "-"},
		{"flat", "4", "1000", "10.00", "0.50 (n 4 to 7)", "BFT, f = 1, checks held, no attack run", "-", "-"},
		{"rising", "4", "≥ 400.0", "5.00", "0.50 (n 4 to 7 at 3 clients)", "BFT, f = 1, checks held, no attack run", "-", "-"},
		{"near", "3", "960.0", "10.00", "≥ 0.31 (n 3 to 5)", "CFT, f = 1, checks held, no attack run", "-", "-"},
	}, rows)
}

func TestExhaustedResourceEndsARisingCurve(t *testing.T) {
	for resource, rising := range map[string]bool{"uplink": false, "cpu": false, "disk": true} {
		card := curvesCard(t, func(_ string, r *result.Result) { r.Validity.Bottleneck, r.Validity.BottleneckPermille = resource, 950 })
		text := strings.Join(card.Conclusions(), " ")
		require.Equal(t, rising, strings.Contains(text, "did not reach the peak of rising"), text)
		require.Equal(t, rising, strings.Contains(text, "the offered load for rising"), text)
	}
}

func TestConclusionsNameOnlyAConfirmedBottleneck(t *testing.T) {
	for resource, want := range map[string]string{
		"":       "a replica's uplink is busiest for flat",
		"window": "the bottleneck is the window for flat (1.50 times the goodput when doubled)",
	} {
		card := curvesCard(t, func(_ string, r *result.Result) {
			r.Bottleneck = &result.Bottleneck{Resource: resource, Reruns: []result.Rerun{{GoodputRatio: 1.5e6}}}
		})
		require.Contains(t, strings.Join(card.Conclusions(), " "), want)
	}
}

func TestConclusionsNameThePortalsWindow(t *testing.T) {
	for confirmed, want := range map[string]string{
		"":              "the portal's window is full for flat (98 % of the time)",
		"portal-window": "the bottleneck is the portal's window for flat (1.50 times the goodput when doubled)",
	} {
		card := curvesCard(t, func(_ string, r *result.Result) {
			r.Validity.Bottleneck, r.Validity.BottleneckPermille = "portal-window", 985
			r.Bottleneck = &result.Bottleneck{Resource: confirmed, Reruns: []result.Rerun{{GoodputRatio: 1.5e6}}}
		})
		require.Contains(t, strings.Join(card.Conclusions(), " "), want)
	}
}

func TestQueueingEndsARisingCurve(t *testing.T) {
	for latency, rising := range map[result.Millis]bool{24e6: true, 25e6: false} {
		card := curvesCard(t, func(variant string, r *result.Result) {
			if variant == "rising" && r.Clients == 3 {
				r.LatencyMS.P50 = latency // the lighter loads have 5 ms
			}
		})
		require.Equal(t, rising, strings.Contains(card.Conclusions()[0], "did not reach the peak of rising"), card.Conclusions()[0])
	}
}

func TestPeakOutcomeIsLowerBoundIfHeaviestRunWasTooShort(t *testing.T) {
	for count, rising := range map[int64]bool{0: true, 5: false} {
		groups := syntheticGroups(t, "{suite: s, base: {protocol: alpha, workload: {app: market}}, matrix: {clients: [1, 2]}}", func(_ *suite.Cell, r *result.Result) {
			n := map[int]int64{1: 5, 2: count}[r.Clients]
			r.Committed, r.Outcomes = 100, []result.WorkloadOutcome{{Name: "verdicts", Count: n, PerS: result.Fixed(n) * 1e6}}
		})
		require.Equal(t, rising, StillRising(groups, mustMetric("outcome")))
	}
}

func TestConclusionsFollowFromTheResults(t *testing.T) {
	require.Equal(t, []string{
		"Peak goodput (4 replicas, 3 for near): flat (1000 ops/s) and near (960.0 ops/s) tie within noise, ahead of backup (600.0 ops/s, backup 98 %). " +
			"The loads did not reach the peak of rising, so the order may change.",
		"Lowest median latency: rising (5.00 ms) leads, ahead of backup (9.00 ms, backup 98 %).",
		"Peak goodput at the largest size (7 replicas, 5 for near): flat (500.0 ops/s) leads, ahead of near (at least 300.0 ops/s). " +
			"The loads did not reach the peak of near and rising, so the order may change.",
		"At the peak: a replica's uplink is busiest for flat (97 % busy); no replica is near saturation for " +
			"near (busiest: disk 30 %) and backup (busiest: disk 30 %); the peak may lie beyond the offered load for rising (busiest: disk 30 %).",
		"At the largest size (7 replicas, 5 for near): a replica's uplink is busiest for flat (97 % busy); " +
			"the peak may lie beyond the offered load for near (busiest: disk 30 %) and rising (busiest: disk 30 %); " +
			"no replica is near saturation for backup (busiest: disk 30 %).",
	}, curvesCard(t, func(string, *result.Result) {}).Conclusions())

	changed := curvesCard(t, func(variant string, r *result.Result) {
		r.Validity.GeneratorLimited = variant == "near"
		if variant == "rising" {
			r.LatencyMS.Censored = 60
		}
	}).Conclusions()
	require.Contains(t, changed[0], "near (at least 960.0 ops/s)")
	require.NotContains(t, changed[1], "rising", "a censored latency is not ranked")
	require.Contains(t, changed[3], "the load generator left clients idle for near")
}

func TestRowThatRanOnlyAtTheLargestSizeIsRankedThere(t *testing.T) {
	for name, c := range map[string]struct {
		bestF, otherF, replicas int
		ranking, listed         string
	}{
		"the other row is smaller": {
			2, 1, 7, "ahead of alpha also (200.0 ops/s). That size has no usable run of alpha other.",
			`no such run of alpha other\.$`,
		},
		"the other row alone is larger": {
			2, 3, 7, "ahead of alpha also (200.0 ops/s). That size has no usable run of alpha other.",
			`no such run of alpha other\.$`,
		},
		"both rows are larger": {
			3, 3, 10, "ahead of alpha other (500.0 ops/s). That size has no usable run of alpha also and alpha both.",
			`no such run of alpha also and alpha both\.$`,
		},
	} {
		groups := syntheticGroups(t, fmt.Sprintf(`
suite: s
base: {protocol: alpha, workload: {app: market}}
matrix:
  variant: {both: {}, also: {options.batch: 1}}
  f: [1, 2]
  clients: [1, 2, 3]
runs:
  - name: single
    matrix:
      variant: {best: {options.batch: 2, f: %d}, other: {options.batch: 3, f: %d}}
      clients: [1, 2, 3]
`, c.bestF, c.otherF), func(c *suite.Cell, r *result.Result) {
			r.GoodputTPS = map[string]result.Fixed{"both": 100e6, "also": 200e6, "best": 900e6, "other": 500e6}[c.Axes[0].Value]
		})
		cards := Scorecards(testrun.Catalog(), "", groups)
		require.Len(t, cards, 1)
		assert.Contains(t, cards[0].Conclusions(), fmt.Sprintf(
			"Peak goodput at the largest size (%d replicas): alpha best (900.0 ops/s) leads, %s", c.replicas, c.ranking), name)
		assert.Regexp(t, `: alpha best 900.*; `+c.listed, scalingSentences(cards)[0], name)
	}
}

func TestScalabilityCoversACommonRange(t *testing.T) {
	for name, c := range map[string]struct {
		alpha, beta string
		want        []string
	}{
		"equal n":            {"n: [4, 10, 31]", "n: [4, 10]", []string{"0.40 (n 4 to 10)", "0.40 (n 4 to 10)"}},
		"equal f":            {"f: [1, 2, 3, 5]", "f: [1, 2, 3]", []string{"0.40 (n 4 to 10)", "0.43 (n 3 to 7)"}},
		"a row has one size": {"f: [1, 2, 3]", "f: [1]", []string{"0.40 (n 4 to 10)", "-"}},
		"nothing in common":  {"f: [1, 3]", "f: [1, 2]", []string{"0.40 (n 4 to 10)", "0.60 (n 3 to 5)"}},
	} {
		groups := syntheticGroups(t, fmt.Sprintf(`
suite: s
base: {protocol: alpha}
matrix: {protocol: [alpha], clients: [1, 2], %s}
runs: [{name: other, matrix: {protocol: [beta], clients: [1, 2], %s}}]
`, c.alpha, c.beta), func(_ *suite.Cell, r *result.Result) { r.GoodputTPS = 1000e6 / result.Fixed(r.N) })
		var got []string
		for _, s := range Scorecards(nil, "", groups)[0].Scores {
			got = append(got, s.scalabilityText())
		}
		assert.Equal(t, c.want, got, name)
	}
}
