// SPDX-License-Identifier: Apache-2.0

// Package runner runs a cell of a suite in the mode that its scenario asks for: simulated, or as real
// processes on this machine or others.
package runner

import (
	"context"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// New returns the function that runs a cell. The options apply only to real processes.
func New(c *scenario.Catalog, o deploy.RunOptions) sweep.Run {
	return func(ctx context.Context, cell *suite.Cell) (*result.Outcome, error) {
		if cell.Scenario.Mode == scenario.Sim {
			return run.Sim(ctx, c, cell.Scenario, run.Options{})
		}
		return deploy.Run(ctx, c, cell.Scenario, o)
	}
}
