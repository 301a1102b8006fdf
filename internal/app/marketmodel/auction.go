// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

type auction struct {
	id                            market.ID
	device                        *device
	owner, requester              uint64
	kind                          market.AuctionKind
	mode                          market.AuctionMode
	phase                         market.Phase
	reservePrice, bond            uint64
	accessDurationMS, payPeriodMS uint64
	commitUntil, revealUntil      uint64 // deadlines of the commit and reveal phases
	openPosition                  uint64
	bids                          map[uint64]*bid
	paymentRequestCount           uint64 // number of candidates that were asked to pay
	payer                         uint64 // the candidate that must pay now
	deadline                      uint64 // end of the current phase
	winner                        uint64 // in an English auction also the leading bidder
	price                         uint64
	escrow                        uint64
	extensionCount                uint64
	hasV5Rules                    bool   // opened under version 5 of the rules
	hasV8Rules                    bool   // opened under version 8
	deposit                       uint64 // paid by the requester
	depositCoversUntil            uint64 // end of the time that the deposit pays for
}

type bid struct {
	commitment  market.Hash
	lockedFunds uint64
	amount      uint64
	state       market.BidState
}

// isLive reports whether the auction still locks its device and its funds.
func (a *auction) isLive() bool {
	return a.phase == market.PhaseCommit || a.phase == market.PhasePay || a.phase == market.PhaseAwarded
}

// biddingEnd returns the time at which bidding ends.
func (a *auction) biddingEnd() uint64 {
	if a.kind == market.English {
		return a.commitUntil
	}
	return a.revealUntil
}

func (a *auction) bidders() []uint64 { return slices.Sorted(maps.Keys(a.bids)) }

// rankedBidders returns the bidders that have revealed and can still win, highest amount first. A tie goes to the
// bidder with the smaller hash of auction ID and account.
func (a *auction) rankedBidders() []uint64 {
	var list []uint64
	for _, acct := range a.bidders() {
		if a.bids[acct].state == market.BidRevealed {
			list = append(list, acct)
		}
	}
	slices.SortFunc(list, func(x, y uint64) int {
		h, g := hash("BFTMKT/tie/v1", a.id, x), hash("BFTMKT/tie/v1", a.id, y)
		return cmp.Or(cmp.Compare(a.bids[y].amount, a.bids[x].amount), bytes.Compare(h[:], g[:]))
	})
	return list
}

// checkAuctionable returns OK, or the reason why a device cannot be auctioned.
func (l *Ledger) checkAuctionable(id market.ID) market.Code {
	switch d := l.devices[id]; {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.revoked:
		return market.ErrRevoked
	case !d.isCheckedIn:
		return market.ErrNotCheckedIn
	case d.liveAuction != market.ID{}:
		return market.ErrAuctionLive
	}
	return market.OK
}

func (l *Ledger) checkBiddingWindows(mode market.AuctionMode, commit, reveal uint64, pay uint32) market.Code {
	last := reveal
	if mode == market.Bond { // allow one payment period for each candidate
		last = satAdd(last, uint64(pay)*l.currentParam(market.Cascade))
	}
	switch {
	case commit <= l.now || reveal <= commit:
		return market.ErrPhase
	case reveal-commit < l.currentParam(market.WMin):
		return market.ErrWindowShort
	case l.rulesVersion > 1 && last > satAdd(l.now, l.currentParam(market.AuctionMS)):
		return market.ErrLateEnd
	}
	return market.OK
}

// ownerTerms returns the duration of access to a device, and the owner's minimum price for that duration.
func (l *Ledger) ownerTerms(d *device, term uint64) (ms, price uint64, code market.Code) {
	if l.rulesVersion == 1 {
		return term, d.floorPrice, market.OK
	}
	longest := cmp.Or(d.maxTermMS, l.currentParam(market.GrantTerm))
	if term > longest {
		return 0, 0, market.ErrTerm
	}
	ms = cmp.Or(term, longest)
	price = mulDiv(d.hourlyPrice, ms, 3_600_000)
	if hi, lo := bits.Mul64(d.hourlyPrice, ms); price < math.MaxUint64 && (hi != 0 || lo != price*3_600_000) {
		// Round up.
		if h, l := bits.Mul64(price, 3_600_000); h != hi || l != lo {
			price++
		}
	}
	return ms, max(d.floorPrice, price), market.OK
}

