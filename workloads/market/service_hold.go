// SPDX-License-Identifier: Apache-2.0

package market

// This file has the rules of version 7 on the cost of time. A client pays for as long as its service can lock the stake
// of others, and a provider pays for each epoch in which it holds a service without delivering.

// maxOpenEpochMS bounds the epoch of a service that binds strangers, who cannot leave before the epoch ends. The
// bound is a day, unless ticks are so rare that an epoch's windows need more, as in the script time of a steady mix.
func (s *State) maxOpenEpochMS() uint64 { return max(day, 64*s.param(TickPeriod)) }

// holdTerms returns the hourly hold cost of a new service, and the deposit for its longest possible life.
func (s *State) holdTerms(p *ServicePost) (rate, deposit uint64) {
	if s.rules() < queueRules || s.Position() == 0 { // the services of a Prelude belong to the genesis
		return 0, 0
	}
	rate = mulSat(s.param(HoldPrice), max(mulDivUp(p.MinStake, 1, s.param(StakeRef)), 1))
	epoch := uint64(p.EpochMS)
	// Each epoch takes an entry in the expiry queue, and a tick processes a limited number of entries.
	rate = mulSat(rate, mulDivUp(s.param(TickPeriod), 1, max(epoch, 1)))
	life := addSat(mulSat(2*uint64(p.Epochs), epoch), epoch*s.param(FinalTenths)/10) // it may wait as long as it runs
	return rate, hourly(rate, life)
}

// hourly applies a rate to each started hour, and to at least one.
func hourly(rate, ms uint64) uint64 { return mulSat(rate, max(mulDivUp(ms, 1, hourMS), 1)) }

// fine is the hold cost of one epoch.
func (v *Service) fine() uint64 { return hourly(v.HoldRate, uint64(v.EpochMS)) }

// covered reports whether an offer can pay the fines for the two epochs that its replacement may take.
func (v *Service) covered(o *Offer) bool { return o.Stake/2 >= v.fine() }

// settleHold pays the hold cost of a service that ends to the treasury, and refunds the rest of the deposit.
func (s *State) settleHold(v *Service) {
	cost := min(hourly(v.HoldRate, s.Now()-v.Posted), v.Deposit)
	s.draw(PotBudgets, v.Deposit)
	s.pay(Kitty, cost)
	s.credit(v.Client, v.Deposit-cost)
	v.Deposit = 0
}

// answerableUntil returns the time by which all epochs of a provider are settled. That is at least the next tick, so
// that portals observe the end of the offer.
func (s *State) answerableUntil(id ID, v *Service, provider uint64) uint64 {
	at := addSat(s.Now(), 1)
	for epoch := v.Judged; epoch < v.Epoch; epoch++ {
		if j := s.verdicts.get(epochKey{id, epoch}); j != nil && j.State == JudgementOpen && j.Provider == provider {
			at = max(at, s.finalAt(v, j))
		}
	}
	return at
}

// clearOldLosses keeps old losses of standing offers from counting against their providers' limits.
func (s *State) clearOldLosses(id ID, v *Service) {
	for _, acc := range s.index.offerers[id] {
		k := partyKey{id, acc}
		if o := s.offers.get(k); o.Lost != 0 && o.State != OfferLeaving && s.Now()-o.LostAt >= s.paramAt(TUnbond, v.Opened) {
			s.offers.mut(k).Lost = 0
		}
	}
}

// removalTime returns when a leaving offer is deleted.
func (s *State) removalTime(id ID, o *Offer) uint64 {
	if o.Lost == 0 || o.Penalised {
		return o.UnlockAt
	}
	return addSat(o.UnlockAt, s.paramAt(TUnbond, s.services.get(id).Opened))
}

// retainLoss unlocks the stake of a slashed offer, except for as much as it has lost. That part stays for the unbonding
// time, so that a provider's limit on locked stake also limits its losses in that time.
func (s *State) retainLoss(k partyKey) {
	o := s.offers.mut(k)
	free := o.Stake - min(o.Stake, o.Lost)
	s.draw(PotOffers, free)
	s.accounts.mut(k.party).FreeStake += free
	o.Stake, o.UnlockAt, o.Penalised = o.Stake-free, s.removalTime(k.object, o), true
	s.schedule(o.UnlockAt, ExpireUnbonding, k.object)
}

// auditorAbstain settles an epoch whose provider the auditor could not reach. An attested service that names no auditor
// trusts the TEE brokers.
func (s *State) auditorAbstain(p *VerdictAbstain, v *Service) Code {
	_, j := s.pendingJudgement(p.Service, p.Epoch, v.Mechanism)
	if j == nil {
		return ErrWindow
	}
	sender, b := s.tx.Sender, s.brokers.get(s.tx.Sender)
	trusted := sender == v.Auditor || v.Auditor == 0 && b != nil && b.From <= s.Now() && s.Now() < b.Until
	if !trusted || !s.accounts.get(sender).Has(Auditor) || s.conflicted(sender, v, j.Provider) {
		return ErrNotInPanel
	}
	s.settle(p.Service, s.services.mut(p.Service), p.Epoch, finding{cause: CauseMissing, fined: true})
	return OK
}
