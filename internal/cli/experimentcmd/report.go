// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func reportCommand(c *command.Env) *cobra.Command {
	var out string
	var noJS, artifact bool
	cmd := &cobra.Command{
		Use: "report DIR", Short: "write a self-contained HTML report, or ARTIFACT.md for artifact evaluation", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if artifact {
				return lab.Artifact(c.LabIO(), args[0])
			}
			return lab.Report(c.LabIO(), args[0], out, noJS)
		},
	}
	cmd.Flags().StringVarP(&out, "out", "o", "", "output file (default: DIR/report.html)")
	cmd.Flags().BoolVar(&noJS, "no-js", false, "write a static page without JavaScript")
	cmd.Flags().BoolVar(&artifact, "artifact", false, "write DIR/ARTIFACT.md instead: claims and figures, each with its command, time and expected output")
	cmd.MarkFlagsMutuallyExclusive("artifact", "out")
	cmd.MarkFlagsMutuallyExclusive("artifact", "no-js")
	return cmd
}
