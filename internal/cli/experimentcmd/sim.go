// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func simCommand(c *command.Env) *cobra.Command {
	var o lab.SimOptions
	cmd := &cobra.Command{
		Use: "sim [SCENARIO]", Short: "run one scenario in the simulator, or on real processes",
		Long: `Runs one scenario in the simulator, on temporary local processes (--mode local), or on a cluster's hosts
(--mode cluster). SCENARIO is a file or inline JSON. Flags override the corresponding scenario keys.`,
		Example: "  edgebft sim --protocol pbft --f 1 --clients 4 --workload micro --topology lan --duration 5s --seed 7",
		Args:    cobra.MaximumNArgs(1),
	}
	parse := addSimFlags(c, cmd, &o,
		command.ShorthandFlag{Flag: "devices", Key: "devices", Usage: "number of devices; another name for --clients"},
		command.ShorthandFlag{Flag: "radios", Key: "radios", Usage: "number of radios that the devices share"},
		command.ShorthandFlag{Flag: "portals", Key: "portals", Usage: "number of portals, on the boards of the replicas; if omitted, direct clients"},
		command.ShorthandFlag{Flag: "interval", Key: "interval", Usage: "mean time between two transactions of one device; replaces --rate"})
	cmd.MarkFlagsMutuallyExclusive("rate", "interval")
	explain := cmd.Flags().Bool("explain", false, "split the mean latency into its causes, and rerun with each resource doubled to find the bottleneck")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if parse(args); *explain {
			o.Set = append([]string{"explain=bottleneck"}, o.Set...)
		}
		return lab.Sim(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}

// addSimFlags defines the flags that describe one run. The returned function fills in o after the flags are parsed.
func addSimFlags(c *command.Env, cmd *cobra.Command, o *lab.SimOptions, extra ...command.ShorthandFlag) func(args []string) {
	set := command.AddScenarioFlags(cmd, extra...)
	cmd.MarkFlagsMutuallyExclusive("clients", "devices")
	mode := cmd.Flags().String("mode", "", "sim (simulator), local (processes on this machine) or cluster (remote hosts)")
	command.MarkShorthand(cmd.Flags(), "mode", "mode")
	c.AddMachineFlags(cmd.Flags(), &o.Machines)
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "print the resolved scenario and do not run it")
	return func(args []string) {
		if len(args) == 1 {
			o.File = args[0]
		}
		if o.Set = set(); *mode != "" {
			o.Set = append([]string{"mode=" + *mode}, o.Set...)
		}
	}
}
