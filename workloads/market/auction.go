// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
)

func (s *State) bidCommit(p *BidCommit) Code {
	now := s.Now()
	a := s.auctions.get(p.Auction)
	if a == nil || a.Kind == English || a.Phase != PhaseCommit || now >= a.CommitUntil {
		return ErrPhase
	}
	if a.Owner == s.tx.Sender {
		return ErrSelfBid
	}
	k := partyKey{p.Auction, s.tx.Sender}
	if s.bids.get(k) != nil {
		return ErrDuplicateBid
	}
	if a.Mode == Full && p.Lock < a.Reserve || a.Mode == Bond && p.Lock != a.Bond {
		return ErrEscrow
	}
	if s.accounts.get(s.tx.Sender).Balance < p.Lock {
		return ErrFunds
	}
	if s.isAtOpenObjectLimit(s.tx.Sender) {
		return ErrLimit
	}
	s.debit(s.tx.Sender, p.Lock)
	s.creditPot(PotBids, p.Lock)
	s.addOpenObject(s.tx.Sender)
	s.bids.put(k, Bid{Commitment: p.Commitment, Lock: p.Lock, State: BidCommitted})
	s.auctions.mut(p.Auction).Bids++
	return OK
}

// bidReveal opens a sealed bid. It checks the amount against the locked funds first, and against the commitment last.
// The rejection of an amount above the locked funds thus does not disclose whether the amount matches the commitment.
func (s *State) bidReveal(p *BidReveal) Code {
	now := s.Now()
	a := s.auctions.get(p.Auction)
	if a == nil || a.Kind == English || a.Phase != PhaseCommit || now < a.CommitUntil || now >= a.RevealUntil {
		return ErrPhase
	}
	k := partyKey{p.Auction, s.tx.Sender}
	b := s.bids.get(k)
	if b == nil || b.State != BidCommitted {
		return ErrCommitment
	}
	if a.Mode == Full && p.Amount > b.Lock {
		return ErrEscrow
	}
	if p.Amount < a.Reserve {
		return ErrReserve
	}
	if _, ok := s.findChainID(func(chain uint32) bool {
		return BidCommitment(chain, p.Auction, s.tx.Sender, p.Amount, p.Salt) == b.Commitment
	}); !ok {
		return ErrCommitment
	}
	b = s.bids.mut(k)
	b.Amount = p.Amount
	b.State = BidRevealed
	return OK
}

// bidOpen places a bid in an English auction. The amount of the new highest bid is locked, and the previous highest bid
// is refunded. A late bid extends the auction, at most until RevealUntil.
func (s *State) bidOpen(p *BidOpen) Code {
	now := s.Now()
	bidder := s.tx.Sender
	a := s.auctions.get(p.Auction)
	if a == nil || a.Kind != English || a.Phase != PhaseCommit || now >= a.CommitUntil {
		return ErrPhase
	}
	if a.Owner == bidder {
		return ErrSelfBid
	}
	minBid := a.Reserve
	if a.Winner != 0 {
		minBid = max(minBid, addSat(a.Price, max(1,
			applyBasisPoints(a.Price, s.paramAt(EnglishIncrementBps, a.Opened)))))
	}
	if p.Amount < minBid {
		return ErrReserve
	}
	funds := s.accounts.get(bidder).Balance
	if a.Winner == bidder {
		funds += a.Price // the bidder's own highest bid will be refunded
	}
	if funds < p.Amount {
		return ErrFunds
	}
	k := partyKey{p.Auction, bidder}
	first := s.bids.get(k) == nil
	if first && s.isAtOpenObjectLimit(bidder) {
		return ErrLimit
	}
	if a.Winner != 0 {
		s.refundBid(p.Auction, a.Winner, BidLost)
	}
	s.debit(bidder, p.Amount)
	s.creditPot(PotBids, p.Amount)
	s.bids.put(k, Bid{Lock: p.Amount, Amount: p.Amount, State: BidRevealed})
	a = s.auctions.mut(p.Auction)
	if first {
		s.addOpenObject(bidder)
		a.Bids++
	}
	a.Winner, a.Price = bidder, p.Amount
	if a.CommitUntil-now <= s.paramAt(EnglishWindow, a.Opened) && uint64(a.Extensions) < s.paramAt(EnglishCap, a.Opened) {
		end := min(addSat(a.CommitUntil, s.paramAt(EnglishExtension, a.Opened)), a.RevealUntil)
		if end > a.CommitUntil {
			s.unscheduleExpiry(a.CommitUntil, ExpireAuctionClose, p.Auction)
			a.CommitUntil = end
			a.Extensions++
			s.scheduleExpiry(end, ExpireAuctionClose, p.Auction)
		}
	}
	return OK
}

