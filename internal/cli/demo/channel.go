// SPDX-License-Identifier: Apache-2.0

package demo

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/cli/portalcmd"
	"github.com/edgebft/edgebft/portal"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// These are the amounts for the demo's payment channels, in tokens. A meter reading costs one token. The first deposit
// is spent within a minute, so that the web page soon shows a claimed payment. Later deposits are spent in ten minutes,
// which keeps the ledger small.
const (
	firstDeposit   = 120
	channelDeposit = 1200
	feeReserve     = 100
)

// runPaymentChannels runs a grid meter, and a home battery that pays for each of the meter's readings.
func (t *town) runPaymentChannels(ctx context.Context) error {
	meter, err := t.openMachineAccount(ctx, "grid-meter", feeReserve)
	if err != nil {
		return err
	}
	battery, err := t.openMachineAccount(ctx, "battery", channelDeposit+feeReserve)
	if err != nil {
		return err
	}
	h, err := loadHardware(t.keysDir, "grid-meter", "garage")
	if err != nil {
		return err
	}
	record, err := resolveOwner(ctx, t.url, t.keysDir, &h)
	if err != nil {
		return err
	}
	d := portal.Device{
		Portal: t.url, Key: h.Key, Maker: h.Maker, Owner: h.Owner, Model: market.ID{1}, Title: "Grid meter",
		Lat: 52520, Lon: 13409, ReadingPrice: 1, Promises: filepath.Join(t.keysDir, "grid-meter.promises"), Logger: t.log,
	}
	d.Signal = gridWatts
	if !record.sold {
		d.Hour, d.Least, d.Term = 3600, 3000, time.Hour
	}
	sponsors, err := t.earningsAccounts(ctx, meter, h.Owner)
	if err != nil {
		return err
	}
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() error { return d.Run(ctx) })
	both.Go(func() error {
		for deposit := uint64(firstDeposit); ; {
			pause := 500 * time.Millisecond
			if offer, err := client.New(t.url).ReadingOffer(ctx, h.ID()); err == nil {
				if err := t.runChannelCycle(ctx, battery, sponsors, offer, deposit); err != nil && ctx.Err() == nil {
					t.log.Warn("the battery's payment channel was interrupted", "reason", err)
					pause = 30 * time.Second
				}
				deposit = channelDeposit
			}
			if ctxtime.Sleep(ctx, pause) != nil {
				return nil
			}
		}
	})
	return both.Wait()
}

func (t *town) openMachineAccount(ctx context.Context, name string, tokens uint64) (_ *client.Account, err error) {
	o := portal.Opening{Portal: t.url, Tokens: tokens}
	if o.Registrar, err = loadOrCreateKey(t.keysDir, "registrar"); err != nil {
		return nil, err
	}
	if o.Key, err = loadOrCreateKey(t.keysDir, name); err != nil {
		return nil, err
	}
	if _, err := o.Open(ctx); err != nil {
		return nil, err
	}
	return client.New(t.url).Account(ctx, o.Key)
}

// earningsAccounts returns the accounts that may hold a device's earnings: the device's own account (before rules
// version 6) and its owner's account.
func (t *town) earningsAccounts(
	ctx context.Context, device *client.Account, owner *[32]byte,
) ([]*client.Account, error) {
	if owner == nil {
		return []*client.Account{device}, nil
	}
	account, err := client.New(t.url).Account(ctx, *owner)
	if err != nil {
		return nil, err
	}
	return []*client.Account{device, account}, nil
}

// refillBuyer transfers a seller's earnings back to the buyer, until the buyer can afford one channel deposit plus
// fees. sponsor is the account that holds the earnings. The same tokens thus circulate indefinitely.
func (t *town) refillBuyer(ctx context.Context, buyer, sponsor *client.Account) error {
	var funds [2]struct {
		Balance uint64 `json:",string"`
	}
	for i, a := range []*client.Account{buyer, sponsor} {
		if err := client.New(t.url).Get(ctx, fmt.Sprintf("/v1/accounts/%d", a.Number), &funds[i]); err != nil {
			return err
		}
	}
	locked, err := buyer.Channels(ctx)
	missing := channelDeposit + feeReserve - int64(funds[0].Balance)
	resumed := slices.ContainsFunc(locked, func(c *client.Channel) bool { return c.State == "open" })
	if amount := min(missing, int64(funds[1].Balance)-feeReserve); err == nil && amount > 0 && !resumed {
		_, err = sponsor.Send(ctx, &market.Transfer{To: buyer.Number, Amount: uint64(amount)})
	}
	return err
}

// runChannelCycle funds the battery, buys readings until one channel's deposit is spent, and closes the channel.
func (t *town) runChannelCycle(ctx context.Context, battery *client.Account, sponsors []*client.Account,
	o client.ReadingOffer, deposit uint64,
) error {
	if ch, _ := portalcmd.BestChannelTo(ctx, battery, o.Payee, o.Owner); ch != nil && !portalcmd.IsPayable(ch, o.Owner) { // the meter was sold
		if err := ch.Close(ctx); err != nil {
			return err
		}
	}
	for _, sponsor := range sponsors {
		if err := t.refillBuyer(ctx, battery, sponsor); err != nil {
			return err
		}
	}
	ch, _, err := portalcmd.EnsureChannel(ctx, battery, o, deposit)
	for err == nil {
		_, err = ch.Pay(ctx)
	}
	if errors.Is(err, client.ErrDepositSpent) {
		return ch.Close(ctx)
	}
	return err
}
