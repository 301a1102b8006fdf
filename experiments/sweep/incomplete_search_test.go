// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

const twoSearches = `
suite: searches
base: {protocol: alpha, workload: {kind: open, arrivals: constant, timeout: 1s}, window: {warmup: 50ms, measure: 300ms}}
auto: {from: 100/s, to: 400/s}
matrix: {seed: [1, 2], workload.rate: [auto]}`

func TestInterruptedSearchDoesNotLowerThePeak(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cfg, probes := newConfig(t, twoSearches, t.TempDir(), nil), 0
	cfg.Jobs = 1
	cfg.Run = func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		if probes++; probes == 5 { // the second probe of the second search
			cancel()
			return nil, ctx.Err()
		}
		return runTestCell(ctx, c)
	}
	rep, err := Sweep(ctx, cfg)
	require.NoError(t, err)
	require.True(t, rep.Interrupted)
	require.InEpsilon(t, 400, stats.PeakGoodput(rep.Groups).Median(), 0.2)
}

func TestFailedSelfCheckIsNotAnOverload(t *testing.T) {
	cfg := newConfig(t, twoSearches, t.TempDir(), nil)
	cfg.Run = func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
		out, err := runTestCell(ctx, c)
		if err == nil && c.Scenario.Workload.Rate > 200*onePerSecond {
			out.Result.Validity.Valid, out.Result.Validity.Reasons = false, []string{"self-check failed: a link leaks"}
		}
		return out, err
	}
	rep, err := Sweep(t.Context(), cfg)
	require.NoError(t, err)
	require.Equal(t, result.Invalid, rep.Cells[0].State, rep.Cells[0].Reason)
}
