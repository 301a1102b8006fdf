// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/workloads/market"
)

// ReadingOffer is a device's offer to sell single readings through payment channels.
type ReadingOffer struct {
	// Payee is the device's own account, Price is per reading, and SettleMS is the settlement period.
	Payee, Price, SettleMS uint64 `json:",string"`
	// Owner is the account that receives the payments of a new channel. It is 0 before version 6 of the ledger's rules;
	// under those earlier rules, channels pay Payee.
	Owner uint64 `json:",string"`
}

// ReadingOffer returns the offer of a device that is connected to this portal, or that accepts direct connections.
func (c *Client) ReadingOffer(ctx context.Context, device market.ID) (o ReadingOffer, err error) {
	err = c.Get(ctx, fmt.Sprintf("/v1/devices/%x/offer", device), &o)
	if hasStatus(err, http.StatusNotFound) {
		if o.Price = c.fetchPriceFromDevice(ctx, device); o.Price > 0 {
			err = c.applyLedgerTerms(ctx, device, &o)
		}
	} else if err == nil && c.selector.provedLedger.Load() != nil {
		err = c.applyLedgerTerms(ctx, device, &o)
	}
	return o, err
}

// applyLedgerTerms overwrites the offer's terms with the values in the ledger. Only the price remains unverified.
func (c *Client) applyLedgerTerms(ctx context.Context, device market.ID, o *ReadingOffer) error {
	var d, payee struct {
		Key            string
		Account, Owner uint64 `json:",string"`
	}
	var rules struct {
		Params struct {
			Version   uint64 `json:"rules_version,string"`
			Settle    uint64 `json:"channel_settle_ms,string"`
			MinSettle uint64 `json:"s_min_ms,string"`
		}
	}
	if err := c.Get(ctx, fmt.Sprintf("/v1/devices/%x", device), &d); err != nil {
		return err
	}
	if err := errors.Join(c.Get(ctx, "/v1/accounts?key="+d.Key, &payee), c.Get(ctx, "/v1/params", &rules)); err != nil {
		return err
	}
	if o.Price == 0 { // with a price of 0, the channel would have no price limit
		return fmt.Errorf("%s reports an offer without a price; use another portal", c.URL())
	}
	o.SettleMS = max(rules.Params.Settle, rules.Params.MinSettle, uint64(devicerelay.MinSettle.Milliseconds()))
	if o.Payee, o.Owner = payee.Account, d.Owner; rules.Params.Version < 6 {
		o.Owner = 0
	}
	return nil
}

// ChannelRecord is the ledger's record of a payment channel.
type ChannelRecord struct {
	// State is open, settling or closed.
	State                           string
	Payer, Payee, Deposit, SettleMS uint64 `json:",string"`
	// Until is the ledger time at which a settling channel closes. Paid is the payee's share of a closed channel.
	Until, Paid uint64 `json:",string"`
	// Price is the price of a reading when the channel was opened. Owner is the device's owner, who receives the payment.
	// Claimed is the largest amount claimed so far, which is paid when the settlement period ends. All three exist since
	// rules version 6.
	Price, Owner, Claimed uint64 `json:",string"`
	// PayerKey is the public key, in hex, that opened the channel. It is empty or zero if that key was the original key
	// of the payer's account.
	PayerKey string
}

// Channel is the payer's end of a payment channel. The payer pays with promises, which are signed statements of the
// total amount owed so far. A Channel needs no storage, because the device returns the largest promise together with
// the payer's own signature.
//
// Several Channel values, in any processes, may pay through the same channel, but a single value is not safe for
// concurrent use. A Channel connects to the device directly if it can.
type Channel struct {
	ID market.ID
	ChannelRecord
	// MaxPrice limits the price of a reading. It defaults to the price at the time the channel was opened. If the ledger
	// did not record that price, MaxPrice starts at 0 and is set to the first price that the device quotes.
	MaxPrice uint64
	// OnRetry, if set, is called with the cause before Pay retries.
	OnRetry func(error)

	account  *Account
	chainID  uint32
	lastSale Sale
	direct   directPath
}

// Sale is a purchased reading and the channel's totals after it.
type Sale struct {
	Device string
	Value  float64 `json:",string"`
	// Time is the Unix time of the reading in ms.
	Time int64 `json:",string"`
	// Count is the number of readings bought so far, Cum is their total cost, and Price is the price of the next reading.
	Count, Cum, Price uint64 `json:",string"`
}

