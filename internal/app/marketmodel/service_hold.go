// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// billedUnits returns amount/unit rounded up, and at least 1.
func billedUnits(amount, unit uint64) uint64 { return (max(amount, 1)-1)/unit + 1 }

// holdOfService returns the hourly price of a new service and its deposit.
func (l *Ledger) holdOfService(p *market.ServicePost) (rate, deposit uint64) {
	if l.rules < 7 {
		return 0, 0
	}
	rate = mulDiv(l.currentParam(market.HoldPrice), billedUnits(p.MinStake, l.currentParam(market.StakeRef)), 1)
	rate = mulDiv(rate, billedUnits(l.currentParam(market.TickPeriod), max(uint64(p.EpochMS), 1)), 1)
	life := mulDiv(uint64(p.EpochMS), 20*uint64(p.Epochs)+l.currentParam(market.FinalTenths), 10)
	return rate, mulDiv(rate, billedUnits(life, hour), 1)
}

// cost is the hold cost of a duration.
func (v *service) cost(ms uint64) uint64 { return mulDiv(v.rate, billedUnits(ms, hour), 1) }

// solvent reports whether a provider's stake covers the hold cost of two epochs.
func (v *service) solvent(acct uint64) bool {
	return v.offers[acct].stake >= mulDiv(v.cost(uint64(v.terms.EpochMS)), 2, 1)
}

// fineOffer slashes an offer's stake by amount, but at least by the hold cost of one epoch. The hold cost is not added
// to the bonus pool.
func (l *Ledger) fineOffer(v *service, o *offer, amount uint64) {
	hold := min(v.cost(uint64(v.terms.EpochMS)), o.stake)
	amount = max(amount, hold)
	o.stake -= amount
	l.treasury += amount
	if v.sinceV5 && v.terms.Device == (market.ID{}) {
		v.bonusPool += amount - hold
	}
	if v.sinceV7 {
		o.lost, o.lostAt = o.lost+amount, l.now
	}
}

// lastVerdictOn returns the deadline of a provider's last open verdict, or else the next millisecond.
func (l *Ledger) lastVerdictOn(v *service, acct uint64) uint64 {
	at := satAdd(l.now, 1)
	for epoch := range v.epoch {
		if j := v.verdicts[epoch]; j.open && j.provider == acct {
			at = max(at, satAdd(j.due, l.window(v, market.FinalTenths)))
		}
	}
	return at
}

// retain keeps part of an ended offer's stake locked for the unbonding period, and releases the rest. The locked part
// is at most the amount that the offer has lost in fines.
func (l *Ledger) retain(v *service, acct uint64) {
	o := v.offers[acct]
	if o.stake > o.lost {
		l.accounts[acct].stake += o.stake - o.lost
		o.stake = o.lost
	}
	o.penalised, o.unlockAt = true, satAdd(o.unlockAt, l.param(market.TUnbond, v.opened))
	l.schedule(o.unlockAt, market.ExpireUnbonding, v.id)
}

func (l *Ledger) reportUnreached(v *service, j *verdict) market.Code {
	acct := l.tx.Sender
	attests := slices.ContainsFunc(l.brokers, func(b broker) bool {
		return b.account == acct && b.from <= l.now && l.now < b.until
	})
	switch {
	case j == nil || !j.open:
		return market.ErrWindow
	case v.excludes(acct), v.auditor == 0 && !attests, !l.sender().has(market.Auditor), l.affiliated(v, j, acct):
		return market.ErrNotInPanel
	}
	j.unreached = true
	v.recordCause(j, market.CauseMissing)
	l.settle(v, j, market.None, 0)
	return market.OK
}
