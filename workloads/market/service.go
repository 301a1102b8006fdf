// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/internal/base/arith"
)

func (s *State) servicePost(p *ServicePost) Code {
	per := p.PriceMax + p.PanelFee
	need, fits := mulChecked(per, uint64(p.Epochs))
	if per < p.PriceMax || !fits || p.Budget < need {
		return ErrBudget
	}
	client := s.tx.Sender
	rate, deposit := s.hourlyFeeAndDeposit(p)
	if balance := s.accounts.get(client).Balance; balance < p.Budget || balance-p.Budget < deposit {
		return ErrFunds
	}
	// Voting windows are measured in tenths of an epoch, so an epoch must last at least 10 ms. Quality and uptime range
	// from 0 to 10,000.
	if p.EpochMS < 10 || p.Epochs == 0 || p.QMin > maxRating || p.UptimeBps > maxRating || !p.hasValidRequirements() ||
		s.rulesVersion() >= offerQueueVersion && (p.Hire || p.Mechanism == Voting) &&
			uint64(p.EpochMS) > s.maxServiceEpochMS() ||
		s.isAtOpenObjectLimit(client) {
		return ErrLimit
	}
	auditor, ok := s.auditorFor(client, p)
	if !ok {
		return ErrRole
	}
	id := ServiceID(s.config.currentChainID, client, s.tx.Nonce)
	s.debit(client, p.Budget+deposit)
	s.creditPot(PotBudgets, p.Budget+deposit)
	s.addOpenObject(client)
	edge := addSat(s.Now(), uint64(p.EpochMS))
	v := Service{
		Client: client, SpecHash: p.SpecHash, QMin: p.QMin, DelayMS: p.DelayMS, UptimeBps: p.UptimeBps, PriceMax: p.PriceMax,
		EpochMS: p.EpochMS, Epochs: p.Epochs, Mechanism: p.Mechanism, Trust: p.Trust, SampleK: p.SampleK, MinStake: p.MinStake,
		HystBps: p.HystBps, PanelFee: p.PanelFee, Opened: s.Position(), State: ServiceOpen, Budget: p.Budget, NextEdge: edge,
		Auditor: auditor, IntervalMS: p.IntervalMS,
		Hire: p.Hire, Resolution: p.Resolution, District: p.District, Quorum: s.quorumFor(client, p),
		Device: p.Device, HoldRate: rate, Deposit: deposit,
	}
	if s.usesOfferQueue(&v) {
		v.Posted = s.Now()
	}
	s.services.put(id, v)
	s.scheduleExpiry(edge, ExpireServiceEpoch, id)
	s.appendResultID(id)
	return OK
}

// auditorFor returns the auditor of a new service: p.Auditor, or by default the oldest eligible auditor. The default
// cannot change after the client has signed, because accounts keep their roles and new accounts get higher numbers.
func (s *State) auditorFor(client uint64, p *ServicePost) (auditor uint64, ok bool) {
	eligible := func(acc uint64) bool {
		a := s.accounts.get(acc)
		return a != nil && (a.Has(Auditor) || p.Mechanism == TEE) && a.Org != s.accounts.get(client).Org
	}
	switch {
	case !s.usesRulesV5(), p.Mechanism == Voting:
		return 0, p.Auditor == 0
	case p.Auditor != 0:
		return p.Auditor, eligible(p.Auditor)
	case p.Mechanism == TEE:
		return 0, true
	}
	if i := slices.IndexFunc(s.index.auditors, eligible); i >= 0 {
		return s.index.auditors[i], true
	}
	return 0, false
}

// acceptsReporter reports whether an account may report on the service. Services from before rules version 5 name no
// auditor.
func (v *Service) acceptsReporter(reporter uint64) bool {
	return v.Auditor == 0 || v.Auditor == reporter
}