// ErrDepositSpent reports that the rest of a channel's deposit does not cover another reading.
var ErrDepositSpent = errors.New("the channel's deposit is spent")

// OpenChannel locks a deposit in a new channel to the device that made the offer.
func (a *Account) OpenChannel(ctx context.Context, o ReadingOffer, deposit uint64) (*Channel, error) {
	if deposit < o.Price {
		return nil, fmt.Errorf("a deposit of %d buys no reading; deposit at least the price, %d", deposit, o.Price)
	}
	open := &market.ChannelOpen{Payee: o.Payee, Deposit: deposit, SettleMS: o.SettleMS}
	// Owner is set from version 6 of the ledger's rules. Earlier versions reject a ChannelOpen that has a price.
	if o.Owner != 0 {
		open.Price = o.Price
	}
	r, err := a.Send(ctx, open)
	if err != nil {
		return nil, err
	}
	id, err := parseChannelID(fmt.Sprint(r.Result["channel"]))
	if err != nil {
		return nil, err
	}
	c := a.newChannel(id, ChannelRecord{
		State: "open", Payer: a.Number, Payee: o.Payee, Deposit: deposit, SettleMS: o.SettleMS,
		Price: open.Price, Owner: o.Owner,
	})
	c.MaxPrice = o.Price
	return c, nil
}

// Channel returns a channel that the account opened earlier.
func (a *Account) Channel(ctx context.Context, id market.ID) (*Channel, error) {
	c := a.newChannel(id, ChannelRecord{})
	if err := c.refresh(ctx); err != nil {
		return nil, err
	}
	if c.Payer != a.Number {
		return nil, fmt.Errorf("the payer of channel %x is account %d, not %d; use the payer's key", id, c.Payer, a.Number)
	}
	c.MaxPrice = c.Price
	return c, nil
}

// Channels returns the channels in which the account has a deposit.
func (a *Account) Channels(ctx context.Context) (list []*Channel, err error) {
	for after := ""; ; {
		var page struct {
			Items []struct {
				Channel string
				ChannelRecord
			}
			Next string
		}
		if err := a.client.Get(ctx, fmt.Sprintf("/v1/accounts/%d/channels?limit=500%s", a.Number, after), &page); err != nil {
			return nil, err
		}
		for _, x := range page.Items {
			id, err := parseChannelID(x.Channel)
			if err != nil {
				return nil, err
			}
			// List entries have no proofs, so fetch the channel again on its own to verify it.
			if x.Payer == a.Number && x.State != "closed" && a.client.selector.provedLedger.Load() != nil {
				x.ChannelRecord = ChannelRecord{}
				if err := a.client.Get(ctx, fmt.Sprintf("/v1/channels/%x", id), &x.ChannelRecord); err != nil {
					return nil, err
				}
			}
			if x.Payer == a.Number && x.State != "closed" {
				list = append(list, a.newChannel(id, x.ChannelRecord))
			}
		}
		if page.Next == "" {
			return list, nil
		}
		after = "&after=" + page.Next
	}
}

func (a *Account) newChannel(id market.ID, r ChannelRecord) *Channel {
	a.mu.Lock()
	defer a.mu.Unlock()
	return &Channel{ID: id, ChannelRecord: r, MaxPrice: r.Price, account: a, chainID: a.wallet.Chain}
}

func parseChannelID(text string) (id market.ID, err error) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(id) {
		return id, fmt.Errorf("the portal returned %q, which is not a valid channel ID", text)
	}
	return market.ID(b), nil
}

func (c *Channel) refresh(ctx context.Context) error {
	c.Claimed = 0 // reset the field, because the portal's response omits it if it is zero
	return c.account.client.Get(ctx, fmt.Sprintf("/v1/channels/%x", c.ID), &c.ChannelRecord)
}

// Last fetches the channel's latest sale, and pays nothing. Sale.Count is 0 if nothing has been sold yet.
func (c *Channel) Last(ctx context.Context) (Sale, error) { return c.sendPromise(ctx, "promises", 0) }

