// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/edgebft/edgebft/internal/base/arith"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// biddingWindowMarginMS is added to the minimum bidding time that a device's owner requires. The ledger counts the
// bidding time from the execution of the request that opens the auction. The margin covers the delay between building
// and executing that request.
const biddingWindowMarginMS = 10_000

// auctionRules are the ledger's parameters that concern a bidder.
type auctionRules struct{ version, minWindowMS, defaultTermMS, holdPricePerHour, fineBps, maxWinnerAttempts uint64 }

func (b *bidder) loadRules(ctx context.Context) (err error) {
	r := &b.rules
	for p, into := range map[market.Param]*uint64{
		market.RulesVersion: &r.version, market.WMin: &r.minWindowMS, market.GrantTerm: &r.defaultTermMS,
		market.HoldPrice: &r.holdPricePerHour, market.NoRevealBps: &r.fineBps, market.Cascade: &r.maxWinnerAttempts,
	} {
		if *into, err = fetchParam(ctx, b.client, p); err != nil {
			return err
		}
	}
	return nil
}

// fine returns the part of the locked amount that a bidder loses by not revealing its bid.
func (r *auctionRules) fine(lock uint64) uint64 {
	return lock/10_000*r.fineBps + lock%10_000*r.fineBps/10_000
}

// bidPlan is a bid that bidder.planBid has checked and that is yet to be placed.
type bidPlan struct {
	device market.ID
	// accessDurationMS is the duration of access in ms. biddingWindowMS is the bidding time of the auction to open, or 0
	// if an auction is already running.
	accessDurationMS, biddingWindowMS uint64
	reservePrice                      uint64
	// budget is the part of the balance that is set aside for the bid.
	budget uint64
	// openErr is the error that the portal returned for the request to open the auction. The error cannot be verified, so
	// the bidder still checks the device's record for an auction.
	openErr error
	// bidExists is set if the bid store already has a bid for the device's running auction.
	bidExists bool
}

// planBid checks a bid against the device's running auction or, if none is running, against the owner's terms. It
// subtracts the bid's cost from freeFunds.
func (b *bidder) planBid(ctx context.Context, device market.ID) (p bidPlan, err error) {
	var d struct {
		ownerTerms
		Owner       uint64 `json:",string"`
		LiveAuction id
	}
	if err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/devices/%x", device), &d); err != nil {
		return p, err
	}
	p.device = device
	if _, p.bidExists = b.bids.find(market.ID(d.LiveAuction)); p.bidExists {
		return p, nil
	}
	asked := uint64(b.config.Term.Milliseconds())
	a := auction{Phase: "commit", Mode: "full", Term: cmp.Or(d.Term, b.rules.defaultTermMS), Reserve: d.MinPrice}
	p.accessDurationMS = cmp.Or(asked, a.Term)
	costs := uint64(b.account.Fee()) // the cost of opening the auction
	switch {
	case d.Owner == b.account.Number:
		return p, errors.New("you own this device")
	case d.LiveAuction != id{}:
		if err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/auctions/%x", d.LiveAuction), &a); err != nil {
			return p, err
		}
	case !d.CheckedIn:
		return p, errors.New("the owner does not offer the device at auction")
	default:
		p.biddingWindowMS = uint64(max(1, b.config.Commit.Milliseconds()))
		if b.rules.version < 2 { // in those versions, the price does not depend on the duration of access
			a.Term = p.accessDurationMS
			break
		}
		if b.rules.version < ownerTermsRulesVersion {
			a.Term = min(a.Term, p.accessDurationMS)
		} else {
			p.biddingWindowMS = max(p.biddingWindowMS, min(cmp.Or(d.WindowMS, b.rules.minWindowMS), 1<<60)+biddingWindowMarginMS)
			if err := b.checkBiddingWindow(p.biddingWindowMS); err != nil {
				return p, err
			}
			costs += b.openingDeposit(p.biddingWindowMS)
		}
		a.Reserve = max(d.MinPrice, arith.MulDivUp(d.HourPrice, a.Term, msPerHour))
		if b.config.Bond {
			a.Mode, a.Bond, a.PayMS = bondMode, a.Reserve, b.paymentWindowMS()
		}
	}
	if err := cmp.Or(b.checkAuction(&a, p.accessDurationMS), b.checkAuctionDuration(&a)); err != nil {
		return p, err
	}
	if err := b.checkActivity(ctx, device); err != nil {
		return p, err
	}
	if err := b.checkPurchaseAddsAccess(ctx, device, feed.ID(b.chainID, device, feed.Live), a.Term); err != nil {
		return p, err
	}
	p.reservePrice = a.Reserve
	p.budget, err = b.reserveFunds(&a, costs)
	return p, err
}

// loadFunds sets freeFunds to the account's balance, minus the amounts that may still be due for the stored bids.
func (b *bidder) loadFunds(ctx context.Context) error {
	var own struct {
		Balance uint64 `json:",string"`
	}
	if err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/accounts/%d", b.account.Number), &own); err != nil {
		return err
	}
	b.freeFunds = own.Balance
	for _, x := range b.bids.list {
		var a auction
		if err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/auctions/%x", x.Auction), &a); err != nil && !isNotFound(err) {
			return err
		}
		if a.Phase == "commit" || a.Phase == "reveal" || a.Phase == "pay" {
			if b.freeFunds -= min(b.freeFunds, 2*uint64(b.account.Fee())); a.Mode == bondMode {
				b.freeFunds -= min(b.freeFunds, x.Amount)
			}
		}
	}
	return nil
}

