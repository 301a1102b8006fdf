// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/anacrolix/chansync"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func sweepCommand(c *command.Env) *cobra.Command {
	var o lab.SweepOptions
	cmd := &cobra.Command{
		Use: "sweep SUITE", Short: "run a suite of experiments and write its figures and report",
		Long: `Runs the cells (single runs) of a suite that are not recorded yet, prints the results, draws the
figures and writes report.html. An interrupted sweep resumes when rerun; results are never overwritten.
A terminal gets a one-screen summary, and a pipe or file gets all tables; --details and --summary choose.

--set, --topology and --costs change every cell, and take precedence over the suite's runs, variants and
axes. A list of values becomes an axis. The changed suite has its own results directory.

--machines runs the suite on your own machines over SSH. The suite marketplace also calibrates them, and
compares each run with its simulation.

SUITE is the name of a built-in suite, "all", a suite file, or a results directory.`,
		Example: "  edgebft sweep marketplace\n  edgebft sweep marketplace --topology site-5ghz --set seed=2\n  edgebft sweep marketplace --machines pi1,pi2,pi3,pi4 --user pi\n  edgebft sweep quickstart\n  edgebft sweep all --profile quick\n  edgebft sweep experiments/peak.yaml --profile laptop --jobs 2",
		Args:    cobra.ExactArgs(1),
	}
	p := cmd.PersistentFlags()
	p.StringVar(&o.Results, "results", "results", "results directory")
	p.StringVar(&o.Profile, "profile", "", "profile of the suite, for example laptop")
	p.StringVar(&o.Mode, "mode", "", "override the suite's mode: sim, local or cluster; results go to a separate directory")
	overrides := addSuiteFlags(p)
	f := cmd.Flags()
	details := f.Bool("details", false, "print all tables (the default unless stdout is a terminal)")
	summary := f.Bool("summary", false, "print a one-screen summary (the default if stdout is a terminal)")
	cmd.MarkFlagsMutuallyExclusive("details", "summary")
	c.AddMachineFlags(f, &o.Machines)
	f.IntVar(&o.Jobs, "jobs", 0, "number of parallel runs; 0 means one per core")
	f.StringVar(&o.Shard, "shard", "", "run only shard i of N, written i/N; auto/N reads i from a Slurm array or Kubernetes Indexed Job; auto reads both i and N from a Slurm array")
	f.StringVar(&o.Rerun, "rerun", "", "rerun recorded cells with these statuses: failed, invalid, undecided, stale (comma-separated); "+
		"all also repeats the calibration of --machines")
	limit := f.Duration("cell-limit", 0, "stop a simulated cell after this much CPU time and report it as undecided; "+
		"0 is unlimited; replaces the suite's cell_limit")
	f.BoolVar(&o.FailFast, "fail-fast", false, "stop at the first cell that fails")
	f.StringSliceVar(&o.Only, "only", nil, "run only the cells needed for the named claims, figures or published tables (comma-separated)")
	f.StringArrayVar(&o.Where, "where", nil, "run only the cells that match key=value[,value]; the key is an axis, a scenario field, or \"run\" for the run name (repeatable)")
	f.BoolVar(&o.NoFigures, "no-figures", false, "skip the figures and the report")
	f.BoolVarP(&o.Verbose, "verbose", "v", false, "log each finished cell to stderr")
	f.BoolVar(&o.DryRun, "dry-run", false, "print the pending cells and their estimated CPU time without running them")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Suite, o.Set = args[0], overrides()
		if f.Changed("cell-limit") {
			o.CellLimit = limit
		}
		switch {
		case f.Changed("details"):
			o.Summary = !*details
		case f.Changed("summary"):
			o.Summary = *summary
		default:
			o.Summary = c.StdoutIsTerminal
		}
		o.Stop = new(chansync.SetOnce)
		release := sweep.NotifyInterrupt(o.Stop)
		defer release()
		return lab.Sweep(cmd.Context(), c.LabIO(), o)
	}
	cmd.AddCommand(
		&cobra.Command{Use: "status SUITE", Short: "show which cells of a suite are recorded, stale or missing", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			o.Suite, o.Set = args[0], overrides()
			return lab.SweepStatus(c.LabIO(), o)
		}},
		&cobra.Command{Use: "expand SUITE", Short: "print the cells of a suite as JSON", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			o.Suite, o.Set = args[0], overrides()
			return lab.SweepExpand(c.LabIO(), o)
		}},
		&cobra.Command{Use: "index DIR", Short: "rebuild index.csv and index.bench in a results directory", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			return lab.SweepIndex(c.LabIO(), args[0])
		}},
		&cobra.Command{Use: "merge INTO FROM...", Short: "merge results directories, each holding one or several suites", Args: cobra.MinimumNArgs(2), RunE: func(_ *cobra.Command, args []string) error {
			return lab.SweepMerge(c.LabIO(), args[0], args[1:])
		}},
	)
	return cmd
}

// addSuiteFlags adds the flags that change all cells of a suite. The returned function lists the flags' values as
// key=value overrides.
func addSuiteFlags(f *pflag.FlagSet) func() []string {
	f.String("topology", "", "topology name or file, for all cells")
	f.String("sites", "", command.SitesUsage)
	f.String("costs", "", "CPU profile name or file, or none, for all cells")
	set := f.StringArray("set", nil, "override a scenario key in all cells: path=value or 'path=[a, b]' (repeatable)")
	shorthands := []string{"topology", "sites", "costs"}
	for _, key := range shorthands {
		command.MarkShorthand(f, key, key)
	}
	return func() []string {
		var out []string
		for _, key := range shorthands {
			if f.Changed(key) {
				out = append(out, key+"="+f.Lookup(key).Value.String())
			}
		}
		return append(out, *set...)
	}
}
