// SPDX-License-Identifier: Apache-2.0

// Package scaffold implements the command "new", which generates a Go module that extends edgebft with a protocol, an
// Abstract instance or an application.
package scaffold

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
)

// Command returns the command "new".
func Command(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "new", Short: "generate a Go module that extends edgebft"}
	var o moduleOptions
	protocol := &cobra.Command{
		Use: "protocol NAME [DIR]", Short: "generate a Go module with a working protocol to start from", Args: cobra.RangeArgs(1, 2),
		Long: `Generates a module with a small crash-tolerant protocol, its tests, and a main package that adds the
protocol to edgebft. The module is ready to build, simulate and check. DIR defaults to NAME.

With --byzantine, the protocol is a BFT protocol on package kit/blockchain, with a suite that compares it with
PBFT and Simplex. See docs/research/bft-tutorial.md.`,
		Example: "  edgebft new protocol mine\n  edgebft new protocol mine --byzantine",
		RunE: func(_ *cobra.Command, args []string) error {
			o.name, o.dir = args[0], args[len(args)-1]
			return writeProtocolModule(c, o)
		},
	}
	o.addSourceFlag(protocol)
	protocol.Flags().BoolVar(&o.byzantine, "byzantine", false, "generate a Byzantine fault tolerant protocol")
	cmd.AddCommand(applicationCommand(c), instanceCommand(c), protocol)
	return cmd
}
