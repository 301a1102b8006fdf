// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/cli/command"
)

func versionCommand(c *command.Env) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "print version, revision and Go version of this program", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return lab.Version(c.LabIO()) },
	}
}
