// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func checkCommand(c *command.Env) *cobra.Command {
	o := lab.CheckOptions{}
	cmd := &cobra.Command{
		Use: "check [--zoo [BUG...]]", Short: "search random fault schedules for invariant violations",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 && !o.Zoo {
				return fmt.Errorf("check takes flags only: select the protocol with --protocol; names of injected bugs require --zoo")
			}
			return nil
		},
		Long: `Generates one schedule of faults, delays, and Byzantine replicas and clients per seed. Each schedule
runs in the simulator and ends with a synchronous period (after GST). The search stops at the first violation and
prints the commands that replay and trace it.

With --zoo, the command searches for injected bugs: protocol variants that break one rule, some taken from published
protocols. This measures how effective the search is. To list the bugs, run "edgebft list mistakes".`,
		Example: "  edgebft check --protocol pbft --seeds 100000\n  edgebft check --protocol jolteon --twins 3\n  edgebft check --protocol federation\n  edgebft check --zoo\n  edgebft check --zoo pbft-lowest-view etcd-raft-old-terms",
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.Mistakes = args; o.Zoo && !cmd.Flags().Changed("seeds") {
			o.Seeds = lab.ZooSeeds
		}
		if o.Zoo && !cmd.Flags().Changed("shrink") {
			o.Shrink = lab.ZooShrink
		}
		if cmd.Flags().Changed("twins") && o.Twins == 0 {
			return exit.Errorf(exit.Usage, "--twins is the number of rounds; it must be at least 1")
		}
		if o.Twins != 0 && !cmd.Flags().Changed("seeds") {
			o.Seeds = 0
		}
		for _, name := range []string{"protocol", "workload", "first-seed", "seeds", "strategy", "option", "benign", "no-failpoints", "show"} {
			if o.Scenario != "" && cmd.Flags().Changed(name) {
				fmt.Fprintf(c.LabIO().Err, "warning: --%s has no effect with --scenario; change the scenario instead\n", name)
			}
		}
		for _, name := range []string{"zoo", "strategy", "benign", "scenario"} {
			if o.Twins != 0 && cmd.Flags().Changed(name) {
				return exit.Errorf(exit.Usage, "--twins enumerates its own schedules; omit --%s", name)
			}
		}
		return lab.Check(cmd.Context(), c.LabIO(), o)
	}
	f := cmd.Flags()
	f.StringVar(&o.Protocol, "protocol", "pbft", "protocol name, a composition such as '[zlight, {backup: {over: pbft}}]', pag (gossip and membership), or federation (payments between ledgers)")
	f.StringVar(&o.Workload, "workload", "", "run this application of your own program instead of the built-in ones")
	f.Int64Var(&o.First, "first-seed", 1, "first seed")
	f.IntVar(&o.Seeds, "seeds", 1000, "number of seeds")
	f.IntVar(&o.Jobs, "jobs", 0, "number of parallel schedules; 0 means one per core")
	f.StringSliceVar(&o.Strategies, "strategy", nil, "use only these schedule generation strategies")
	f.BoolVar(&o.KeepGoing, "keep-going", false, "count findings instead of stopping at the first")
	f.BoolVar(&o.NoPoints, "no-failpoints", false, "disable failpoints (edgebft list points); the schedules are otherwise unchanged")
	command.AddFlagAlias(f, "no-failpoints", "no-points")
	f.BoolVar(&o.Benign, "benign", false, "inject all faults except Byzantine replicas and log loss")
	f.BoolVar(&o.Harm, "black-box", false, "check only client-visible behaviour (order, replies, progress), not messages between replicas")
	command.AddFlagAlias(f, "black-box", "harm")
	f.StringArrayVar(&o.Options, "option", nil, "set a protocol option for all schedules: name=value (repeatable)")
	f.IntVar(&o.Shrink, "shrink", 300, "maximum runs spent on shrinking a failing schedule; 0 disables shrinking")
	f.StringVar(&o.Scenario, "scenario", "", "run one schedule: a file, or the JSON printed by --show or with a finding")
	f.BoolVar(&o.Show, "show", false, "print the schedules as scenarios without running them")
	f.IntVar(&o.Twins, "twins", 0, "enumerate all Twins schedules with this many rounds; seeds then number the schedules")
	f.BoolVar(&o.Zoo, "zoo", false, fmt.Sprintf("search for the named injected bugs, or all; changes the defaults to --seeds %d --shrink %d", lab.ZooSeeds, lab.ZooShrink))
	for _, other := range []string{"protocol", "workload", "keep-going", "no-failpoints", "benign", "option", "scenario", "show"} {
		cmd.MarkFlagsMutuallyExclusive("zoo", other)
	}
	return cmd
}
