// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
)

func capacityCommand(c *common) *cobra.Command {
	var o lab.CapacityOptions
	cmd := &cobra.Command{
		Use: "capacity [SCENARIO]", Short: "find the highest request rate within a latency limit",
		Long: `Searches for the highest rate of Poisson arrivals that keeps a latency percentile within a limit (--p99 1s by
default), with all replicas and with f of them crashed. SCENARIO and the flags are those of sim; --rate is the first
rate to try, and --duration the shortest window.`,
		Example: "  edgebft capacity --protocol chain --workload auctions --topology site-2.4ghz --p99 1s",
		Args:    cobra.MaximumNArgs(1),
	}
	parse, f := simFlags(cmd, &o.Sim), cmd.Flags()
	percentiles := []string{"p50", "p95", "p99"}
	for _, p := range percentiles {
		f.DurationVar(&o.Limit, p, 0, "limit for the "+p[1:]+"th percentile of the latency")
	}
	f.DurationVar(&o.Interval, "interval", 10*time.Second, "time between two requests of one device")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		parse(args)
		for _, p := range percentiles {
			if f.Changed(p) && o.Percentile != "" {
				return exit.Errorf(exit.Usage, "--%s and --%s are both given; choose one limit", o.Percentile, p)
			} else if f.Changed(p) {
				o.Percentile = p
			}
		}
		if o.Percentile == "" {
			o.Percentile, o.Limit = "p99", time.Second
		}
		return lab.Capacity(cmd.Context(), c.io(), o)
	}
	return cmd
}
