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
	id               market.ID
	device           *device
	owner, requester uint64
	kind             market.AuctionKind
	mode             market.AuctionMode
	phase            market.Phase
	reserve, bond    uint64
	term, pay        uint64
	commit, reveal   uint64 // until when
	opened           uint64
	bids             map[uint64]*bid
	asked            uint64 // candidates so far
	payer            uint64 // the present one
	deadline         uint64 // end of the present phase
	winner           uint64 // in an English auction also the leading bidder
	price            uint64
	escrow           uint64
	extensions       uint64
	fair             bool   // opened under version 5 of the rules
	deposit          uint64 // of the requester
	latest           uint64 // end of the time that the deposit pays for
}

type bid struct {
	seal   market.Hash
	locked uint64
	amount uint64
	state  market.BidState
}

// live auctions bind their device and the money in them.
func (a *auction) live() bool {
	return a.phase == market.PhaseCommit || a.phase == market.PhasePay || a.phase == market.PhaseAwarded
}

// end is when the bidding is over.
func (a *auction) end() uint64 {
	if a.kind == market.English {
		return a.commit
	}
	return a.reveal
}

func (a *auction) bidders() []uint64 { return slices.Sorted(maps.Keys(a.bids)) }

// ranking lists the bidders who revealed and are still in the running, the best first: the higher
// amount, then the smaller hash.
func (a *auction) ranking() []uint64 {
	var list []uint64
	for _, who := range a.bidders() {
		if a.bids[who].state == market.BidRevealed {
			list = append(list, who)
		}
	}
	slices.SortFunc(list, func(x, y uint64) int {
		h, g := hash("BFTMKT/tie/v1", a.id, x), hash("BFTMKT/tie/v1", a.id, y)
		return cmp.Or(cmp.Compare(a.bids[y].amount, a.bids[x].amount), bytes.Compare(h[:], g[:]))
	})
	return list
}

// offered says why a device cannot be auctioned.
func (l *Ledger) offered(id market.ID) market.Code {
	switch d := l.devices[id]; {
	case d == nil:
		return market.ErrDeviceUnknown
	case d.revoked:
		return market.ErrRevoked
	case !d.open:
		return market.ErrNotCheckedIn
	case d.auction != market.ID{}:
		return market.ErrAuctionLive
	}
	return market.OK
}

func (l *Ledger) windows(mode market.AuctionMode, commit, reveal uint64, pay uint32) market.Code {
	last := reveal
	if mode == market.Bond { // all candidates have their time to pay
		last = after(last, uint64(pay)*l.present(market.Cascade))
	}
	switch {
	case commit <= l.now || reveal <= commit:
		return market.ErrPhase
	case reveal-commit < l.present(market.WMin):
		return market.ErrWindowShort
	case l.rules > 1 && last > after(l.now, l.present(market.AuctionMS)):
		return market.ErrLateEnd
	}
	return market.OK
}

// asks is what the owner of a device asks for at least, and for how long that is.
func (l *Ledger) asks(d *device, term uint64) (ms, price uint64, code market.Code) {
	if l.rules == 1 {
		return term, d.floor, market.OK
	}
	longest := cmp.Or(d.term, l.present(market.GrantTerm))
	if term > longest {
		return 0, 0, market.ErrTerm
	}
	ms = cmp.Or(term, longest)
	price = portion(d.hourly, ms, 3_600_000)
	if hi, lo := bits.Mul64(d.hourly, ms); price < math.MaxUint64 && (hi != 0 || lo != price*3_600_000) { // a part of a unit is a unit
		if h, l := bits.Mul64(price, 3_600_000); h != hi || l != lo {
			price++
		}
	}
	return ms, max(d.floor, price), market.OK
}

// cheap says whether a bond is less than what an unrevealed bid in full mode costs at least.
func (l *Ledger) cheap(mode market.AuctionMode, bond, reserve uint64) bool {
	return l.rules > 1 && mode == market.Bond && bond < share(reserve, l.present(market.NoRevealBps))
}

