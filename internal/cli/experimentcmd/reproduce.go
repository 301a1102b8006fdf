// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/anacrolix/chansync"
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func reproduceCommand(c *command.Env) *cobra.Command {
	var o lab.PapersOptions
	var quick bool
	cmd := &cobra.Command{
		Use: "reproduce [ID...]", Short: "compare published figures and tables with measurements",
		Long: `Runs the experiments for published figures and tables. For each number, prints the published and
measured values, the median's confidence interval, the difference, and whether they agree or why they differ. Also
plots both values and checks the suites' claims. Recorded runs are reused.

ID is a suite, or a figure or table such as xpaxos:fig7a (see --list); the default is all of them. Exits with code 4
if a comparable number is outside its tolerance or a claim fails.`,
		Example: "  edgebft reproduce --list\n  edgebft reproduce aliph xpaxos:table5\n  edgebft reproduce --full xpaxos:fig7a\n  edgebft reproduce --check",
	}
	f := cmd.Flags()
	f.BoolVar(&quick, "quick", false, "run at a reduced scale that takes minutes (the default)")
	f.BoolVar(&o.Full, "full", false, "run at the scale of the papers, with repetitions")
	f.BoolVar(&o.List, "list", false, "list the figures and tables, with their sources and run times")
	f.BoolVar(&o.Check, "check", false, "verify that every claim and number has a command, an estimate, a quick profile and a figure")
	f.StringVar(&o.Results, "results", "results/reproduce", "results directory")
	f.StringVar(&o.Rerun, "rerun", "", "rerun recorded cells with these statuses: failed, invalid, undecided, stale (comma-separated)")
	f.IntVar(&o.Jobs, "jobs", 0, "number of parallel runs; 0 means one per core")
	cmd.MarkFlagsMutuallyExclusive("quick", "full")
	cmd.MarkFlagsMutuallyExclusive("list", "check")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.IDs, o.Stop = args, new(chansync.SetOnce)
		release := sweep.NotifyInterrupt(o.Stop)
		defer release()
		return lab.Papers(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