// refundBid returns all locked funds of a bid and sets the bid's state.
func (s *State) refundBid(auction ID, bidder uint64, state BidState) {
	b := s.bids.mut(partyKey{auction, bidder})
	s.debitPot(PotBids, b.Lock)
	s.credit(bidder, b.Lock)
	b.Lock = 0
	b.State = state
}

// penaliseUnrevealedBid deducts the penalty for an unrevealed bid from the bid's locked funds and refunds the rest.
func (s *State) penaliseUnrevealedBid(auction ID, bidder, opened uint64) {
	b := s.bids.mut(partyKey{auction, bidder})
	fine := applyBasisPoints(b.Lock, s.paramAt(NoRevealBps, opened))
	s.debitPot(PotBids, b.Lock)
	s.creditPot(Kitty, fine)
	s.credit(bidder, b.Lock-fine)
	b.Lock = 0
	b.State = BidUnrevealed
}

// auctionClose ends the bidding of an auction. It also handles a missed payment deadline that the expiry queue has not
// processed yet.
func (s *State) auctionClose(p *AuctionClose) Code {
	a := s.auctions.get(p.Auction)
	if a == nil {
		return ErrPhase
	}
	if a.Phase == PhasePay && s.Now() >= a.Deadline {
		s.forfeitCandidateBond(p.Auction)
		return OK
	}
	if !s.tryCloseBidding(p.Auction) {
		return ErrPhase
	}
	return OK
}

// biddingEnd returns the ledger time at which the bidding ends.
func (a *Auction) biddingEnd() uint64 {
	if a.Kind == English {
		return a.CommitUntil
	}
	return a.RevealUntil
}

// tryCloseBidding ends the bidding and penalises bidders who did not reveal. It then awards the auction or, in bond
// mode, opens the first candidate's payment window. It returns false if the auction is not due to close.
func (s *State) tryCloseBidding(id ID) bool {
	a := s.auctions.get(id)
	if a == nil || a.Phase != PhaseCommit || s.Now() < a.biddingEnd() {
		return false
	}
	s.unscheduleExpiry(a.biddingEnd(), ExpireAuctionClose, id)
	a = s.auctions.mut(id)
	for _, bidder := range s.index.biddersByAuction[id] {
		if s.bids.get(partyKey{id, bidder}).State == BidCommitted {
			s.penaliseUnrevealedBid(id, bidder, a.Opened)
		}
	}
	if a.Mode == Bond {
		s.advanceToNextCandidate(id, a)
		return true
	}
	first, second := s.topTwoBidders(id)
	if first == 0 {
		s.endAuction(id, a, PhaseFailed)
		return true
	}
	b := s.bids.mut(partyKey{id, first})
	price := b.Amount
	if a.Kind == SecondPrice {
		price = a.Reserve
		if second != 0 {
			price = max(price, s.bids.get(partyKey{id, second}).Amount)
		}
	}
	s.debitPot(PotBids, b.Lock)
	s.credit(first, b.Lock-price)
	b.Lock = 0
	b.State = BidWon
	s.award(id, a, first, price)
	return true
}

// topTwoBidders returns the two best bidders among the revealed bids that still compete. The higher amount wins, then
// the smaller tie hash.
func (s *State) topTwoBidders(id ID) (first, second uint64) {
	var best, next uint64
	for _, bidder := range s.index.biddersByAuction[id] {
		b := s.bids.get(partyKey{id, bidder})
		if b.State != BidRevealed {
			continue
		}
		switch {
		case first == 0 || s.ranksBefore(id, b.Amount, bidder, best, first):
			second, next = first, best
			first, best = bidder, b.Amount
		case second == 0 || s.ranksBefore(id, b.Amount, bidder, next, second):
			second, next = bidder, b.Amount
		}
	}
	return first, second
}

