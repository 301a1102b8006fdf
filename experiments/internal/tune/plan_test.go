// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/protocols"
)

// planOf returns the plan for a suite's YAML, to which it adds the suite name. own lists additional protocols.
func planOf(text string, own ...protocols.Entry) (*Plan, error) {
	c := run.CatalogOf(&catalog.Own{Protocols: own})
	s, err := suite.Parse("test.yaml", []byte("suite: test\n"+text), "")
	if err != nil {
		return nil, err
	}
	cells, err := s.Expand(c)
	if err != nil {
		return nil, err
	}
	return NewPlan(s, cells, c)
}

// runPlan runs a plan to its end, and returns the cells of each step.
func runPlan(t *testing.T, p *Plan, simulate func(*scenario.Scenario) *result.Result) (*Report, [][]*suite.Cell) {
	t.Helper()
	var steps [][]*suite.Cell
	recorded, announced := map[string]*result.Result{}, math.MaxInt
	for {
		rep, next, err := p.Step(func(c *suite.Cell) (*result.Result, error) {
			if r, ok := recorded[c.ID]; ok {
				return r, nil
			}
			return nil, ErrPending
		}, nil)
		require.NoError(t, err)
		if len(next) == 0 {
			require.LessOrEqual(t, len(recorded), announced)
			return rep, steps
		}
		announced, steps = min(announced, len(recorded)+rep.PendingRuns), append(steps, next)
		for _, c := range next {
			recorded[c.ID] = simulate(c.Scenario)
		}
	}
}

// validResult returns a valid result.
func validResult(goodput, p99MS int) *result.Result {
	r := &result.Result{Committed: 1, GoodputTPS: result.FixedRatio(int64(goodput), 1)}
	r.Sim = &result.Sim{TraceHash: fmt.Sprint(goodput, p99MS)}
	r.LatencyMS.P99, r.Validity.Valid, r.Safety.Liveness = result.Millis(p99MS*1e6), true, result.Pass
	r.LatencyMS.Count = 1
	return r
}

func TestSearchSelectsSetting(t *testing.T) {
	const capped = "constraints: [{metric: latency_p99, max: 500ms}]"
	// seed counts from 0, so the fresh seeds are 9 to 13.
	for _, c := range []struct {
		name, tune    string
		model         func(batch, seed int) *result.Result
		want, warning string
	}{
		{"no effect", "", func(_, seed int) *result.Result { return validResult(100+seed, 1) }, "defaults", ""},
		{"end of the list", "", func(b, _ int) *result.Result { return validResult(b, 1) }, "batch_max=1024", "end of its list"},
		{"constraint", capped, func(b, _ int) *result.Result { return validResult(b, b) }, "batch_max=400", ""},
		{"lower is better", "objective: latency_p99", func(b, _ int) *result.Result {
			return validResult(b, b)
		}, "batch_max=16", "end of its list"},
		{"minimum", "objective: latency_p99, constraints: [{metric: goodput, min: 100/s}]", func(b, _ int) *result.Result {
			return validResult(b, b)
		}, "batch_max=400", "the defaults violate"},
		{"unreachable constraint", capped, func(_, _ int) *result.Result {
			return validResult(1, 600)
		}, "defaults", "the setting violates"},
		{"tie", "set: {options.pipeline: 8}", func(b, _ int) *result.Result {
			return validResult(min(b, 400), 1)
		}, "batch_max=400", ""},
		{"gain on the search seeds only", "", func(b, seed int) *result.Result {
			return validResult(2000+b*(1-2*(seed/searchSeedCount)), 1)
		}, "defaults", ""},
		{"gain within the interval", "", func(b, seed int) *result.Result {
			return validResult(2000+b*(1-2*(seed/12)), 1)
		}, "defaults", "within the noise"},
		{"violation on a fresh seed", capped, func(b, seed int) *result.Result {
			return validResult(b, 1+b*(seed/13))
		}, "defaults", ""},
		{"saturation", "", func(b, _ int) *result.Result {
			r := validResult(b, 1)
			r.Steady.Saturated = b > 400
			return r
		}, "batch_max=400", ""},
		{"invalid runs", "", func(b, _ int) *result.Result {
			r := validResult(b, 1)
			r.Validity.Valid = b <= 400
			return r
		}, "batch_max=400", ""},
		{"all runs fail", "", func(_, _ int) *result.Result { return nil }, "defaults", "no valid measurement"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, err := planOf("base: {protocol: rbft}\ntune: {" + c.tune + "}")
			require.NoError(t, err)
			rep, _ := runPlan(t, p, func(s *scenario.Scenario) *result.Result {
				return c.model(s.Options.Resolved.Int("batch_max"), slices.Index(p.seeds, s.Seed))
			})
			r := rep.Results[0]
			require.Equal(t, c.want, Options(r.Options))
			require.Equal(t, c.warning == "", len(r.Warnings) == 0, r.Warnings)
			require.Contains(t, rep.Settings()[0].Note, c.warning)
			if len(r.Options) == 0 {
				require.Equal(t, r.Default, r.Tuned)
			}
		})
	}
}

