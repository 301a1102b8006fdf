// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"

	"github.com/edgebft/edgebft/internal/base/arith"
)

func (s *State) auctionOpen(p *AuctionOpen) Code {
	if p.Mode == Bond && p.Kind != FirstPrice {
		return ErrLimit
	}
	if code := s.checkAuctionable(p.Device); code != OK {
		return code
	}
	if code := s.checkAuctionWindows(p.Mode, p.CommitUntil, p.RevealUntil, p.PayMS); code != OK {
		return code
	}
	terms, code := s.resolveAuctionTerms(*p, false)
	if code == OK {
		s.appendResultID(s.startAuction(&terms))
	}
	return code
}

// resolveAuctionTerms checks a requested auction against the terms of the device's owner, and returns the auction to
// start. If atFloor is set, the reserve price becomes the owner's minimum price, which must not exceed p.Reserve.
func (s *State) resolveAuctionTerms(p AuctionOpen, atFloor bool) (AuctionOpen, Code) {
	d := s.devices.get(p.Device)
	bound := s.usesRulesV5() && d.Owner != s.tx.Sender
	if bound && (s.msUntil(p.CommitUntil) < cmp.Or(d.WindowMS, s.param(WMin)) || p.Mode == Bond && uint64(p.PayMS) < s.param(WMin)) {
		return p, ErrWindowShort
	}
	term, minPrice, code := s.termAndMinPrice(d, p.Term)
	if code != OK {
		return p, code
	}
	if bound {
		term, minPrice, _ = s.termAndMinPrice(d, 0)
	}
	if p.Reserve < minPrice {
		return p, ErrReserve
	}
	if p.Term = term; bound || atFloor {
		p.Reserve = minPrice
	}
	switch {
	case !s.isBondSufficient(p.Mode, p.Bond, p.Reserve), bound && p.Mode == Bond && p.Bond > p.Reserve:
		return p, ErrEscrow
	case s.accounts.get(s.tx.Sender).Balance < s.auctionDeposit(s.tx.Sender, &p):
		return p, ErrFunds
	case s.isAtOpenObjectLimit(s.tx.Sender):
		return p, ErrLimit
	}
	return p, OK
}

// auctionDeposit returns the amount that a requester locks for occupying another account's device.
func (s *State) auctionDeposit(requester uint64, p *AuctionOpen) uint64 {
	if s.devices.get(p.Device).Owner == requester {
		return 0
	}
	return s.occupancyCost(s.msUntil(s.latestBidderDeadline(p.Mode, p.RevealUntil, p.PayMS, s.Position())), s.Position())
}

// settleAuctionDeposit divides the deposit of the account that requested an auction, when the auction ends. The
// requester gets a refund in these cases:
//   - If its bid won, the refund is the price.
//   - If its bid lost without a default, the refund is the amount of the bid.
//   - If the auction was cancelled early, the refund is at least the occupancy cost of the unused time.
//
// The refund never exceeds the deposit. The device's owner gets the rest.
//
// Since version 8, the treasury gets the refund if nothing was sold, because the requester's accomplices could outbid it
// and default. The owner does not get it, because the owner's accomplices could do the same.
func (s *State) settleAuctionDeposit(id ID, a *Auction) {
	var refund uint64
	if b := s.bids.get(partyKey{id, a.Requester}); b != nil && (b.State == BidWon || b.State == BidLost) {
		refund = max(b.Amount, a.Reserve) // a cancelled bid may still be sealed
		if b.State == BidWon {
			refund = a.Price
		}
	}
	if s.Now() < a.biddingEnd() {
		refund = max(refund, s.occupancyCost(s.msUntil(s.latestBidderDeadline(a.Mode, a.RevealUntil, a.PayMS, a.Opened)), a.Opened))
	}
	refund = min(refund, a.Deposit)
	s.unlockFunds(a.Requester, PotBids, a.Deposit, a.Owner, a.Deposit-refund)
	if a.Phase == PhaseFailed && s.paysFinesToTreasury(a.Opened) {
		s.debit(a.Requester, refund)
		s.creditPot(Kitty, refund)
	}
	a.Deposit = 0
}

// checkAuctionable checks that the device exists, is not revoked, is checked in and has no live auction.
func (s *State) checkAuctionable(device ID) Code {
	d := s.devices.get(device)
	switch {
	case d == nil:
		return ErrDeviceUnknown
	case d.Revoked:
		return ErrRevoked
	case !d.CheckedIn:
		return ErrNotCheckedIn
	case d.LiveAuction != ID{}:
		return ErrAuctionLive
	}
	return OK
}