// reserveFunds sets aside the cost of opening an auction and the budget for completing a bid in it.
func (b *bidder) reserveFunds(a *auction, opening uint64) (budget uint64, err error) {
	fee := uint64(b.account.Fee())
	lock, costs := max(b.config.Most, b.config.Bid), opening+2*fee
	if a.Mode == bondMode { // the winner pays while its bond is still locked, so reserve both amounts
		lock, costs = b.config.Bid, costs+min(a.Bond, 1<<63)+fee
	}
	if b.freeFunds < lock || b.freeFunds-lock < costs {
		return 0, fmt.Errorf("the bid locks %d tokens and needs %d for deposit and fees, but the remaining balance is %d",
			lock, costs, b.freeFunds)
	}
	b.freeFunds -= lock + costs
	return lock + costs - opening, nil
}

// auctionLengthMS returns the total duration of an auction that this bidder opens with the given bidding time.
func (b *bidder) auctionLengthMS(window uint64) uint64 {
	return window + b.revealWindowMS() + b.rules.maxWinnerAttempts*uint64(b.paymentWindowMS())
}

func (b *bidder) openingDeposit(window uint64) uint64 {
	return arith.MulDivUp(1, b.auctionLengthMS(window)+biddingWindowMarginMS, msPerHour) * b.rules.holdPricePerHour
}

// checkBiddingWindow returns an error if the minimum bidding time that a device's owner requires would cost much more
// time or money than the user asked for.
func (b *bidder) checkBiddingWindow(window uint64) error {
	asked := uint64(b.config.Commit.Milliseconds())
	switch deposit := b.openingDeposit(window); {
	case window > asked+maxImposedExtensionMS:
		return fmt.Errorf("the owner requires %s of bidding, which locks the bid: raise --commit to accept that",
			formatPeriod(window))
	case deposit > max(b.config.Bid, b.openingDeposit(asked)):
		return fmt.Errorf("the owner requires %s of bidding, and the deposit of %d tokens for that is refunded only "+
			"up to the bid: raise --commit to accept that", formatPeriod(window), deposit)
	}
	return nil
}

func (b *bidder) revealWindowMS() uint64 {
	return max(uint64(b.config.Reveal.Milliseconds()), b.rules.minWindowMS)
}

// checkAuctionDuration rejects another account's auction that locks the bid for much longer than the user asked for.
func (b *bidder) checkAuctionDuration(a *auction) error {
	left := a.RevealUntil - min(a.RevealUntil, b.portalStatus.currentTime()+uint64(time.Since(b.startedAt).Milliseconds()))
	if a.Mode == bondMode {
		left += b.rules.maxWinnerAttempts * uint64(a.PayMS)
	}
	if a.Requester != b.account.Number &&
		left > b.auctionLengthMS(uint64(b.config.Commit.Milliseconds()))+maxImposedExtensionMS {
		return fmt.Errorf("the auction may lock the bid for %s: bid later, or raise --commit to accept that",
			formatPeriod(left))
	}
	return nil
}

// checkAuction returns an error if the bid cannot win the auction, or if the auction sells a shorter access than the
// given term, in ms.
func (b *bidder) checkAuction(a *auction, term uint64) error {
	switch {
	case a.Phase != "commit" || a.Kind == "english":
		return errors.New("another account's auction is running and does not accept sealed bids now: retry later")
	case a.Term < term:
		return fmt.Errorf("the auction sells %s of access, not %s: lower --for to accept that",
			formatPeriod(a.Term), formatPeriod(term))
	case b.config.Bid < a.Reserve:
		return fmt.Errorf("the bid of %d is below the reserve of %d tokens for %s: raise --bid",
			b.config.Bid, a.Reserve, formatPeriod(a.Term))
	case a.Mode == bondMode && uint64(a.PayMS) < b.rules.minWindowMS:
		return fmt.Errorf("the auction allows only %s to pay, which risks the bond: wait for the next auction",
			formatPeriod(uint64(a.PayMS)))
	case a.Mode == bondMode && a.Bond > max(b.config.Bid, b.config.Most):
		return fmt.Errorf("the auction's bond of %d tokens exceeds the bid: raise --lock to accept it", a.Bond)
	}
	return nil
}

// missedReveal reports whether the bid was fined because it was not revealed before the auction closed.
func (b *bidder) missedReveal(ctx context.Context, x bid, a *auction) (bool, error) {
	var mine struct{ State string }
	err := getWithRetry(ctx, b.client, fmt.Sprintf("/v1/auctions/%x/bids/%d", x.Auction, b.account.Number), &mine)
	if isNotFound(err) { // the ledger has pruned the bid
		cancelledEarly := a.Phase == "cancelled" && a.Winner == 0
		return x.Fine != 0 && a.Winner != b.account.Number && !cancelledEarly, nil
	}
	return mine.State == "unrevealed", err
}
