// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
	"github.com/edgebft/edgebft/workloads/market"
)

// deviceSyncInterval is how long the channel's state counts as current after the device has confirmed it. Later, a call
// fetches the state from the device before paying.
const deviceSyncInterval = 5 * time.Second

// channel is the payer's end of the payment channel to a device. Call lock() before any other method.
type channel struct {
	device    *device
	localLock chan struct{}
	spending.Record[spending.Seller]
	syncedAt       time.Time
	reportedClosed bool // the device last reported the channel as closed
	// amountAtRisk is the amount by which the current call has raised the signed total, over all of its attempts. The
	// spending limit per call applies to this sum. Otherwise a device could collect more than the limit by refusing each
	// payment promise, and redeeming it anyway.
	amountAtRisk uint64
	// maxPrice is the current call's own limit, from MaxPriceHeader.
	maxPrice   uint64
	lastCallAt time.Time
	// refillDone is set while a refill runs in the background, and closed when that ends. It needs no lock.
	refillDone atomic.Pointer[chan struct{}]
}

func (c *channel) lock(ctx context.Context) error {
	select {
	case c.localLock <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	err := c.Lock(ctx, c.device.dir, c.device.hexID+spending.SellerSuffix)
	if err != nil {
		<-c.localLock
	}
	return err
}

func (c *channel) unlock() {
	c.Unlock()
	<-c.localLock
}

func (c *channel) exists() bool { return c.Value.Channel != direct.ID{} && c.Value.Opening == nil }

func (c *channel) unspentDeposit() uint64 {
	return c.Value.Deposit - min(c.Value.Deposit, c.Value.Total)
}

// promiseIncrease returns how much the signed total must grow to pay the given price. The result is less than the price
// if a failed call left an amount that was signed but not charged.
func (c *channel) promiseIncrease(price uint64) uint64 {
	return price - min(price, c.Value.Signed-c.Value.Total)
}

// signPromise prepares the channel, counts a payment towards the spending limits, and signs a promise for that payment.
func (c *channel) signPromise(ctx context.Context, p Payment) (market.Promise, error) {
	d, s := c.device, &c.Value
	if err := c.prepare(ctx, p.Amount); err != nil {
		return market.Promise{}, err
	}
	increase := c.promiseIncrease(p.Amount)
	if _, err := d.budget.Update(ctx, func(a *spending.Allowance) error {
		limit := min(a.PerCall, c.maxPrice)
		if increase > limit-min(limit, c.amountAtRisk) && c.amountAtRisk > 0 {
			return fmt.Errorf("%w: the device can already claim %d for a refused or redirected attempt, and the limit per "+
				"call is %d; repeat the call or raise the limit", ErrLimit, c.amountAtRisk, limit)
		}
		return a.Take(p.Amount, increase)
	}); err != nil {
		return market.Promise{}, err
	}
	c.amountAtRisk, s.Signed = c.amountAtRisk+increase, s.Signed+increase
	c.lastCallAt = time.Now()
	p.Total = s.Total + p.Amount
	s.Pending = new(c.withTimeAndIDs(p))
	if err := c.Save(); err != nil {
		return market.Promise{}, err
	}
	return market.SignPromise(d.scheme, d.seed, s.Chain, market.ID(s.Channel), p.Total), nil
}

func (c *channel) withTimeAndIDs(p Payment) Payment {
	p.Time, p.Device = time.Now().UTC().Truncate(time.Millisecond), c.device.hexID
	p.Channel = fmt.Sprintf("%x", c.Value.Channel)
	return p
}

// prepare makes sure that the channel is open and covers a price.
func (c *channel) prepare(ctx context.Context, price uint64) (err error) {
	usable := c.exists()
	if usable && (c.Value.Pending != nil || time.Since(c.syncedAt) > deviceSyncInterval) {
		refused, total := c.Value.Pending != nil && c.amountAtRisk > 0, c.Value.Total
		if usable, err = c.syncWithDevice(ctx); err != nil {
			return err
		}
		// If another machine with the same key pays through the channel, the machine that has adopted it leaves.
		shared := usable && refused && c.Value.Total > total
		if shared && c.Value.Adopted {
			c.Value, usable = spending.Seller{Chain: c.Value.Chain}, false
			if err := c.Save(); err != nil {
				return err
			}
		}
		// The adopter notices the other machine only once that has paid, so the next call must use the current total.
		if shared {
			c.syncedAt = time.Time{}
		}
	}
	allowance, err := c.device.budget.Update(ctx, nil)
	if err == nil { // check the limits before any deposit is locked
		err = allowance.Take(price, c.promiseIncrease(price))
	}
	if err != nil {
		return err
	}
	return c.fund(ctx, allowance, price, usable)
}

// syncWithDevice fetches the channel's total from the device, and reports whether the device accepts the channel.
func (c *channel) syncWithDevice(ctx context.Context) (usable bool, err error) {
	d, s := c.device, &c.Value
	var b direct.Balance
	c.syncedAt = time.Time{}
	err = d.ask(ctx, fmt.Sprintf("%s%x?deposit=%d", direct.ChannelsPath, s.Channel, s.Deposit), &b)
	if c.reportedClosed = b.Closed; direct.Is(err, direct.UnknownChannel) || err == nil && b.Closed && b.Promise == "" {
		return false, nil // the device cannot report the channel's total, so the caller must read it from the ledger
	}
	if err != nil {
		return false, err
	}
	var p market.Promise
	if b.Promise != "" {
		if p, err = direct.ParsePromise(b.Promise); err != nil || p.Cum > s.Total && !d.scheme.Verify(
			d.scheme.Public(d.seed), market.PromiseMessage(s.Chain, market.ID(s.Channel), p.Cum), p.Sig[:]) {
			return false, errors.New("the device reports a total that this key never promised; close the channel")
		}
	}
	if !b.Closed {
		c.syncedAt = time.Now()
	}
	return !b.Closed, c.recordChargedTotal(p.Cum)
}

func (c *channel) trySyncWithDevice(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, optionalOpTimeout)
	defer cancel()
	_, _ = c.syncWithDevice(ctx) // after a failure, the next call confirms the total
}

