// SPDX-License-Identifier: Apache-2.0

package pbft_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/explore"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/pbft"
)

// Two views in a row fail, and a replica restarts between the two.
const twoFailedViewsScenario = `
protocol: pbft-short-log
clients: 2
costs: none
workload: {app: kv, kind: closed, think: 1ms, keys: 4}
window: {warmup: 0s, measure: 200ms, cooldown: 0s}
options: {view_change_timeout: 40ms, client_timeout: 10ms, resend: 5ms}
faults:
  - {kind: isolate, at: 30ms, for: 50ms, nodes: [0]}
  - {kind: isolate, at: 60ms, for: 90ms, nodes: [1]}
  - {kind: crash, at: 100us, for: 5ms, nodes: [2], on: {event: view-change, node: 2}}
`

// The injected bug omits P and Q when the log is compacted at a view change. That normally takes 32 view change
// records, so short schedules miss it. The failpoint that compacts early reveals it within 20 seeds.
func TestCompactionBugIsFoundOnlyWithFailpoint(t *testing.T) {
	c := run.Catalog()
	c.Registry = catalog.WithMistakes()
	sp, err := explore.NewSpace(c, "pbft-short-log")
	require.NoError(t, err)
	r := explore.NewSimulator(c)
	for points, found := range map[string]string{"": "", "points: [pbft/split-batch]": "", "points: [pbft/compact-views]": "evidence"} {
		first := 0
		for seed := 1; seed <= 20 && first == 0; seed++ {
			s, err := scenario.Parse("two-views.yaml", fmt.Appendf(nil, "%sseed: %d\n%s\n", twoFailedViewsScenario, seed, points))
			require.NoError(t, err)
			out, err := sp.Run(r, s)
			require.NoError(t, err)
			if require.Equal(t, out.Verdict == explore.Violation, out.Invariant != "", "%s", out.String()); out.Verdict == explore.Violation {
				require.Equal(t, found, out.Invariant, "seed %d: %s", seed, out.String())
				first = seed
			}
		}
		require.Equal(t, found != "", first > 0, "with %q, seed %d", points, first)
	}
}

// Every registered failpoint fires in some explored schedule, and PBFT stays correct in all of them.
func TestEveryFailpointFires(t *testing.T) {
	testenv.Long(t)
	sp, err := explore.NewSpace(run.Catalog(), "pbft")
	require.NoError(t, err)
	camp := explore.Campaign{Space: sp, NewRunner: func() explore.Runner { return explore.NewSimulator(run.Catalog()) }, First: 1, Seeds: *seeds}
	sum, err := camp.Run(context.Background())
	require.NoError(t, err)
	require.Empty(t, sum.Findings)
	require.Len(t, sum.Points, len(pbft.Protocol().Points)+1, "PBFT's failpoints plus the simulated disk's")
	eligible := 0
	for seed := range int64(*seeds) {
		if !sp.Draw(seed + 1).Scenario.Checks.Timely { // failpoints force timeouts
			eligible++
		}
	}
	for _, p := range sum.Points {
		require.InDelta(t, eligible/4, p.On, float64(*seeds)/20, "%s", p.Name)
		if p.Fired == 0 {
			p.Fired = exploreUntilFailpointFires(t, camp, p.Name)
		}
		require.Positive(t, p.Fired, "%s is never reached", p.Name)
		if p.Passes > 1000 {
			require.InDelta(t, float64(p.Passes)/4, float64(p.Fired), float64(p.Passes)/20, "%s", p.Name)
		}
	}
}

// exploreUntilFailpointFires runs further campaigns until a failpoint fires, and returns its count in that campaign.
// Some failpoints need rare conditions, such as a state of several chunks.
func exploreUntilFailpointFires(t *testing.T, camp explore.Campaign, point string) uint64 {
	for range 10 {
		camp.First += int64(camp.Seeds)
		sum, err := camp.Run(context.Background())
		require.NoError(t, err)
		for _, p := range sum.Points {
			if p.Name == point && p.Fired > 0 {
				return p.Fired
			}
		}
	}
	return 0
}
