// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func watchCommand(c *command.Env) *cobra.Command {
	o := lab.WatchOptions{}
	cmd := &cobra.Command{
		Use: "watch [DIR]", Short: "show the live status of all replicas until interrupted", Args: cobra.MaximumNArgs(1),
		Long: `Shows each local or remote replica's state, role, height, throughput, latency, peer count, free disk
space and warnings. With --json, prints one object per line.`,
		Example: "  edgebft cluster watch\n  edgebft cluster watch edge --interval 1m --json",
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Dir = command.DefaultClusterDir
			if len(args) > 0 {
				o.Dir = args[0]
			}
			o.Redraw = command.IsInteractive(os.Stdout)
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return lab.ClusterWatch(ctx, c.LabIO(), o)
		},
	}
	cmd.Flags().DurationVar(&o.Interval, "interval", time.Second, "polling interval")
	cmd.Flags().IntVar(&o.Count, "count", 0, "exit after this many polls; 0 means no limit")
	return cmd
}
