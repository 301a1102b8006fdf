// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
	"github.com/edgebft/edgebft/workloads/market"
)

// Without an explicit deposit, a channel holds the price of firstDepositCalls calls, or depositGrowth times the amount
// that the device has earned, whichever is more. All channels to one device hold at most 1/shareDivisor of the tokens.
const (
	firstDepositCalls = 10
	depositGrowth     = 2
	shareDivisor      = 10
)

// depositTarget returns the unspent deposit that a channel should have, which always covers the price. The argument
// "funds" is the amount available for the channel, and "locked" is the amount in the other channels to its device.
func depositTarget(l Limits, price, earned, funds, locked uint64) uint64 {
	if l.Deposit > 0 {
		return max(price, min(funds, l.Deposit))
	}
	const most = math.MaxUint64 / firstDepositCalls // avoids an overflow
	wanted := max(firstDepositCalls*min(price, most), depositGrowth*min(earned, most))
	share := (funds + locked) / shareDivisor
	return max(price, min(wanted, l.PerDay, funds, share-min(share, locked)))
}

// depositor sizes and sends the deposits for a call. It does not need the channel's lock.
type depositor struct {
	seller    *device
	account   *client.Account
	allowance spending.Allowance // the remaining spending allowance, after deducting the price of the call
	price     uint64
}

func (d *depositor) fee() uint64 { return uint64(d.account.Fee()) }

// checkFees returns an error unless the daily limit covers the fees of the given number of transactions, plus the price
// of the call that needs them.
func (d *depositor) checkFees(transactions uint64) error {
	a := d.allowance
	return a.Take(0, transactions*d.fee())
}

// holdings are the account's tokens, as far as they concern the device.
type holdings struct {
	balance uint64
	payee   uint64            // the device's account
	toPayee []*client.Channel // open or settling
	// elsewhere is the sum of the deposits in the channels to other accounts.
	elsewhere uint64
}

func (d *depositor) readHoldings(ctx context.Context) (h holdings, err error) {
	var own, payee struct {
		Account, Balance uint64 `json:",string"`
	}
	channels, err := retryThrottled(ctx, d.account.Channels)
	if err := cmp.Or(err, d.seller.get(ctx, fmt.Sprintf("/v1/accounts/%d", d.account.Number), &own),
		d.seller.get(ctx, fmt.Sprintf("/v1/accounts?key=%x", d.seller.link.Load().Key), &payee)); err != nil {
		return h, err
	}
	h.balance, h.payee = own.Balance, payee.Account
	for _, c := range channels {
		if c.Payee == h.payee {
			h.toPayee = append(h.toPayee, c)
		} else {
			h.elsewhere += c.Deposit
		}
	}
	return h, nil
}

// amount returns how much to deposit in the channel s, which may be yet to be opened. The result is 0 if the channel
// covers the price, and holds at least half of its target.
func (d *depositor) amount(h holdings, s spending.Seller) (uint64, error) {
	var locked uint64
	limits, fullChannels := d.allowance.Limits, 0
	for _, c := range h.toPayee {
		if direct.ID(c.ID) == s.Channel {
			continue
		}
		locked += c.Deposit - min(c.Deposit, c.Claimed)
		if c.Deposit >= limits.Deposit {
			fullChannels++
		}
	}
	if fullChannels >= maxSettlingChannels { // a device can also make a payer leave adopted channels, which stay open
		limits.Deposit = 0
	}
	unspent := s.Deposit - min(s.Deposit, s.Total)
	funds := unspent + h.balance - min(h.balance, d.fee())
	if funds < d.price {
		remedy := "transfer tokens to it"
		if deposits := locked + h.elsewhere; deposits > 0 {
			remedy += fmt.Sprintf(`, or close its other channels, whose deposits are %d ("edgebft portal channel close")`, deposits)
		}
		return 0, fmt.Errorf("account %d has %d tokens, but the call costs %d and the fee is %d; %s",
			d.account.Number, h.balance, d.price, d.fee(), remedy)
	}
	target := depositTarget(limits, d.price, max(s.Total, s.Previous), funds, locked)
	if unspent >= max(d.price, target/2) {
		return 0, nil
	}
	return target - unspent, d.checkFees(1)
}

// refill adds to the deposit of the open channel s. It returns the deposits that the ledger had
// before and after that, as far as they are known.
func (d *depositor) refill(ctx context.Context, s spending.Seller) (before, after uint64, err error) {
	lock, err := d.seller.dir.LockAccount(ctx)
	if err != nil {
		return 0, 0, err
	}
	defer lock.Close()
	id := market.ID(s.Channel)
	record, err := d.readChannel(ctx, s.Channel)
	if err != nil {
		return 0, 0, err
	}
	if record.State != "open" {
		return 0, 0, fmt.Errorf("channel %x is %s", id, record.State)
	}
	s.Deposit = record.Deposit
	h, err := d.readHoldings(ctx)
	if err != nil {
		return s.Deposit, 0, err
	}
	amount, err := d.amount(h, s)
	if err != nil || amount == 0 {
		return s.Deposit, 0, err
	}
	_, err = d.account.Send(ctx, &market.ChannelDeposit{Channel: id, Amount: amount})
	if err == nil {
		return s.Deposit, s.Deposit + amount, nil
	}
	if _, rejected := errors.AsType[*client.Problem](err); rejected { // an interrupted refill may have used the nonce
		if record, failure := d.readChannel(ctx, s.Channel); failure == nil && record.Deposit > s.Deposit {
			return s.Deposit, record.Deposit, nil
		}
	}
	return s.Deposit, 0, err
}

// refillInBackground starts a refill that does not delay the calls, unless one is running.
func (c *channel) refillInBackground(a spending.Allowance, price uint64) {
	done := make(chan struct{})
	if !c.refillDone.CompareAndSwap(nil, &done) {
		return
	}
	a.Promised += min(c.unspentDeposit(), a.PerDay-a.Promised) // the fee must also fit after the calls that run meanwhile
	s, d := c.Value, depositor{seller: c.device, allowance: a, price: price}
	go func() {
		defer close(done)
		defer c.refillDone.Store(nil)
		ledger, cancel := d.seller.withLedgerTimeout(context.Background(), false)
		defer cancel()
		var before, after, fee uint64
		err := d.readAccount(ledger)
		if err == nil {
			before, after, err = d.refill(ledger, s)
			fee = d.fee()
		}
		ctx, cancel := context.WithTimeout(context.Background(), optionalOpTimeout)
		defer cancel()
		if c.lock(ctx) != nil { // the next refill reads the deposit from the ledger
			return
		}
		defer c.unlock()
		if c.Value.Channel != s.Channel {
			return
		}
		err = cmp.Or(c.recordDeposit(before, fee), c.recordDeposit(after, fee), err)
		if err == nil {
			c.Value.Funded = c.Value.Deposit - min(c.Value.Deposit, s.Total)
			_, err = c.syncWithDevice(ctx) // the device must see the deposit before an outage
		}
		_ = c.endRefill(a, err) // the next call saves the record too
	}()
}

// endRefill postpones the next optional refill if this one has failed, or could not reach an explicit deposit.
func (c *channel) endRefill(a spending.Allowance, failure error) error {
	if failure != nil || c.Value.Funded < a.Deposit/2 {
		c.Value.Failed = time.Now().Unix()
	}
	return c.Save()
}
