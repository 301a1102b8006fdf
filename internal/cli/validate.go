// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

func validateCommand(c *common) *cobra.Command {
	var o lab.ValidateOptions
	cmd := &cobra.Command{
		Use: "validate", Short: "compare the simulator with real processes on this machine", Args: cobra.NoArgs,
		Long: `Runs the same scenarios on real processes and in the simulator, using this machine's CPU profile, and
prints how far simulated throughput and latency are above or below the real values. For each cluster size, a closed
loop finds the peak throughput; further runs use 1, 10, 50 and 80 % of that peak (unloaded, light, half, near the
knee). These runs use PBFT with small requests. A second table compares the peak goodput of the marketplace on Quorum,
Chain, RBFT, XPaxos and PBFT, with f = 1 and eight times as many clients; it is skipped if --set changes anything but
the keys window.* or seed. Use an idle machine.`,
		Example: "  edgebft validate\n  edgebft validate --n 4 --rounds 5 --duration 5s --json",
	}
	f := cmd.Flags()
	f.IntSliceVar(&o.N, "n", []int{4, 7}, "cluster sizes")
	f.StringVar(&o.Costs, "costs", "", "this machine's CPU profile, from edgebft calibrate --real (default: calibrate first)")
	f.IntVar(&o.Rounds, "rounds", 3, "number of runs on real processes per row; medians are shown")
	f.DurationVar(&o.Duration, "duration", 3*time.Second, "length of each measured window")
	f.BoolVar(&o.Floor, "floor", false, "compare plain echo servers with single-client PBFT instead of validating the simulator")
	f.IntVar(&o.Clients, "clients", 64, "number of closed-loop clients used to find the peak")
	f.StringArrayVar(&o.Set, "set", nil, "override a key in all scenarios: path=value (repeatable)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return lab.Validate(cmd.Context(), c.io(), o) }
	return cmd
}