func (s *State) providerOffer(p *ProviderOffer) Code {
	provider := s.tx.Sender
	a, v := s.accounts.get(provider), s.services.get(p.Service)
	if !a.Has(Provider) && (v == nil || v.Device == ID{}) { // the owner of a named device needs no role
		return ErrRole
	}
	if v == nil || v.State == ServiceEnded {
		return ErrWindow
	}
	if v.Auditor != 0 && s.accounts.get(v.Auditor).Org == a.Org { // the auditor cannot judge its own organisation
		return ErrRole
	}
	if p.Price > v.PriceMax {
		return ErrPrice
	}
	if p.Q < v.QMin || p.Q > maxRating {
		return ErrQoS
	}
	if code := s.checkOfferedDevice(v, provider, p.Device); code != OK {
		return code
	}
	k := partyKey{p.Service, provider}
	locked := uint64(0)
	old := s.offers.get(k)
	if old != nil {
		if old.Device != p.Device {
			return ErrTermsChanged
		}
		if old.State == OfferLeaving && !s.usesOfferQueue(v) || s.rulesVersion() < 2 {
			return ErrStake // the provider's earlier offer still holds its stake
		}
		locked = old.Stake
	}
	if p.Stake < v.MinStake || p.Stake < locked || p.Stake-locked > a.FreeStake {
		return ErrStake
	}
	if old == nil && s.isAtOpenObjectLimit(provider) {
		return ErrLimit
	}
	till := uint64(p.TTLEpochs)
	if v.State == ServiceActive {
		till += uint64(v.Epoch) + 1
	}
	s.accounts.mut(provider).FreeStake -= p.Stake - locked
	s.creditPot(PotOffers, p.Stake-locked)
	if old != nil {
		o := s.offers.mut(k)
		if o.State == OfferLeaving {
			v.renewOffer(o, p)
		}
		o.Stake, o.LastTill = p.Stake, uint32(min(till, 1<<32-1))
		o.Repriced, o.NextPrice, o.Notice = false, 0, false
		if p.Price != o.Price {
			o.Repriced, o.NextPrice = true, p.Price
		}
		return OK
	}
	s.addOpenObject(provider)
	o := Offer{
		Price: p.Price, Stake: p.Stake, State: OfferCandidate, LastTill: uint32(min(till, 1<<32-1)),
		Qs: 1, Q: [maxQualitySamples]uint16{p.Q}, Device: p.Device,
	}
	if s.usesOfferQueue(v) {
		v.enqueueOffer(&o)
	}
	s.offers.put(k, o)
	return OK
}

// offerValue scores an offer: a weighted sum of quality, reputation and stake, each 0 to 10,000, divided by the price.
func (s *State) offerValue(v *Service, provider uint64, o *Offer) uint64 {
	stake := min(arith.MulDiv(o.Stake, maxRating, s.paramAt(StakeRef, v.Opened)), maxRating)
	rep := uint64(s.accounts.get(provider).Rep)
	return (5*uint64(o.Quality()) + 3*rep + 2*stake) * 1000 / max(o.Price, 1)
}

// exceedsHysteresis reports whether an offer's value exceeds the current provider's value by at least HystBps.
func (v *Service) exceedsHysteresis(value, current uint64) bool {
	return value > current && isProductAtLeast(value, 10_000, current, 10_000+uint64(v.HystBps))
}

// bestOffer returns the provider and value of the best selectable offer, or 0 if there is none. Offers are ranked by
// queue position, then by higher value, then by lower account number. The argument "excluded" is a provider to skip.
func (s *State) bestOffer(id ID, v *Service, excluded uint64) (provider, value uint64) {
	var front *Offer
	for _, acc := range s.index.providersByService[id] {
		o := s.offers.get(partyKey{id, acc})
		x := s.offerValue(v, acc, o)
		ahead := front == nil || cmp.Or(v.compareQueuePositions(o, front), cmp.Compare(value, x)) < 0
		if ahead && acc != excluded && s.isSelectable(id, v, acc, o) {
			provider, value, front = acc, x, o
		}
	}
	return provider, value
}

func (s *State) isSelectable(id ID, v *Service, provider uint64, o *Offer) bool {
	return o.State != OfferLeaving && o.Quality() >= v.QMin && o.Price <= v.PriceMax &&
		!(s.usesOfferQueue(v) && (o.hasTooManyUnpaidEpochs() || o.LastTill <= v.Epoch)) &&
		s.checkOfferedDevice(v, provider, o.Device) == OK && s.canReachQuorum(id, v, provider)
}

// activateProvider makes a candidate the active provider, and ends the previous provider's offer. Since version 7, a
// previous provider that has not failed becomes a candidate again instead.
func (s *State) activateProvider(id ID, v *Service, provider uint64) {
	if o := s.offers.mut(partyKey{id, v.Active}); o != nil && s.usesOfferQueue(v) && !o.hasFailed(v) {
		o.State = OfferCandidate
	} else if o != nil {
		s.endOffer(id, v, v.Active)
	}
	s.offers.mut(partyKey{id, provider}).State = OfferActive
	v.Active = provider
	v.LastSwitch = v.Epoch
}