// termAndMinPrice returns the duration of the access to be auctioned (the term) and its minimum price. The maximum term
// is set by the owner, and defaults to GrantTerm. The argument "asked" is the requested term; 0 selects the maximum.
// Version 1 of the rules accepts any term at the same price.
func (s *State) termAndMinPrice(d *Device, asked uint64) (term, minPrice uint64, code Code) {
	if s.rulesVersion() < 2 {
		return asked, d.MinPrice, OK
	}
	longest := d.Term
	if longest == 0 {
		longest = s.param(GrantTerm)
	}
	if asked > longest {
		return 0, 0, ErrTerm
	}
	if asked == 0 {
		asked = longest
	}
	return asked, max(d.MinPrice, arith.MulDivUp(d.HourPrice, asked, hourMS)), OK
}

// isBondSufficient reports whether the bond is at least the penalty that an unrevealed bid of the reserve price would
// incur in the auction mode Full. A smaller bond would let bidders block a device with bids that they never pay.
func (s *State) isBondSufficient(mode AuctionMode, bond, reserve uint64) bool {
	return mode == Full || s.rulesVersion() < 2 || bond >= applyBasisPoints(reserve, s.param(NoRevealBps))
}

// checkAuctionWindows checks that now < commitUntil < revealUntil. The reveal window must last at least WMin, so that a
// leader cannot get honest bidders penalised by censoring their reveals. Since version 2 of the rules, the auction must
// also end within AuctionMS. In bond mode, that limit includes the payment windows of all candidates.
func (s *State) checkAuctionWindows(mode AuctionMode, commitUntil, revealUntil uint64, payMS uint32) Code {
	if s.Now() >= commitUntil || commitUntil >= revealUntil {
		return ErrPhase
	}
	if revealUntil-commitUntil < s.param(WMin) {
		return ErrWindowShort
	}
	if s.rulesVersion() >= 2 && s.latestBidderDeadline(mode, revealUntil, payMS, s.Position()) > addSat(s.Now(), s.param(AuctionMS)) {
		return ErrLateEnd
	}
	return OK
}

// latestBidderDeadline returns the last possible deadline for an auction's bidders. That is revealUntil, plus the
// payment windows of all candidates in bond mode.
func (s *State) latestBidderDeadline(mode AuctionMode, revealUntil uint64, payMS uint32, opened uint64) uint64 {
	if mode == Bond {
		return addSat(revealUntil, uint64(payMS)*s.paramAt(Cascade, opened))
	}
	return revealUntil
}

func (s *State) startAuction(p *AuctionOpen) ID { return s.startAuctionFor(s.tx.Sender, p) }

func (s *State) startAuctionFor(requester uint64, p *AuctionOpen) ID {
	id := AuctionID(s.config.currentChainID, p.Device, s.tx.Sender, s.tx.Nonce)
	d := s.devices.mut(p.Device)
	d.LiveAuction = id
	a := s.auctions.put(id, Auction{
		Device: p.Device, Owner: d.Owner, Requester: requester, Kind: p.Kind, Mode: p.Mode, Phase: PhaseCommit,
		Reserve: p.Reserve, Bond: p.Bond, Term: p.Term, CommitUntil: p.CommitUntil, RevealUntil: p.RevealUntil,
		PayMS: p.PayMS, Opened: s.Position(), Deposit: s.auctionDeposit(requester, p),
	})
	s.lockFunds(requester, PotBids, a.Deposit)
	end := p.RevealUntil
	if p.Kind == English {
		end = p.CommitUntil
	}
	s.scheduleExpiry(end, ExpireAuctionClose, id)
	return id
}

// auctionBatchOpen checks each device separately and appends one code per device to the result.
func (s *State) auctionBatchOpen(p *AuctionBatchOpen) Code {
	if p.Mode == Bond && p.Kind != FirstPrice || uint64(len(p.Devices)) > s.param(BatchMax) {
		return ErrLimit
	}
	for i := 1; i < len(p.Devices); i++ {
		if compareID(p.Devices[i-1], p.Devices[i]) >= 0 {
			return ErrLimit
		}
	}
	if code := s.checkAuctionWindows(p.Mode, p.CommitUntil, p.RevealUntil, p.PayMS); code != OK {
		return code
	}
	for _, device := range p.Devices {
		code := s.checkAuctionable(device)
		terms := AuctionOpen{
			Device: device, Kind: p.Kind, Mode: p.Mode, Reserve: p.MaxPrice, Bond: p.Bond,
			Term: p.Term, CommitUntil: p.CommitUntil, RevealUntil: p.RevealUntil, PayMS: p.PayMS,
		}
		if code == OK {
			terms, code = s.resolveAuctionTerms(terms, true)
		}
		if code == OK {
			s.startAuction(&terms)
		}
		s.appendResultCode(code)
	}
	return OK
}

// BatchCodes extracts the per-device result codes from the result of an AuctionBatchOpen.
func BatchCodes(result []byte) []Code {
	var out []Code
	for i := 2; i+1 < len(result); i += 2 {
		out = append(out, CodeOf(result[i:]))
	}
	return out
}
