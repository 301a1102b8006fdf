// SPDX-License-Identifier: Apache-2.0

package experimentcmd

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func replayCommand(c *command.Env) *cobra.Command {
	return &cobra.Command{
		Use: "replay CELL", Short: "replay a recorded run and compare the traces", Args: cobra.ExactArgs(1),
		Example: "  edgebft replay results/quickstart/cells/3f9c0a12b4de",
		RunE:    func(cmd *cobra.Command, args []string) error { return lab.Replay(cmd.Context(), c.LabIO(), args[0]) },
	}
}