// endOffer ends a provider's offer. The stake stays locked until all epochs that the provider served are settled.
// Before version 7, the stake also stays locked for at least the unbonding period.
func (s *State) endOffer(id ID, v *Service, provider uint64) {
	o := s.offers.mut(partyKey{id, provider})
	wait := s.paramAt(TUnbond, v.Opened)
	if o.State == OfferActive || v.Quorum != 0 && v.Pending > 0 {
		// A suspended provider is no longer active, but may still await a verdict.
		wait = max(wait, s.verdictWindowMS(v, FinalTenths))
	}
	o.State = OfferLeaving
	if o.UnlockAt = addSat(s.Now(), wait); s.usesOfferQueue(v) {
		o.UnlockAt = s.lastVerdictDeadline(id, v, provider)
	}
	s.scheduleExpiry(o.UnlockAt, ExpireUnbonding, id)
	if v.Active == provider {
		v.Active = 0
	}
}

// unlockOfferStakes releases the stakes of the ended offers whose UnlockAt has passed.
func (s *State) unlockOfferStakes(id ID, deadline uint64) {
	now := s.Now()
	if v := s.services.get(id); v != nil && s.usesOfferQueue(v) {
		now = deadline // do not unlock beyond this deadline, because a later verdict may still be in the expiry queue
	}
	for _, acc := range slices.Clone(s.index.providersByService[id]) {
		k := partyKey{id, acc}
		o := s.offers.get(k)
		if o.State != OfferLeaving || o.UnlockAt > now {
			continue
		}
		if o.Lost != 0 && !o.Penalised {
			s.unlockStakeAboveLoss(k)
			continue
		}
		s.debitPot(PotOffers, o.Stake)
		a := s.accounts.mut(acc)
		a.FreeStake += o.Stake
		a.Open--
		s.offers.del(k)
	}
}

// verdictWindowMS returns the length in ms of a verdict window, which parameter p gives in tenths of an epoch.
func (s *State) verdictWindowMS(v *Service, p Param) uint64 {
	return uint64(v.EpochMS) * s.paramAt(p, v.Opened) / 10
}

func (s *State) verdictDeadline(v *Service, j *Judgement) uint64 {
	return addSat(j.Due, s.verdictWindowMS(v, FinalTenths))
}

// advanceServiceEpoch handles an epoch boundary: the ended epoch becomes due for a verdict, offers lapse, and the next
// provider is chosen. Until the service has its first provider, the function only searches for a provider. The service
// ends once the number of failed searches equals its number of epochs.
func (s *State) advanceServiceEpoch(id ID, at uint64) {
	v := s.services.mut(id)
	if v == nil || v.State == ServiceEnded {
		return
	}
	if v.State == ServiceActive {
		s.openJudgement(id, v, at)
		v.Epoch++
		v.UnservedMS = 0
		if v.Epoch == v.Epochs {
			s.endServiceIfDone(id, v)
			return
		}
	}
	s.applyPriceChanges(id)
	s.endLapsedOffers(id, v)
	if s.usesOfferQueue(v) {
		s.clearOldLosses(id, v)
		s.chooseProvider(id, v)
	} else if v.Active == 0 || s.usesRulesV6At(v.Opened) && s.reviewProvider(id, v) {
		if p, _ := s.bestOffer(id, v, v.Active); p != 0 {
			s.activateProvider(id, v, p)
		}
	} else if uint64(v.Epoch-v.LastSwitch) >= s.paramAt(CooldownEpochs, v.Opened) {
		mine := s.offerValue(v, v.Active, s.offers.get(partyKey{id, v.Active}))
		if p, x := s.bestOffer(id, v, v.Active); p != 0 && v.exceedsHysteresis(x, mine) {
			s.activateProvider(id, v, p)
		}
	}
	if v.State == ServiceOpen {
		if v.Active == 0 {
			v.Idle++
			if v.Idle == v.Epochs {
				s.endService(id, v)
				return
			}
		} else {
			v.State = ServiceActive
			v.Start = at
		}
	}
	v.NextEdge = addSat(at, uint64(v.EpochMS))
	s.scheduleExpiry(v.NextEdge, ExpireServiceEpoch, id)
}

// applyPriceChanges applies the price changes that providers have requested since the last epoch boundary.
func (s *State) applyPriceChanges(id ID) {
	for _, acc := range s.index.providersByService[id] {
		if k := (partyKey{id, acc}); s.offers.get(k).Repriced {
			o := s.offers.mut(k)
			o.Price, o.Repriced, o.NextPrice = o.NextPrice, false, 0
		}
	}
}

// endLapsedOffers ends the offers that have expired, keep failing, or no longer name a suitable device.
func (s *State) endLapsedOffers(id ID, v *Service) {
	for _, acc := range s.index.providersByService[id] {
		o := s.offers.get(partyKey{id, acc})
		if o.State != OfferLeaving &&
			(o.LastTill <= v.Epoch || s.hasRepeatedFailures(v, o) || s.checkOfferedDevice(v, acc, o.Device) != OK) {
			s.endOffer(id, v, acc)
		}
	}
}

