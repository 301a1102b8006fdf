// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/heap"
	"github.com/edgebft/edgebft/experiments/internal/runner"
	"github.com/edgebft/edgebft/experiments/internal/steady"
	"github.com/edgebft/edgebft/experiments/internal/topofile"
	"github.com/edgebft/edgebft/experiments/result"
	"github.com/edgebft/edgebft/experiments/run"
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/experiments/stats"
	"github.com/edgebft/edgebft/experiments/store"
	"github.com/edgebft/edgebft/experiments/suite"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/base/platform"
	"github.com/edgebft/edgebft/internal/cluster"

	"github.com/anacrolix/chansync"
)

// SweepOptions are the flags of edgebft sweep.
type SweepOptions struct {
	// Suite is the name of an embedded suite, a suite file, or a results directory. For a results directory, the recorded
	// suite is run again, and the new results are stored elsewhere. Profile selects one of the suite's profiles.
	Suite, Profile string
	// The field "Only" restricts the sweep to the cells that are needed for the listed claims, figures and published
	// tables.
	Only []string
	// Where holds conditions of the form key=value[,value...]; cells that do not meet all of them are left out.
	Where []string
	// Mode, if not empty, overrides the suite's mode.
	Mode string
	// Machines selects the machines for the cells in mode "cluster".
	Machines MachineOptions
	// Results is the directory of results.
	Results string
	Jobs    int
	// Shard selects a part of the cells, as i/N, auto or auto/N. Rerun lists the statuses of recorded cells to run again.
	// Both may be empty.
	Shard, Rerun string
	FailFast     bool
	// NoFigures skips writing the figures and the report.
	NoFigures bool
	// DryRun prints the cells that would run, and runs nothing.
	DryRun bool
	// Verbose reports every cell when it ends.
	Verbose bool
	Stop    *chansync.SetOnce
	// Set holds assignments of the form key=value for all cells; see suite.Suite.With.
	Set []string
	// Summary prints a one-screen summary instead of all tables.
	Summary bool
	// CellLimit, if not nil, replaces the cell_limit of the suite; see sweep.Config.CellLimit.
	CellLimit *time.Duration

	estimatePrinted bool // an estimate for several suites has been printed
}

// check validates Jobs and CellLimit, and returns the set of cell statuses that o.Rerun lists.
func (o *SweepOptions) check() (rerun map[store.Status]bool, err error) {
	if o.Jobs < 0 {
		return nil, exit.Errorf(exit.Usage, "--jobs is %d; it must be 0 (one per core) or more", o.Jobs)
	}
	if o.CellLimit != nil && *o.CellLimit < 0 {
		return nil, exit.Errorf(exit.Usage, "--cell-limit is %v; it must be 0 (unlimited) or more", *o.CellLimit)
	}
	if o.Rerun != "" {
		rerun, err = sweep.ParseRerun(o.Rerun)
	}
	return rerun, exit.Wrap(exit.Usage, err)
}

// keepRequestedVerdicts removes the claims and published numbers that are not in names. An empty list keeps them all.
func keepRequestedVerdicts(rep *sweep.Report, names []string) {
	if len(names) == 0 {
		return
	}
	rep.Claims = slices.DeleteFunc(rep.Claims, func(c stats.ClaimVerdict) bool {
		return !slices.Contains(names, c.Claim.ID) && !slices.Contains(names, suite.ClaimsID)
	})
	rep.Compared = slices.DeleteFunc(rep.Compared, func(b stats.Beside) bool { return !slices.Contains(names, b.ID) })
}