// recordChargedTotal records the total that the device has charged. The recorded total never decreases, even if the
// device has lost its record of some payments in a power cut. The next promise then covers those payments too.
func (c *channel) recordChargedTotal(total uint64) error {
	s := &c.Value
	if s.Adopted && s.Signed == 0 { // the total was counted and logged before the channel was adopted
		s.Total, s.Signed = total, total
	}
	if p := s.Pending; p != nil && total >= p.Total && p.Total > s.Total {
		if err := c.device.dir.Append(*p); err != nil {
			return err
		}
		s.Total = p.Total
	}
	if total > s.Total {
		other := Payment{Route: "other", Amount: total - s.Total, Total: total}
		if err := c.logPayment(other, total-min(total, s.Signed)); err != nil {
			return err
		}
		s.Total, s.Signed = total, max(total, s.Signed)
	}
	s.Pending = nil
	return c.Save()
}

// recordDeposit records the channel's deposit in the ledger. If that has grown, a refill was executed and cost the fee.
func (c *channel) recordDeposit(deposit, fee uint64) error {
	if deposit <= c.Value.Deposit {
		return nil
	}
	c.Value.Deposit = deposit
	return cmp.Or(c.Save(), c.logFee(fee))
}

func (c *channel) logFee(fee uint64) error {
	if fee == 0 {
		return nil
	}
	return c.logPayment(Payment{Route: "fee", Amount: fee}, fee)
}

// logPayment records a payment that belongs to no call, such as a fee. The argument "counted" is the amount that counts
// towards the daily limit.
func (c *channel) logPayment(p Payment, counted uint64) error {
	_, err := c.device.budget.Update(context.Background(), func(a *spending.Allowance) error {
		a.Promised += counted
		return nil
	})
	return errors.Join(err, c.device.dir.Append(c.withTimeAndIDs(p)))
}
