// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// windowMarginMS is added to an owner's minimum bidding time, which the ledger measures when it executes the request.
const windowMarginMS = 10_000

// auctionRules are the ledger's parameters that concern a bidder.
type auctionRules struct{ version, minWindow, defaultTerm, holdPrice, fineBps, cascade uint64 }

func (b *bidder) loadRules(ctx context.Context) (err error) {
	r := &b.rules
	for p, into := range map[market.Param]*uint64{
		market.RulesVersion: &r.version, market.WMin: &r.minWindow, market.GrantTerm: &r.defaultTerm,
		market.HoldPrice: &r.holdPrice, market.NoRevealBps: &r.fineBps, market.Cascade: &r.cascade,
	} {
		if *into, err = param(ctx, b.client, p); err != nil {
			return err
		}
	}
	return nil
}

// fine is the part of a lock that an unrevealed bid forfeits.
func (r *auctionRules) fine(lock uint64) uint64 {
	return lock/10_000*r.fineBps + lock%10_000*r.fineBps/10_000
}

// bidPlan is a bid that has passed the checks.
type bidPlan struct {
	device market.ID
	// term is the duration of access in ms. window is the bidding time of a new auction, or 0 if one is running.
	term, window uint64
	reserve      uint64
	// resumed is set if the bid exists already.
	resumed bool
}

// plan checks a bid against the running auction, or else the owner's terms, and subtracts its cost from funds.
func (b *bidder) plan(ctx context.Context, device market.ID, funds *uint64) (p bidPlan, err error) {
	var d struct {
		ownerTerms
		Owner       uint64 `json:",string"`
		LiveAuction id
	}
	if err := ask(ctx, b.client, fmt.Sprintf("/v1/devices/%x", device), &d); err != nil {
		return p, err
	}
	p.device = device
	if _, p.resumed = b.bids.of(market.ID(d.LiveAuction)); p.resumed {
		return p, nil
	}
	asked := uint64(b.want.Term.Milliseconds())
	a := auction{Phase: "commit", Mode: "full", Term: cmp.Or(d.Term, b.rules.defaultTerm), Reserve: d.MinPrice}
	p.term = cmp.Or(asked, a.Term)
	costs := 3 * uint64(b.account.Fee()) // to open, commit and reveal
	switch {
	case d.Owner == b.account.Number:
		return p, errors.New("you own this device")
	case d.LiveAuction != id{}:
		if err := ask(ctx, b.client, fmt.Sprintf("/v1/auctions/%x", d.LiveAuction), &a); err != nil {
			return p, err
		}
	case !d.CheckedIn:
		return p, errors.New("the owner does not offer the device at auction")
	default:
		p.window = uint64(max(1, b.want.Commit.Milliseconds()))
		if b.rules.version < 2 { // any term costs the same
			a.Term = p.term
			break
		}
		if b.rules.version < ownerTermsRules {
			a.Term = min(a.Term, p.term)
		} else {
			p.window = max(p.window, min(cmp.Or(d.WindowMS, b.rules.minWindow), 1<<60)+windowMarginMS)
			costs += prorate(1, p.window+b.revealMS()+b.rules.cascade*uint64(b.payMS())+windowMarginMS, hour) * b.rules.holdPrice
		}
		a.Reserve = max(d.MinPrice, prorate(d.HourPrice, a.Term, hour))
		if b.want.Bond {
			a.Mode, a.Bond, a.PayMS = bondMode, a.Reserve, b.payMS()
		}
	}
	if err := b.checkAuction(&a, p.term); err != nil {
		return p, err
	}
	if err := b.checkActivity(ctx, device); err != nil {
		return p, err
	}
	if err := b.checkOverlap(ctx, device, feed.ID(b.chain, device, feed.Live), a.Term); err != nil {
		return p, err
	}
	lock := max(b.want.Most, b.want.Bid)
	if a.Mode == bondMode { // the bond is still locked when the winner pays
		lock, costs = b.want.Bid, costs+min(a.Bond, 1<<63)+uint64(b.account.Fee())
	}
	if *funds < lock || *funds-lock < costs {
		return p, fmt.Errorf("the bid locks %d tokens and needs %d for deposit and fees, but the remaining balance is %d",
			lock, costs, *funds)
	}
	p.reserve = a.Reserve
	*funds -= lock + costs
	return p, nil
}

func (b *bidder) revealMS() uint64 {
	return max(uint64(b.want.Reveal.Milliseconds()), b.rules.minWindow)
}

// checkAuction returns an error if the bid cannot win the auction, or would win less than term.
func (b *bidder) checkAuction(a *auction, term uint64) error {
	switch {
	case a.Phase != "commit" || a.Kind == "english":
		return errors.New("another account's auction is running and does not accept sealed bids now: retry later")
	case a.Term < term:
		return fmt.Errorf("the auction sells %s of access, not %s: lower --for to accept that",
			periodText(a.Term), periodText(term))
	case b.want.Bid < a.Reserve:
		return fmt.Errorf("the bid of %d is below the reserve of %d tokens for %s: raise --bid",
			b.want.Bid, a.Reserve, periodText(a.Term))
	case a.Mode == bondMode && uint64(a.PayMS) < b.rules.minWindow:
		return fmt.Errorf("the auction allows only %s to pay, which risks the bond: wait for the next auction",
			periodText(uint64(a.PayMS)))
	case a.Mode == bondMode && a.Bond > max(b.want.Bid, b.want.Most):
		return fmt.Errorf("the auction's bond of %d tokens exceeds the bid: raise --lock to accept it", a.Bond)
	}
	return nil
}

// missedReveal reports whether a closed auction fined the bid.
func (b *bidder) missedReveal(ctx context.Context, x bid, a *auction) (bool, error) {
	var mine struct{ State string }
	err := ask(ctx, b.client, fmt.Sprintf("/v1/auctions/%x/bids/%d", x.Auction, b.account.Number), &mine)
	if absent(err) { // pruned
		cancelledEarly := a.Phase == "cancelled" && a.Winner == 0
		return x.Fine != 0 && a.Winner != b.account.Number && !cancelledEarly, nil
	}
	return mine.State == "unrevealed", err
}