// warningLogger returns a logger for warnings and errors.
func warningLogger(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// parallelJobCount returns how many cells may run at once. Cells on real processes run one at a time, because their
// measurement needs the whole machine.
func parallelJobCount(cells []*suite.Cell, jobs int) (int, error) {
	real := slices.IndexFunc(cells, func(c *suite.Cell) bool { return c.Scenario.Mode != scenario.Sim })
	if real < 0 {
		return jobs, nil
	}
	if err := platform.Require(platform.Replicas, "mode "+cells[real].Scenario.Mode); err != nil {
		return 0, exit.Wrap(exit.Usage, err)
	}
	for _, c := range cells {
		if c.Scenario.Mode != scenario.Local {
			continue
		}
		if err := checkRadiosCanBeEmulated(c.Scenario); err != nil {
			return 0, exit.Wrap(exit.Usage, err)
		}
	}
	if jobs > 1 {
		return 0, exit.Errorf(exit.Usage, "--jobs is %d, but cells of mode %s are measured one at a time; omit the flag", jobs, cells[real].Scenario.Mode)
	}
	return 1, nil
}

// checkRadiosCanBeEmulated rejects a scenario with radio settings, which shaped links lack. Resolving a scenario
// cannot do that, because edgebft cluster init --hosts accepts the same scenario.
func checkRadiosCanBeEmulated(s *scenario.Scenario) error {
	t, err := topofile.LoadShared(s.Topology, s.EffectiveTopology())
	if err != nil || !t.HasRadioSettings() {
		return nil // Resolve has reported any error
	}
	return cluster.CheckTopology(t)
}

// Sweep runs a suite's cells that have no recorded result yet, prints the table, draws the figures and writes the
// report.
func Sweep(ctx context.Context, w IO, o SweepOptions) error {
	if o.Suite == AllSuites || o.Suite == PaperSuites {
		return sweepAll(ctx, w, o)
	}
	rerun, err := o.check()
	if err != nil {
		return err
	}
	var shard suite.Shard
	if o.Shard != "" {
		if shard, err = suite.FindShard(o.Shard, os.Getenv); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	x, err := openSuite(w, o)
	if err != nil {
		return err
	}
	x.cellLimitFlag = o.CellLimit
	defer func() { _ = x.closeBench() }() // needed only on error paths; otherwise runSuite closes the bench
	tidy := func() {}
	defer func() { tidy() }()
	if err := o.runInterruptibly(ctx, func(ctx context.Context) error {
		_, _ = o.Machines.openCluster(ctx, w) // caches the cluster; later steps report any error
		if err := x.selectStore(ctx, w, o); err != nil {
			return err
		}
		if o.Machines.hasMachines() && !o.DryRun && shard.N <= 1 {
			tidy = x.unusedStoreCleanup()
		}
		if err := x.adaptToMachines(ctx, w, o, shard, rerun); err != nil {
			return err
		}
		return x.announceCPUTime(ctx, w, o, shard, rerun)
	}); err != nil {
		return err
	}
	w.warnOfDoubtfulCalibrations(x.cells)
	tuning, err := x.tune(ctx, w, o, rerun)
	if err != nil {
		return err
	}
	twin := x.openSimulatedTwin(w)
	w.warnOfLongRecordedLoads(x.cells...)
	if o.DryRun {
		w.printPlacements(x.cells...)
		if twin != nil {
			fmt.Fprintf(w.Err, "the same cells are also simulated, into %s, unless they are recorded\n", twin.store.Dir)
		}
		if due, _, _, err := x.cellsToRun(shard, rerun); err != nil {
			return err
		} else if err := w.checkMachinesForDryRun(ctx, &o.Machines, due...); err != nil {
			return err
		}
		return printCellsToRun(w, x, shard, rerun)
	}
	rep, err := runSuite(ctx, w, x, o, shard, rerun)
	if err != nil {
		return err
	}
	if twin != nil && !rep.Interrupted && !rep.Halted {
		simulated, err := runSimulatedTwin(ctx, w, x, twin, o, shard, rerun)
		if err == nil {
			err = x.store.MarkLatest()
		}
		if err != nil {
			return err
		}
		mergeTwinReport(rep, simulated)
	}
	keepRequestedVerdicts(rep, o.Only)
	if len(o.Where) > 0 { // also omit claims about cells that --where excludes
		rep.Claims = slices.DeleteFunc(rep.Claims, func(c stats.ClaimVerdict) bool {
			return len(stats.Select(rep.Groups, c.Claim.Check.Subject())) == 0
		})
	}
	if !w.JSON && o.Summary {
		err = sweep.WriteSummary(w.Out, x.catalog, x.suite, rep)
	} else if !w.JSON {
		err = errors.Join(writeTuning(w.Out, tuning), sweep.WriteResults(w.Out, rep))
	}
	if err != nil {
		return err
	}
	if n := countStaleRecords(rep.Records, x.env); n > 0 {
		format := "%d of %d results depend on code that has changed since; --rerun stale renews them\n"
		if o.Summary { // fit 80 columns
			format = "%d of %d results predate changes to the code; --rerun stale renews them\n"
		}
		fmt.Fprintf(w.Err, format, n, len(rep.Records))
	}
	code := rep.ExitCode()
	out := sweepOutput{Store: x.store.Dir, ExitCode: code, Interrupted: rep.Interrupted, Cells: rep.Cells, Claims: claimsForJSON(rep.Claims), Compared: publishedComparisons(rep.Compared), Breaches: breachesForJSON(rep.Breaches)}
	out.Tuning = tuning
	if !o.NoFigures && !rep.Interrupted && len(rep.Records) > 0 {
		// A plotting error must not hide a failed cell, whose exit code takes precedence.
		if err := writeFiguresAndReport(x, rep.Records, &out); err != nil {
			if code == exit.OK {
				return err
			}
			fmt.Fprintln(w.Err, "edgebft: no figures:", err)
		} else if !w.JSON && o.Summary {
			fmt.Fprintf(w.Out, "report   %s\n", out.Report)
		} else if !w.JSON {
			fmt.Fprintf(w.Out, "\nresults  %s\nfigures  %s (%d files)\ntables   %s\nreport   %s\n",
				out.Store, filepath.Join(x.store.Dir, "figures"), len(out.Figures), x.tablesDir(), out.Report)
		}
	}
	if !w.JSON && o.Summary && out.Report == "" {
		fmt.Fprintf(w.Out, "results  %s\n", out.Store)
	}
	if w.JSON {
		if err := w.printJSON(out); err != nil {
			return err
		}
	}
	message := describeFailures(rep)
	if !w.JSON && o.Summary {
		message = describeFailuresBriefly(rep)
	}
	switch {
	case code == exit.OK:
		return nil
	case rep.NoProgress():
		return exit.Wrap(code, noProgressError(message))
	}
	return exit.Errorf(code, "%s", message)
}

// noProgressError describes a sweep in which a cell failed for lack of progress.
type noProgressError string

func (e noProgressError) Error() string { return string(e) }

// AllSuites and PaperSuites are two names that each select all embedded suites.
const (
	AllSuites   = "all"
	PaperSuites = "paper"
)

// sweepAll runs every embedded suite, in the requested profile if the suite has it. It returns the worst exit code.
func sweepAll(ctx context.Context, w IO, o SweepOptions) error {
	if len(o.Only) > 0 {
		return exit.Errorf(exit.Usage, "--only is for one suite; name it instead of %s", o.Suite)
	}
	if len(o.Where) > 0 {
		return exit.Errorf(exit.Usage, "--where is for one suite; name it instead of %s", o.Suite)
	}
	if o.Machines.hasMachines() && o.Mode == "" {
		return exit.Errorf(exit.Usage, "most built-in suites need the simulator; for your machines, name marketplace instead of %s", o.Suite)
	}
	var all []*paperSuite
	var total time.Duration
	for _, name := range suite.Names() {
		p, err := readPaper(name, o.Profile)
		if err != nil {
			return err
		}
		all, total = append(all, p), total+p.estimateCellDuration(p.cells)
	}
	announceDuration(w, total, o.Results)
	o.estimatePrinted = true
	var codes []int
	var bad []string
	noProgress := false
	for _, p := range all {
		name, one := p.name, o
		one.Suite, one.Profile = name, p.suite.Profile()
		if !w.JSON && o.Summary { // omit the suite's question, which the summary prints itself
			fmt.Fprintf(w.Out, "\n%s\n", name)
		} else if !w.JSON {
			fmt.Fprintf(w.Out, "\n%s: %s\n\n", name, p.suite.Question)
		}
		switch err := Sweep(ctx, w, one); exit.Code(err) {
		case exit.OK:
		case exit.Infrastructure, exit.Usage, exit.Interrupted:
			return err
		default:
			codes, bad = append(codes, exit.Code(err)), append(bad, name+": "+err.Error())
			noProgress = noProgress || errors.As(err, new(noProgressError))
		}
	}
	if len(bad) > 0 {
		return exit.Errorf(exit.OfSweep(codes, noProgress), "%s", strings.Join(bad, "\n"))
	}
	return nil
}

// runSuite runs a suite's cells that have no recorded result yet.
func runSuite(ctx context.Context, w IO, x *openedSuite, o SweepOptions, shard suite.Shard, rerun map[store.Status]bool) (rep *sweep.Report, err error) {
	jobs, err := parallelJobCount(x.cells, o.Jobs)
	if err != nil {
		return nil, err
	}
	daemon := ""
	if slices.ContainsFunc(x.cells, func(c *suite.Cell) bool { return c.Scenario.Mode == scenario.Local }) {
		if daemon, err = deploy.DaemonOf(x.catalog); err != nil { // a missing daemon is reported before anything runs
			return nil, err
		}
	}
	if x.store, err = store.Open(x.store.Dir); err != nil {
		return nil, err
	}
	if shard.N <= 1 { // shards are expected to write concurrently
		if err := warnOfOtherWriters(w, x.store); err != nil {
			return nil, err
		}
	}
	due, why, _, err := x.cellsToRun(shard, rerun)
	if err == nil {
		err = x.explainReruns(w, due, why)
	}
	if err != nil {
		return nil, err
	}
	for _, c := range due {
		if err := steady.Check(c.Scenario); err != nil {
			return nil, err
		}
	}
	if x.bench == nil {
		if err := o.runInterruptibly(ctx, func(ctx context.Context) (err error) {
			x.bench, err = w.openBench(ctx, &o.Machines, x.cells, due)
			return err
		}); err != nil {
			return nil, err
		}
	}
	if x.bench != nil {
		defer func() { err = errors.Join(err, x.closeBench()) }()
	}
	options := runOptions(w, x.store.Dir, x.bench)
	options.Daemon = daemon
	cell := withMachineInfo(x.bench, runner.New(x.catalog, options))
	if !o.NoFigures {
		simulate := cell
		cell = func(ctx context.Context, c *suite.Cell) (*result.Outcome, error) {
			go func() { _ = loadFonts() }() // overlaps with the runs; plotting reports any error
			return simulate(ctx, c)
		}
	}
	defer heap.Limit(x.env.Host.Usable())()
	rep, err = sweepOnMachines(ctx, x.bench, sweep.Config{
		Catalog: x.catalog, Suite: x.suite, Cells: x.cells, Store: x.store, Run: cell, Env: x.env, Jobs: jobs, FailFast: o.FailFast,
		Shard: shard, Only: x.cellFilter, Rerun: rerun, Stop: o.Stop, Stderr: w.Err, Terminal: w.Terminal, Quiet: w.Quiet, Verbose: o.Verbose,
		Reproduce: func(c *suite.Cell, m *store.Manifest) string { return Reproduce(c.Scenario, m) },
		Estimate:  func(c *suite.Cell) (float64, int64) { return run.Estimate(c.Scenario) }, Memory: x.env.Host.Usable(),
		CellLimit: x.cellLimit(),
	})
	if err == nil {
		rep.FaultNote = stats.FaultNote(x.catalog, rep.Groups, nil)
		// Skip the warning for the suites that the tuning generates, which have no source document.
		if x.suite.Document() != nil {
			warnOfOtherModelVersions(w, x.store)
		}
	}
	return rep, err
}
