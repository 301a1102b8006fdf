// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

func versionCommand(c *common) *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "print version, revision and Go version of this program", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return lab.Version(c.labIO()) },
	}
}
