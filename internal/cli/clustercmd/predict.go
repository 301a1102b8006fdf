// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func predictCommand(c *command.Env) *cobra.Command {
	var o lab.PredictOptions
	cmd := &cobra.Command{
		Use: "predict [DIR]", Short: "compare a running test cluster with its simulation", Args: cobra.MaximumNArgs(1),
		Long: `Simulates the scenario from which the cluster was created, then applies the same load to the cluster, and prints
both results. All devices run on this machine, with a connection for each radio; the simulation places them likewise.

The exit code is 4 if goodput or median latency is off by more than 20 %, and 5 if a fault or an overloaded generator
disturbed the measurement. The load stays in the ledger, so a cluster with a genesis file is refused.`,
		Example: "  edgebft cluster predict edge\n" +
			"  edgebft cluster predict edge --topology boards/topology.yaml --costs boards/profile.yaml",
	}
	f := cmd.Flags()
	f.StringVar(&o.Topology, "topology", "", "topology name or file to simulate (default: the scenario's)")
	f.StringVar(&o.Costs, "costs", "", "CPU profile name or file to simulate (default: the scenario's)")
	f.DurationVar(&o.Duration, "duration", 0, "measurement duration (default: enough for 6,000 transactions, but 30s to 10m)")
	command.MarkShorthand(f, "topology", "topology")
	command.MarkShorthand(f, "costs", "costs")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Dir = append(args, command.DefaultClusterDir)[0]
		return lab.ClusterPredict(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
