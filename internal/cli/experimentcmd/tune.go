// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/anacrolix/chansync"
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/sweep"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func tuneCommand(c *command.Env) *cobra.Command {
	var o lab.TuneOptions
	cmd := &cobra.Command{
		Use: "tune [SUITE|SCENARIO]", Short: "tune the options of protocols with equal budgets of simulated runs",
		Long: `Searches the tunable options of each protocol, such as batch size and pipeline depth, and compares the best
setting with the defaults on fresh seeds. Timeouts and options that change a guarantee are never tuned. An
interrupted search resumes when rerun.

Without an argument, it tunes quorum, chain, rbft, xpaxos and pbft for device registrations from 256 clients on
Raspberry Pis. The flags change that scenario, or a scenario file. A suite defines its objective in the key tune.`,
		Example: `  edgebft tune
  edgebft tune --protocol pbft,jolteon --clients 512 --max latency_p99=1s
  edgebft tune marketplace --profile full --dry-run`,
		Args: cobra.MaximumNArgs(1),
	}
	overrides := command.AddScenarioFlags(cmd)
	f := cmd.Flags()
	f.Lookup("protocol").Usage = "protocol names (comma-separated)"
	f.StringVar(&o.Objective, "objective", "", "metric to optimise (default: goodput, or latency_p99 for an open load)")
	f.StringArrayVar(&o.Max, "max", nil, "upper bound of a metric, for example latency_p99=1s (repeatable)")
	f.StringArrayVar(&o.Min, "min", nil, "lower bound of a metric, for example goodput=500/s (repeatable)")
	f.StringVar(&o.Sweep.Profile, "profile", "", "profile of the suite, for example full")
	f.StringArrayVar(&o.Sweep.Where, "where", nil, "tune only for cells that match key=value[,value] (repeatable)")
	f.StringVar(&o.Sweep.Results, "results", "results", "results directory")
	f.StringVar(&o.Sweep.Rerun, "rerun", "", "rerun recorded cells with these statuses, for example failed,stale")
	f.IntVar(&o.Sweep.Jobs, "jobs", 0, "number of parallel simulations; 0 means one per core")
	f.BoolVar(&o.Sweep.DryRun, "dry-run", false, "print the search spaces and the number of runs without simulating")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			o.Sweep.Suite = args[0]
		}
		o.Set, o.Sweep.Stop = overrides(), new(chansync.SetOnce)
		release := sweep.NotifyInterrupt(o.Sweep.Stop)
		defer release()
		return lab.Tune(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