// isBondTooLow reports whether an auction in mode market.Bond demands too small a bond. The bond must cover the minimum
// fine that an unrevealed bid would incur in mode market.Full.
func (l *Ledger) isBondTooLow(mode market.AuctionMode, bond, reserve uint64) bool {
	return l.rulesVersion > 1 && mode == market.Bond && bond < applyBps(reserve, l.currentParam(market.NoRevealBps))
}

// ownerTermsApply reports whether the sender is bound by the terms of the device's owner.
func (l *Ledger) ownerTermsApply(d *device) bool {
	return l.hasRulesVersion5() && l.tx.Sender != d.owner
}

// openOnOwnerTerms opens an auction with the access duration and reserve price that the device's owner has set. On
// entry, a.accessDurationMS is the shortest duration that the sender accepts, and a.reservePrice is the highest reserve
// price that the sender accepts.
func (l *Ledger) openOnOwnerTerms(a auction) (id market.ID, code market.Code) {
	term, reserve, _ := l.ownerTerms(a.device, 0)
	window, bonded := l.currentParam(market.WMin), a.mode == market.Bond
	a.depositCoversUntil = a.revealUntil
	if bonded {
		a.depositCoversUntil = satAdd(a.revealUntil, a.payPeriodMS*l.currentParam(market.Cascade))
	}
	a.deposit = l.reservationCost(a.depositCoversUntil - l.now)
	switch {
	case a.commitUntil-l.now < cmp.Or(a.device.minBiddingMS, window), bonded && a.payPeriodMS < window:
		return id, market.ErrWindowShort
	case a.accessDurationMS > term:
		return id, market.ErrTerm
	case a.reservePrice < reserve:
		return id, market.ErrReserve
	case l.isBondTooLow(a.mode, a.bond, reserve), bonded && a.bond > reserve:
		return id, market.ErrEscrow
	case l.sender().balance < a.deposit:
		return id, market.ErrFunds
	case l.atObjectLimit(l.tx.Sender):
		return id, market.ErrLimit
	}
	l.sender().balance -= a.deposit
	a.accessDurationMS, a.reservePrice, a.requester = term, reserve, l.tx.Sender
	return l.startAuction(a, l.tx.Sender, l.tx.Nonce), market.OK
}

// settleDeposit divides an auction's deposit between the requester and the device's owner. The parameter phase is the
// final phase of the auction.
func (l *Ledger) settleDeposit(a *auction, phase market.Phase) {
	var refund uint64
	if b := a.bids[a.requester]; b != nil && (b.state == market.BidWon || b.state == market.BidLost) {
		refund = cmp.Or(b.amount, a.reservePrice) // an unrevealed bid is valued at the reserve price
		if b.state == market.BidWon {
			refund = a.price
		}
	}
	if phase == market.PhaseCancelled && l.now < a.biddingEnd() {
		refund = max(refund, l.reservationCostAt(a.depositCoversUntil-l.now, a.openPosition))
	}
	refund = min(refund, a.deposit)
	if a.hasV8Rules && phase == market.PhaseFailed {
		l.treasury += refund
	} else {
		l.accounts[a.requester].balance += refund
	}
	l.accounts[a.owner].balance += a.deposit - refund
	a.deposit = 0
}

// startAuction opens an auction.
func (l *Ledger) startAuction(a auction, sender, nonce uint64) market.ID {
	a.id = deriveID("BFTMKT/auction/v1", l.ownChainID, a.device.id, sender, nonce)
	a.owner, a.phase, a.openPosition, a.bids = a.device.owner, market.PhaseCommit, l.appliedCount, make(map[uint64]*bid)
	a.device.liveAuction, a.hasV5Rules = a.id, l.hasRulesVersion5()
	a.hasV8Rules = l.rulesVersion >= 8
	l.auctions[a.id] = &a
	l.scheduleExpiry(a.biddingEnd(), market.ExpireAuctionClose, a.id)
	return a.id
}

