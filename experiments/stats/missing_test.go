// SPDX-License-Identifier: Apache-2.0

package stats

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/internal/testrun"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// Runs without answers have no latency. They do not pull the median to zero, the table shows how many runs it covers,
// and a threshold on the missing value counts as breached.
func TestMissingValuesAreExcludedAndReported(t *testing.T) {
	s, err := suite.Parse("s.yaml", []byte(`
suite: s
base: {protocol: alpha, clients: 8, workload: {kind: open, rate: 500/s, timeout: 1s}, window: {warmup: 100ms, measure: 200ms}}
matrix: {f: [1, 2], seed: {count: 3}}
thresholds: [{metric: latency_p50, max: 1s}, {metric: cpct_usd, max: 1000000}]
claims: [{id: C, text: t, check: {value: latency_p50, where: {f: 2}, max: 1s}}]
`), "")
	require.NoError(t, err)
	cells, err := s.Expand(testrun.Catalog())
	require.NoError(t, err)
	st, err := store.Open(filepath.Join(t.TempDir(), "s"))
	require.NoError(t, err)
	for _, c := range cells {
		out, err := testrun.Run(context.Background(), c.Scenario)
		require.NoError(t, err)
		if c.Scenario.F == 2 || c.Scenario.Seed == 1 { // replace the load with an empty window
			r, err := result.NewRecorder(result.RecorderConfig{End: time.Second, Timeout: time.Second})
			require.NoError(t, err)
			out.Load = r.Finish()
			out.Result.SetLoad(out.Load)
		}
		Judge(out, DefaultGates)
		state, reason := out.Result.Judge()
		p, err := st.Begin(store.NewManifest(c.Scenario, "s", c.Axes, &store.Environment{}))
		require.NoError(t, err)
		require.NoError(t, p.Commit(out, state, reason, false))
	}
	records, err := st.Records()
	require.NoError(t, err)
	groups, err := Groups(records)
	require.NoError(t, err)

	header, rows := Table(groups)
	p50, notes := slices.Index(header, "p50 ms"), slices.Index(header, "notes")
	require.Regexp(t, `^[0-9.]+ \(2 of 3 runs\)$`, rows[0][p50])
	require.Equal(t, "-", rows[1][p50])
	require.Contains(t, rows[1][notes], "nothing answered")

	claims, breaches, err := Evaluate(s, groups)
	require.NoError(t, err)
	require.Equal(t, Open, claims[0].Verdict)
	require.Len(t, breaches, 8)
	require.Contains(t, breaches[0].Sentence, "has no value, since no request was answered")

	table, err := store.IndexCSV(records)
	require.NoError(t, err)
	require.NotContains(t, string(table), "<nil>")
	require.NotContains(t, string(table), "-,")
	require.Contains(t, string(table), ",0,0,0,,,,,,,0,0,", "committed, rejected and throughput are 0, latencies are empty")
	require.NotContains(t, string(store.IndexBench(records)), "- ")
}