// openJudgement starts the verification of the epoch that is ending. An epoch without a provider is settled
// immediately.
func (s *State) openJudgement(id ID, v *Service, at uint64) {
	k := epochKey{id, v.Epoch}
	j := Judgement{Due: at, State: JudgementOpen, Provider: v.Active}
	if planned := cmp.Or(s.judgements.get(k), s.config.standingPanels[id]); planned != nil {
		j.Panel = planned.Panel
		if s.rulesVersion() >= 2 && v.Active != 0 {
			// Remove voters with a conflict of interest, because the panel was fixed before the provider was known.
			j.Panel = slices.DeleteFunc(slices.Clone(j.Panel), func(voter uint64) bool { return s.hasConflictOfInterest(voter, v, v.Active) })
		}
	}
	v.Pending++
	if v.Active == 0 {
		s.judgements.put(k, j)
		s.settleEpoch(id, v, v.Epoch, epochOutcome{})
		return
	}
	s.recordServedTime(v, s.offers.get(partyKey{id, v.Active}), &j)
	if v.Quorum != 0 {
		s.assignPanel(v, &j)
	} else if v.Mechanism == Voting && len(j.Panel) == 0 {
		j.Panel = s.drawPanel(id, v, v.Epoch, v.Active)
	}
	s.judgements.put(k, j)
	s.scheduleExpiry(s.verdictDeadline(v, &j), ExpireVerdict, id)
}

// epochOutcome is the result of verifying an epoch.
type epochOutcome struct {
	verdict         Verdict
	quality         uint16
	evidence        Hash
	cause           Cause
	isProviderFined bool // there is no verdict, but the verifiers reported that they saw no delivery
}

// settleEpoch pays or slashes the provider and closes the judgement on an epoch. After a Pass or Fail, the panel fee
// has been taken from the budget, and the caller must distribute it.
func (s *State) settleEpoch(id ID, v *Service, epoch uint32, f epochOutcome) {
	j := s.judgements.mut(epochKey{id, epoch})
	refund := v.PriceMax + v.PanelFee
	s.debitPot(PotBudgets, refund)
	v.Budget -= refund
	if s.usesRulesV6At(v.Opened) {
		j.Cause = cmp.Or(j.Cause, f.cause)
	}
	if f.verdict != Fail && (f.isProviderFined || j.Cause == CauseRevoked) {
		s.slash(id, v, j, 0)
	}
	switch f.verdict {
	case Pass:
		j.Cause = NoCause
		refund -= j.Price + v.PanelFee
		s.credit(j.Provider, j.Price)
		a := s.accounts.mut(j.Provider)
		a.Rep += uint16((maxRating - uint64(a.Rep)) / s.paramAt(RepGainDivisor, v.Opened))
		kitty := s.Pot(Kitty)
		bonus := min(max(applyBasisPoints(kitty, s.paramAt(KittyBps, v.Opened)), s.paramAt(KittyMin, v.Opened)), kitty)
		if s.usesRulesV5At(v.Opened) { // without this cap, a sham service could drain the treasury
			bonus = min(bonus, v.BonusPool)
			v.BonusPool -= bonus
		}
		s.debitPot(Kitty, bonus)
		s.credit(j.Provider, bonus)
	case Fail:
		refund -= v.PanelFee
		s.slash(id, v, j, s.paramAt(SlashBps, v.Opened))
		s.reduceReputation(j.Provider, v.Opened)
	}
	s.credit(v.Client, refund)
	if j.Provider != 0 {
		s.unscheduleExpiry(s.verdictDeadline(v, j), ExpireVerdict, id)
	}
	j.State, j.Verdict, j.QBucket, j.Evidence = JudgementSettled, f.verdict, f.quality, f.evidence
	v.Pending--
	judged := v.Judged
	for s.isEpochSettled(id, v.Judged) { // an epoch without a provider may be settled before earlier epochs
		v.Judged++
	}
	if s.usesOfferQueue(v) {
		s.recordEpochPayment(id, v, j)
	}
	if f.verdict != None {
		s.recordVerdict(id, v, j, f.verdict, f.quality)
	}
	s.releaseSeats(v)
	if s.isPruningEnabled() {
		s.pruneEpochs(id, epoch, judged, v.Judged)
	}
	s.endServiceIfDone(id, v)
}

