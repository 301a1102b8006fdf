// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func schemaCommand(c *command.Env) *cobra.Command {
	return &cobra.Command{
		Use: "schema scenario|suite|result|topology|choose|cluster|node|genesis|founders|entry", Short: "print the JSON Schema of a file format", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return lab.Schema(c.LabIO(), args[0]) },
	}
}