func (l *Ledger) auctionOpen(p *market.AuctionOpen) market.Code {
	if p.Mode == market.Bond && p.Kind != market.FirstPrice {
		return market.ErrLimit
	}
	if code := cmp.Or(l.checkAuctionable(p.Device), l.checkBiddingWindows(p.Mode, p.CommitUntil, p.RevealUntil, p.PayMS)); code != market.OK {
		return code
	}
	d := l.devices[p.Device]
	if l.ownerTermsApply(d) {
		id, code := l.openOnOwnerTerms(auction{
			device: d, kind: p.Kind, mode: p.Mode, reservePrice: p.Reserve, bond: p.Bond, accessDurationMS: p.Term,
			payPeriodMS: uint64(p.PayMS), commitUntil: p.CommitUntil, revealUntil: p.RevealUntil,
		})
		l.resultBody = id[:]
		return code
	}
	term, least, code := l.ownerTerms(d, p.Term)
	switch {
	case code != market.OK:
		return code
	case p.Reserve < least:
		return market.ErrReserve
	case l.isBondTooLow(p.Mode, p.Bond, p.Reserve):
		return market.ErrEscrow
	case l.atObjectLimit(l.tx.Sender):
		return market.ErrLimit
	}
	id := l.startAuction(auction{
		device: d, requester: l.tx.Sender, kind: p.Kind, mode: p.Mode, reservePrice: p.Reserve, bond: p.Bond,
		accessDurationMS: term,
		payPeriodMS:      uint64(p.PayMS), commitUntil: p.CommitUntil, revealUntil: p.RevealUntil,
	}, l.tx.Sender, l.tx.Nonce)
	l.resultBody = id[:]
	return market.OK
}

func (l *Ledger) auctionBatchOpen(p *market.AuctionBatchOpen) market.Code {
	sorted := slices.IsSortedFunc(p.Devices, compareIDs) && len(slices.CompactFunc(slices.Clone(p.Devices), func(a, b market.ID) bool { return a == b })) == len(p.Devices)
	if p.Mode == market.Bond && p.Kind != market.FirstPrice || !sorted || uint64(len(p.Devices)) > l.currentParam(market.BatchMax) {
		return market.ErrLimit
	}
	if code := l.checkBiddingWindows(p.Mode, p.CommitUntil, p.RevealUntil, p.PayMS); code != market.OK {
		return code
	}
	for _, id := range p.Devices {
		code := l.checkAuctionable(id)
		d := l.devices[id]
		var term, least uint64
		if code == market.OK && !l.ownerTermsApply(d) {
			term, least, code = l.ownerTerms(d, p.Term)
		}
		switch {
		case code != market.OK:
		case l.ownerTermsApply(d):
			_, code = l.openOnOwnerTerms(auction{
				device: d, kind: p.Kind, mode: p.Mode, reservePrice: p.MaxPrice, bond: p.Bond, accessDurationMS: p.Term,
				payPeriodMS: uint64(p.PayMS), commitUntil: p.CommitUntil, revealUntil: p.RevealUntil,
			})
		case least > p.MaxPrice:
			code = market.ErrReserve
		case l.isBondTooLow(p.Mode, p.Bond, least):
			code = market.ErrEscrow
		case l.atObjectLimit(l.tx.Sender):
			code = market.ErrLimit
		default:
			l.startAuction(auction{
				device: d, requester: l.tx.Sender, kind: p.Kind, mode: p.Mode, reservePrice: least, bond: p.Bond,
				accessDurationMS: term,
				payPeriodMS:      uint64(p.PayMS), commitUntil: p.CommitUntil, revealUntil: p.RevealUntil,
			}, l.tx.Sender, l.tx.Nonce)
		}
		l.resultBody = append(l.resultBody, encodeFields("", uint16(code))...)
	}
	return market.OK
}

