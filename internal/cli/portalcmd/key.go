// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

// defaultKeyFile is the private key file that is used if the command line specifies none.
const defaultKeyFile = "edgebft.key"

func keyCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "key", Short: "manage the private keys of users, devices and validators"}
	path := func(args []string) string {
		if len(args) == 0 {
			return defaultKeyFile
		}
		return args[0]
	}
	create := &cobra.Command{
		Use: "new [FILE]", Short: "generate a private key and print the public key", Args: cobra.MaximumNArgs(1),
		Long: `Writes a random 32-byte seed to a new file that only you can read (default: ` + defaultKeyFile + `) and prints the public key.
Anyone who has the file controls the account, and a lost key cannot be recovered. Keep a secure backup.`,
		Example: "  edgebft portal key new north.key",
		RunE:    func(_ *cobra.Command, args []string) error { return lab.KeyNew(c.LabIO(), path(args)) },
	}
	show := &cobra.Command{
		Use: "show [FILE]", Short: "print the public key of a key file", Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return lab.KeyShow(c.LabIO(), path(args)) },
	}
	cmd.AddCommand(create, show, keyReplaceCommand(c))
	return cmd
}

const keyReplacementHelp = `The device keeps its ID, account, prices and buyers. Stop it, overwrite its key file with the
new one, and restart it; its promises and charging records are found by that file's name. Open insurance
policies do not trust the new key. Drivers with a reservation get a new token from "portal charge show".
If the device's account owns it or has roles besides meter and device, that account keeps the old key.`

func keyReplaceCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "replace DEVICE NEWKEY", Short: "replace the key of a device that you own", Args: cobra.ExactArgs(2),
		Long: `Gives a device the private key in the file NEWKEY, which is generated if it does not exist. Copies of the
old key, which the maker and former owners may have, no longer authenticate the device. The old key is not needed. The
command needs rules version 6 or later, and never changes a key file. Rerun it after an interruption.

` + keyReplacementHelp + replacedChannelsHelp,
		Example: "  edgebft portal key replace 00112233445566778899aabbccddeeff plug-2.key --key alice.key",
	}
	var h portal.AccountHolder
	return withUserFlags(cmd, &h.User, func(ctx context.Context, args []string) error {
		device, err := portal.ParseID(args[0])
		if err != nil {
			return command.UsageError{Err: err}
		}
		next := h.User
		if err := h.RekeyDevice(ctx, device, func() (_ [32]byte, err error) {
			next.Key, err = founders.DurableSeed(args[1])
			return next.Key, err
		}); err != nil {
			return err
		}
		return finishRekey(ctx, c, next, command.JSONFields{"device": fmt.Sprintf("%x", device), "file": args[1]},
			fmt.Sprintf("Device %x has the key in %s.\n%s\n", device, args[1], keyReplacementHelp))
	})
}

// ReadSeed reads a private key file. A missing or malformed file is a usage error.
func ReadSeed(file string) ([32]byte, error) {
	seed, err := founders.ReadSeed(file)
	return seed, ExitError(err)
}
