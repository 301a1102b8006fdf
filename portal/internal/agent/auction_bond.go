// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/edgebft/edgebft/workloads/market"
)

const bondMode = "bond"

var errUnpaid = errors.New("cannot pay the winning bid")

// paymentWindowMS returns how long each successive winner of a new auction has to pay. It is 0 unless bond mode is on.
func (b *bidder) paymentWindowMS() uint32 {
	if !b.config.Bond {
		return 0
	}
	return uint32(min(2*b.revealWindowMS(), math.MaxUint32))
}

// payWinningBid pays the amount of the bid if it is this account's turn to pay.
func (b *bidder) payWinningBid(ctx context.Context, x bid, a *auction) error {
	if a.Candidate != b.account.Number {
		b.Logger.Info("waiting: the win passes on if a higher bidder does not pay", "device", fmt.Sprintf("%x", x.Device))
		return nil
	}
	_, err := b.account.Send(ctx, &market.AwardPay{Auction: market.ID(x.Auction), Amount: x.Amount})
	switch {
	case rejectedWith(err, market.ErrAlreadyAwarded, market.ErrPhase, market.ErrNotWinner, market.ErrPayLate):
		return nil // the next event reports the outcome
	case rejectedWith(err, market.ErrFunds):
		return fmt.Errorf("%w of %d: fund the account and rerun the command within %s, "+
			"or the bond is forfeited", errUnpaid, x.Amount, formatPeriod(uint64(a.PayMS)))
	}
	return err
}

// checkBondForfeited checks whether this account has forfeited the bond of a revealed bid, by winning and then not
// paying. If so, checkBondForfeited reports the loss and deletes the bid.
func (b *bidder) checkBondForfeited(ctx context.Context, x bid, a *auction) (forfeited bool, err error) {
	if a.Mode != bondMode || a.Position == 0 {
		return false, nil
	}
	var mine struct{ State string }
	err = getWithRetry(ctx, b.client, fmt.Sprintf("/v1/auctions/%x/bids/%d", x.Auction, b.account.Number), &mine)
	// If the ledger has pruned the bid, infer the outcome: the bond was forfeited if a lower bid won, or if every bidder
	// had its turn to pay.
	if forfeited = mine.State == "defaulted"; isNotFound(err) {
		forfeited = a.Winner != 0 && a.Price < x.Amount ||
			a.Phase == "failed" && uint64(a.Position) < b.rules.maxWinnerAttempts
	} else if err != nil {
		return false, err
	}
	if !forfeited {
		return false, nil
	}
	b.Logger.Warn("the win was not paid in time, so the bond is forfeited",
		"device", fmt.Sprintf("%x", x.Device), "bond", a.Bond)
	b.notifyBid(x.Device, BidUpdate{Event: "defaulted", Fine: a.Bond})
	return true, b.bids.drop(market.ID(x.Auction))
}
