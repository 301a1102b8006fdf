// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/relay"
	"github.com/edgebft/edgebft/portal/internal/spending"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// maxChannelAge is the age at which a channel is replaced instead of refilled, so that the device's owner gets paid.
	maxChannelAge = 24 * time.Hour
	// maxSettlingChannels is the maximum number of channels to one device that may await their refund. It bounds the
	// payer's deposits that a device can tie up by refusing one channel after another.
	maxSettlingChannels = 8
	// maxLedgerLagMS is the largest lag of ledger time at which a working channel may be replaced. With a larger lag, the
	// ledger may be unable to open the new channel.
	maxLedgerLagMS = 30_000
)

// funding performs the ledger transactions that open, refill or replace the channel for a call.
type funding struct {
	*channel
	account   *client.Account
	allowance spending.Allowance // the remaining spending allowance, after deducting the price of the call
	price     uint64
}

// fund refills or replaces the channel once half of its deposit is spent, so that the other half is available during an
// outage. As long as the remaining deposit covers the price, a failure only postpones the refill.
func (c *channel) fund(ctx context.Context, a spending.Allowance, price uint64, usable bool) error {
	s := &c.Value
	needed := !usable || c.unspentDeposit() < price
	if !needed && (c.unspentDeposit() >= cmp.Or(a.Deposit, s.Funded)/2 || isRecent(s.Failed)) {
		return nil
	}
	ledger, cancel := c.device.withLedgerTimeout(ctx, needed)
	defer cancel()
	f := funding{channel: c, allowance: a, price: price}
	err := f.run(ledger, usable)
	switch {
	// the old channel was closed but no new one was opened, so a channel is now required
	case err != nil && !needed && !c.exists():
		return c.fund(ctx, a, price, false)
	case err != nil && needed:
		return fmt.Errorf("cannot open or refill the channel: %w", err)
	case err != nil || c.unspentDeposit() < a.Deposit/2:
		s.Failed = time.Now().Unix()
	}
	return c.Save()
}

func (f *funding) run(ctx context.Context, usable bool) (err error) {
	if f.account, err = f.device.client.Account(ctx, f.device.seed); err != nil {
		return err
	}
	if err := f.finishOpening(ctx, true); err != nil {
		return err
	}
	if f.exists() {
		if err := f.refillOrClose(ctx, usable); err != nil {
			return err
		}
	}
	if !f.exists() {
		if err := f.open(ctx); err != nil {
			return err
		}
	}
	return f.awaitDeviceAcceptance(ctx)
}

// awaitDeviceAcceptance waits until the device has looked up the new channel in the ledger. After that, the device
// accepts the channel even if the ledger becomes unreachable.
func (f *funding) awaitDeviceAcceptance(ctx context.Context) error {
	for {
		if usable, err := f.syncWithDevice(ctx); usable || err != nil {
			return err
		}
		if waitBeforeRetry(ctx) != nil {
			return errors.New("the device does not accept the new channel; its portal may be behind")
		}
	}
}

// refillOrClose adds to the channel's deposit. If the channel is unusable or due for replacement, it is closed instead.
func (f *funding) refillOrClose(ctx context.Context, usable bool) error {
	s := &f.Value
	record, err := f.account.Channel(ctx, market.ID(s.Channel))
	if isNotFound(err) && !usable { // the channel closed long ago, and its record was pruned
		return f.dropChannel(0)
	}
	if err != nil {
		return err
	}
	if record.Deposit > s.Deposit { // an interrupted refill was executed
		s.Deposit = record.Deposit
		if err := cmp.Or(f.Save(), f.logFee()); err != nil {
			return err
		}
	}
	// Refill an open channel unless it is old enough to be replaced. An unused channel is refilled even if the device
	// does not recognize it yet, because the device's portal may lag. A channel that the device reports as closed is not
	// refilled.
	young := time.Since(time.Unix(s.Opened, 0)) < maxChannelAge
	if record.State == "open" && (usable || s.Signed == 0 && !f.reportedClosed) && (young || !f.canReplaceChannel(ctx)) {
		s.Deposit = record.Deposit
		return f.refill(ctx)
	}
	if record.State == "open" {
		if err := f.close(ctx, record); err != nil {
			return err
		}
	}
	if record.State == "closed" && record.Paid < s.Signed { // the device can no longer redeem the unclaimed promises
		f.amountAtRisk -= min(f.amountAtRisk, s.Signed-record.Paid)
	}
	return f.dropChannel(max(record.Paid, record.Claimed))
}

// canReplaceChannel reports whether a new channel can be opened. Call it before asking the device to close the old
// channel. That request cannot be undone: the device refuses the old channel from then on, even if the channel then
// fails to close.
func (f *funding) canReplaceChannel(ctx context.Context) bool {
	var status struct {
		direct.Uplink
		Behind int64 `json:",string"`
	}
	_, err := f.refillAmount(ctx, 0)
	err = cmp.Or(err, f.checkFees(2), f.device.client.Get(ctx, "/v1/status", &status))
	return err == nil && !status.CutOff() && status.Behind <= maxLedgerLagMS
}

func (f *funding) close(ctx context.Context, record *client.Channel) error {
	if err := f.checkFees(2); err != nil { // one fee to settle this channel, and one to open the next
		return err
	}
	f.syncedAt = time.Time{}
	if err := record.Close(ctx); err != nil || record.State == "closed" || record.Claimed > 0 {
		return err
	}
	return f.logFee() // the fee for starting the settlement period
}

