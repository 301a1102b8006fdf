// SPDX-License-Identifier: Apache-2.0

package run

import (
	"context"

	"github.com/edgebft/edgebft/experiments/internal/steady"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/scenario"
)

// simAdaptive simulates a scenario whose measurement window is found in several attempts. The attempts run without the
// callbacks in opt and without the scenario key "explain". If either is set, the last attempt is repeated with them.
func simAdaptive(ctx context.Context, c *scenario.Catalog, s *scenario.Scenario, opt Options) (*result.Outcome, error) {
	var last *scenario.Scenario
	found, err := steady.Run(c, s, func(fixed *scenario.Scenario) (*result.Outcome, error) {
		last = fixed
		plain := *fixed
		plain.Explain = ""
		return Sim(ctx, c, &plain, Options{Mode: opt.Mode, Streams: opt.Streams})
	})
	if err != nil || s.Explain == "" && opt.Sink == nil && opt.Ready == nil && opt.Inspect == nil {
		return found, err
	}
	out, err := Sim(ctx, c, last, opt)
	if err != nil {
		return nil, err
	}
	r := out.Result
	r.Cell, r.ConfigHash, r.Steady = found.Result.Cell, found.Result.ConfigHash, found.Result.Steady
	r.Warnings = found.Result.Warnings
	return out, nil
}
