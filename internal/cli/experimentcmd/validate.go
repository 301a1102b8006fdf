// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func validateCommand(c *command.Env) *cobra.Command {
	var o lab.ValidateOptions
	var network bool
	var reference string
	cmd := &cobra.Command{
		Use: "validate", Short: "compare the simulator with real processes or with network references", Args: cobra.NoArgs,
		Long: `Runs the same scenarios on real processes and in the simulator, using this machine's CPU profile, and
prints how far simulated throughput and latency are above or below the real values. For each cluster size, a closed
loop finds the peak throughput; further runs use 1, 10, 50 and 80 % of that peak (unloaded, light, half, near the
knee). These runs use PBFT with small requests. A second table compares the peak goodput of the marketplace on Quorum,
Chain, RBFT, XPaxos and PBFT, with f = 1 and eight times as many clients; it is skipped if --set changes anything but
the keys window.* or seed. Use an idle machine.

With --network, simulates traffic patterns on Wi-Fi channels and TCP links instead, and compares the mean of five seeds
with recorded results of ns-3 and Linux. It exits with code 4 unless 95 % of the rows are within 20 % and all are within
30 %. --reference reads your own measurements, in the format that docs/results/network.md describes.`,
		Example: "  edgebft validate\n  edgebft validate --n 4 --rounds 5 --duration 5s --json\n  edgebft validate --network",
	}
	f := cmd.Flags()
	f.IntSliceVar(&o.N, "n", []int{4, 7}, "cluster sizes")
	f.StringVar(&o.Costs, "costs", "", "this machine's CPU profile, from edgebft calibrate --real (default: calibrate first)")
	f.IntVar(&o.Rounds, "rounds", 3, "number of runs on real processes per row; medians are shown")
	f.DurationVar(&o.Duration, "duration", 3*time.Second, "length of each measured window")
	f.BoolVar(&o.Floor, "floor", false, "compare plain echo servers with single-client PBFT instead of validating the simulator")
	f.IntVar(&o.Clients, "clients", 64, "number of closed-loop clients used to find the peak")
	f.StringArrayVar(&o.Set, "set", nil, "override a key in all scenarios: path=value (repeatable)")
	f.BoolVar(&network, "network", false, "compare the Wi-Fi and TCP models with recorded results of ns-3 and Linux")
	f.StringVar(&reference, "reference", "", "with --network: a CSV file of measurements to use instead of the built-in rows")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if network {
			return validateNetwork(cmd, c, reference)
		}
		if f.Changed("reference") {
			return exit.Errorf(exit.Usage, "--reference applies only to the network model; add --network")
		}
		return lab.Validate(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