// requested reports whether the sender is bound by the terms of the device's owner.
func (l *Ledger) requested(d *device) bool { return l.fair() && l.tx.Sender != d.owner }

// request opens an auction on the owner's terms. The term of a is the sender's minimum and its reserve the maximum.
func (l *Ledger) request(a auction) (id market.ID, code market.Code) {
	term, reserve, _ := l.asks(a.device, 0)
	window, bonded := l.present(market.WMin), a.mode == market.Bond
	a.latest = a.reveal
	if bonded {
		a.latest = after(a.reveal, a.pay*l.present(market.Cascade))
	}
	a.deposit = l.holdCost(a.latest - l.now)
	switch {
	case a.commit-l.now < cmp.Or(a.device.window, window), bonded && a.pay < window:
		return id, market.ErrWindowShort
	case a.term > term:
		return id, market.ErrTerm
	case a.reserve < reserve:
		return id, market.ErrReserve
	case l.cheap(a.mode, a.bond, reserve), bonded && a.bond > reserve:
		return id, market.ErrEscrow
	case l.sender().balance < a.deposit:
		return id, market.ErrFunds
	case l.crowded(l.tx.Sender):
		return id, market.ErrLimit
	}
	l.sender().balance -= a.deposit
	a.term, a.reserve, a.requester = term, reserve, l.tx.Sender
	return l.begin(a, l.tx.Sender, l.tx.Nonce), market.OK
}

// settleDeposit divides the deposit of an auction that ends in the given phase between requester and owner.
func (l *Ledger) settleDeposit(a *auction, phase market.Phase) {
	var refund uint64
	if b := a.bids[a.requester]; b != nil && (b.state == market.BidWon || b.state == market.BidLost) {
		refund = cmp.Or(b.amount, a.reserve) // a sealed bid counts as the reserve
		if b.state == market.BidWon {
			refund = a.price
		}
	}
	if phase == market.PhaseCancelled && l.now < a.end() {
		refund = max(refund, l.holdCostAt(a.latest-l.now, a.opened))
	}
	refund = min(refund, a.deposit)
	l.accounts[a.requester].balance += refund
	l.accounts[a.owner].balance += a.deposit - refund
	a.deposit = 0
}

// begin opens an auction.
func (l *Ledger) begin(a auction, sender, nonce uint64) market.ID {
	a.id = name("BFTMKT/auction/v1", l.chain, a.device.id, sender, nonce)
	a.owner, a.phase, a.opened, a.bids = a.device.owner, market.PhaseCommit, l.applied, make(map[uint64]*bid)
	a.device.auction, a.fair = a.id, l.fair()
	l.auctions[a.id] = &a
	l.expect(a.end(), market.ExpireAuctionClose, a.id)
	return a.id
}

func (l *Ledger) auctionOpen(p *market.AuctionOpen) market.Code {
	if p.Mode == market.Bond && p.Kind != market.FirstPrice {
		return market.ErrLimit
	}
	if code := cmp.Or(l.offered(p.Device), l.windows(p.Mode, p.CommitUntil, p.RevealUntil, p.PayMS)); code != market.OK {
		return code
	}
	d := l.devices[p.Device]
	if l.requested(d) {
		id, code := l.request(auction{
			device: d, kind: p.Kind, mode: p.Mode, reserve: p.Reserve, bond: p.Bond, term: p.Term,
			pay: uint64(p.PayMS), commit: p.CommitUntil, reveal: p.RevealUntil,
		})
		l.body = id[:]
		return code
	}
	term, least, code := l.asks(d, p.Term)
	switch {
	case code != market.OK:
		return code
	case p.Reserve < least:
		return market.ErrReserve
	case l.cheap(p.Mode, p.Bond, p.Reserve):
		return market.ErrEscrow
	case l.crowded(l.tx.Sender):
		return market.ErrLimit
	}
	id := l.begin(auction{
		device: d, requester: l.tx.Sender, kind: p.Kind, mode: p.Mode, reserve: p.Reserve, bond: p.Bond, term: term,
		pay: uint64(p.PayMS), commit: p.CommitUntil, reveal: p.RevealUntil,
	}, l.tx.Sender, l.tx.Nonce)
	l.body = id[:]
	return market.OK
}