func (f *funding) dropChannel(paid uint64) error {
	if err := f.recordChargedTotal(paid); err != nil {
		return err
	}
	f.Value = spending.Seller{}
	return f.Save()
}

// refillAmount returns how much to add to an unspent deposit.
func (f *funding) refillAmount(ctx context.Context, unspent uint64) (uint64, error) {
	var own struct {
		Balance uint64 `json:",string"`
	}
	if err := f.device.client.Get(ctx, fmt.Sprintf("/v1/accounts/%d", f.account.Number), &own); err != nil {
		return 0, err
	}
	fee, a := uint64(f.account.Fee()), f.allowance
	funds := unspent + own.Balance - min(own.Balance, fee)
	if funds < f.price {
		return 0, fmt.Errorf("account %d has %d tokens, but the call costs %d and the fee is %d; transfer tokens to it",
			f.account.Number, own.Balance, f.price, fee)
	}
	target := max(f.price, min(funds, cmp.Or(a.Deposit, min(a.PerDay, funds/2))))
	return target - min(target, unspent), f.checkFees(1)
}

// checkFees returns an error unless the daily limit covers the fees of the given number of transactions, plus the price
// of the call that needs them.
func (f *funding) checkFees(transactions uint64) error {
	a := f.allowance
	return a.Take(0, transactions*uint64(f.account.Fee()))
}

func (f *funding) logFee() error {
	if fee := uint64(f.account.Fee()); fee > 0 {
		f.allowance.Promised += fee
		return f.logPayment(Payment{Route: "fee", Amount: fee}, fee)
	}
	return nil
}

func (f *funding) refill(ctx context.Context) error {
	s := &f.Value
	amount, err := f.refillAmount(ctx, f.unspentDeposit())
	if err == nil && amount > 0 {
		if _, err = f.account.Send(ctx, &market.ChannelDeposit{Channel: market.ID(s.Channel), Amount: amount}); err == nil {
			s.Deposit += amount
			err = f.logFee()
		}
	}
	if err != nil {
		return err
	}
	s.Funded = f.unspentDeposit()
	return f.Save()
}

// open opens a new channel. It stores the transaction before sending it, so that the payer can still find the channel
// and its deposit after a crash.
func (f *funding) open(ctx context.Context) error {
	p, err := f.buildChannelOpen(ctx)
	for err == nil && !f.exists() { // retry if another program with the same key used the nonce first
		var op []byte
		var tx *market.Tx
		if op, err = f.account.Sign(ctx, p); err == nil {
			tx, _, err = market.DecodeTx(op)
		}
		if err == nil {
			id := market.ChannelID(tx.Chain, tx.Sender, p.Payee, tx.Nonce)
			f.Value = spending.Seller{Channel: direct.ID(id), Chain: tx.Chain, Opened: time.Now().Unix(), Opening: op}
			if err = f.Sync(); err == nil {
				err = f.finishOpening(ctx, false)
			}
		}
	}
	return err
}

func (f *funding) buildChannelOpen(ctx context.Context) (*market.ChannelOpen, error) {
	var payee struct {
		Account uint64 `json:",string"`
	}
	var rules struct {
		Params struct {
			Recommended uint64 `json:"channel_settle_ms,string"`
			Shortest    uint64 `json:"s_min_ms,string"`
		}
	}
	api := f.device.client
	deposit, errFunds := f.refillAmount(ctx, 0)
	channels, err := f.account.Channels(ctx)
	if err := cmp.Or(errFunds, err, api.Get(ctx, "/v1/params", &rules),
		api.Get(ctx, fmt.Sprintf("/v1/accounts?key=%x", f.device.link.Load().Key), &payee)); err != nil {
		return nil, err
	}
	other := func(c *client.Channel) bool { return c.Payee != payee.Account || c.State != "settling" }
	if n := len(slices.DeleteFunc(channels, other)); n >= maxSettlingChannels {
		return nil, fmt.Errorf("%d channels to this device are still settling; wait for their refunds", n)
	}
	period := max(rules.Params.Recommended, rules.Params.Shortest, uint64(relay.MinSettle.Milliseconds()))
	return &market.ChannelOpen{Payee: payee.Account, Deposit: deposit, SettleMS: period}, nil
}

// finishOpening submits the stored ChannelOpen transaction, if any, and records its outcome. The argument "resumed" is
// true if an earlier call stored the transaction. That argument determines how a rejection is handled:
//   - A resumed transaction may have executed long ago, so the channel is used if it exists.
//   - A new transaction has not executed. A channel with its ID belongs to another program with the same key, and is
//     not used.
func (f *funding) finishOpening(ctx context.Context, resumed bool) error {
	s := &f.Value
	if s.Opening == nil {
		return nil
	}
	_, failure := f.device.client.Post(ctx, s.Opening)
	refusal, refused := errors.AsType[*client.Problem](failure)
	// Without a definite rejection, the transaction may still execute, so it stays stored.
	if failure != nil && (!refused || refusal.Status >= http.StatusInternalServerError) {
		return failure
	}
	record, err := f.account.Channel(ctx, market.ID(s.Channel))
	if refused && (!resumed || isNotFound(err)) {
		if code := market.Code(refusal.Code); code == market.ErrNonceReplay || code == market.ErrExpired {
			failure = nil
		}
		return cmp.Or(f.dropChannel(0), failure)
	}
	if err != nil {
		return err
	}
	s.Opening, s.Deposit, s.Funded, f.reportedClosed = nil, record.Deposit, record.Deposit, false
	return cmp.Or(f.Save(), f.logFee())
}
