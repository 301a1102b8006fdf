// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestCellLimitLeavesAGapUntilItIsRaised(t *testing.T) {
	for _, rate := range []string{"200/s", "auto"} {
		cfg := newConfig(t, `
suite: limited
base: {workload: {kind: open, timeout: 1s}, window: {warmup: 50ms, measure: 300ms}}
auto: {from: 100/s, to: 200/s}
claims:
  - {id: each, text: t, check: {value: throughput, for_each: [protocol], min: 1}}
  - {id: peak, text: t, check: {value: peak_tput, min: 1}}
  - {id: finished, text: t, check: {value: peak_tput, where: {protocol: beta}, min: 1}}
matrix: {protocol: [alpha, beta], workload.rate: [`+rate+`]}`, t.TempDir(), nil)
		cfg.FailFast = true
		cfg.Run = func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
			if cfg.CellLimit == 0 || c.Scenario.Protocol == "beta" || c.Scenario.Workload.Rate < 200*onePerSecond {
				return runTestCell(ctx, c)
			}
			for ctx.Err() == nil {
				simwatch.From(ctx)(new(simwatch.Run))
			}
			return nil, ctx.Err()
		}
		for _, step := range []struct {
			limit time.Duration
			runs  bool
		}{{2, true}, {2, false}, {1, false}, {3, true}, {0, true}} {
			cfg.CellLimit = step.limit
			rep, err := Sweep(t.Context(), cfg)
			require.NoError(t, err)
			require.Equal(t, exit.OK, rep.ExitCode())
			require.Equal(t, step.runs, rep.Cells[0].Ran, "%s %v", rate, step)
			require.Equal(t, step.limit > 0, rep.Cells[0].Stopped)
			require.Equal(t, result.OK, rep.Cells[1].State)
			for _, v := range rep.Claims {
				require.Equal(t, step.limit > 0 && v.Claim.ID != "finished", v.Verdict == stats.Open, v.Sentence)
			}
			measured := map[string]bool{}
			for _, g := range rep.Groups {
				measured[g.Scenario.Protocol] = true
			}
			require.Equal(t, step.limit == 0, measured["alpha"])
			list, err := Statuses(cfg.Cells, cfg.Store, env)
			require.NoError(t, err)
			require.EqualValues(t, rep.Cells[0].State, list[0].Status)
			require.Equal(t, rep.Cells[0].Reason, list[0].Reason)
		}
	}
}