func (l *Ledger) auctionBatchOpen(p *market.AuctionBatchOpen) market.Code {
	sorted := slices.IsSortedFunc(p.Devices, compare) && len(slices.CompactFunc(slices.Clone(p.Devices), func(a, b market.ID) bool { return a == b })) == len(p.Devices)
	if p.Mode == market.Bond && p.Kind != market.FirstPrice || !sorted || uint64(len(p.Devices)) > l.present(market.BatchMax) {
		return market.ErrLimit
	}
	if code := l.windows(p.Mode, p.CommitUntil, p.RevealUntil, p.PayMS); code != market.OK {
		return code
	}
	for _, id := range p.Devices {
		code := l.offered(id)
		d := l.devices[id]
		var term, least uint64
		if code == market.OK && !l.requested(d) {
			term, least, code = l.asks(d, p.Term)
		}
		switch {
		case code != market.OK:
		case l.requested(d):
			_, code = l.request(auction{
				device: d, kind: p.Kind, mode: p.Mode, reserve: p.MaxPrice, bond: p.Bond, term: p.Term,
				pay: uint64(p.PayMS), commit: p.CommitUntil, reveal: p.RevealUntil,
			})
		case least > p.MaxPrice:
			code = market.ErrReserve
		case l.cheap(p.Mode, p.Bond, least):
			code = market.ErrEscrow
		case l.crowded(l.tx.Sender):
			code = market.ErrLimit
		default:
			l.begin(auction{
				device: d, requester: l.tx.Sender, kind: p.Kind, mode: p.Mode, reserve: least, bond: p.Bond, term: term,
				pay: uint64(p.PayMS), commit: p.CommitUntil, reveal: p.RevealUntil,
			}, l.tx.Sender, l.tx.Nonce)
		}
		l.body = append(l.body, under("", uint16(code))...)
	}
	return market.OK
}

func (l *Ledger) bidCommit(p *market.BidCommit) market.Code {
	a, who := l.auctions[p.Auction], l.tx.Sender
	switch {
	case a == nil || a.kind == market.English || a.phase != market.PhaseCommit || l.now >= a.commit:
		return market.ErrPhase
	case a.owner == who:
		return market.ErrSelfBid
	case a.bids[who] != nil:
		return market.ErrDuplicateBid
	case a.mode == market.Full && p.Lock < a.reserve, a.mode == market.Bond && p.Lock != a.bond:
		return market.ErrEscrow
	case l.sender().balance < p.Lock:
		return market.ErrFunds
	case l.crowded(who):
		return market.ErrLimit
	}
	l.sender().balance -= p.Lock
	a.bids[who] = &bid{seal: p.Commitment, locked: p.Lock, state: market.BidCommitted}
	return market.OK
}

func (l *Ledger) bidReveal(p *market.BidReveal) market.Code {
	a, who := l.auctions[p.Auction], l.tx.Sender
	if a == nil || a.kind == market.English || a.phase != market.PhaseCommit || l.now < a.commit || l.now >= a.reveal {
		return market.ErrPhase
	}
	b := a.bids[who]
	switch {
	case b == nil || b.state != market.BidCommitted:
		return market.ErrCommitment
	case a.mode == market.Full && p.Amount > b.locked: // before the seal: it says nothing about it
		return market.ErrEscrow
	case p.Amount < a.reserve:
		return market.ErrReserve
	case hash("BFTMKT/bid/v1", l.chain, a.id, who, p.Amount, p.Salt) != b.seal:
		return market.ErrCommitment
	}
	b.amount, b.state = p.Amount, market.BidRevealed
	return market.OK
}

