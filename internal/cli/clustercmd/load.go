// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func loadCommand(c *command.Env) *cobra.Command {
	var o lab.LoadOptions
	cmd := &cobra.Command{
		Use: "load [DIR]", Short: "generate client load against a running cluster", Args: cobra.MaximumNArgs(1),
		Long: `Runs open-loop or closed-loop clients against a running cluster, then prints and records the result.
Flags override only the load settings of the cluster's scenario. The number of clients and the workload are fixed
when the cluster is created. To use --rate with the market workload, create the cluster with --rate too.`,
		Example: "  edgebft load --duration 30s\n  edgebft load edge/ --rate 500/s --duration 60s",
	}
	set := command.AddScenarioFlags(cmd)
	cmd.Flags().StringVar(&o.Results, "results", "results", "results directory")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o.Dir = command.DefaultClusterDir
		if len(args) > 0 {
			o.Dir = args[0]
		}
		o.Set = set()
		return lab.Load(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