func (s *State) ranksBefore(id ID, amount, bidder, otherAmount, other uint64) bool {
	if amount != otherAmount {
		return amount > otherAmount
	}
	x, y := TieHash(id, bidder), TieHash(id, other)
	return bytes.Compare(x[:], y[:]) < 0
}

// award records the winner, puts the price into escrow, and refunds all remaining bids. The caller must already have
// taken the price from the winner.
func (s *State) award(id ID, a *Auction, winner, price uint64) {
	a.Phase = PhaseAwarded
	a.Winner, a.Price, a.Escrow = winner, price, price
	s.creditPot(PotAwards, price)
	a.Deadline = addSat(s.Now(), s.paramAt(KeyMS, a.Opened))
	s.scheduleExpiry(a.Deadline, ExpireKey, id)
	s.refundLosingBids(id)
}

// refundLosingBids refunds the bids that did not win.
func (s *State) refundLosingBids(id ID) {
	for _, bidder := range s.index.biddersByAuction[id] {
		switch s.bids.get(partyKey{id, bidder}).State {
		case BidCommitted, BidRevealed:
			s.refundBid(id, bidder, BidLost)
		}
	}
}

// advanceToNextCandidate opens the payment window for the best bidder that has not defaulted. The auction fails if no
// bidder is left, or if the number of candidates has reached the parameter Cascade.
func (s *State) advanceToNextCandidate(id ID, a *Auction) {
	first, _ := s.topTwoBidders(id)
	if first == 0 || uint64(a.Position) >= s.paramAt(Cascade, a.Opened) {
		s.refundLosingBids(id)
		s.endAuction(id, a, PhaseFailed)
		return
	}
	a.Phase = PhasePay
	a.Position++
	a.Candidate = first
	a.Deadline = addSat(s.Now(), uint64(a.PayMS))
	s.scheduleExpiry(a.Deadline, ExpirePay, id)
}

// forfeitCandidateBond confiscates the bond of a candidate who did not pay in time.
func (s *State) forfeitCandidateBond(id ID) {
	a := s.auctions.get(id)
	if a == nil || a.Phase != PhasePay || s.Now() < a.Deadline {
		return
	}
	s.unscheduleExpiry(a.Deadline, ExpirePay, id)
	a = s.auctions.mut(id)
	b := s.bids.mut(partyKey{id, a.Candidate})
	toOwner := applyBasisPoints(b.Lock, s.paramAt(BondOwnerBps, a.Opened))
	s.debitPot(PotBids, b.Lock)
	s.credit(a.Owner, toOwner)
	s.creditPot(Kitty, b.Lock-toOwner)
	b.Lock = 0
	b.State = BidDefaulted
	a.Candidate = 0
	s.advanceToNextCandidate(id, a)
}

func (s *State) awardPay(p *AwardPay) Code {
	a := s.auctions.get(p.Auction)
	if a != nil && (a.Phase == PhaseAwarded || a.Phase == PhaseDelivered) {
		return ErrAlreadyAwarded
	}
	if a == nil || a.Phase != PhasePay {
		return ErrPhase
	}
	if a.Candidate != s.tx.Sender {
		return ErrNotWinner
	}
	if s.Now() >= a.Deadline {
		return ErrPayLate
	}
	k := partyKey{p.Auction, s.tx.Sender}
	if p.Amount != s.bids.get(k).Amount {
		return ErrEscrow
	}
	if s.accounts.get(s.tx.Sender).Balance < p.Amount {
		return ErrFunds
	}
	a = s.auctions.mut(p.Auction)
	s.unscheduleExpiry(a.Deadline, ExpirePay, p.Auction)
	s.debit(s.tx.Sender, p.Amount)
	s.refundBid(p.Auction, s.tx.Sender, BidWon)
	s.award(p.Auction, a, s.tx.Sender, p.Amount)
	return OK
}

