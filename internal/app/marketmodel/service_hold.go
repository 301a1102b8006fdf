// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// started counts the started units in an amount, and at least one.
func started(amount, unit uint64) uint64 { return (max(amount, 1)-1)/unit + 1 }

// holdOfService returns the hourly price of a new service and its deposit.
func (l *Ledger) holdOfService(p *market.ServicePost) (rate, deposit uint64) {
	if l.rules < 7 {
		return 0, 0
	}
	rate = portion(l.present(market.HoldPrice), started(p.MinStake, l.present(market.StakeRef)), 1)
	rate = portion(rate, started(l.present(market.TickPeriod), max(uint64(p.EpochMS), 1)), 1)
	life := portion(uint64(p.EpochMS), 20*uint64(p.Epochs)+l.present(market.FinalTenths), 10)
	return rate, portion(rate, started(life, hour), 1)
}

// cost is the hold cost of a duration.
func (v *service) cost(ms uint64) uint64 { return portion(v.rate, started(ms, hour), 1) }

// solvent reports whether a provider's stake covers the hold cost of two epochs.
func (v *service) solvent(who uint64) bool {
	return v.offers[who].stake >= portion(v.cost(uint64(v.terms.EpochMS)), 2, 1)
}

// fineOffer takes an amount from an offer, but at least the hold cost of an epoch, which funds no bonus.
func (l *Ledger) fineOffer(v *service, o *offer, amount uint64) {
	hold := min(v.cost(uint64(v.terms.EpochMS)), o.stake)
	amount = max(amount, hold)
	o.stake -= amount
	l.kitty += amount
	if v.fair && v.terms.Device == (market.ID{}) {
		v.bonusPool += amount - hold
	}
	if v.queues {
		o.lost, o.lostAt = o.lost+amount, l.now
	}
}

// lastVerdictOn returns the deadline of a provider's last open verdict, or else the next millisecond.
func (l *Ledger) lastVerdictOn(v *service, who uint64) uint64 {
	at := after(l.now, 1)
	for epoch := range v.epoch {
		if j := v.verdicts[epoch]; j.open && j.provider == who {
			at = max(at, after(j.due, l.window(v, market.FinalTenths)))
		}
	}
	return at
}

// retain keeps as much of an ended offer's stake as it has lost, for the unbonding time.
func (l *Ledger) retain(v *service, who uint64) {
	o := v.offers[who]
	if o.stake > o.lost {
		l.accounts[who].stake += o.stake - o.lost
		o.stake = o.lost
	}
	o.penalised, o.free = true, after(o.free, l.param(market.TUnbond, v.opened))
	l.expect(o.free, market.ExpireUnbonding, v.id)
}

func (l *Ledger) reportUnreached(v *service, j *verdict) market.Code {
	who := l.tx.Sender
	attests := slices.ContainsFunc(l.brokers, func(b broker) bool {
		return b.account == who && b.from <= l.now && l.now < b.until
	})
	switch {
	case j == nil || !j.open:
		return market.ErrWindow
	case v.excludes(who), v.auditor == 0 && !attests, !l.sender().has(market.Auditor), l.biased(v, j, who):
		return market.ErrNotInPanel
	}
	j.unreached = true
	v.explain(j, market.CauseMissing)
	l.settle(v, j, market.None, 0)
	return market.OK
}