func TestStagesShareSeedsAndKeepTheDefault(t *testing.T) {
	p, err := planOf("base: {protocol: pbft}\nmatrix: {seed: [1000002]}\ntune: {}")
	require.NoError(t, err)
	require.NotContains(t, p.seeds, int64(1000002))
	rep, steps := runPlan(t, p, func(s *scenario.Scenario) *result.Result { return validResult(1+len(s.Options.Values), 1) })
	for i, want := range []struct{ settings, first, end int }{{27, 0, 1}, {9, 1, 3}, {3, 3, 9}, {2, 9, 14}} {
		if i == len(searchStages) {
			i = len(steps) - 1
		}
		seeds := map[string][]int64{}
		for _, c := range steps[i] {
			seeds[c.Axes[0].Value] = append(seeds[c.Axes[0].Value], c.Scenario.Seed)
		}
		require.Len(t, seeds, want.settings)
		require.Contains(t, seeds, "defaults", "although it is the worst setting")
		for _, got := range seeds {
			require.ElementsMatch(t, p.seeds[want.first:want.end], got)
		}
	}
	require.Equal(t, 78, rep.Budget)
	require.Len(t, slices.Concat(steps...), rep.Results[0].Runs)
	require.Len(t, p.Forecast(), 76)
}

func TestBestLoadWithinConstraintsCounts(t *testing.T) {
	p, err := planOf(`base: {protocol: pbft, mode: local, fsync: never, workload: {kind: open}}
matrix: {workload.rate: [100/s, 200/s, 300/s]}
tune: {constraints: [{metric: latency_p99, max: 1s}]}`)
	require.NoError(t, err)
	rep, _ := runPlan(t, p, func(s *scenario.Scenario) *result.Result {
		require.Equal(t, scenario.Sim, s.Mode)
		rate := int(s.Workload.Rate.PerSecond())
		return validResult(rate, rate*1000/(100+s.Options.Resolved.Int("batch_max")/8))
	})
	require.Equal(t, "highest goodput with latency_p99 at most 1000 ms", rep.Objective)
	_, rows := rep.ResultTable()
	require.Equal(t, []string{"pbft", "100.0", "200.0", "+100.0 ± 0.0 %"}, rows[0][:4])
	require.Equal(t, 3*78, rep.Budget)
}

func TestPlanRejectsInvalidSuites(t *testing.T) {
	const two = "matrix: {protocol: [pbft, rbft], clients: [1, 2]}\n"
	for _, c := range [][2]string{
		{"tune: {objective: godput}", `did you mean "goodput"`},
		{"tune: {objective: peak_tput}", "use goodput with a latency constraint"},
		{"tune: {constraints: [{metric: latency_p99}]}", "min or max"},
		{"tune: {constraints: [{metric: latency_p99, max: 5kB}]}", "tune.constraints[0]"},
		{"tune: {by: [topolgy]}", `did you mean "topology"`},
		{"tune: {where: {client: 1}}", `did you mean "clients"`},
		{"tune: {set: {client: 1}}", `did you mean "clients"`},
		{"tune: {settings: [{options: {log: false}}]}", `"log" is not a tunable option of pbft`},
		{"tune: {settings: [{options: {batch_max: 0}}]}", "the valid range is 1 to 4096"},
		{"matrix: {n: [4, 7]}\ntune: {}", "differ in more than seed and load"},
		{two + "tune: {where: {protocol: pbft}}", "no cell with a fixed load for rbft"},
		{two + "exclude: [{protocol: rbft, clients: 2}]\ntune: {}", "2 for pbft and 1 for rbft"},
	} {
		_, err := planOf("base: {protocol: pbft}\n" + c[0])
		require.ErrorContains(t, err, c[1], c[0])
	}
}

func TestSearchIncludesEdgeOnSharedChannels(t *testing.T) {
	for base, want := range map[string]string{
		"protocol: rbft, topology: site-5ghz":                         "edge=true",
		"protocol: rbft, topology: site-5ghz, options: {edge: false}": "defaults",
		"protocol: rbft, topology: lan":                               "defaults",
		"protocol: jolteon, topology: site-5ghz":                      "defaults",
	} {
		p, err := planOf("base: {" + base + "}\ntune: {objective: goodput}")
		require.NoError(t, err)
		rep, _ := runPlan(t, p, func(s *scenario.Scenario) *result.Result {
			if s.Edge() {
				return validResult(200, 1)
			}
			return validResult(100, 1)
		})
		require.Equal(t, want, Options(rep.Results[0].Options), base)
		tuned, err := p.suite.WithSettings(rep.Settings())
		require.NoError(t, err)
		cells, err := tuned.Expand(p.catalog)
		require.NoError(t, err)
		require.Equal(t, want != "defaults", cells[0].Scenario.Edge(), base)
	}
}