func (s *State) keyDeliver(p *KeyDeliver) Code {
	a := s.auctions.get(p.Auction)
	if a == nil || a.Phase != PhaseAwarded {
		return ErrPhase
	}
	if a.Owner != s.tx.Sender && s.accounts.get(s.tx.Sender).Key != s.devices.get(a.Device).Key {
		return ErrNotOwner
	}
	now := s.Now()
	if now >= a.Deadline {
		return ErrKeyLate
	}
	storesKey := s.rulesVersion() >= 2
	if storesKey && len(p.SealedKey) != SealedSize {
		return ErrSealed
	}
	a = s.auctions.mut(p.Auction)
	s.unscheduleExpiry(a.Deadline, ExpireKey, p.Auction)
	fee := applyBasisPoints(a.Price, s.paramAt(MarketFeeBps, a.Opened))
	s.debitPot(PotAwards, a.Escrow)
	a.Escrow = 0
	s.credit(a.Owner, a.Price-fee)
	s.creditPot(Fees, fee)
	g := Grant{Start: now, End: addSat(now, a.Term), Ref: p.Auction, KeyHash: p.KeyHash}
	if storesKey {
		g.Sealed = string(p.SealedKey)
	}
	// Store the access key only if the owner sent it. Otherwise anyone with a copy of the device's key could choose the
	// winner's access key.
	if s.tx.Sender != a.Owner && s.usesRulesV6() {
		g.KeyHash, g.Sealed = Hash{}, ""
	}
	a.KeyHash = g.KeyHash
	k := partyKey{a.Device, a.Winner}
	if old := s.grants.get(k); old != nil && old.End > now {
		g.Start, g.End = old.Start, max(old.End, g.End)
		if s.usesRulesV5At(a.Opened) { // the winner paid for a whole term, so append the term to the old grant
			g.End = addSat(old.End, a.Term)
		}
	}
	s.grants.put(k, g)
	s.endAuction(p.Auction, a, PhaseDelivered)
	return OK
}

func (s *State) awardCancel(p *AwardCancel) Code {
	if !s.tryCancelAward(p.Auction) {
		return ErrPhase
	}
	return OK
}

// tryCancelAward refunds a winner to whom the owner did not deliver the access key in time. It returns false if no
// delivery is overdue.
func (s *State) tryCancelAward(id ID) bool {
	a := s.auctions.get(id)
	if a == nil || a.Phase != PhaseAwarded || s.Now() < a.Deadline {
		return false
	}
	s.unscheduleExpiry(a.Deadline, ExpireKey, id)
	a = s.auctions.mut(id)
	s.refundAward(a)
	s.reduceReputation(a.Owner, a.Opened)
	s.endAuction(id, a, PhaseCancelled)
	return true
}

func (s *State) refundAward(a *Auction) {
	s.debitPot(PotAwards, a.Escrow)
	s.credit(a.Winner, a.Escrow)
	a.Escrow = 0
}

// abandonAuction cancels the live auction of a revoked or checked-out device and refunds all bidders in full.
func (s *State) abandonAuction(id ID) {
	a := s.auctions.mut(id)
	switch a.Phase {
	case PhaseCommit:
		s.unscheduleExpiry(a.biddingEnd(), ExpireAuctionClose, id)
	case PhasePay:
		s.unscheduleExpiry(a.Deadline, ExpirePay, id)
	case PhaseAwarded:
		s.unscheduleExpiry(a.Deadline, ExpireKey, id)
		s.refundAward(a)
	}
	s.refundLosingBids(id)
	s.endAuction(id, a, PhaseCancelled)
}

// endAuction releases the device and decrements the participants' counts of open objects.
func (s *State) endAuction(id ID, a *Auction, phase Phase) {
	a.Phase = phase
	a.Candidate = 0
	s.devices.mut(a.Device).LiveAuction = ID{}
	s.settleAuctionDeposit(id, a)
	for _, bidder := range s.index.biddersByAuction[id] {
		s.removeOpenObject(bidder)
	}
	s.scheduleAuctionPruning(id, a)
}
