// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
)

func buyCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "buy", Short: "buy and save device readings"}
	cmd.AddCommand(buyAccessCommand(c), buyAuctionCommand(c), buyListCommand(c))
	return cmd
}

// withBuyerFlags adds the flags, output and signal handling that all buy commands share. The command fills in b before
// it calls the function "run", which must start an agent that is configured by b.
func withBuyerFlags(
	c *command.Env, cmd *cobra.Command, b *portal.Buyer, run func(cmd *cobra.Command, args []string) error,
) *cobra.Command {
	f := cmd.Flags()
	addPortalFlags(f, &b.Portal)
	key := f.String("key", defaultKeyFile, "private key file of your account")
	f.StringVar(&b.Save, "save", "", "CSV file to append readings to until access expires (time, device, value)")
	if cmd.Name() != "list" {
		f.BoolVar(&b.AllowSilent, "allow-silent", false, "pay even if the device has published nothing for 20 minutes")
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if b.Key, err = ReadSeed(*key); err != nil {
			return err
		}
		b.Logger = slog.New(slog.NewTextHandler(c.Err, nil))
		b.Ready = func(x portal.Bought) {
			_ = c.PrintResult(command.JSONFields{
				"event": "access", "device": fmt.Sprintf("%x", x.Device), "broker": x.Broker, "topic": x.Topic,
				"user": x.User, "password": x.Password, "until": fmt.Sprint(x.Until), "unit": x.Unit,
			}, "%x: %s\n  topic %s, user %s, password %s\n", x.Device, x.Broker, x.Topic, x.User, x.Password)
			if x.Unit != "" && b.Save != "" {
				b.Logger.Info("saving readings", "device", fmt.Sprintf("%x", x.Device), "unit", x.Unit, "file", b.Save)
			}
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		cmd.SetContext(ctx)
		return ExitError(run(cmd, args))
	}
	return cmd
}

func buyListCommand(c *command.Env) *cobra.Command {
	var p portal.Purchases
	cmd := &cobra.Command{
		Use: "list", Short: "list and save everything that you have bought or won", Args: cobra.NoArgs,
		Long: `Prints the MQTT connection details of every device that your account can read now, including purchases made
on the web page. --save writes their readings to one file. The command pays nothing.`,
		Example: "  edgebft portal buy list --key alice.key --save readings.csv",
	}
	return withBuyerFlags(c, cmd, &p.Buyer, func(cmd *cobra.Command, _ []string) error { return p.Run(cmd.Context()) })
}

func buyAccessCommand(c *command.Env) *cobra.Command {
	var a portal.Access
	cmd := &cobra.Command{
		Use: "access DEVICE", Short: "buy access to a device's readings for a period", Args: cobra.ExactArgs(1),
		Long: `Buys access at the owner's price and prints the MQTT connection details. Buying again extends the
access. --save writes the readings to a file. With --for 0s, the command buys nothing and uses your existing access.`,
		Example: "  edgebft portal buy access 00112233445566778899aabbccddeeff --key alice.key --for 1h --save power.csv",
	}
	cmd.Flags().DurationVar(&a.For, "for", time.Hour, "duration of access, rounded up to the unit that the device sells")
	cmd.Flags().Uint64Var(&a.Most, "max", 0, "maximum total price; 0 accepts the current price")
	return withBuyerFlags(c, cmd, &a.Buyer, func(cmd *cobra.Command, args []string) (err error) {
		if a.For < 0 {
			return command.UsageError{Err: fmt.Errorf("--for: %v is not a valid access duration", a.For)}
		}
		if a.Device, err = portal.ParseID(args[0]); err != nil {
			return command.UsageError{Err: err}
		}
		return a.Run(cmd.Context())
	})
}

func buyAuctionCommand(c *command.Env) *cobra.Command {
	var a portal.Auction
	cmd := &cobra.Command{
		Use: "auction [DEVICE]...", Short: "bid for the readings of many devices at once",
		Long: `Places the same sealed bid for each device, opening auctions where necessary. The command then reveals
the bids, collects the access keys it won, and prints the MQTT connection details.

A device is skipped if the bid is below the reserve or the term is too short. Opening an auction takes a deposit of
hold_price (1 token by default) per started hour, refunded up to the bid if the bid is revealed.

In a bond-mode auction, only a bond is locked (with --bond, the reserve price), and the command pays when it wins.
A winner who does not pay in time forfeits the bond.

Keep it running: an unrevealed bid forfeits a tenth of its lock. After an interruption, rerun it without devices
to resume the pending bids.`,
		Example: "  edgebft portal buy auction --where 'class=1&bbox=47.3,8.4,47.5,8.7' --key alice.key --bid 800 --lock 1000 --save power.csv",
	}
	f := cmd.Flags()
	f.StringVar(&a.Where, "where", "", "bid for all devices that match this /v1/devices filter: class, bbox, caps, attr.NAME")
	f.Uint64Var(&a.Bid, "bid", 0, "bid per device")
	f.Uint64Var(&a.Most, "lock", 0, "deposit per device, raised to the bid; the deposit is public, so lock more than the bid to conceal the bid")
	f.BoolVar(&a.Bond, "bond", false, "open auctions in bond mode, where an unpaid win passes to the next bidder")
	f.DurationVar(&a.Term, "for", 0, "minimum duration of access; 0 means the owner's full term")
	f.DurationVar(&a.Commit, "commit", time.Minute, "duration of the bidding phase; raised to the owner's minimum plus 10s")
	f.DurationVar(&a.Reveal, "reveal", time.Minute+time.Second, "duration of the reveal phase")
	f.StringVar(&a.Bids, "bids", "edgebft-bids.json", "file that stores your bids until they are revealed")
	return withBuyerFlags(c, cmd, &a.Buyer, func(cmd *cobra.Command, args []string) error {
		for _, text := range args {
			id, err := portal.ParseID(text)
			if err != nil {
				return command.UsageError{Err: err}
			}
			a.Devices = append(a.Devices, id)
		}
		if min(a.Term, a.Commit, a.Reveal) < 0 {
			return command.UsageError{Err: fmt.Errorf("--for, --commit and --reveal must not be negative")}
		}
		a.OnBid = func(u portal.BidUpdate) { _ = c.PrintResult(u, "") }
		if a.Bid == 0 && (len(args) > 0 || a.Where != "") {
			return command.UsageError{Err: fmt.Errorf("--bid is missing: the price for each device")}
		}
		return a.Run(cmd.Context())
	})
}
