// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/internal/forecast"
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/internal/simwatch"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
)

// A forecast lists the most expensive cells: up to maxListedCells of those that need at least minListedCellCPUTime.
const maxListedCells, minListedCellCPUTime = 3, time.Second

// announceCPUTime prints the estimated CPU time of the pending cells and tuning runs of a simulated suite.
func (x *openedSuite) announceCPUTime(
	ctx context.Context, w IO, o SweepOptions, shard suite.Shard, rerun map[store.Status]bool,
) error {
	real := func(c *suite.Cell) bool { return c.Scenario.Mode != scenario.Sim }
	if w.Quiet || o.estimatePrinted || slices.ContainsFunc(x.cells, real) {
		return nil
	}
	tuned, silent := *x, w // work on a copy, because tuning replaces the cells
	silent.Err, o.DryRun = io.Discard, true
	tuning, err := tuned.tune(ctx, silent, o, rerun)
	if err != nil {
		return err
	}
	due, _, _, err := tuned.cellsToRun(shard, rerun)
	if err != nil {
		return err
	}
	var cells []forecast.Cell
	for _, c := range due {
		cells = append(cells, forecast.Cell{Cell: c, Limit: x.cellLimit()})
	}
	if tuning != nil && tuning.PendingRuns > 0 {
		plan, err := tune.NewPlan(x.suite, x.cells, x.catalog)
		if err != nil {
			return err
		}
		runs, count := plan.Forecast(), tuning.PendingRuns/max(shard.N, 1)
		for i := range min(count, len(runs)) {
			cells = append(cells, forecast.Cell{Cell: runs[i*len(runs)/count]})
		}
	}
	defer heap.Floor()()
	if total := forecast.Fill(ctx, x.catalog, cells); total > 0 && ctx.Err() == nil {
		printForecast(w.Err, total, cells[:len(due)], len(cells)-len(due))
	}
	return nil // the sweep itself reports an interruption
}

func printForecast(w io.Writer, total time.Duration, cells []forecast.Cell, tuningRuns int) {
	line := fmt.Sprintf("estimated CPU time: roughly %s for %d cells", simwatch.Rough(total), len(cells))
	if len(cells) == 1 {
		line = strings.TrimSuffix(line, "s")
	}
	if tuningRuns > 0 {
		line += fmt.Sprintf(" and %d tuning runs", tuningRuns)
	}
	fmt.Fprintln(w, line)
	adapts := func(c forecast.Cell) bool { return c.Auto != nil || c.Limit == 0 && c.Scenario.Window.Precision > 0 }
	slices.SortStableFunc(cells, func(a, b forecast.Cell) int { return cmp.Compare(b.CPU, a.CPU) })
	for _, c := range cells[:min(len(cells), maxListedCells)] {
		if c.Limited {
			fmt.Fprintf(w, "%9s  %s (may reach the limit)\n", simwatch.Rough(c.CPU), c.Label())
		} else if c.CPU >= minListedCellCPUTime {
			fmt.Fprintf(w, "%9s  %s\n", simwatch.Rough(c.CPU), c.Label())
		}
	}
	switch {
	case slices.ContainsFunc(cells, adapts):
		fmt.Fprintln(w, "an adaptive window or a search can take many times longer; --cell-limit bounds each run")
	case slices.ContainsFunc(cells, func(c forecast.Cell) bool { return c.Unanswered && !c.Limited }):
		fmt.Fprintln(w, "a run whose first response comes late can take many times longer; --cell-limit bounds each run")
	}
}
