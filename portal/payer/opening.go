// SPDX-License-Identifier: Apache-2.0

package payer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/devicerelay"
	"github.com/edgebft/edgebft/portal/internal/direct"
	"github.com/edgebft/edgebft/portal/internal/spending"
	"github.com/edgebft/edgebft/workloads/market"
)

// adopt continues the account's largest open channel to the device, if it has any, and reports whether the device
// accepts that channel. The channel's total is the amount of the device's last promise, if that has the payer's
// signature. Channels for single readings, which have a price, are left alone.
func (f *funding) adopt(ctx context.Context) (usable bool, err error) {
	h, err := f.readHoldings(ctx)
	if err != nil {
		return false, err
	}
	period, err := f.settlementPeriod(ctx)
	if err != nil {
		return false, err
	}
	var best *client.Channel
	for _, c := range h.toPayee {
		suitable := c.State == "open" && c.Price == 0 && c.SettleMS >= minSettleMS && c.SettleMS <= period
		if suitable && (best == nil || c.Deposit > best.Deposit) {
			best = c
		}
	}
	if best == nil {
		return false, nil
	}
	status, err := retryThrottled(ctx, f.device.client.Status)
	if err != nil {
		return false, err
	}
	f.Value = spending.Seller{
		Channel: direct.ID(best.ID), Chain: status.Chain, Opened: time.Now().Unix(), Deposit: best.Deposit, Adopted: true,
	}
	if err := f.Save(); err != nil {
		return false, err
	}
	return f.syncWithDevice(ctx)
}

const minSettleMS = uint64(devicerelay.MinSettle / time.Millisecond)

func (f *funding) settlementPeriod(ctx context.Context) (uint64, error) {
	var rules struct {
		Params struct {
			Recommended uint64 `json:"channel_settle_ms,string"`
			Shortest    uint64 `json:"s_min_ms,string"`
		}
	}
	err := f.device.get(ctx, "/v1/params", &rules)
	return max(rules.Params.Recommended, rules.Params.Shortest, minSettleMS), err
}

// open opens a new channel. It stores the transaction before sending it, so that a crash does not lead to a second
// deposit. If another program takes the nonce first, open returns without a channel or an error.
func (f *funding) open(ctx context.Context) error {
	lock, err := f.device.dir.LockAccount(ctx)
	if err != nil {
		return err
	}
	defer lock.Close()
	p, err := f.buildChannelOpen(ctx)
	if err != nil {
		return err
	}
	op, err := retryThrottled(ctx, func(ctx context.Context) ([]byte, error) { return f.account.Sign(ctx, p) })
	if err != nil {
		return err
	}
	tx, _, err := market.DecodeTx(op)
	if err != nil {
		return err
	}
	f.Value = spending.Seller{
		Channel: direct.ID(market.ChannelID(tx.Chain, tx.Sender, p.Payee, tx.Nonce)), Chain: tx.Chain,
		Opened: time.Now().Unix(), Opening: op, Previous: f.Value.Previous,
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return f.finishOpening(ctx, false)
}

func (f *funding) buildChannelOpen(ctx context.Context) (*market.ChannelOpen, error) {
	h, err := f.readHoldings(ctx)
	if err != nil {
		return nil, err
	}
	settling := 0
	for _, c := range h.toPayee {
		if c.State == "settling" {
			settling++
		}
	}
	if settling >= maxSettlingChannels {
		return nil, fmt.Errorf("%d channels to this device are still settling; wait for their refunds", settling)
	}
	deposit, errFunds := f.amount(h, f.Value)
	period, err := f.settlementPeriod(ctx)
	return &market.ChannelOpen{Payee: h.payee, Deposit: deposit, SettleMS: period}, cmp.Or(errFunds, err)
}

// finishOpening submits the stored ChannelOpen transaction, if any, and records its outcome. A rejected transaction's
// channel is used if it exists:
//   - A resumed transaction, which an earlier call stored, may have executed long ago.
//   - Otherwise another program with the same key has opened the channel, which is then adopted.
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
	record, err := f.readChannel(ctx, s.Channel)
	if refused && isNotFound(err) {
		f.Value = spending.Seller{Previous: s.Previous} // if the channel appears after all, the next call adopts it
		if code := market.Code(refusal.Code); code == market.ErrNonceReplay || code == market.ErrExpired {
			failure = nil // the caller signs again
		}
		return cmp.Or(f.Save(), failure)
	}
	if err != nil {
		return err
	}
	s.Opening, s.Deposit, s.Funded, f.reportedClosed = nil, record.Deposit, record.Deposit, false
	s.Adopted = refused && !resumed
	if s.Adopted {
		return f.Save()
	}
	return cmp.Or(f.Save(), f.logFee(f.fee()))
}
