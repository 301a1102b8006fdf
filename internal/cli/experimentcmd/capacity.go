// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func capacityCommand(c *command.Env) *cobra.Command {
	var o lab.CapacityOptions
	cmd := &cobra.Command{
		Use: "capacity [SCENARIO]", Short: "find how many devices a site serves within a latency limit",
		Long: `Simulates devices that use the marketplace through portals, and crashes the leader's board with the active portal
in mid-run. A number of devices passes if the latency limit (--p99 1s by default) holds before the crash and from 30 s
after it, and every transaction is answered within 30 s. The printed number has a margin of 10 %.

A scenario is such a site if it has --devices, --radios or --portals, or a marketplace workload on a shared channel. For
other scenarios, and with --portals 0, the command finds the highest request rate instead, with all replicas and with f
of them crashed. SCENARIO and the flags are those of sim; --rate is the first rate to try, and --duration the shortest
window.`,
		Example: "  edgebft capacity --protocol chain --topology site-2.4ghz --devices 1000 --interval 10s",
		Args:    cobra.MaximumNArgs(1),
	}
	parse := addSimFlags(c, cmd, &o.Sim,
		command.ShorthandFlag{Flag: "devices", Key: "devices", Usage: "number of devices to check; the workload defaults to market"},
		command.ShorthandFlag{Flag: "radios", Key: "radios", Usage: "number of radios that the devices share (default: one per device, up to 2000)"},
		command.ShorthandFlag{Flag: "portals", Key: "portals", Usage: "number of portals (default: f+1)"})
	f := cmd.Flags()
	percentiles := []string{"p50", "p95", "p99"}
	for _, p := range percentiles {
		f.DurationVar(&o.Limit, p, 0, "limit for the "+p[1:]+"th percentile of the latency")
	}
	f.DurationVar(&o.Interval, "interval", 10*time.Second, "mean time between two transactions of one device")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		parse(args)
		o.IntervalGiven = f.Changed("interval")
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
		return lab.Capacity(cmd.Context(), c.LabIO(), o)
	}
	return cmd
}
