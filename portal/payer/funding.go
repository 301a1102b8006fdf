// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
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
	depositor
}

// fund refills or replaces the channel once half of its deposit is spent, so that the other half is available during an
// outage. As long as the remaining deposit covers the price, a failure only postpones the refill, and a
// payer that calls frequently does not wait for it.
func (c *channel) fund(ctx context.Context, a spending.Allowance, price uint64, usable bool) error {
	s := &c.Value
	needed := !usable || c.unspentDeposit() < price
	if !needed && (c.unspentDeposit() >= cmp.Or(a.Deposit, s.Funded)/2 || isRecent(s.Failed)) {
		return nil
	}
	if !needed && c.isYoung() && time.Since(c.lastCallAt) < deviceSyncInterval {
		c.refillInBackground(a, price)
		return nil
	}
	ledger, cancel := c.device.withLedgerTimeout(ctx, needed)
	defer cancel()
	f := funding{c, depositor{seller: c.device, allowance: a, price: price}}
	err := f.run(ledger, usable)
	switch {
	// the old channel was closed but no new one was opened, so a channel is now required
	case err != nil && !needed && !c.exists():
		return c.fund(ctx, a, price, false)
	// an adopted channel may cover the price although its refill has failed
	case err != nil && needed && (!c.exists() || c.syncedAt.IsZero() || c.unspentDeposit() < price):
		return fmt.Errorf("cannot open or refill the channel: %w", err)
	}
	return c.endRefill(a, err)
}

func (c *channel) isYoung() bool { return time.Since(time.Unix(c.Value.Opened, 0)) < maxChannelAge }

func (f *funding) run(ctx context.Context, usable bool) (err error) {
	if err := f.readAccount(ctx); err != nil {
		return err
	}
	if err := f.finishOpening(ctx, true); err != nil {
		return err
	}
	if !f.exists() && f.Value.Chain == 0 {
		if usable, err = f.adopt(ctx); err != nil {
			return err
		}
	}
	if f.exists() {
		if err := f.refillOrClose(ctx, usable); err != nil {
			return err
		}
	}
	for !f.exists() {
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
	record, err := f.readChannel(ctx, s.Channel)
	if isNotFound(err) && !usable { // the channel closed long ago, and its record was pruned
		return f.dropChannel(0)
	}
	if err != nil {
		return err
	}
	if record.Deposit > s.Deposit { // an interrupted refill was executed
		f.allowance.Promised += f.fee()
	}
	if err := f.recordDeposit(record.Deposit, f.fee()); err != nil {
		return err
	}
	// Refill an open channel unless it is old enough to be replaced. An unused channel is refilled even if the device
	// does not recognize it yet, because the device's portal may lag. A channel that the device reports as closed is not
	// refilled.
	accepted := usable || s.Signed == 0 && !f.reportedClosed
	if record.State == "open" && accepted && (f.isYoung() || !f.canReplaceChannel(ctx)) {
		s.Deposit = record.Deposit
		before, after, err := f.refill(ctx, *s)
		if err := cmp.Or(f.recordDeposit(before, f.fee()), f.recordDeposit(after, f.fee()), err); err != nil {
			return err
		}
		s.Funded = f.unspentDeposit()
		return f.Save()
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
	h, err := f.readHoldings(ctx)
	if err == nil {
		_, err = f.amount(h, spending.Seller{})
	}
	err = cmp.Or(err, f.checkFees(2), f.device.get(ctx, "/v1/status", &status))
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
	f.allowance.Promised += f.fee()
	return f.logFee(f.fee()) // the fee for starting the settlement period
}

func (f *funding) dropChannel(paid uint64) error {
	if err := f.recordChargedTotal(paid); err != nil {
		return err
	}
	f.Value = spending.Seller{Chain: f.Value.Chain, Previous: f.Value.Total}
	return f.Save()
}
