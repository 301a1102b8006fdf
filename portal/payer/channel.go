// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
	"github.com/edgebft/edgebft/workloads/market"
)

// confirmInterval is the time after which a call first asks the device whether the channel is still as it was.
const confirmInterval = 5 * time.Second

// channel is the payer's end of the channel to a device. All methods but lock need the lock.
type channel struct {
	device    *device
	localLock chan struct{}
	spending.Record[spending.Seller]
	confirmed time.Time
	refused   bool // the device last reported the channel as closed
	// risked is the amount by which the current call has raised the promises. The limit per call applies to it, so that a
	// device cannot get more by refusing promises and keeping them.
	risked uint64
}

func (c *channel) lock(ctx context.Context) error {
	select {
	case c.localLock <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	err := c.Lock(ctx, c.device.dir, c.device.name+spending.SellerSuffix)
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

func (c *channel) unspent() uint64 { return c.Value.Deposit - min(c.Value.Deposit, c.Value.Total) }

// increase returns the amount by which a payment of price raises the largest signed promise. It can be less than price,
// because the promise of a failed call is reused for the next call.
func (c *channel) increase(price uint64) uint64 {
	return price - min(price, c.Value.Signed-c.Value.Total)
}

// promise prepares the channel, counts a payment towards the limits, and signs it.
func (c *channel) promise(ctx context.Context, p Payment) (market.Promise, error) {
	d, s := c.device, &c.Value
	if err := c.prepare(ctx, p.Amount); err != nil {
		return market.Promise{}, err
	}
	increase := c.increase(p.Amount)
	if _, err := d.budget.Update(ctx, func(a *spending.Allowance) error {
		if increase > a.PerCall-min(a.PerCall, c.risked) && c.risked > 0 {
			return fmt.Errorf("%w: the device can already claim %d for a refused or redirected attempt, and the limit per "+
				"call is %d; repeat the call or raise the limit", ErrLimit, c.risked, a.PerCall)
		}
		return a.Take(p.Amount, increase)
	}); err != nil {
		return market.Promise{}, err
	}
	c.risked, s.Signed = c.risked+increase, s.Signed+increase
	p.Total = s.Total + p.Amount
	s.Pending = new(c.stamp(p))
	if err := c.Save(); err != nil {
		return market.Promise{}, err
	}
	return market.SignPromise(d.scheme, d.seed, s.Chain, market.ID(s.Channel), p.Total), nil
}

func (c *channel) stamp(p Payment) Payment {
	p.Time, p.Device = time.Now().UTC().Truncate(time.Millisecond), c.device.name
	p.Channel = fmt.Sprintf("%x", c.Value.Channel)
	return p
}

// prepare makes sure that the channel is open and covers a price.
func (c *channel) prepare(ctx context.Context, price uint64) (err error) {
	usable := c.exists()
	if usable && (c.Value.Pending != nil || time.Since(c.confirmed) > confirmInterval) {
		if usable, err = c.confirm(ctx); err != nil {
			return err
		}
	}
	allowance, err := c.device.budget.Update(ctx, nil)
	if err == nil { // check the limits before any deposit is locked
		err = allowance.Take(price, c.increase(price))
	}
	if err != nil {
		return err
	}
	return c.fund(ctx, allowance, price, usable)
}

// confirm fetches the channel's total from the device, and reports whether the device accepts the channel.
func (c *channel) confirm(ctx context.Context) (usable bool, err error) {
	d, s := c.device, &c.Value
	var b direct.Balance
	c.confirmed = time.Time{}
	err = d.link.Load().Ask(ctx, fmt.Sprintf("%s%x?deposit=%d", direct.ChannelsPath, s.Channel, s.Deposit), nil, &b)
	if c.refused = b.Closed; direct.Is(err, direct.UnknownChannel) || err == nil && b.Closed && b.Promise == "" {
		return false, nil // the ledger has the total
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
		c.confirmed = time.Now()
	}
	return !b.Closed, c.charged(p.Cum)
}

func (c *channel) tryConfirm(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	_, _ = c.confirm(ctx) // the next call repeats it
}

// charged records the device's total. The total never falls, so the next promise restores what a device lost in a
// power cut.
func (c *channel) charged(total uint64) error {
	s := &c.Value
	if p := s.Pending; p != nil && total >= p.Total && p.Total > s.Total {
		if err := c.device.dir.Append(*p); err != nil {
			return err
		}
		s.Total = p.Total
	}
	if total > s.Total {
		other := Payment{Route: "other", Amount: total - s.Total, Total: total}
		if err := c.log(other, total-min(total, s.Signed)); err != nil {
			return err
		}
		s.Total, s.Signed = total, max(total, s.Signed)
	}
	s.Pending = nil
	return c.Save()
}

// log records a payment that was not a call, and counts an amount towards the daily limit.
func (c *channel) log(p Payment, counted uint64) error {
	_, err := c.device.budget.Update(context.Background(), func(a *spending.Allowance) error {
		a.Promised += counted
		return nil
	})
	return errors.Join(err, c.device.dir.Append(c.stamp(p)))
}