func (l *Ledger) bidOpen(p *market.BidOpen) market.Code {
	a, who := l.auctions[p.Auction], l.tx.Sender
	if a == nil || a.kind != market.English || a.phase != market.PhaseCommit || l.now >= a.commit {
		return market.ErrPhase
	}
	least, funds := a.reserve, l.sender().balance
	if a.winner != 0 {
		least = max(least, after(a.price, max(1, share(a.price, l.param(market.EnglishIncrementBps, a.opened)))))
	}
	if a.winner == who { // its last bid comes back
		funds += a.price
	}
	switch {
	case a.owner == who:
		return market.ErrSelfBid
	case p.Amount < least:
		return market.ErrReserve
	case funds < p.Amount:
		return market.ErrFunds
	case a.bids[who] == nil && l.crowded(who):
		return market.ErrLimit
	}
	if a.winner != 0 {
		l.refund(a, a.winner, market.BidLost)
	}
	l.sender().balance -= p.Amount
	a.bids[who] = &bid{locked: p.Amount, amount: p.Amount, state: market.BidRevealed}
	a.winner, a.price = who, p.Amount
	if a.commit-l.now <= l.param(market.EnglishWindow, a.opened) && a.extensions < l.param(market.EnglishCap, a.opened) && a.commit < a.reveal {
		if longer := min(after(a.commit, l.param(market.EnglishExtension, a.opened)), a.reveal); longer > a.commit {
			l.forget(a.commit, market.ExpireAuctionClose, a.id)
			a.commit = longer
			a.extensions++
			l.expect(a.commit, market.ExpireAuctionClose, a.id)
		}
	}
	return market.OK
}

// refund returns what is locked in a bid.
func (l *Ledger) refund(a *auction, who uint64, state market.BidState) {
	b := a.bids[who]
	l.accounts[who].balance += b.locked
	b.locked, b.state = 0, state
}

// refundOpen returns what is locked in bids that have neither won nor lost yet.
func (l *Ledger) refundOpen(a *auction) {
	for _, who := range a.bidders() {
		if s := a.bids[who].state; s == market.BidCommitted || s == market.BidRevealed {
			l.refund(a, who, market.BidLost)
		}
	}
}

func (l *Ledger) auctionClose(p *market.AuctionClose) market.Code {
	a := l.auctions[p.Auction]
	switch {
	case a != nil && a.phase == market.PhaseCommit && l.now >= a.end():
		l.close(a)
	case a != nil && a.phase == market.PhasePay && l.now >= a.deadline:
		l.breach(a)
	default:
		return market.ErrPhase
	}
	return market.OK
}

// close ends the bidding. A bidder that did not reveal loses a part of the lock.
func (l *Ledger) close(a *auction) {
	l.forget(a.end(), market.ExpireAuctionClose, a.id)
	for _, who := range a.bidders() {
		if b := a.bids[who]; b.state == market.BidCommitted {
			fine := share(b.locked, l.param(market.NoRevealBps, a.opened))
			b.locked -= fine
			l.kitty += fine
			l.refund(a, who, market.BidUnrevealed)
		}
	}
	if a.mode == market.Bond {
		l.ask(a)
		return
	}
	ranking := a.ranking()
	if len(ranking) == 0 {
		l.finish(a, market.PhaseFailed)
		return
	}
	price := a.bids[ranking[0]].amount
	if a.kind == market.SecondPrice {
		price = a.reserve
		if len(ranking) > 1 {
			price = max(price, a.bids[ranking[1]].amount)
		}
	}
	a.bids[ranking[0]].locked -= price
	l.award(a, ranking[0], price)
}

// award holds the price, which the winner has paid, until the key comes. All other bidders get their money
// back.
func (l *Ledger) award(a *auction, winner, price uint64) {
	l.refund(a, winner, market.BidWon)
	l.refundOpen(a)
	a.phase, a.winner, a.price, a.escrow = market.PhaseAwarded, winner, price, price
	a.deadline = after(l.now, l.param(market.KeyMS, a.opened))
	l.expect(a.deadline, market.ExpireKey, a.id)
}

