// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

func clusterWatchCommand(c *common) *cobra.Command {
	o := lab.WatchOptions{}
	cmd := &cobra.Command{
		Use: "watch [DIR]", Short: "show the live status of all replicas until interrupted", Args: cobra.MaximumNArgs(1),
		Long: `Shows each local or remote replica's state, role, height, throughput, latency, peer count, free disk
space and warnings. With --json, prints one object per line.`,
		Example: "  edgebft cluster watch\n  edgebft cluster watch edge --interval 1m --json",
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Dir = defaultClusterDir; len(args) > 0 {
				o.Dir = args[0]
			}
			o.Redraw = isInteractive(os.Stdout)
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return lab.ClusterWatch(ctx, c.labIO(), o)
		},
	}
	cmd.Flags().DurationVar(&o.Interval, "interval", time.Second, "polling interval")
	cmd.Flags().IntVar(&o.Count, "count", 0, "exit after this many polls; 0 means no limit")
	return cmd
}
