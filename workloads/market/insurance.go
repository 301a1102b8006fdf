// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

const (
	minuteMS = 60_000
	// maxPrepaidMS bounds how far in advance a policy can be paid. It thus also bounds how long the insured sum stays
	// locked after the insurer closes the policy.
	maxPrepaidMS = 31 * dayMS
	// maxPoliciesPerDevice bounds the number of paid policies per device, because each reading is checked against all
	// of them. The limit is doubled for a policy that insures the device's owner.
	maxPoliciesPerDevice = 256
)

// isLive reports whether the policy's insured sum is locked.
func (v *Cover) isLive() bool { return v.State <= CoverClosing }

// watchesReadings reports whether the device's readings must be checked against the policy.
func (v *Cover) watchesReadings() bool { return v.isLive() && v.PaidUntil != 0 }

func (s *State) coverOpen(p *CoverOpen) Code {
	insurer := s.tx.Sender
	switch d := s.devices.get(p.Device); {
	case d == nil:
		return ErrDeviceUnknown
	case d.Revoked:
		return ErrRevoked
	case s.accounts.get(p.Insured) == nil:
		return ErrUnknownRecipient
	case p.Gateway != 0 && p.Gateway != d.Gateway:
		return ErrTermsChanged
	case s.accounts.get(insurer).Balance < p.Sum:
		return ErrFunds
	case s.isAtOpenObjectLimit(insurer):
		return ErrLimit
	}
	id := CoverID(s.config.currentChainID, insurer, s.tx.Nonce)
	s.lockFunds(insurer, PotCovers, p.Sum)
	s.insurancePolicies.put(id, Cover{
		Insurer: insurer, Insured: p.Insured, Device: p.Device, Unit: p.Unit, Threshold: p.Threshold, Sum: p.Sum, MinutePrice: p.MinutePrice, State: CoverOpened,
		Opened: s.positionOrZeroBeforeV5(), Gateway: p.Gateway,
	})
	s.appendResultID(id)
	return OK
}

// coverPay pays the premium of an insurance policy. It fails for a revoked device, which can no longer trigger a
// payout.
func (s *State) coverPay(p *CoverPay) Code {
	v := s.insurancePolicies.get(p.Cover)
	if v == nil || v.State != CoverOpened {
		return ErrCoverState
	}
	total, until := mulSat(uint64(p.Minutes), v.MinutePrice), addSat(max(v.PaidUntil, s.Now()), uint64(p.Minutes)*minuteMS)
	d, places := s.devices.get(v.Device), maxPoliciesPerDevice
	var rent uint64
	if d.Owner == v.Insured {
		places *= 2
	} else if v.Opened != 0 && s.hasManyPaidPolicies(v.Device) {
		rent = mulSat(until/hourMS-max(v.PaidUntil, s.Now())/hourMS, s.paramAt(HoldPrice, v.Opened))
	}
	switch {
	case v.Insured != s.tx.Sender:
		return ErrWrongParty
	case d.Revoked:
		return ErrRevoked
	case v.Gateway != 0 && v.Gateway != d.Gateway, v.Gateway == 0 && !v.isDeviceKeyUnchanged(d):
		return ErrTermsChanged
	case p.Minutes == 0 || until-s.Now() > maxPrepaidMS:
		return ErrUnits
	case s.accounts.get(v.Insured).Balance < addSat(total, rent):
		return ErrFunds
	case !v.watchesReadings() && len(s.index.policiesByDevice[v.Device]) >= places && !s.evictLapsedPolicy(v.Device):
		return ErrLimit
	}
	s.debit(v.Insured, total+rent)
	s.credit(d.Owner, rent)
	s.credit(v.Insurer, total)
	next := *v
	next.PaidUntil, next.Premiums = until, addSat(v.Premiums, total)
	if v.watchesReadings() {
		s.insurancePolicies.put(p.Cover, next)
	} else {
		s.insurancePolicies.replace(p.Cover, next)
	}
	return OK
}

// hasManyPaidPolicies reports whether at least maxPoliciesPerDevice/2 policies on the device are currently paid up.
func (s *State) hasManyPaidPolicies(device ID) bool {
	paid := 0
	for _, id := range s.index.policiesByDevice[device] {
		if s.insurancePolicies.get(id).PaidUntil > s.Now() {
			paid++
		}
	}
	return paid >= maxPoliciesPerDevice/2
}

// evictLapsedPolicy closes the device's first policy whose paid time is over, and reports whether there was one.
func (s *State) evictLapsedPolicy(device ID) bool {
	covers := s.index.policiesByDevice[device]
	i := slices.IndexFunc(covers, func(id ID) bool { return s.insurancePolicies.get(id).PaidUntil <= s.Now() })
	if i < 0 || !s.usesRulesV5() {
		return false
	}
	s.endInsurancePolicy(covers[i], 0)
	return true
}

func (s *State) coverClose(p *CoverClose) Code {
	switch v := s.insurancePolicies.get(p.Cover); {
	case v == nil || v.State != CoverOpened:
		return ErrCoverState
	case v.Insurer != s.tx.Sender:
		return ErrWrongParty
	case s.Now() >= v.PaidUntil:
		s.endInsurancePolicy(p.Cover, 0)
		return OK
	}
	v := s.insurancePolicies.mut(p.Cover)
	v.State = CoverClosing
	s.rescheduleExpiry(&v.Due, v.PaidUntil, ExpireCover, p.Cover)
	return OK
}

// payTriggeredPolicies pays out each of the device's insurance policies whose threshold the new reading reaches. It
// uses ledger time, not the reading's timestamp. The reading must come from the device itself or from the gateway named
// in the policy. A policy from before rules version 5 accepts any gateway, unless the device has an account.
func (s *State) payTriggeredPolicies(p *ReadingAppend, d *Device) {
	covers := s.index.policiesByDevice[p.Device]
	if len(covers) == 0 {
		return
	}
	own := s.AccountOf(d.Key)
	for _, id := range slices.Clone(covers) {
		v := s.insurancePolicies.get(id)
		trusted := s.tx.Sender == own && v.isDeviceKeyUnchanged(d) || s.tx.Sender == v.Gateway || v.Opened == 0 && own == 0
		if trusted && v.Unit == p.Unit && p.Value >= v.Threshold && s.Now() < v.PaidUntil {
			s.endInsurancePolicy(id, p.Seq)
		}
	}
}

// endInsurancePolicy ends a policy. If the argument "reading" is 0, the insured sum returns to the insurer. Otherwise
// that argument is the sequence number of the triggering reading, and the sum is paid to the insured.
func (s *State) endInsurancePolicy(id ID, reading uint64) {
	next, payout := *s.insurancePolicies.get(id), uint64(0)
	next.State, next.Reading = CoverClosed, reading
	if reading != 0 {
		next.State, payout = CoverPaidOut, next.Sum
	}
	v := s.insurancePolicies.replace(id, next)
	s.unlockFunds(v.Insurer, PotCovers, v.Sum, v.Insured, payout)
	s.scheduleTier2Pruning(&v.Due, ExpireCover, id)
}

// onPolicyDeadline handles a policy's entry in the expiry queue: it ends a closing policy, or prunes an ended one.
func (s *State) onPolicyDeadline(id ID) {
	switch v := s.insurancePolicies.get(id); {
	case v == nil || v.State == CoverOpened:
	case v.State == CoverClosing:
		s.endInsurancePolicy(id, 0)
	default:
		s.insurancePolicies.del(id)
	}
}
