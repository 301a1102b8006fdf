// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

func accountShowCommand(c *command.Env) *cobra.Command {
	var h portal.AccountHolder
	cmd := &cobra.Command{
		Use: "show [ACCOUNT]", Short: "print an account's balance, roles and public key", Args: cobra.MaximumNArgs(1),
		Example: "  edgebft portal account show --key alice.key\n  edgebft portal account show 13",
	}
	addPortalFlags(cmd.Flags(), &h.Portal)
	key := cmd.Flags().String("key", defaultKeyFile, "private key file of your account; not needed with ACCOUNT")
	return withInterruptibleAction(cmd, func(ctx context.Context, args []string) (err error) {
		var number uint64
		if len(args) == 0 {
			h.Key, err = ReadSeed(*key)
		} else {
			number, err = parsePositiveArg(args[0], "account number")
		}
		if err != nil {
			return err
		}
		s, err := h.Show(ctx, number)
		if err != nil {
			return err
		}
		if !s.RekeyAt.IsZero() {
			fmt.Fprintf(c.Err, "warning: a registrar replaces this account's key on %s; "+
				"to prevent that, run edgebft portal account rekey\n", s.RekeyAt.Format(time.RFC1123))
		}
		return c.PrintResult(s, "account       %d\nbalance       %d\nfree stake    %d\nroles         %s\n"+
			"organisation  %d\npublic key    %s\n",
			s.Account, s.Balance, s.FreeStake, cmp.Or(strings.Join(s.Roles, ", "), "none"), s.Organisation, s.Key)
	})
}

func parsePositiveArg(text, noun string) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n == 0 {
		return 0, command.UsageError{Err: fmt.Errorf("%q is not a valid %s: use a whole number above 0", text, noun)}
	}
	return n, nil
}

func accountTransferCommand(c *command.Env) *cobra.Command {
	var h portal.AccountHolder
	cmd := &cobra.Command{
		Use: "transfer TOKENS", Short: "transfer tokens to another account", Args: cobra.ExactArgs(1),
		Long:    `Pays TOKENS to the account --to. A transfer is final: check the recipient with "account show" first.`,
		Example: "  edgebft portal account transfer 250 --to 13 --key alice.key",
	}
	recipient := cmd.Flags().String("to", "", "account number of the recipient")
	requireFlags(cmd, "to")
	return withUserFlags(cmd, &h.User, func(ctx context.Context, args []string) error {
		amount, errAmount := parsePositiveArg(args[0], "amount")
		to, errTo := parsePositiveArg(*recipient, "account number")
		if err := cmp.Or(errAmount, errTo); err != nil {
			return err
		}
		fee, err := h.Transfer(ctx, to, amount)
		if err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{"to": fmt.Sprint(to), "amount": fmt.Sprint(amount), "fee": fmt.Sprint(fee)},
			"transferred %d tokens to account %d; the fee was %d\n", amount, to, fee)
	})
}

const rekeyEffectsHelp = `The account keeps its tokens, roles, devices, bids and purchases. Restart your programs and load
the new key in your browsers. Passwords of earlier purchases stay valid until they expire; with an external broker,
only the old key recovers them. Unused device certificates and invitations must be issued again.`

func accountRekeyCommand(c *command.Env) *cobra.Command {
	var h portal.AccountHolder
	cmd := &cobra.Command{
		Use: "rekey NEWKEY", Short: "replace the key of your account", Args: cobra.ExactArgs(1),
		Long: `Gives your account the private key in the file NEWKEY, which is generated if it does not exist. The command
never changes or deletes a key file. Rerun it after an interruption.

` + rekeyEffectsHelp + replacedChannelsHelp,
		Example: "  edgebft portal account rekey alice-2.key --key alice.key",
	}
	return withUserFlags(cmd, &h.User, func(ctx context.Context, args []string) error {
		next, err := founders.DurableSeed(args[0])
		if err != nil {
			return err
		}
		number, err := h.Rekey(ctx, next)
		if err != nil {
			return err
		}
		h.Key = next
		return finishRekey(ctx, c, h.User, command.JSONFields{"account": fmt.Sprint(number), "file": args[0]},
			fmt.Sprintf("Account %d has the key in %s. Back up that file.\n%s\n", number, args[0], rekeyEffectsHelp))
	})
}
