// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/fedclient"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

func federationCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "federation", Short: "connect marketplaces through a hub, and pay between them",
		Long: `Connects marketplaces as the sites of one hub. Each site keeps trading while its uplink is down, and payments
between sites wait. See docs/operations/federation.md.`,
	}
	command.AddGroup(cmd, "Account", federationPayCommand(c), federationPaymentsCommand(c))
	command.AddGroup(cmd, "Operator", federationStatusCommand(c), federationBacklogCommand(c), federationExportCommand(c))
	command.AddGroup(cmd, "Administrator", federationJoinCommand(c), federationOpenCommand(c), federationFreezeCommand(c),
		federationPayoutCommand(c))
	return cmd
}

func parseChainArg(text string) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == 0 {
		return 0, command.UsageError{Err: fmt.Errorf("%q is not a valid chain id: use a number from 1 to 4294967295", text)}
	}
	return uint32(n), nil
}

// withPortalClient adds the portal flags to cmd, and makes cmd call the given function with a client of the selected
// portal.
func withPortalClient(cmd *cobra.Command, run func(context.Context, *client.Client, []string) error) *cobra.Command {
	var url string
	addPortalFlags(cmd.Flags(), &url)
	return withInterruptibleAction(cmd, failIfInterrupted(func(ctx context.Context, args []string) error {
		return run(ctx, client.New(url), args)
	}))
}

// tabulate aligns rows whose cells are separated by tabs.
func tabulate[T any](header string, items []T, row func(T) string) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, header)
	for _, item := range items {
		fmt.Fprintln(w, row(item))
	}
	_ = w.Flush() // a Builder does not fail
	return text.String()
}

func federationPayCommand(c *command.Env) *cobra.Command {
	var u portal.User
	cmd := &cobra.Command{
		Use: "pay TOKENS", Short: "send tokens to an account on another ledger", Args: cobra.ExactArgs(1),
		Long: `Pays TOKENS to the account that has the public key --to on the ledger --chain. The tokens come back if no
account has that key. While an uplink is down, the payment waits and cannot be cancelled.`,
		Example: "  edgebft portal federation pay 250 --chain 2971215073 --to $BOB --key alice.key",
	}
	chain := cmd.Flags().String("chain", "", `chain id of the recipient's ledger, which "federation status" prints there`)
	recipient := cmd.Flags().String("to", "", `public key of the recipient, which "account show" prints there`)
	requireFlags(cmd, "chain", "to")
	return withUserFlags(cmd, &u, failIfInterrupted(func(ctx context.Context, args []string) error {
		amount, errAmount := parsePositiveArg(args[0], "amount")
		to, errChain := parseChainArg(*chain)
		key, errKey := hex.DecodeString(*recipient)
		if errKey != nil || len(key) != len(market.Key{}) {
			errKey = command.UsageError{Err: fmt.Errorf("--to: %q is not a public key of 64 hexadecimal digits", *recipient)}
		}
		if err := cmp.Or(errAmount, errChain, errKey); err != nil {
			return err
		}
		payment := &market.RemoteTransfer{Chain: to, Key: market.Key(key), Amount: amount}
		sent, err := fedclient.Pay(ctx, client.New(u.Portal), u.Key, payment)
		if err != nil {
			return err
		}
		return c.PrintResult(sent, "sent %d tokens to chain %d; the fee was %d; "+
			"edgebft portal federation payments shows the progress\n", amount, to, sent.Fee)
	}))
}

func federationPaymentsCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "payments [ACCOUNT]", Short: "list an account's payments to and from other ledgers", Args: cobra.MaximumNArgs(1),
		Long: `Lists payments, oldest first, in these states:

  pending      the next ledger has not acknowledged it
  handedOver   the next ledger has taken it; it is credited unless it is returned
  returned     the sender has the tokens back
  frozen       the next ledger was frozen first; ask the hub's administrators
  received     the tokens were credited to this account`,
		Example: "  edgebft portal federation payments --key alice.key",
	}
	key := cmd.Flags().String("key", defaultKeyFile, "private key file of your account; not needed with ACCOUNT")
	return withPortalClient(cmd, func(ctx context.Context, portal *client.Client, args []string) error {
		account, err := resolveAccountArg(ctx, portal, args, *key)
		if err != nil {
			return err
		}
		list, err := fedclient.Payments(ctx, portal, account)
		if err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{"payments": list}, "%s",
			tabulate("state\ttokens\tchain\tsender\tnonce\trecipient\treason", list,
				func(p fedapi.RemotePayment) string {
					return fmt.Sprintf("%s\t%d\t%d\t%d\t%d\t%.16s...\t%s",
						p.State, p.Amount, p.Chain, p.Sender, p.Nonce, p.Key, cmp.Or(p.Reason, "-"))
				}))
	})
}

// resolveAccountArg returns the account number given in args or, if there is none, the account that belongs to the key
// file.
func resolveAccountArg(ctx context.Context, portal *client.Client, args []string, key string) (uint64, error) {
	if len(args) > 0 {
		return parsePositiveArg(args[0], "account number")
	}
	seed, err := ReadSeed(key)
	if err != nil {
		return 0, err
	}
	own, err := portal.Account(ctx, seed)
	if err != nil {
		return 0, err
	}
	return own.Number, nil
}

func federationStatusCommand(c *command.Env) *cobra.Command {
	return withPortalClient(&cobra.Command{
		Use: "status", Short: "print the ledger's chain id, fingerprint, uplink and peers", Args: cobra.NoArgs,
	}, func(ctx context.Context, portal *client.Client, _ []string) error {
		f, err := fedclient.Status(ctx, portal)
		if err != nil {
			return err
		}
		text := fmt.Sprintf("chain        %d\nrole         %s\nfingerprint  %s\nsupply       %d\n",
			f.Chain, f.Role, f.Fingerprint, f.Supply)
		if u := f.Uplink; u != nil {
			text += "uplink       " + strings.TrimSuffix(u.State+": "+u.Problem, ": ") + "\n"
		}
		if len(f.Peers) > 0 {
			text += "\n" + tabulate("peer\tstate\tsent\treceived\tbacklog\tbacking\tunclaimed", f.Peers, formatPeerRow)
		}
		return c.PrintResult(f, "%s", text)
	})
}

func formatPeerRow(p fedapi.Peer) string {
	state := "open"
	if p.Former {
		state = "frozen by a restore"
	} else if p.Frozen {
		state = "frozen"
	}
	return fmt.Sprintf("%d\t%s\t%d\t%d\t%d\t%d\t%d", p.Chain, state, p.Sent, p.Received, p.Backlog, p.Backing, p.Unclaimed)
}

func federationBacklogCommand(c *command.Env) *cobra.Command {
	return withPortalClient(&cobra.Command{
		Use: "backlog CHAIN", Short: "list the payments and returns that a peer has not acknowledged",
		Args: cobra.ExactArgs(1),
		Long: `Lists the backlog to a peer. The peer has taken the entries up to the number "received" in its own status.`,
	}, func(ctx context.Context, portal *client.Client, args []string) error {
		peer, err := parseChainArg(args[0])
		if err != nil {
			return err
		}
		list, err := fedclient.Backlog(ctx, portal, peer)
		if err != nil {
			return err
		}
		return c.PrintResult(command.JSONFields{"backlog": list}, "%s", tabulate("number\ttokens\tfrom\tsender\tto\trecipient\treturn", list,
			func(p fedapi.Packet) string {
				return fmt.Sprintf("%d\t%d\t%d\t%d\t%d\t%s\t%s",
					p.Number, p.Amount, p.From, p.Sender, p.To, p.Key, cmp.Or(p.Reason, "-"))
			}))
	})
}
