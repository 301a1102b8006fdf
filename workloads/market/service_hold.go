// SPDX-License-Identifier: Apache-2.0

package market

// This file implements the time-based charges of version 7 of the rules. A client pays an hourly "hold cost" for as
// long as its service can lock other accounts' stake. An active provider pays a fine for each epoch in which it does
// not deliver.

// maxOpenEpochMS returns the maximum epoch length of a service that hires devices or uses voters. The limit is needed
// because these parties cannot leave during an epoch. It is one day, or 64 tick periods if that is longer, so that the
// verdict windows still work with rare ticks. Ticks are that rare in the scripted time of a steady workload mix.
func (s *State) maxOpenEpochMS() uint64 { return max(day, 64*s.param(TickPeriod)) }

// holdTerms returns the hourly cost of keeping a new service open, and the deposit that covers this cost for the
// service's longest possible lifetime.
func (s *State) holdTerms(p *ServicePost) (rate, deposit uint64) {
	if s.rules() < queueRules || s.Position() == 0 { // the services of a Prelude belong to the genesis
		return 0, 0
	}
	rate = mulSat(s.param(HoldPrice), max(mulDivUp(p.MinStake, 1, s.param(StakeRef)), 1))
	epoch := uint64(p.EpochMS)
	// Epochs shorter than a tick cost extra, because each epoch takes an entry in the expiry queue and a tick processes
	// only a limited number of entries.
	rate = mulSat(rate, mulDivUp(s.param(TickPeriod), 1, max(epoch, 1)))
	// doubled for the wait for a first provider
	life := addSat(mulSat(2*uint64(p.Epochs), epoch), epoch*s.param(FinalTenths)/10)
	return rate, costOfStartedHours(rate, life)
}

// costOfStartedHours returns rate times the duration in hours. The duration is rounded up, to at least one hour.
func costOfStartedHours(rate, ms uint64) uint64 { return mulSat(rate, max(mulDivUp(ms, 1, hourMS), 1)) }

// finePerEpoch returns the fine for an epoch without delivery. It equals the client's hold cost for one epoch.
func (v *Service) finePerEpoch() uint64 { return costOfStartedHours(v.HoldRate, uint64(v.EpochMS)) }

// canPayFines reports whether an offer's stake covers the fines for two epochs. Replacing a provider can take that
// long.
func (v *Service) canPayFines(o *Offer) bool { return o.Stake/2 >= v.finePerEpoch() }

// settleHold runs when a service ends. It pays the accrued hold cost from the client's deposit to the treasury, and
// refunds the rest.
func (s *State) settleHold(v *Service) {
	cost := min(costOfStartedHours(v.HoldRate, s.Now()-v.Posted), v.Deposit)
	s.debitPot(PotBudgets, v.Deposit)
	s.creditPot(Kitty, cost)
	s.credit(v.Client, v.Deposit-cost)
	v.Deposit = 0
}

// lastVerdictDeadline returns the time by which all epochs that a provider served will be settled. The result is always
// in the future, so that portals can observe the ended offer until the next tick.
func (s *State) lastVerdictDeadline(id ID, v *Service, provider uint64) uint64 {
	at := addSat(s.Now(), 1)
	for epoch := v.Judged; epoch < v.Epoch; epoch++ {
		if j := s.verdicts.get(epochKey{id, epoch}); j != nil && j.State == JudgementOpen && j.Provider == provider {
			at = max(at, s.verdictDeadline(v, j))
		}
	}
	return at
}

// clearOldLosses resets Offer.Lost for each open offer whose last loss is at least TUnbond ago. Old losses then no
// longer count against the provider's limit on locked stake.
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

// unlockStakeAboveLoss unlocks the stake of a slashed offer, except for an amount equal to the slashed stake. That
// amount stays locked for the unbonding period. A provider that limits its locked stake thus also limits its losses in
// that period.
func (s *State) unlockStakeAboveLoss(k partyKey) {
	o := s.offers.mut(k)
	free := o.Stake - min(o.Stake, o.Lost)
	s.debitPot(PotOffers, free)
	s.accounts.mut(k.party).FreeStake += free
	o.Stake, o.UnlockAt, o.Penalised = o.Stake-free, s.removalTime(k.object, o), true
	s.schedule(o.UnlockAt, ExpireUnbonding, k.object)
}

// auditorAbstain settles an epoch in which the auditor could not reach the provider. If a TEE service names no auditor,
// a trusted TEE broker may send the abstention.
func (s *State) auditorAbstain(p *VerdictAbstain, v *Service) Code {
	_, j := s.pendingJudgement(p.Service, p.Epoch, v.Mechanism)
	if j == nil {
		return ErrWindow
	}
	sender, b := s.tx.Sender, s.brokers.get(s.tx.Sender)
	trusted := sender == v.Auditor || v.Auditor == 0 && b != nil && b.From <= s.Now() && s.Now() < b.Until
	if !trusted || !s.accounts.get(sender).Has(Auditor) || s.hasConflictOfInterest(sender, v, j.Provider) {
		return ErrNotInPanel
	}
	s.settle(p.Service, s.services.mut(p.Service), p.Epoch, epochOutcome{cause: CauseMissing, isProviderFined: true})
	return OK
}
