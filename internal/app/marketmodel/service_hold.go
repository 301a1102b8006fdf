// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// billedUnits returns amount/unit rounded up, and at least 1.
func billedUnits(amount, unit uint64) uint64 { return (max(amount, 1)-1)/unit + 1 }

// servicePriceAndDeposit returns the hourly price of keeping a new service open, and the deposit that the client locks
// to pay that price.
func (l *Ledger) servicePriceAndDeposit(p *market.ServicePost) (rate, deposit uint64) {
	if l.rulesVersion < 7 {
		return 0, 0
	}
	rate = mulDiv(l.currentParam(market.HoldPrice), billedUnits(p.MinStake, l.currentParam(market.StakeRef)), 1)
	rate = mulDiv(rate, billedUnits(l.currentParam(market.TickPeriod), max(uint64(p.EpochMS), 1)), 1)
	life := mulDiv(uint64(p.EpochMS), 20*uint64(p.Epochs)+l.currentParam(market.FinalTenths), 10)
	return rate, mulDiv(rate, billedUnits(life, hourMS), 1)
}

// keepOpenCost returns the price of keeping the service open for ms milliseconds, billed per started hour.
func (v *service) keepOpenCost(ms uint64) uint64 {
	return mulDiv(v.hourlyKeepOpenPrice, billedUnits(ms, hourMS), 1)
}

// isSolvent reports whether a provider's stake is at least twice the cost of keeping the service open for one epoch.
func (v *service) isSolvent(acct uint64) bool {
	return v.offers[acct].stake >= mulDiv(v.keepOpenCost(uint64(v.terms.EpochMS)), 2, 1)
}

// fineOffer slashes a provider's stake by amount, but at least by the cost of keeping the service open for one epoch.
// Only the part of the fine above that cost can go to the bonus pool.
func (l *Ledger) fineOffer(v *service, o *offer, amount uint64) {
	hold := min(v.keepOpenCost(uint64(v.terms.EpochMS)), o.stake)
	amount = max(amount, hold)
	o.stake -= amount
	l.treasury += amount
	if v.hasV5Rules && v.terms.Device == (market.ID{}) {
		v.bonusPool += amount - hold
	}
	if v.hasV7Rules {
		o.finesPaid, o.lastFinedAt = o.finesPaid+amount, l.now
	}
}

// lastVerdictDeadline returns the time by which all unverified epochs of the provider acct must have been verified. The
// result is at least one millisecond after now.
func (l *Ledger) lastVerdictDeadline(v *service, acct uint64) uint64 {
	at := satAdd(l.now, 1)
	for epoch := range v.epoch {
		if j := v.verdicts[epoch]; j.isOpen && j.provider == acct {
			at = max(at, satAdd(j.epochEnd, l.windowMS(v, market.FinalTenths)))
		}
	}
	return at
}

// retainStake keeps part of an ended offer's stake locked for the unbonding period, and releases the rest. The locked
// part is at most the amount that the offer has lost in fines.
func (l *Ledger) retainStake(v *service, acct uint64) {
	o := v.offers[acct]
	if o.stake > o.finesPaid {
		l.accounts[acct].stake += o.stake - o.finesPaid
		o.stake = o.finesPaid
	}
	o.isStakeRetained, o.unlockAt = true, satAdd(o.unlockAt, l.paramAt(market.TUnbond, v.openPosition))
	l.scheduleExpiry(o.unlockAt, market.ExpireUnbonding, v.id)
}

func (l *Ledger) reportInconclusive(v *service, j *verdict) market.Code {
	acct := l.tx.Sender
	attests := slices.ContainsFunc(l.brokers, func(b broker) bool {
		return b.account == acct && b.from <= l.now && l.now < b.until
	})
	switch {
	case j == nil || !j.isOpen:
		return market.ErrWindow
	case v.excludesReporter(acct), v.auditor == 0 && !attests, !l.sender().hasRole(market.Auditor),
		l.isAffiliated(v, j, acct):
		return market.ErrNotInPanel
	}
	j.isInconclusive = true
	v.recordCause(j, market.CauseMissing)
	l.settleEpoch(v, j, market.None, 0)
	return market.OK
}