// Pay buys one new reading. It retries until ctx ends while the portal, the device or a new reading is unavailable.
// Neither a retry nor a call after an error pays twice.
func (c *Channel) Pay(ctx context.Context) (Sale, error) {
	// Remember every total that this call signs, because a device may refuse a payment promise and still keep it. If the
	// device later reports one of these totals, the reading is already paid for.
	signed := map[uint64]bool{}
	for {
		cum, err := c.nextPromiseAmount(ctx)
		if err != nil {
			return Sale{}, err
		}
		signed[cum] = true
		before := c.lastSale
		s, err := c.sendPromise(ctx, "promises", cum)
		switch p := asProblem(err); {
		case err == nil && s.Cum > 0 && signed[s.Cum] && (s.Count == 0 || s.Count == before.Count && s.Time == before.Time):
			return Sale{}, errors.New("the device used the promise for a call on the same channel; buy the reading again")
		case err == nil && s.Cum > 0 && signed[s.Cum]:
			return s, nil
		// The reply carried only the current total, so try again. This happens when a channel is resumed, or when another
		// process paid first.
		case err == nil:
			continue
		case ctx.Err() != nil:
			return Sale{}, context.Cause(ctx)
		case p != nil && p.Status == http.StatusPaymentRequired && cum > 0:
			c.lastSale.Price = 0 // fetch the new price
		case errors.Is(err, errReplyMismatch),
			p != nil && p.Status != http.StatusTooManyRequests && p.Status != http.StatusServiceUnavailable:
			return Sale{}, err
		}
		if c.OnRetry != nil {
			c.OnRetry(err)
		}
		if err := ctxtime.Sleep(ctx, retryInterval); err != nil {
			return Sale{}, err
		}
	}
}

// nextPromiseAmount returns the cumulative amount to sign for the next reading. It returns 0 if the channel's total and
// the price must first be fetched from the device.
func (c *Channel) nextPromiseAmount(ctx context.Context) (uint64, error) {
	cum, price := c.lastSale.Cum, c.lastSale.Price
	if price == 0 {
		return 0, nil
	}
	if price > c.MaxPrice {
		c.lastSale.Price = 0
		return 0, fmt.Errorf("a reading costs %d, above the limit of %d; raise it (--max-price) or close the channel",
			price, c.MaxPrice)
	}
	covered := func() bool { return cum <= c.Deposit && price <= c.Deposit-cum }
	if !covered() { // the deposit may have been raised
		if err := c.refresh(ctx); err != nil {
			return 0, err
		}
	}
	if !covered() {
		return 0, fmt.Errorf("%w (%d of %d); close the channel and open a new one", ErrDepositSpent, cum, c.Deposit)
	}
	return cum + price, nil
}

var errReplyMismatch = errors.New("the device's reply does not match your promises; close the channel")

// sendPromise signs and sends a promise for a cumulative amount (the parameter cum). If the device reports a higher
// total, the reply must include the payer's own signature for that total.
func (c *Channel) sendPromise(ctx context.Context, route string, cum uint64) (Sale, error) {
	w := &c.account.wallet
	p := market.SignPromise(w.Scheme, w.Seed, c.chainID, c.ID, cum)
	var reply struct {
		Sale
		Signature string
	}
	body := fmt.Appendf(nil, `{"cum":"%d","signature":"%x"}`, cum, p.Sig)
	if err := c.post(ctx, route, body, &reply); err != nil {
		return Sale{}, err
	}
	sig, err := hex.DecodeString(reply.Signature)
	if err != nil || reply.Price == 0 || reply.Cum < cum ||
		reply.Cum > cum && !w.Scheme.Verify(w.Scheme.Public(w.Seed), market.PromiseMessage(c.chainID, c.ID, reply.Cum), sig) {
		return Sale{}, errReplyMismatch
	}
	if c.lastSale = reply.Sale; c.MaxPrice == 0 {
		c.MaxPrice = reply.Price
	}
	return reply.Sale, nil
}

// Close asks the device to claim its payment, which refunds the rest of the deposit at once. If the device does not
// claim the payment, or lacks its owner's key, the channel's settlement period starts instead. At the end of that
// period, the ledger refunds the unclaimed part of the deposit. After Close, State shows whether the channel is closed
// or settling.
func (c *Channel) Close(ctx context.Context) error {
	request, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	_, _ = c.sendPromise(request, "close", 0) // the outcome is read from the ledger below
	if err := c.refresh(ctx); err != nil || c.State != "open" {
		return err
	}
	return c.startSettling(ctx)
}

func (c *Channel) startSettling(ctx context.Context) error {
	_, err := c.account.Send(ctx, &market.ChannelStartSettle{Channel: c.ID})
	if p := asProblem(err); err != nil && (p == nil || market.Code(p.Code) != market.ErrChannelState) {
		return err
	}
	return c.refresh(ctx)
}
