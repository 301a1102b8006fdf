// SPDX-License-Identifier: Apache-2.0

package market

import (
	"crypto/sha256"
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

func (p *ClockTick) appendInnerChecks(s *State, dst []protocols.SigCheck) []protocols.SigCheck {
	if s.tx.Nonce <= s.clock.get(0).Tick {
		return dst // a duplicate tick, which is common when several replicas assemble ticks
	}
	for i := range p.Reports {
		r := &p.Reports[i]
		if v, ok := s.seat(r.Replica); ok {
			sig := append([]byte(nil), r.Sig[:]...)
			dst = append(dst, protocols.SigCheck{Key: v.Key, Message: ClockMessage(s.config.currentChainID, s.tx.Nonce, r.Time), Signature: sig})
		}
	}
	return dst
}

// clockQuorum is how many valid reports a tick needs.
func (s *State) clockQuorum() int {
	if s.config.usesMinimumReport {
		return s.maxFaulty() + 1
	}
	return 2*s.maxFaulty() + 1
}

// clockTick advances ledger time from the validators' clock reports. With 2f+1 reports it uses the lower median, which
// lies between two honest reports. With f+1 reports (n = 2f+1) it uses the minimum, because any other report could be
// ahead of all honest clocks. A tick whose reports are all far in the past is a rewind; see rewindRulesVersion.
func (s *State) clockTick(p *ClockTick) Code {
	times := make([]uint64, 0, len(p.Reports))
	for i := range p.Reports {
		r := &p.Reports[i]
		if v, ok := s.seat(r.Replica); ok && s.verifyInnerSignature(v.Key,
			ClockMessage(s.config.currentChainID, s.tx.Nonce, r.Time), r.Sig) {
			times = append(times, r.Time)
		}
	}
	if len(times) < s.clockQuorum() {
		return ErrClockQuorum
	}
	slices.Sort(times)
	reading, lag := times[(len(times)-1)/2], uint64(0)
	if s.config.usesMinimumReport {
		reading, lag = times[0], times[s.maxFaulty()]-times[0]
	}
	if times[len(times)-1] < s.rewindBelow() {
		s.rewind(reading)
		s.clock.mut(0).Tick = s.tx.Nonce
		return OK
	}
	if reading <= s.wallTimeMS() {
		return ErrClockNotAhead
	}
	s.advanceClock(reading, lag, p.IdleMS)
	s.clock.mut(0).Tick = s.tx.Nonce
	s.runDueActions()
	s.pruneAtTick()
	return OK
}

// scheduleExpiry puts an action into the expiry queue.
func (s *State) scheduleExpiry(deadline uint64, kind ExpiryKind, id ID) {
	s.expiryEntries.put(expiryKey{deadline, kind, id}, struct{}{})
}

// unscheduleExpiry removes an action from the expiry queue.
func (s *State) unscheduleExpiry(deadline uint64, kind ExpiryKind, id ID) {
	s.expiryEntries.del(expiryKey{deadline, kind, id})
}

// rescheduleExpiry moves a tier 2 object's only entry in the expiry queue to a new deadline. The argument "due" points
// to the object's deadline field, which is updated too.
func (s *State) rescheduleExpiry(due *uint64, to uint64, kind ExpiryKind, id ID) {
	s.unscheduleExpiry(*due, kind&^retiredFlag, id)
	s.unscheduleExpiry(*due, kind|retiredFlag, id)
	*due = to
	s.scheduleExpiry(to, kind, id)
}

// runDueActions executes the entries of the expiry queue whose deadlines have passed, in the order (deadline, kind,
// id). It executes at most ExpiryBatch entries; the others wait for the next tick.
func (s *State) runDueActions() {
	now := s.Now()
	for range s.param(ExpiryBatch) {
		k, ok := s.index.expiryQueue.Min()
		if !ok || k.deadline > now {
			return
		}
		s.expiryEntries.del(k)
		switch k.kind {
		case ExpireAuctionClose:
			s.tryCloseBidding(k.id)
		case ExpirePay:
			s.forfeitCandidateBond(k.id)
		case ExpireKey:
			s.tryCancelAward(k.id)
		case ExpireVerdict:
			s.expireVerdict(k.id, k.deadline)
		case ExpireServiceEpoch:
			s.advanceServiceEpoch(k.id, k.deadline)
		case ExpireChannelSettle:
			s.onSettlementDeadline(k.id)
		case ExpireUnbonding:
			if acc, ok := accountOfExpiryID(k.id); ok {
				s.releaseUnbondedStake(acc)
			} else {
				s.unlockOfferStakes(k.id, k.deadline)
			}
		case ExpireBeaconEpoch:
			s.endBeaconEpoch(k.deadline)
		case ExpirePrune:
			s.pruneClosedObject(k.id)
		case ExpireSession:
			s.onSessionDeadline(k.id)
		case ExpireSlot:
			s.onSlotDeadline(k.id)
		case ExpirePurchaseOrder:
			s.onShipmentDeadline(k.id)
		case ExpireParcel:
			s.pruneParcelEvents(k.id)
		case ExpireCover:
			s.onPolicyDeadline(k.id)
		case ExpireRekey:
			if acc, ok := accountOfExpiryID(k.id); ok {
				s.applyPendingKey(acc)
			}
		}
	}
}

// pruneClosedObject deletes a closed channel, auction or service. This is safe because ids are never reused, and grants
// and ownership chains do not depend on these rows.
func (s *State) pruneClosedObject(id ID) {
	s.channels.del(id)
	if s.auctions.get(id) != nil {
		s.pruneAuction(id)
	}
	if v := s.services.get(id); v != nil {
		s.pruneService(id, v)
	}
}

func (s *State) beaconReveal(p *BeaconReveal) Code {
	seats := s.Seats()
	at := slices.IndexFunc(seats, func(v Seat) bool { return v.Account == s.tx.Sender })
	if at < 0 {
		return ErrRole
	}
	r := seats[at].Replica
	epoch := s.clock.get(0).Epoch
	if p.Epoch != epoch {
		return ErrBeaconEpoch
	}
	old := s.beaconShares.get(r)
	committed := old != nil && old.Committed && old.CommitEpoch == epoch
	switch {
	case old != nil && old.Committed && old.CommitEpoch == epoch+1:
		return ErrBeaconReveal // the replica has already taken part in this epoch
	case committed && !s.matchesCommitment(old, epoch, r, p.Reveal):
		return ErrBeaconReveal
	case !committed && p.Reveal != Hash{}:
		return ErrBeaconReveal
	}
	var share Share
	if old != nil {
		share = *old
	}
	share.Commit, share.CommitEpoch, share.Committed = p.CommitNext, epoch+1, true
	if committed {
		share.Reveal, share.RevealEpoch, share.Revealed = p.Reveal, epoch, true
	}
	s.beaconShares.put(r, share)
	if committed {
		c := s.clock.mut(0)
		c.Reveals++
		s.finalizeBeacon(c)
	}
	return OK
}

// matchesCommitment reports whether a replica committed to the value that it reveals.
func (s *State) matchesCommitment(v *Share, epoch uint32, replica uint16, reveal Hash) bool {
	_, ok := s.findChainID(func(chain uint32) bool { return BeaconCommitment(chain, epoch, replica, reveal) == v.Commit })
	return ok
}

// finalizeBeacon computes the random value of the current beacon epoch once f+1 replicas have revealed. The value is
// final, even if f changes later.
func (s *State) finalizeBeacon(c *Clock) {
	if int(c.Reveals) <= s.maxFaulty() || s.beacons.get(c.Epoch) != nil {
		return
	}
	h := sha256.New()
	for _, seat := range s.Seats() {
		if v := s.beaconShares.get(seat.Replica); v != nil && v.Revealed && v.RevealEpoch == c.Epoch {
			h.Write(v.Reveal[:])
		}
	}
	c.Beacon = Hash(h.Sum(nil))
	c.BeaconOf = c.Epoch
	s.beacons.put(c.Epoch, Beacon{Value: c.Beacon, Time: c.Now, At: s.Position()})
}

// endBeaconEpoch ends a beacon epoch and divides the fees among the validators. The treasury gets the remainder and the
// shares of validators without an account. Epochs skipped by a clock jump had no fees and no reveals.
func (s *State) endBeaconEpoch(deadline uint64) {
	c := s.clock.mut(0)
	seats := s.Seats()
	for _, seat := range seats {
		v := s.beaconShares.get(seat.Replica)
		if v != nil && v.Committed && v.CommitEpoch == c.Epoch {
			s.beaconShares.mut(seat.Replica).Withheld++ // not revealed, because a reveal replaces the commitment
		}
	}
	length := s.param(BeaconEpoch)
	skipped := (c.Now - deadline) / length
	c.Epoch += uint32(skipped) + 1
	c.EpochAt = addSat(deadline, addSat(mulSat(skipped, length), length))
	c.Reveals = 0
	s.scheduleExpiry(c.EpochAt, ExpireBeaconEpoch, ID{})
	s.pruneBeacons()

	if n := uint64(len(seats)); n > 0 {
		fees := s.Pot(Fees)
		each, rest := fees/n, fees
		for _, seat := range seats {
			if s.accounts.get(seat.Account) != nil {
				s.credit(seat.Account, each)
				rest -= each
			}
		}
		s.debitPot(Fees, fees)
		s.creditPot(Kitty, rest)
	}
}