// ask gives the next candidate its time to pay.
func (l *Ledger) ask(a *auction) {
	ranking := a.ranking()
	if len(ranking) == 0 || a.asked >= l.param(market.Cascade, a.opened) {
		l.refundOpen(a)
		l.finish(a, market.PhaseFailed)
		return
	}
	a.asked++
	a.phase, a.payer, a.deadline = market.PhasePay, ranking[0], after(l.now, a.pay)
	l.expect(a.deadline, market.ExpirePay, a.id)
}

// breach takes the bond of a candidate that did not pay, and asks the next one.
func (l *Ledger) breach(a *auction) {
	l.forget(a.deadline, market.ExpirePay, a.id)
	b := a.bids[a.payer]
	damages := share(b.locked, l.param(market.BondOwnerBps, a.opened))
	l.accounts[a.owner].balance += damages
	l.kitty += b.locked - damages
	b.locked, b.state = 0, market.BidDefaulted
	l.ask(a)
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
	l.forget(a.deadline, market.ExpirePay, a.id)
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
	case l.rules > 1 && len(p.SealedKey) != 80:
		return market.ErrSealed
	}
	fee := share(a.price, l.param(market.MarketFeeBps, a.opened))
	l.accounts[a.owner].balance += a.escrow - fee
	l.fees += fee
	a.escrow = 0
	g := l.access(a.device.id, a.winner)
	if a.fair {
		g.end = after(g.end, a.term)
	} else {
		g.end = max(g.end, after(l.now, a.term))
	}
	if l.rules > 1 {
		g.sealed = string(p.SealedKey)
	}
	if l.rules >= 6 && l.tx.Sender != a.owner {
		g.sealed = ""
	}
	l.grants[holding{a.device.id, a.winner}] = g
	l.forget(a.deadline, market.ExpireKey, a.id)
	l.finish(a, market.PhaseDelivered)
	return market.OK
}

func (l *Ledger) awardCancel(p *market.AwardCancel) market.Code {
	a := l.auctions[p.Auction]
	if a == nil || a.phase != market.PhaseAwarded || l.now < a.deadline {
		return market.ErrPhase
	}
	l.cancel(a)
	return market.OK
}

// cancel returns the money of a winner that got no key.
func (l *Ledger) cancel(a *auction) {
	l.punish(a.owner, a.opened)
	l.abandon(a)
}

// abandon ends a live auction and returns all money.
func (l *Ledger) abandon(a *auction) {
	l.forget(a.end(), market.ExpireAuctionClose, a.id)
	l.forget(a.deadline, market.ExpirePay, a.id)
	l.forget(a.deadline, market.ExpireKey, a.id)
	if a.phase == market.PhaseAwarded {
		l.accounts[a.winner].balance += a.escrow
		a.escrow = 0
	}
	l.refundOpen(a)
	l.finish(a, market.PhaseCancelled)
}

// finish lets go of the device.
func (l *Ledger) finish(a *auction, phase market.Phase) {
	l.settleDeposit(a, phase)
	a.phase, a.device.auction = phase, market.ID{}
	wait := l.present(market.TRetain)
	if l.rules > 2 && len(a.bids) > 0 {
		wait = min(wait, bidsStay)
	}
	l.expect(after(l.now, wait), market.ExpirePrune, a.id)
}

// bidsStay is for how many ms the bids of an auction stay that is over, under version 3 of the rules.
const bidsStay = 24 * 60 * 60 * 1000

// forgetAuction drops the bids of an auction, and if there are none any more the auction.
func (l *Ledger) forgetAuction(a *auction) {
	rest := l.present(market.TRetain)
	if l.rules > 2 && len(a.bids) > 0 && rest > bidsStay {
		a.bids = nil
		l.expect(after(l.now, rest-bidsStay), market.ExpirePrune, a.id)
		return
	}
	delete(l.auctions, a.id)
}
