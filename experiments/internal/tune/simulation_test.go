// SPDX-License-Identifier: Apache-2.0

package tune

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

var (
	exhaustiveSearchProtocols = flag.String("exhaustive", "xpaxos", "protocols to compare with exhaustive search: pbft,quorum,rbft,xpaxos")
	wifi                      = flag.Duration("wifi", 0, "compare on lossy Wi-Fi, with a window of this length")
)

// protocolWithTuneLists returns a renamed copy of a protocol. The parameter lists replaces the candidate values
// (Option.Tune) of its options.
func protocolWithTuneLists(t *testing.T, protocol, name string, lists map[string][]int64) protocols.Entry {
	original, err := catalog.Protocols().Lookup(protocol)
	require.NoError(t, err)
	e := *original
	e.Name, e.Options = name, slices.Clone(e.Options)
	for i, o := range e.Options {
		e.Options[i].Tune = lists[strings.TrimPrefix(o.Name, "pbft_")]
	}
	return e
}

func simulator(t *testing.T, p *Plan) func(*scenario.Scenario) *result.Result {
	return func(s *scenario.Scenario) *result.Result {
		out, err := run.Sim(t.Context(), p.catalog, s, run.Options{})
		require.NoError(t, err)
		stats.Judge(out, stats.DefaultGates)
		return out.Result
	}
}

func TestSearchIsCloseToExhaustiveSearch(t *testing.T) {
	testenv.Campaign(t)
	if testing.Short() {
		t.Skip("slow, and adds no coverage for the race detector; run without -short")
	}
	conditions := "topology: lan, costs: pi4, window: {warmup: 100ms, measure: 300ms, cooldown: 0s}"
	if *wifi > 0 {
		conditions = fmt.Sprintf("topology: t1-site, window: {warmup: 1s, measure: %dms, cooldown: 0s}", wifi.Milliseconds())
	}
	text := "tune: {}\nbase: {protocol: mine, clients: 64, checks: {linearizability: false}, " + conditions + "}"
	for name := range strings.SplitSeq(*exhaustiveSearchProtocols, ",") {
		lists := map[string][]int64{"batch_max": {16, 64, 400}, "batch_delay": {0, 2e6, 10e6}, "pipeline": {2, 8, 32}}
		p, err := planOf(text, protocolWithTuneLists(t, name, "mine", lists))
		require.NoError(t, err)
		sub, simulate := p.subjects[0], simulator(t, p)
		rep, _ := runPlan(t, p, simulate)

		// Every setting runs on five seeds that neither the search nor its confirmation used.
		goodput, best := map[string]float64{}, ""
		for _, s := range sub.space.all() {
			c, err := p.trialCell(sub, trial{setting: s})
			require.NoError(t, err)
			options := Options(sub.space.options(s))
			for seed := range 5 {
				sc, err := c.Scenario.Clone(fmt.Sprint("seed=", seed))
				require.NoError(t, err)
				require.NoError(t, sc.Resolve(p.catalog))
				goodput[options] += simulate(sc).GoodputTPS.Float() / 5
			}
			if goodput[options] > goodput[best] {
				best = options
			}
		}
		require.Len(t, goodput, 27)
		tuned := Options(rep.Results[0].Options)
		gap := 100 * (1 - goodput[tuned]/goodput[best])
		t.Logf("%s: default %.0f ops/s, tuned %.0f (%s), exhaustive %.0f (%s): gap %.1f %%", name, goodput["defaults"],
			goodput[tuned], tuned, goodput[best], best, gap)
		require.LessOrEqual(t, gap, 5.0, rep.Settings()[0].Note)
	}
}

func TestIdenticalProtocolsTuneAlikeAndInertOptionsKeepDefaults(t *testing.T) {
	var own []protocols.Entry
	for _, name := range []string{"first", "second"} {
		e := protocolWithTuneLists(t, "pbft", name, map[string][]int64{"pipeline": {1}})
		for _, inert := range []string{"a", "b", "c"} {
			e.Options = append(e.Options, protocols.Option{Name: inert, Max: 9, Tune: []int64{1, 2, 3, 4, 5}})
		}
		own = append(own, e)
	}
	p, err := planOf(`base: {clients: 8, window: {warmup: 2ms, measure: 10ms, cooldown: 0s}}
matrix: {protocol: [first, second]}
tune: {objective: msgs_per_req}`, own...)
	require.NoError(t, err)
	rep, _ := runPlan(t, p, simulator(t, p))
	first, second := rep.Results[0], rep.Results[1]
	require.Equal(t, "pipeline=1", Options(first.Options))
	second.Name, second.Where = first.Name, first.Where
	require.Equal(t, first, second)
}
