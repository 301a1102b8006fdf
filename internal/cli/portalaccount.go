// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/portal"
)

func portalAccountCommand(c *common) *cobra.Command {
	cmd := &cobra.Command{Use: "account", Short: "accounts for meters, devices and operators"}
	var o portal.Opening
	var registrar portal.User
	open := &cobra.Command{
		Use: "open KEY", Short: "as a registrar, open an account for a key that you have at hand", Args: cobra.ExactArgs(1),
		Long: `Opens an account for the secret in the file KEY, and prints its number. Both that key and the registrar's sign, so this is for the
devices and programs of whoever has both. People come in with "portal invite". If the key has an account, the number of that is printed.`,
		Example: "  edgebft portal account open meter.key --key shop/keys/registrar.key --role meter --tokens 1000",
	}
	open.Flags().StringVar(&o.Role, "role", "", "meter or market_operator; none if left out")
	open.Flags().Uint64Var(&o.Tokens, "tokens", 0, "what the account begins with, from your own")
	cmd.AddCommand(asUser(open, &registrar, func(ctx context.Context, args []string) (err error) {
		o.Portal, o.Registrar = registrar.Portal, registrar.Key
		if err := o.Check(); err != nil {
			return usageError{fmt.Errorf("--role: %w", err)}
		}
		if o.Key, err = seedIn(args[0]); err != nil {
			return err
		}
		number, err := o.Open(ctx)
		if err == nil {
			fmt.Fprintln(c.out, number)
		}
		return err
	}))
	return cmd
}
