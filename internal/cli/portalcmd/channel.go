// SPDX-License-Identifier: Apache-2.0

package portalcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/cli/command"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

const promisesFlagUsage = "file of the device's unclaimed promises (default: NAME.promises next to NAME.key)"

func promisesFile(given, key string) string {
	return cmp.Or(given, strings.TrimSuffix(key, founders.KeySuffix)+".promises")
}

func channelCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "channel", Short: "buy single readings through a payment channel",
		Long: `Pays a device per reading with signed off-ledger promises. The ledger orders only the opening and the
claim. The device runs "portal device --reading-price". See docs/marketplace/channels.md.`,
	}
	cmd.AddCommand(channelOpenCommand(c), channelPayCommand(c), channelClaimCommand(c), channelCloseCommand(c))
	return cmd
}

func channelOpenCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "open DEVICE", Short: "lock a deposit in a channel to a device", Args: cobra.ExactArgs(1),
		Long: `Opens a channel and prints its ID. If you already have an open channel to the device, prints that ID
and locks nothing. Channels that you opened with an earlier key start settling.`,
		Example: "  edgebft portal channel open 00112233445566778899aabbccddeeff --key shop/keys/bob.key --deposit 600",
	}
	deposit := cmd.Flags().Uint64("deposit", 0, "tokens to lock; closing the channel refunds the unspent part")
	requireFlags(cmd, "deposit")
	var u portal.User
	return withUserFlags(cmd, &u, withIDArg(func(ctx context.Context, device market.ID) error {
		api := client.New(u.Portal)
		payer, err := api.Account(ctx, u.Key)
		if err != nil {
			return err
		}
		offer, err := api.ReadingOffer(ctx, device)
		if err != nil {
			return err
		}
		ch, opened, err := EnsureChannel(ctx, payer, offer, *deposit)
		if err != nil {
			return err
		}
		if opened && ch.Price == 0 {
			if err := openingPricesOf(cmd).add(ch.ID, offer.Price); err != nil {
				fmt.Fprintf(c.Err, "Cannot store the opening price: %v. Pay with --max-price %d.\n", err, offer.Price)
			}
		}
		if opened {
			printChannelNote(c, "Locked %d tokens (fee %d). A reading costs %d. If the device is offline, a refund takes %v.",
				ch.Deposit, payer.Fee(), offer.Price, time.Duration(ch.SettleMS)*time.Millisecond)
		} else {
			printChannelNote(c, "This channel is already open, with a deposit of %d. Nothing more was locked.", ch.Deposit)
		}
		x := channelFields(ch.ID, ch.ChannelRecord)
		x["opened"], x["price"] = opened, fmt.Sprint(offer.Price)
		return c.PrintResult(x, "%x\n", ch.ID)
	}))
}

// EnsureChannel opens a payment channel, unless the payer already has an open channel to the same device.
func EnsureChannel(ctx context.Context, payer *client.Account, o client.ReadingOffer, deposit uint64,
) (ch *client.Channel, opened bool, err error) {
	if _, err := payer.SettleReplacedChannels(ctx); err != nil {
		return nil, false, err
	}
	if ch, err = BestChannelTo(ctx, payer, o.Payee, o.Owner); err != nil || ch != nil && IsPayable(ch, o.Owner) {
		return ch, false, err
	}
	ch, err = payer.OpenChannel(ctx, o, deposit)
	return ch, true, err
}

// IsPayable reports whether a channel is open and does not pay a former owner of the device.
func IsPayable(ch *client.Channel, owner uint64) bool {
	return ch.State == "open" && cmp.Or(ch.Owner, owner) == owner
}

// BestChannelTo returns the payer's channel to the payee with the highest channelRank, or nil if there is none.
func BestChannelTo(ctx context.Context, payer *client.Account, payee, owner uint64) (found *client.Channel, err error) {
	list, err := payer.Channels(ctx)
	for _, ch := range list {
		if ch.Payee == payee && (found == nil || channelRank(ch, owner) > channelRank(found, owner)) {
			found = ch
		}
	}
	return found, err
}

// channelRank ranks a channel for readings above a channel for calls, which has no price that limits a reading.
func channelRank(ch *client.Channel, owner uint64) int {
	switch {
	case ch.State != "open":
		return 0
	case !IsPayable(ch, owner):
		return 1
	case ch.Price == 0:
		return 2
	}
	return 3
}

// findChannel returns the user's channel, given the ID of the channel or of the device that it pays.
func findChannel(ctx context.Context, u portal.User, id market.ID) (*client.Channel, error) {
	api := client.New(u.Portal)
	payer, err := api.Account(ctx, u.Key)
	if err != nil {
		return nil, err
	}
	var device struct {
		Key            string
		Account, Owner uint64 `json:",string"`
	}
	if api.Get(ctx, fmt.Sprintf("/v1/devices/%x", id), &device) != nil {
		return payer.Channel(ctx, id)
	}
	if err := api.Get(ctx, "/v1/accounts?key="+device.Key, &device); err != nil {
		return nil, fmt.Errorf("cannot find the account of device %x, which channels need: %w", id, err)
	}
	ch, err := BestChannelTo(ctx, payer, device.Account, device.Owner)
	if err == nil && ch == nil {
		err = fmt.Errorf(`account %d has no open channel to device %x; see "portal channel open"`, payer.Number, id)
	}
	return ch, err
}

func channelPayCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "pay CHANNEL|DEVICE", Short: "buy readings for one promise each", Args: cobra.ExactArgs(1),
		Long: `Buys new readings as the device measures them, and prints them as CSV. Waits while the device is
offline. After an interruption, rerun the command on any machine with your key; nothing is paid twice.`,
		Example: "  edgebft portal channel pay 00112233445566778899aabbccddeeff --key shop/keys/bob.key --count 10",
	}
	count := cmd.Flags().Uint64("count", 1, "readings to buy; 0 continues until the deposit is spent")
	maxPrice := cmd.Flags().Uint64("max-price", 0, "maximum price per reading (default: the price at the opening)")
	var u portal.User
	return withUserFlags(cmd, &u, withIDArg(func(ctx context.Context, id market.ID) error {
		ch, err := findChannel(ctx, u, id)
		if err != nil {
			return err
		}
		if ch.MaxPrice = cmp.Or(*maxPrice, ch.MaxPrice); ch.MaxPrice == 0 {
			if ch.MaxPrice, err = openingPricesOf(cmd).get(ch.ID); err != nil {
				return err
			}
		}
		if ch.MaxPrice == 0 {
			printChannelNote(c, "The opening price of this channel is unknown, so the current price is the limit (--max-price).")
		}
		if s, err := ch.Last(ctx); err == nil && s.Count > 0 {
			printChannelNote(c, "Resuming with %d of %d tokens spent. Reading %d was %v. The next costs %d.",
				s.Cum, ch.Deposit, s.Count, s.Value, s.Price)
		}
		return payForReadings(ctx, c, ch, *count)
	}))
}

func payForReadings(ctx context.Context, c *command.Env, ch *client.Channel, count uint64) error {
	cause, header := "", "time,device,value\n"
	ch.OnRetry = func(err error) {
		if err.Error() != cause {
			cause = err.Error()
			printChannelNote(c, "Waiting: %s", cause)
		}
	}
	for n := uint64(0); count == 0 || n < count; n++ {
		s, err := ch.Pay(ctx)
		if err != nil {
			if count == 0 && (ctx.Err() != nil || errors.Is(err, client.ErrDepositSpent)) {
				printChannelNote(c, "Stopped: %v", err)
				return nil
			}
			return err
		}
		at := time.UnixMilli(s.Time).UTC().Format("2006-01-02T15:04:05.000Z")
		if err := c.PrintResult(command.JSONFields{
			"time": at, "device": s.Device, "value": s.Value, "count": fmt.Sprint(s.Count), "cum": fmt.Sprint(s.Cum),
		}, "%s%s,%s,%s\n", header, at, s.Device, strconv.FormatFloat(s.Value, 'f', -1, 64)); err != nil {
			return err
		}
		header = ""
	}
	return nil
}

func channelCloseCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "close CHANNEL|DEVICE", Short: "close a channel and recover the unspent deposit", Args: cobra.ExactArgs(1),
		Long: `Asks the device to claim, which refunds the rest at once. If the device does not, starts the settlement
period for one transaction fee. A device that runs without its owner's key starts that period too. The ledger then
refunds the unclaimed deposit by itself.`,
	}
	var u portal.User
	return withUserFlags(cmd, &u, withIDArg(func(ctx context.Context, id market.ID) error {
		ch, err := findChannel(ctx, u, id)
		if err != nil {
			return err
		}
		if err := ch.Close(ctx); err != nil {
			return err
		}
		return printChannel(c, ch.ID, ch.ChannelRecord)
	}))
}

func channelClaimCommand(c *command.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "claim [CHANNEL]", Short: "redeem a device's promises and close their channels", Args: cobra.MaximumNArgs(1),
		Long: `Claims one channel or all, for one transaction fee each. A running device claims by itself; use
this command after you stop the device for a long time.

--key is the device's key. A claim with that key pays the owner after the settlement period, unless it takes the whole
deposit. To be paid at once, give the owner's key, and the device's file as --promises.`,
		Example: "  edgebft portal channel claim --key plug.key\n" +
			"  edgebft portal channel claim --key alice.key --promises plug.promises",
	}
	var x portal.ChannelClaims
	file := cmd.Flags().String("promises", "", promisesFlagUsage)
	return withUserFlags(cmd, &x.User, func(ctx context.Context, args []string) (err error) {
		if len(args) > 0 {
			if x.Channel, err = portal.ParseID(args[0]); err != nil {
				return command.UsageError{Err: err}
			}
		}
		x.Promises, x.Logger = promisesFile(*file, cmd.Flag("key").Value.String()), slog.New(slog.NewTextHandler(c.Err, nil))
		claimed := false
		x.OnClosed = func(id market.ID, r client.ChannelRecord) { claimed, _ = true, printChannel(c, id, r) }
		if err = x.Run(ctx); err == nil && !claimed {
			printChannelNote(c, "There is nothing to claim.")
		}
		return err
	})
}

func printChannel(c *command.Env, id market.ID, r client.ChannelRecord) error {
	if r.State == "closed" {
		return c.PrintResult(channelFields(id, r), "channel %x is closed: %d paid, %d refunded\n", id, r.Paid, r.Deposit-r.Paid)
	}
	return c.PrintResult(channelFields(id, r), "channel %x is settling: the unclaimed deposit is refunded within %v\n",
		id, time.Duration(r.SettleMS)*time.Millisecond)
}

func channelFields(id market.ID, r client.ChannelRecord) command.JSONFields {
	return command.JSONFields{
		"channel": fmt.Sprintf("%x", id), "state": r.State, "payer": fmt.Sprint(r.Payer), "payee": fmt.Sprint(r.Payee),
		"deposit": fmt.Sprint(r.Deposit), "paid": fmt.Sprint(r.Paid), "settleMs": fmt.Sprint(r.SettleMS),
		"until": fmt.Sprint(r.Until),
	}
}

func printChannelNote(c *command.Env, format string, args ...any) {
	if !c.Quiet {
		fmt.Fprintf(c.Err, format+"\n", args...)
	}
}
