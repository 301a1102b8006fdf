// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
)

// keyFile is the file of a key if none is given.
const keyFile = "edgebft.key"

func portalKeyCommand(c *common) *cobra.Command {
	cmd := &cobra.Command{Use: "key", Short: "manage the private keys of users, devices and validators"}
	path := func(args []string) string {
		if len(args) == 0 {
			return keyFile
		}
		return args[0]
	}
	create := &cobra.Command{
		Use: "new [FILE]", Short: "generate a private key and print the public key", Args: cobra.MaximumNArgs(1),
		Long: `Writes a random 32-byte seed to a new file that only you can read (default: ` + keyFile + `) and prints the public key.
Anyone who has the file controls the account, and a lost key cannot be recovered. Keep a secure backup.`,
		Example: "  edgebft portal key new north.key",
		RunE:    func(_ *cobra.Command, args []string) error { return lab.KeyNew(c.io(), path(args)) },
	}
	show := &cobra.Command{
		Use: "show [FILE]", Short: "print the public key of a key file", Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return lab.KeyShow(c.io(), path(args)) },
	}
	cmd.AddCommand(create, show)
	return cmd
}
