// SPDX-License-Identifier: Apache-2.0

package bench

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
)

func TestPausesAreComparedWithTheirTarget(t *testing.T) {
	for want, change := range map[string]func(*result.Result){
		`large +4\b.* 0 +0 +reached`: func(*result.Result) {},
		`large +6\b.* 0 +0 +missed`:  func(r *result.Result) { r.LatencyMS.Max = 60 },
		`large +4\b.* 6 +0 +missed`:  func(r *result.Result) { r.ViewChanges = 1 },
		`large +4\b.* 0 +6 +missed`:  func(r *result.Result) { r.InstanceChanges = 1 },
		`include a snapshot`:         func(r *result.Result) { r.Committed = requestsUntilFirstSnapshot },
	} {
		r := &result.Result{Committed: 2 * requestsUntilFirstSnapshot, LatencyMS: result.Latency{P50: 10, Max: 40}}
		change(r)
		var m measurements
		for range stats.MinRuns {
			require.NoError(t, m.add(&Value{Value: 1, Outcome: &result.Outcome{Result: r}}))
		}
		report := Report{Contests: []Row{*newRow(&largeStateBenchmarks()[0], []measurements{m, m}), {Error: "failed"}}}
		var out strings.Builder
		require.NoError(t, report.Write(&out))
		require.Regexp(t, want, out.String())
	}
}
