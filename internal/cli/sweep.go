// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/anacrolix/chansync"
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/sweep"
)

func sweepCommand(c *common) *cobra.Command {
	var o lab.SweepOptions
	cmd := &cobra.Command{
		Use: "sweep SUITE", Short: "run a suite of experiments and write its figures and report",
		Long: `Runs the cells (single runs) of a suite that are not recorded yet, prints the results table, draws the
figures and writes report.html. An interrupted sweep resumes when rerun; results are never overwritten.

SUITE is the name of a built-in suite, "all", a suite file, or a results directory.`,
		Example: "  edgebft sweep marketplace\n  edgebft sweep quickstart\n  edgebft sweep all --profile quick\n  edgebft sweep experiments/peak.yaml --profile laptop --jobs 2",
		Args:    cobra.ExactArgs(1),
	}
	p := cmd.PersistentFlags()
	p.StringVar(&o.Results, "results", "results", "results directory")
	p.StringVar(&o.Profile, "profile", "", "profile of the suite, for example laptop")
	p.StringVar(&o.Mode, "mode", "", "override the suite's mode: sim, local or cluster; results go to a separate directory")
	f := cmd.Flags()
	machineFlags(f, &o.Machines)
	f.IntVar(&o.Jobs, "jobs", 0, "number of parallel runs; 0 means one per core")
	f.StringVar(&o.Shard, "shard", "", "run only shard i of N, written i/N; auto/N reads i from a Slurm array or Kubernetes Indexed Job; auto reads both i and N from a Slurm array")
	f.StringVar(&o.Rerun, "rerun", "", "rerun recorded cells with these statuses: failed, invalid, undecided, stale (comma-separated)")
	f.BoolVar(&o.FailFast, "fail-fast", false, "stop at the first cell that fails")
	f.StringSliceVar(&o.Only, "only", nil, "run only the cells needed for the named claims, figures or published tables (comma-separated)")
	f.StringArrayVar(&o.Where, "where", nil, "run only the cells that match key=value[,value]; the key is an axis, a scenario field, or \"run\" for the run name (repeatable)")
	f.BoolVar(&o.NoFigures, "no-figures", false, "skip the figures and the report")
	f.BoolVarP(&o.Verbose, "verbose", "v", false, "log each finished cell to stderr")
	f.BoolVar(&o.DryRun, "dry-run", false, "print the pending cells without running them")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Suite = args[0]
		o.Stop = new(chansync.SetOnce)
		release := sweep.NotifyInterrupt(o.Stop)
		defer release()
		return lab.Sweep(cmd.Context(), c.io(), o)
	}
	cmd.AddCommand(
		&cobra.Command{Use: "status SUITE", Short: "show which cells of a suite are recorded, stale or missing", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			o.Suite = args[0]
			return lab.SweepStatus(c.io(), o)
		}},
		&cobra.Command{Use: "expand SUITE", Short: "print the cells of a suite as JSON", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			o.Suite = args[0]
			return lab.SweepExpand(c.io(), o)
		}},
		&cobra.Command{Use: "index DIR", Short: "rebuild index.csv and index.bench in a results directory", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			return lab.SweepIndex(c.io(), args[0])
		}},
		&cobra.Command{Use: "merge INTO FROM...", Short: "merge results directories, each holding one or several suites", Args: cobra.MinimumNArgs(2), RunE: func(_ *cobra.Command, args []string) error {
			return lab.SweepMerge(c.io(), args[0], args[1:])
		}},
	)
	return cmd
}
