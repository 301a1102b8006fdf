// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/edgebft/edgebft/internal/base/arith"

// This file implements the time-based charges of version 7 of the rules. A client pays an hourly "hold cost" for as
// long as its service can lock other accounts' stake. An active provider pays a fine for each epoch in which it does
// not deliver.

// maxServiceEpochMS returns the maximum epoch length of a service that uses the providers' devices or has voters. The
// limit is needed because devices and voters cannot leave during an epoch.
//
// The limit is one day or 64 tick periods, whichever is longer. The second bound keeps the verdict windows usable in
// generated workloads with virtual time, whose ticks can be very rare.
func (s *State) maxServiceEpochMS() uint64 { return max(dayMS, 64*s.param(TickPeriod)) }

// hourlyFeeAndDeposit returns the hourly cost of keeping a new service open, and the deposit that covers this cost for
// the service's longest possible lifetime.
func (s *State) hourlyFeeAndDeposit(p *ServicePost) (rate, deposit uint64) {
	if s.rulesVersion() < offerQueueVersion || s.Position() == 0 {
		// Services posted at position 0 (by a Prelude) are part of the genesis, and pay no fee.
		return 0, 0
	}
	rate = mulSat(s.param(HoldPrice), max(arith.MulDivUp(p.MinStake, 1, s.param(StakeRef)), 1))
	epoch := uint64(p.EpochMS)
	// Epochs shorter than a tick cost extra, because each epoch takes an entry in the expiry queue and a tick processes
	// only a limited number of entries.
	rate = mulSat(rate, arith.MulDivUp(s.param(TickPeriod), 1, max(epoch, 1)))
	// Count p.Epochs twice, because a service may first wait up to p.Epochs epochs for its first provider.
	life := addSat(mulSat(2*uint64(p.Epochs), epoch), epoch*s.param(FinalTenths)/10)
	return rate, costOfStartedHours(rate, life)
}

// costOfStartedHours returns rate times the duration in hours. The duration is rounded up, to at least one hour.
func costOfStartedHours(rate, ms uint64) uint64 {
	return mulSat(rate, max(arith.MulDivUp(ms, 1, hourMS), 1))
}

// finePerEpoch returns a provider's fine for an epoch without delivery. It equals the fee that the client pays to keep
// the service open for one epoch.
func (v *Service) finePerEpoch() uint64 { return costOfStartedHours(v.HoldRate, uint64(v.EpochMS)) }

// canPayFines reports whether an offer's stake covers the fines for two epochs. Replacing a provider can take that
// long.
func (v *Service) canPayFines(o *Offer) bool { return o.Stake/2 >= v.finePerEpoch() }

// settleHourlyFee charges the client for the time that a service was open, when the service ends. It pays the fee from
// the client's deposit to the treasury, and refunds the rest.
func (s *State) settleHourlyFee(v *Service) {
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
		if j := s.judgements.get(epochKey{id, epoch}); j != nil && j.State == JudgementOpen && j.Provider == provider {
			at = max(at, s.verdictDeadline(v, j))
		}
	}
	return at
}

// clearOldLosses resets Offer.Lost for each open offer whose last loss is at least TUnbond ago. Old losses then no
// longer count as locked stake; see unlockStakeAboveLoss.
func (s *State) clearOldLosses(id ID, v *Service) {
	for _, acc := range s.index.providersByService[id] {
		k := partyKey{id, acc}
		if o := s.offers.get(k); o.Lost != 0 && o.State != OfferLeaving && s.Now()-o.LostAt >= s.paramAt(TUnbond, v.Opened) {
			s.offers.mut(k).Lost = 0
		}
	}
}

// offerRemovalTime returns when a leaving offer is deleted.
func (s *State) offerRemovalTime(id ID, o *Offer) uint64 {
	if o.Lost == 0 || o.Penalised {
		return o.UnlockAt
	}
	return addSat(o.UnlockAt, s.paramAt(TUnbond, s.services.get(id).Opened))
}

// unlockStakeAboveLoss unlocks part of the remaining stake of a slashed offer. An amount equal to the slashed stake
// stays locked for the unbonding period. Recent losses thus count as locked stake, so a provider can bound its losses
// by limiting its total locked stake.
func (s *State) unlockStakeAboveLoss(k partyKey) {
	o := s.offers.mut(k)
	free := o.Stake - min(o.Stake, o.Lost)
	s.debitPot(PotOffers, free)
	s.accounts.mut(k.party).FreeStake += free
	o.Stake, o.UnlockAt, o.Penalised = o.Stake-free, s.offerRemovalTime(k.object, o), true
	s.scheduleExpiry(o.UnlockAt, ExpireUnbonding, k.object)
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
	s.settleEpoch(p.Service, s.services.mut(p.Service), p.Epoch, epochOutcome{cause: CauseMissing, isProviderFined: true})
	return OK
}