// slash moves a share of the provider's stake to the treasury. Since version 7, it takes at least finePerEpoch.
func (s *State) slash(id ID, v *Service, j *Judgement, shareBps uint64) {
	o := s.offers.mut(partyKey{id, j.Provider})
	if o == nil {
		return
	}
	j.Slashed = max(applyBasisPoints(o.Stake, shareBps), min(v.finePerEpoch(), o.Stake))
	o.Stake -= j.Slashed
	s.debitPot(PotOffers, j.Slashed)
	s.creditPot(Kitty, j.Slashed)
	// Add the slashed stake to the pool that pays later bonuses. Exclude the fine, so that an accomplice of the provider
	// cannot earn the fine back as a bonus. Add nothing if the service is tied to one device, because all bonuses would
	// go to the owner who was just slashed.
	if s.usesRulesV5At(v.Opened) && v.Device == (ID{}) {
		v.BonusPool = addSat(v.BonusPool, j.Slashed-min(j.Slashed, v.finePerEpoch()))
	}
	if s.usesOfferQueue(v) {
		o.Lost, o.LostAt = addSat(o.Lost, j.Slashed), s.Now()
	}
}

// isEpochSettled reports whether an epoch of a service is judged.
func (s *State) isEpochSettled(id ID, epoch uint32) bool {
	j := s.judgements.get(epochKey{id, epoch})
	return j != nil && j.State == JudgementSettled
}

// recordVerdict adds a verdict to the provider's offer. A provider that failed or fell below the minimum quality is
// replaced by the best other offer. Before version 6, the replacement is always immediate.
func (s *State) recordVerdict(id ID, v *Service, j *Judgement, verdict Verdict, q uint16) {
	o := s.offers.mut(partyKey{id, j.Provider})
	if o == nil {
		return
	}
	o.Verdicts = o.Verdicts<<2 | uint32(verdict)
	if o.Qs == maxQualitySamples {
		copy(o.Q[:], o.Q[1:])
		o.Qs--
	}
	o.Q[o.Qs] = min(q, maxRating)
	o.Qs++
	if s.usesRulesV6At(v.Opened) {
		if verdict == Fail {
			s.replaceFailedProvider(id, v, j.Provider, o.Stake+j.Slashed < v.MinStake)
		}
		return
	}
	if v.State != ServiceActive || v.Epoch == v.Epochs || v.Active != j.Provider {
		return
	}
	if verdict == Fail || o.Quality() < v.QMin {
		if p, _ := s.bestOffer(id, v, v.Active); p != 0 {
			s.activateProvider(id, v, p)
		}
	}
}

// endServiceIfDone ends a service whose epochs are over and judged.
func (s *State) endServiceIfDone(id ID, v *Service) {
	if v.State == ServiceActive && v.Epoch == v.Epochs && v.Pending == 0 {
		s.endService(id, v)
	}
}

// endService refunds the remaining budget to the client, and releases the offers.
func (s *State) endService(id ID, v *Service) {
	v.State = ServiceEnded
	s.debitPot(PotBudgets, v.Budget)
	s.credit(v.Client, v.Budget)
	v.Budget = 0
	if s.usesOfferQueue(v) {
		s.settleHourlyFee(v)
	}
	s.removeOpenObject(v.Client)
	s.releaseSeats(v)
	for _, acc := range s.index.providersByService[id] {
		if o := s.offers.get(partyKey{id, acc}); o.State != OfferLeaving || s.usesOfferQueue(v) && !o.Penalised {
			s.endOffer(id, v, acc)
		}
	}
	if s.isPruningEnabled() {
		s.scheduleServicePruning(id)
	}
}

// expireVerdict settles an epoch that is still open at the end of its final window.
func (s *State) expireVerdict(id ID, deadline uint64) {
	v := s.services.get(id)
	if v == nil {
		return
	}
	due := deadline - s.verdictWindowMS(v, FinalTenths)
	epoch := uint32((due-v.Start)/uint64(v.EpochMS)) - 1
	if j := s.judgements.get(epochKey{id, epoch}); j != nil && j.State == JudgementOpen {
		s.tryFinalizeEpoch(id, s.services.mut(id), epoch, true)
	}
}

// pendingJudgement returns an epoch's judgement if the epoch awaits its verdict, and the service uses mechanism m.
func (s *State) pendingJudgement(id ID, epoch uint32, m Mechanism) (*Service, *Judgement) {
	v := s.services.get(id)
	if v == nil || v.Mechanism != m {
		return nil, nil
	}
	j := s.judgements.get(epochKey{id, epoch})
	if j == nil || j.State != JudgementOpen {
		return nil, nil
	}
	return v, j
}