func (l *Ledger) bidCommit(p *market.BidCommit) market.Code {
	a, acct := l.auctions[p.Auction], l.tx.Sender
	switch {
	case a == nil || a.kind == market.English || a.phase != market.PhaseCommit || l.now >= a.commitUntil:
		return market.ErrPhase
	case a.owner == acct:
		return market.ErrSelfBid
	case a.bids[acct] != nil:
		return market.ErrDuplicateBid
	case a.mode == market.Full && p.Lock < a.reservePrice, a.mode == market.Bond && p.Lock != a.bond:
		return market.ErrEscrow
	case l.sender().balance < p.Lock:
		return market.ErrFunds
	case l.atObjectLimit(acct):
		return market.ErrLimit
	}
	l.sender().balance -= p.Lock
	a.bids[acct] = &bid{commitment: p.Commitment, lockedFunds: p.Lock, state: market.BidCommitted}
	return market.OK
}

func (l *Ledger) bidReveal(p *market.BidReveal) market.Code {
	a, acct := l.auctions[p.Auction], l.tx.Sender
	if a == nil || a.kind == market.English || a.phase != market.PhaseCommit || l.now < a.commitUntil ||
		l.now >= a.revealUntil {
		return market.ErrPhase
	}
	b := a.bids[acct]
	switch {
	case b == nil || b.state != market.BidCommitted:
		return market.ErrCommitment
	case a.mode == market.Full && p.Amount > b.lockedFunds:
		// This check precedes the check of the bid's hash, so the error code does not depend on that hash.
		return market.ErrEscrow
	case p.Amount < a.reservePrice:
		return market.ErrReserve
	case hash("BFTMKT/bid/v1", l.ownChainID, a.id, acct, p.Amount, p.Salt) != b.commitment:
		return market.ErrCommitment
	}
	b.amount, b.state = p.Amount, market.BidRevealed
	return market.OK
}

func (l *Ledger) bidOpen(p *market.BidOpen) market.Code {
	a, acct := l.auctions[p.Auction], l.tx.Sender
	if a == nil || a.kind != market.English || a.phase != market.PhaseCommit || l.now >= a.commitUntil {
		return market.ErrPhase
	}
	least, funds := a.reservePrice, l.sender().balance
	if a.winner != 0 {
		least = max(least, satAdd(a.price, max(1,
			applyBps(a.price, l.paramAt(market.EnglishIncrementBps, a.openPosition)))))
	}
	if a.winner == acct { // the bidder's previous bid will be refunded
		funds += a.price
	}
	switch {
	case a.owner == acct:
		return market.ErrSelfBid
	case p.Amount < least:
		return market.ErrReserve
	case funds < p.Amount:
		return market.ErrFunds
	case a.bids[acct] == nil && l.atObjectLimit(acct):
		return market.ErrLimit
	}
	if a.winner != 0 {
		l.refundBid(a, a.winner, market.BidLost)
	}
	l.sender().balance -= p.Amount
	a.bids[acct] = &bid{lockedFunds: p.Amount, amount: p.Amount, state: market.BidRevealed}
	a.winner, a.price = acct, p.Amount
	if a.commitUntil-l.now <= l.paramAt(market.EnglishWindow, a.openPosition) &&
		a.extensionCount < l.paramAt(market.EnglishCap, a.openPosition) && a.commitUntil < a.revealUntil {
		if longer := min(satAdd(a.commitUntil, l.paramAt(market.EnglishExtension, a.openPosition)),
			a.revealUntil); longer > a.commitUntil {
			l.cancelExpiry(a.commitUntil, market.ExpireAuctionClose, a.id)
			a.commitUntil = longer
			a.extensionCount++
			l.scheduleExpiry(a.commitUntil, market.ExpireAuctionClose, a.id)
		}
	}
	return market.OK
}

// refundBid pays a bid's locked funds back to the bidder.
func (l *Ledger) refundBid(a *auction, acct uint64, state market.BidState) {
	b := a.bids[acct]
	l.accounts[acct].balance += b.lockedFunds
	b.lockedFunds, b.state = 0, state
}

