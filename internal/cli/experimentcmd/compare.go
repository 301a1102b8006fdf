// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func compareCommand(c *command.Env) *cobra.Command {
	var o lab.CompareOptions
	cmd := &cobra.Command{
		Use: "compare A B", Short: "compare two result sets with significance tests", Args: cobra.ExactArgs(2),
		Long: `Compares two results directories, or two cells (single runs of a suite). The output first lists the
scenario keys that differ between all runs of A and all runs of B. It then pairs the configurations that match in
all other keys. A ~ marks a difference that is not significant. Each side needs at least 4 runs, preferably 7.`,
		Example: "  edgebft compare results/scalability results/patched\n  edgebft compare --manifest results/scalability/cells/3f9c0a12b4de results/patched/cells/05f1b6c2a9d4",
		RunE: func(_ *cobra.Command, args []string) error {
			o.A, o.B = args[0], args[1]
			return lab.Compare(c.LabIO(), o)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&o.Metrics, "metric", nil, "metrics to compare; default "+strings.Join(lab.DefaultCompared(), ","))
	f.BoolVar(&o.Manifest, "manifest", false, "compare scenarios, binaries and hosts instead of metrics")
	f.BoolVar(&o.Fail, "fail-on-regression", false, "exit with code 4 if B has a regression, or 6 if B lacks a configuration of A")
	f.StringVar(&o.Tolerance, "tolerance", "0%", "allowed regression of a median, with --fail-on-regression")
	return cmd
}
