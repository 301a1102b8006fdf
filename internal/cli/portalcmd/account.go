// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

func accountCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "account", Short: "open and show accounts, transfer tokens and replace keys"}
	cmd.AddCommand(accountShowCommand(c), accountTransferCommand(c), accountRekeyCommand(c))
	var o portal.Opening
	var registrar portal.User
	open := &cobra.Command{
		Use: "open KEY", Short: "open an account for a local key, as a registrar", Args: cobra.ExactArgs(1),
		Long: `Opens an account for the private key in the file KEY and prints the account number. Both KEY and the
registrar's key must sign, so use this for your own devices and programs; use "portal invite" for other users. If
the key already has an account, the command prints its number.

The roles are registrar, maker, gateway, provider, auditor, voter, tee_broker, device, charge_point_operator,
market_operator and meter. Roles and organisation cannot change later.`,
		Example: "  edgebft portal account open meter.key --key shop/keys/registrar.key --role meter --tokens 1000",
	}
	open.Flags().StringVar(&o.Role, "role", "", "comma-separated roles of the account (default: none)")
	open.Flags().Uint32Var(&o.Organisation, "organisation", 0,
		"number of the account's organisation; accounts that share one cannot verify each other's services")
	open.Flags().Uint64Var(&o.Tokens, "tokens", 0, "initial balance, paid from your account")
	cmd.AddCommand(withUserFlags(open, &registrar, func(ctx context.Context, args []string) (err error) {
		o.Portal, o.Registrar = registrar.Portal, registrar.Key
		if err := o.Check(); err != nil {
			return command.UsageError{Err: fmt.Errorf("--role: %w", err)}
		}
		if o.Key, err = ReadSeed(args[0]); err != nil {
			return err
		}
		number, err := o.Open(ctx)
		if err == nil {
			err = c.PrintResult(command.JSONFields{"account": fmt.Sprint(number)}, "%d\n", number)
		}
		return err
	}))
	return cmd
}