// refundOpenBids refunds the bids that have neither won nor lost yet.
func (l *Ledger) refundOpenBids(a *auction) {
	for _, acct := range a.bidders() {
		if s := a.bids[acct].state; s == market.BidCommitted || s == market.BidRevealed {
			l.refundBid(a, acct, market.BidLost)
		}
	}
}

func (l *Ledger) auctionClose(p *market.AuctionClose) market.Code {
	a := l.auctions[p.Auction]
	switch {
	case a != nil && a.phase == market.PhaseCommit && l.now >= a.biddingEnd():
		l.closeBidding(a)
	case a != nil && a.phase == market.PhasePay && l.now >= a.deadline:
		l.forfeitBond(a)
	default:
		return market.ErrPhase
	}
	return market.OK
}

// closeBidding ends the bidding. A bidder that did not reveal forfeits part of its locked funds.
func (l *Ledger) closeBidding(a *auction) {
	l.cancelExpiry(a.biddingEnd(), market.ExpireAuctionClose, a.id)
	for _, acct := range a.bidders() {
		if b := a.bids[acct]; b.state == market.BidCommitted {
			fine := applyBps(b.lockedFunds, l.paramAt(market.NoRevealBps, a.openPosition))
			b.lockedFunds -= fine
			l.treasury += fine
			l.refundBid(a, acct, market.BidUnrevealed)
		}
	}
	if a.mode == market.Bond {
		l.requestPayment(a)
		return
	}
	ranking := a.rankedBidders()
	if len(ranking) == 0 {
		l.finishAuction(a, market.PhaseFailed)
		return
	}
	price := a.bids[ranking[0]].amount
	if a.kind == market.SecondPrice {
		price = a.reservePrice
		if len(ranking) > 1 {
			price = max(price, a.bids[ranking[1]].amount)
		}
	}
	a.bids[ranking[0]].lockedFunds -= price
	l.award(a, ranking[0], price)
}

// award declares the winner of an auction. It keeps the winner's payment in escrow until the access key is delivered,
// and refunds all other bidders.
func (l *Ledger) award(a *auction, winner, price uint64) {
	l.refundBid(a, winner, market.BidWon)
	l.refundOpenBids(a)
	a.phase, a.winner, a.price, a.escrow = market.PhaseAwarded, winner, price, price
	a.deadline = satAdd(l.now, l.paramAt(market.KeyMS, a.openPosition))
	l.scheduleExpiry(a.deadline, market.ExpireKey, a.id)
}

// requestPayment asks the highest remaining bidder to pay, and starts that bidder's payment period. If no candidate is
// left, the auction fails.
func (l *Ledger) requestPayment(a *auction) {
	ranking := a.rankedBidders()
	if len(ranking) == 0 || a.paymentRequestCount >= l.paramAt(market.Cascade, a.openPosition) {
		l.refundOpenBids(a)
		l.finishAuction(a, market.PhaseFailed)
		return
	}
	a.paymentRequestCount++
	a.phase, a.payer, a.deadline = market.PhasePay, ranking[0], satAdd(l.now, a.payPeriodMS)
	l.scheduleExpiry(a.deadline, market.ExpirePay, a.id)
}

// forfeitBond confiscates the bond of a candidate that did not pay, and requests payment from the next candidate.
func (l *Ledger) forfeitBond(a *auction) {
	l.cancelExpiry(a.deadline, market.ExpirePay, a.id)
	b := a.bids[a.payer]
	damages := applyBps(b.lockedFunds, l.paramAt(market.BondOwnerBps, a.openPosition))
	l.accounts[a.owner].balance += damages
	l.treasury += b.lockedFunds - damages
	b.lockedFunds, b.state = 0, market.BidDefaulted
	l.requestPayment(a)
}

func (l *Ledger) awardPay(p *market.AwardPay) market.Code {
	a := l.auctions[p.Auction]
	switch {
	case a == nil:
		return market.ErrPhase
	case a.phase == market.PhaseAwarded || a.phase == market.PhaseDelivered:
		return market.ErrAlreadyAwarded
	case a.phase != market.PhasePay:
		return market.ErrPhase
	case a.payer != l.tx.Sender:
		return market.ErrNotWinner
	case l.now >= a.deadline:
		return market.ErrPayLate
	case a.bids[a.payer].amount != p.Amount:
		return market.ErrEscrow
	case l.sender().balance < p.Amount:
		return market.ErrFunds
	}
	l.cancelExpiry(a.deadline, market.ExpirePay, a.id)
	l.sender().balance -= p.Amount
	l.award(a, a.payer, p.Amount)
	return market.OK
}

