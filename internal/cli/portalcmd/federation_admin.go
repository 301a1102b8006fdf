// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/internal/cli/fedclient"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

func addFingerprintFlag(cmd *cobra.Command, owner string) *string {
	return cmd.Flags().String("fingerprint", "",
		"fingerprint that the "+owner+`'s operator reads from "federation status"`)
}

// submitTerms prints a site's federation terms, so that the administrator sees what is being signed, and submits them.
func (a *approval) submitTerms(ctx context.Context, t *market.SiteOpen, done string) error {
	if !a.Quiet {
		fmt.Fprintf(a.Err, "terms: hub %d backs site %d with %d tokens\n", t.Hub, t.Site, t.Backing)
	}
	return a.submit(ctx, t, command.JSONFields{"hub": t.Hub, "site": t.Site, "backing": fmt.Sprint(t.Backing)}, done)
}

func federationJoinCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "join HUB", Short: "make this marketplace a site of a hub", Args: cobra.ExactArgs(1),
		Long: `Verifies the hub's portal at the URL HUB, and signs the terms as an administrator of the site at --portal.
The hub's administrators then run "open". A site can join a given hub only once.`,
		Example: "  edgebft portal federation join https://hub.example:8443 --fingerprint $HUB --key administrator-0.key",
	}
	a, fingerprint := &approval{Env: c}, addFingerprintFlag(cmd, "hub")
	requireFlags(cmd, "fingerprint")
	return withAdministratorLogin(cmd, a, func(ctx context.Context, args []string) error {
		hub, err := parsePortalURLs("HUB", args)
		if err != nil {
			return err
		}
		t, err := fedclient.JoinTerms(ctx, a.portal, client.New(hub[0].String()), strings.ToLower(*fingerprint))
		if err != nil {
			return err
		}
		return a.submitTerms(ctx, t, fmt.Sprintf("site %d has joined hub %d; run its portals with --hub %s, and send the "+
			"output of edgebft portal federation export to the hub's administrators", t.Site, t.Hub, hub[0]))
	})
}

func federationExportCommand(c *command.Env) *cobra.Command {
	return withPortalClient(&cobra.Command{
		Use: "export", Short: "print the proof of a site's validators and terms, for the hub", Args: cobra.NoArgs,
		Long:    `Prints the JSON that "open" needs if the hub cannot reach the site's portal. It contains no secrets.`,
		Example: "  edgebft portal federation export > site.json",
	}, func(ctx context.Context, portal *client.Client, _ []string) error {
		identity, err := fedclient.Identity(ctx, portal)
		if err != nil {
			return err
		}
		if identity.Hub == nil {
			return command.UsageError{Err: errors.New("this ledger has not joined a hub; check --portal, and that enough " +
				"administrators have run edgebft portal federation join")}
		}
		return json.NewEncoder(c.Out).Encode(identity)
	})
}

func federationOpenCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "open SITE", Short: "open a site at this hub, and pay its backing", Args: cobra.ExactArgs(1),
		Long: `Verifies that a site has joined the hub at --portal, and signs the same terms as an administrator of the hub.
SITE is the URL of the site's portal, or a file from "export". The first signer pays the backing, which equals all
tokens of the site.`,
		Example: "  edgebft portal federation open site.json --fingerprint $SITE --backing 1000000 --key administrator-0.key",
	}
	a, fingerprint := &approval{Env: c}, addFingerprintFlag(cmd, "site")
	backing := cmd.Flags().String("backing", "", "tokens that you agree to pay; must equal the site's supply")
	requireFlags(cmd, "fingerprint", "backing")
	return withAdministratorLogin(cmd, a, func(ctx context.Context, args []string) error {
		agreed, err := parsePositiveArg(*backing, "backing")
		if err != nil {
			return err
		}
		site, err := loadSiteIdentity(ctx, args[0])
		if err != nil {
			return err
		}
		t, err := fedclient.OpenTerms(ctx, a.portal, site, strings.ToLower(*fingerprint))
		if err != nil {
			return err
		}
		if t.Backing != agreed {
			return command.UsageError{Err: fmt.Errorf("--backing is %d, but site %d needs %d tokens; agree on the amount with its operator",
				agreed, t.Site, t.Backing)}
		}
		a.validateTx = func(x *market.Tx) error { return fedclient.CheckSponsor(ctx, a.portal, x, t.Backing) }
		return a.submitTerms(ctx, t, fmt.Sprintf("site %d is open", t.Site))
	})
}

