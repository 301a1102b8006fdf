// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func plotCommand(c *command.Env) *cobra.Command {
	var o lab.DrawOptions
	cmd := &cobra.Command{
		Use: "plot DIR", Short: "draw figures from recorded results", Args: cobra.ExactArgs(1),
		Example: "  edgebft plot results/quickstart --figure tput-latency --format pdf,svg,png --style acm-1col",
		RunE: func(_ *cobra.Command, args []string) error {
			o.Store = args[0]
			return lab.Plot(c.LabIO(), o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Figure, "figure", "", "figure to draw (default: all figures of the suite)")
	f.StringSliceVar(&o.Formats, "format", []string{"svg", "png", "pdf"}, "output formats; tex is a pgfpicture for \\input")
	f.StringVar(&o.Style, "style", "acm-1col", "preset for figure size and text")
	f.BoolVar(&o.Mixed, "mixed-revisions", false, "allow results of several revisions in one figure")
	f.StringArrayVar(&o.Set, "set", nil, "override a figure key of the suite: key=value, for example width=85mm (repeatable)")
	return cmd
}