func (l *Ledger) keyDeliver(p *market.KeyDeliver) market.Code {
	a := l.auctions[p.Auction]
	switch {
	case a == nil || a.phase != market.PhaseAwarded:
		return market.ErrPhase
	case a.owner != l.tx.Sender && a.device.key != l.sender().key:
		return market.ErrNotOwner
	case l.now >= a.deadline:
		return market.ErrKeyLate
	case l.rulesVersion > 1 && len(p.SealedKey) != 80:
		return market.ErrSealed
	}
	fee := applyBps(a.price, l.paramAt(market.MarketFeeBps, a.openPosition))
	l.accounts[a.owner].balance += a.escrow - fee
	l.fees += fee
	a.escrow = 0
	g := l.currentGrant(a.device.id, a.winner)
	if a.hasV5Rules {
		g.end = satAdd(g.end, a.accessDurationMS)
	} else {
		g.end = max(g.end, satAdd(l.now, a.accessDurationMS))
	}
	if l.rulesVersion > 1 {
		g.sealedKey = string(p.SealedKey)
	}
	if l.rulesVersion >= 6 && l.tx.Sender != a.owner {
		g.sealedKey = ""
	}
	l.grants[grantKey{a.device.id, a.winner}] = g
	l.cancelExpiry(a.deadline, market.ExpireKey, a.id)
	l.finishAuction(a, market.PhaseDelivered)
	return market.OK
}

func (l *Ledger) awardCancel(p *market.AwardCancel) market.Code {
	a := l.auctions[p.Auction]
	if a == nil || a.phase != market.PhaseAwarded || l.now < a.deadline {
		return market.ErrPhase
	}
	l.cancelAward(a)
	return market.OK
}

// cancelAward refunds a winner that received no access key, and reduces the owner's reputation.
func (l *Ledger) cancelAward(a *auction) {
	l.reduceReputation(a.owner, a.openPosition)
	l.abandonAuction(a)
}

// abandonAuction ends a live auction and returns all money.
func (l *Ledger) abandonAuction(a *auction) {
	l.cancelExpiry(a.biddingEnd(), market.ExpireAuctionClose, a.id)
	l.cancelExpiry(a.deadline, market.ExpirePay, a.id)
	l.cancelExpiry(a.deadline, market.ExpireKey, a.id)
	if a.phase == market.PhaseAwarded {
		l.accounts[a.winner].balance += a.escrow
		a.escrow = 0
	}
	l.refundOpenBids(a)
	l.finishAuction(a, market.PhaseCancelled)
}

// finishAuction moves an auction to its final phase and releases the device.
func (l *Ledger) finishAuction(a *auction, phase market.Phase) {
	l.settleDeposit(a, phase)
	a.phase, a.device.liveAuction = phase, market.ID{}
	wait := l.currentParam(market.TRetain)
	if l.rulesVersion > 2 && len(a.bids) > 0 {
		wait = min(wait, bidRetentionMS)
	}
	l.schedulePruning(satAdd(l.now, wait), market.ExpirePrune, a.id)
}

// bidRetentionMS is how long the bids of a finished auction are kept, from version 3 of the rules.
const bidRetentionMS = 24 * 60 * 60 * 1000

// pruneAuction prunes a finished auction in up to two steps: first its bids, and then the auction itself.
func (l *Ledger) pruneAuction(a *auction) {
	rest := l.currentParam(market.TRetain)
	if l.rulesVersion > 2 && len(a.bids) > 0 && rest > bidRetentionMS {
		a.bids = nil
		l.scheduleExpiry(satAdd(l.now, rest-bidRetentionMS), market.ExpirePrune, a.id)
		return
	}
	delete(l.auctions, a.id)
}
