// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/edgebft/edgebft/internal/system/warn"
	"github.com/edgebft/edgebft/portal/internal/turn"
	"github.com/edgebft/edgebft/workloads/market"
)

// paymentTypes are the transactions that take the sender's tokens again if they execute again. For the other types, a
// repetition costs only the fee.
var paymentTypes = []market.Type{
	market.TypeTransfer, market.TypeRemoteTransfer, market.TypeChannelOpen, market.TypeChannelDeposit,
	market.TypeAccessBuy, market.TypeAuctionOpen, market.TypeAuctionBatchOpen, market.TypeServicePost,
	market.TypeStakeDeposit, market.TypeFeatureUnlock, market.TypeShipmentEscrow, market.TypeSessionReserve,
	market.TypeEnergyOrder, market.TypeCoverOpen,
}

// maxUnprovedFees bounds the fees that one Send can cost if a portal executes each attempt and reports a nonce error.
const maxUnprovedFees = 10

// Send signs a transaction, with co-signers if it needs any, and retries until the portal reports the outcome. A
// rejection is returned as a *Problem. If ctx ends first, the transaction may still be ordered up to a minute later.
//
// If another program takes the account's nonce first, Send signs again. It does not do so for a payment or deposit
// unless it can verify the rejection, which needs several portals. A portal could otherwise execute both signatures.
// The Go programs of one machine therefore take turns in sending for an account.
func (a *Account) Send(ctx context.Context, p market.Payload, co ...market.Signer) (*Receipt, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.isProved() {
		release, err := turn.Take(ctx, a.wallet.Seed, a.client.URL())
		if err != nil {
			return nil, err
		}
		defer release()
	}
	refreshed := false
	if time.Since(a.refreshedAt) > feeCacheTTL {
		refreshed = a.refresh(ctx) == nil // on failure, use the cached fee; the ledger rejects it if it is too low
	}
	for attempt := 1; ; attempt++ {
		if err := a.checkFee(); err != nil {
			return nil, err
		}
		proved := a.isProved()
		keepsNonce := !proved && slices.Contains(paymentTypes, p.Type())
		// Fetch the current nonce before sending. If a portal rejected an outdated nonce, the client could not verify that
		// rejection.
		if proved {
			if nonce, err := a.fetchLastNonce(ctx); err == nil {
				a.wallet.Nonce = nonce
			}
		} else if keepsNonce && attempt == 1 {
			if err := a.awaitNonce(ctx); err != nil {
				return nil, err
			}
		}
		before, fee := a.wallet.Nonce, a.wallet.Fee
		a.wallet.ValidUntil = a.nextExpiry()
		op, err := a.wallet.Tx(p, co...)
		if err != nil {
			return nil, err
		}
		r, err := a.client.Post(ctx, op)
		refusal := asProblem(err)
		if refusal == nil {
			return r, err
		}
		if refusal.NextNonce > 0 {
			a.wallet.Nonce = refusal.NextNonce - 1
		}
		code := market.Code(refusal.Code)
		if (code == market.ErrExpired || code == market.ErrFee) && !refreshed {
			// Retry with the current fee and ledger time. A client that verifies responses does not retry after ErrFee unless
			// the fee has risen, because the error otherwise means only that the sender could not afford the fee. The
			// rejected transaction can then still execute later, so signing a second transaction could pay twice.
			refreshed = a.refresh(ctx) == nil
			if refreshed && (!proved || code == market.ErrExpired || a.wallet.Fee > fee) {
				if keepsNonce { // at most one of the two signatures can execute
					a.wallet.Nonce = before
				}
				continue
			}
		}
		switch {
		case code != market.ErrNonceReplay && code != market.ErrNonceGap, a.wallet.Nonce == before:
		case keepsNonce || !proved && fee > 0 && attempt >= maxUnprovedFees:
			refusal.Detail = "the portal reports that another program used the account at the same time; " +
				"check the account before you repeat the command"
		default: // another program uses the same account, so retry with the corrected nonce
			continue
		}
		return nil, refusal
	}
}

func (a *Account) isProved() bool { return a.client.selector.provedLedger.Load() != nil }

// awaitNonce updates the wallet's nonce. Like Post, it retries while the portal is down or busy.
func (a *Account) awaitNonce(ctx context.Context) error {
	for {
		nonce, err := a.fetchLastNonce(ctx)
		wait, p := retryInterval, asProblem(err)
		switch {
		case err == nil:
			a.wallet.Nonce = nonce
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case p != nil && p.Status != http.StatusTooManyRequests && p.Status != http.StatusServiceUnavailable:
			return p
		case p != nil:
			wait = max(wait, p.Retry)
		}
		if !isThrottled(err) {
			warn.Printf(ctx, "the transaction is unconfirmed; retrying until interrupted: %.500q", err)
		}
		if err := sleep(ctx, wait); err != nil {
			return err
		}
	}
}
