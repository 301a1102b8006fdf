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
		Use: "sweep SUITE", Short: "run a suite: an embedded one by name, all of them, a file, or that of a directory of results",
		Long:    "Runs the cells of a suite that are not recorded yet, prints the table, draws the figures and writes report.html. Interrupted sweeps go on where they stopped; nothing is overwritten.",
		Example: "  edgebft sweep marketplace\n  edgebft sweep quickstart\n  edgebft sweep all --profile quick\n  edgebft sweep experiments/peak.yaml --profile laptop --jobs 2",
		Args:    cobra.ExactArgs(1),
	}
	p := cmd.PersistentFlags()
	p.StringVar(&o.Results, "results", "results", "directory of results")
	p.StringVar(&o.Profile, "profile", "", "profile of the suite, for example laptop")
	p.StringVar(&o.Mode, "mode", "", "sim, local or cluster, instead of the mode of the suite; the results get a directory of their own")
	f := cmd.Flags()
	machineFlags(f, &o.Machines)
	f.IntVar(&o.Jobs, "jobs", 0, "cells that run at once; 0 is one per core")
	f.StringVar(&o.Shard, "shard", "", "run only part i of N: i/N; auto is the part of this task of a Slurm array, auto/N also that of an Indexed Job")
	f.StringVar(&o.Rerun, "rerun", "", "run recorded cells with these statuses again: failed, invalid, undecided, stale (comma-separated)")
	f.BoolVar(&o.FailFast, "fail-fast", false, "stop at the first cell that fails")
	f.StringSliceVar(&o.Only, "only", nil, "run only the cells that these claims, figures or published tables of the suite need (comma-separated names)")
	f.StringArrayVar(&o.Where, "where", nil, "run only the cells with this value of an axis, a field or run: key=value or key=value,value (repeatable)")
	f.BoolVar(&o.NoFigures, "no-figures", false, "draw nothing and write no report")
	f.BoolVarP(&o.Verbose, "verbose", "v", false, "one line on stderr for every cell that ends")
	f.BoolVar(&o.DryRun, "dry-run", false, "print the cells that would run, and run nothing")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Suite = args[0]
		o.Stop = new(chansync.SetOnce)
		release := sweep.NotifyInterrupt(o.Stop)
		defer release()
		return lab.Sweep(cmd.Context(), c.io(), o)
	}
	cmd.AddCommand(
		&cobra.Command{Use: "status SUITE", Short: "which cells of a suite are recorded, stale or missing", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			o.Suite = args[0]
			return lab.SweepStatus(c.io(), o)
		}},
		&cobra.Command{Use: "expand SUITE", Short: "print the cells of a suite as data", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			o.Suite = args[0]
			return lab.SweepExpand(c.io(), o)
		}},
		&cobra.Command{Use: "index DIR", Short: "rebuild index.csv and index.bench of a directory of results", Args: cobra.ExactArgs(1), RunE: func(_ *cobra.Command, args []string) error {
			return lab.SweepIndex(c.io(), args[0])
		}},
		&cobra.Command{Use: "merge INTO FROM...", Short: "add the cells of other directories of results, of one suite each or of all suites below each", Args: cobra.MinimumNArgs(2), RunE: func(_ *cobra.Command, args []string) error {
			return lab.SweepMerge(c.io(), args[0], args[1:])
		}},
	)
	return cmd
}
