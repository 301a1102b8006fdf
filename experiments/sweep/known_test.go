// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/suite"
)

func TestKnownResultsDecideTheExitCode(t *testing.T) {
	const text = `
suite: s
base: {workload: {kind: open, rate: 200/s, timeout: 1s}, window: {warmup: 50ms, measure: 300ms}}
matrix: {protocol: [alpha, beta]}
known_unsteady: [{where: {protocol: alpha}, reason: r}]
claims: [{id: c, text: t, check: {value: throughput, where: {protocol: beta}, min: 1k/s}, known: [{value: 100, reason: r}]}]
`
	for name, c := range map[string]struct {
		alpha, beta bool // whether each protocol's run is unsteady
		agreement   result.Verdict
		code        int
	}{
		"known":             {true, false, result.Pass, exit.OK},
		"new":               {true, true, result.Pass, exit.Undecided},
		"gone":              {false, false, result.Pass, exit.Liveness},
		"undecided checker": {true, false, result.Undecided, exit.Undecided},
		"violation":         {true, false, result.Fail, exit.Safety},
	} {
		cfg := newConfig(t, text, t.TempDir(), func(ctx context.Context, cell *suite.Cell) (*result.Outcome, error) {
			out, err := runTestCell(ctx, cell)
			if r := out.Result; cell.Scenario.Protocol == "alpha" {
				r.Steady.Undecided, r.Safety.Agreement = c.alpha, c.agreement
			} else {
				r.Steady.Undecided = c.beta
			}
			return out, err
		})
		for range 2 { // the second sweep reads the records
			rep, err := Sweep(t.Context(), cfg)
			require.NoError(t, err)
			require.Equal(t, c.code, rep.ExitCode(), name)
		}
	}
}