func loadSiteIdentity(ctx context.Context, source string) (*fedapi.LedgerIdentity, error) {
	if strings.Contains(source, "://") {
		return fedclient.Identity(ctx, client.New(source))
	}
	data, err := bounded.ReadFile(source, bounded.Large)
	if err == nil { // Windows PowerShell redirects output as UTF-16
		data, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	}
	if err != nil {
		return nil, command.UsageError{Err: err}
	}
	identity := new(fedapi.LedgerIdentity)
	if err := json.Unmarshal(data, identity); err != nil {
		return nil, command.UsageError{Err: fmt.Errorf("%s is not the output of edgebft portal federation export: %w", source, err)}
	}
	return identity, nil
}

func federationFreezeCommand(c *command.Env) *cobra.Command {
	a := &approval{Env: c}
	return withAdministratorLogin(&cobra.Command{
		Use: "freeze CHAIN", Short: "end all payments with a site or the hub, permanently", Args: cobra.ExactArgs(1),
		Long: `Freezes a peer that is compromised, lost or leaving. This cannot be undone, and an outage does not require it.
At the hub, the site's backing becomes unclaimed money. Unacknowledged payments are not refunded automatically.`,
		Example: "  edgebft portal federation freeze 2971215073 --key administrator-0.key",
	}, a, func(ctx context.Context, args []string) error {
		chain, err := parseChainArg(args[0])
		if err != nil {
			return err
		}
		peer, err := fedclient.CheckFreeze(ctx, a.portal, chain)
		if err != nil {
			return err
		}
		if peer.Backlog > 0 {
			fmt.Fprintf(c.Err, "warning: chain %d has a backlog of %d; see edgebft portal federation backlog\n",
				chain, peer.Backlog)
		}
		return a.submit(ctx, &market.PeerFreeze{Peer: chain}, command.JSONFields{"peer": chain}, fmt.Sprintf("chain %d is frozen", chain))
	})
}

func federationPayoutCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "payout TOKENS", Short: "pay a peer's unclaimed money to an account", Args: cobra.ExactArgs(1),
		Long:    `Pays out a frozen site's backing, or returns that could not be delivered. "status" shows the amounts.`,
		Example: "  edgebft portal federation payout 250 --chain 2971215073 --to 13 --key administrator-0.key",
	}
	chain := cmd.Flags().String("chain", "", "chain id of the peer")
	recipient := cmd.Flags().String("to", "", "number of the recipient's account on this ledger")
	requireFlags(cmd, "chain", "to")
	a := &approval{Env: c}
	return withAdministratorLogin(cmd, a, func(ctx context.Context, args []string) error {
		amount, errAmount := parsePositiveArg(args[0], "amount")
		peer, errChain := parseChainArg(*chain)
		to, errTo := parsePositiveArg(*recipient, "account number")
		if err := cmp.Or(errAmount, errChain, errTo); err != nil {
			return err
		}
		payout := &market.UnclaimedPay{Peer: peer, To: to, Amount: amount}
		if err := fedclient.CheckPayout(ctx, a.portal, payout); err != nil {
			return err
		}
		return a.submit(ctx, payout, command.JSONFields{"peer": peer, "to": fmt.Sprint(to), "amount": fmt.Sprint(amount)},
			fmt.Sprintf("paid %d unclaimed tokens of chain %d to account %d", amount, peer, to))
	})
}
