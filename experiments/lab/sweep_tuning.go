// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/tune"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
)

// tuningDirName returns the name of the directory for a suite's tuning runs, next to its results. All modes share it.
func (x *openedSuite) tuningDirName() string {
	return strings.TrimSuffix(x.suite.Name, "-"+x.suite.Mode) + "-tuning"
}

// tune applies tuned settings to the suite and its cells. It returns nil if the suite does not ask for tuning. With
// o.DryRun it runs nothing, and applies only the searches that are finished.
func (x *openedSuite) tune(ctx context.Context, w IO, o SweepOptions, rerun map[store.Status]bool) (*tune.Report, error) {
	if x.suite.Tune == nil {
		return nil, nil
	}
	// Check now for errors that would stop the sweep, so that they are reported before the tuning instead of after it.
	if err := stats.CheckMetrics(x.suite); err != nil {
		return nil, err
	}
	if _, err := parallelJobCount(x.cells, o.Jobs); err != nil {
		return nil, err
	}
	rep, err := x.searchSettings(ctx, w, o, rerun)
	if err != nil {
		return nil, err
	}
	if rep.PendingRuns > 0 {
		fmt.Fprintf(w.Err, "tuning comes first and needs up to %d simulated runs; until then, cells are listed with "+
			"default options\n", rep.PendingRuns)
	}
	if len(rep.Results) == 0 {
		return rep, nil
	}
	if x.suite, err = x.suite.WithSettings(rep.Settings()); err == nil {
		x.cells, err = x.suite.Expand(x.catalog)
	}
	return rep, err
}

// searchSettings simulates the tuning runs that are not recorded, stage by stage.
func (x *openedSuite) searchSettings(ctx context.Context, w IO, o SweepOptions, rerun map[store.Status]bool) (*tune.Report, error) {
	plan, err := tune.NewPlan(x.suite, x.cells, x.catalog)
	if err != nil {
		return nil, exit.Wrap(exit.Usage, err)
	}
	var shard suite.Shard
	if o.Shard != "" {
		if shard, err = suite.FindShard(o.Shard, os.Getenv); err != nil {
			return nil, exit.Wrap(exit.Usage, err)
		}
	}
	if shard.N > 1 { // do not rerun invalid simulations: they stay invalid, so every shard would rerun them
		rerun = maps.Clone(rerun)
		delete(rerun, store.Status(result.Invalid))
	}
	name := x.tuningDirName()
	runs := tuningRuns{
		openedSuite:   openedSuite{catalog: x.catalog, env: x.env, suite: &suite.Suite{Name: name}, store: store.At(x.siblingDir(name))},
		rerunStatuses: rerun, ranIDs: map[string]bool{}, staleIDs: map[string]bool{},
	}
	o.NoFigures, o.FailFast, o.Machines = true, false, MachineOptions{}
	for {
		rep, next, err := plan.Step(runs.lookup, x.cellFilter)
		if err != nil {
			return nil, err
		}
		if len(next) == 0 || o.DryRun {
			if n := len(runs.staleIDs); n > 0 {
				fmt.Fprintf(w.Err, "%d tuning runs depend on code that has changed since; --rerun stale renews them\n", n)
			}
			return rep, nil
		}
		if !w.Quiet {
			fmt.Fprintf(w.Err, "tuning: up to %d simulated runs to go, %d in this stage\n", rep.PendingRuns, len(next))
		}
		runs.cells = next
		if err := runs.runStage(ctx, w, o, shard); err != nil {
			return nil, err
		}
		for _, c := range next {
			runs.ranIDs[c.ID] = true
		}
	}
}

// tuningRuns is the store of the tuning runs.
type tuningRuns struct {
	openedSuite
	rerunStatuses map[store.Status]bool
	// ranIDs holds the ids of the cells that this command ran. staleIDs holds the ids of the cells whose stale results it
	// reused.
	ranIDs, staleIDs map[string]bool
}

// lookup implements tune.Lookup. A safety violation ends the tuning, whichever setting caused it.
func (t *tuningRuns) lookup(c *suite.Cell) (*result.Result, error) {
	st, err := t.store.StatusIn(c.ID, c.Scenario.Hash(), t.env)
	switch {
	case err != nil:
		return nil, err
	case !t.ranIDs[c.ID] && needsRun(st, t.rerunStatuses):
		return nil, tune.ErrPending
	case st.Record == nil:
		return nil, exit.Errorf(exit.Incomplete, "tuning run %s is %s: %s", c.ID, st.Status, st.Reason)
	case st.Record.State() == result.Violated:
		return nil, exit.Errorf(exit.Safety, "tuning run %s (%s): %s\nreproduce: %s", c.ID, c.Label(), st.Reason,
			Reproduce(c.Scenario, st.Record.Manifest))
	case st.Stale:
		t.staleIDs[c.ID] = true
	}
	return st.Record.Result, nil
}

// writeTuning prints the finished searches of a report, which may be nil.
func writeTuning(w io.Writer, rep *tune.Report) error {
	if rep == nil || len(rep.Results) == 0 {
		return nil
	}
	fmt.Fprintf(w, "Tuned for the %s, with a budget of %d runs each.\n", rep.Objective, rep.Budget)
	header, rows := rep.ResultTable()
	if err := sweep.WriteTable(w, header, rows); err != nil {
		return err
	}
	fmt.Fprintf(w, "Means of %d fresh seeds. The defaults stay unless a setting wins beyond the 95 %% confidence "+
		"interval.\n", len(rep.FreshSeeds))
	for _, r := range rep.Results {
		for _, warning := range r.Warnings {
			fmt.Fprintf(w, "warning: %s: %s\n", r.Name, warning)
		}
	}
	_, err := fmt.Fprintln(w)
	return err
}
