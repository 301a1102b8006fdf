// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// unpaid returns how many of an offer's last epochs were unpaid. It returns 0 before version 7.
func (o *offer) unpaid(last int) (n int) {
	for _, paid := range o.paid[max(len(o.paid)-last, 0):] {
		if !paid {
			n++
		}
	}
	return n
}

func (v *service) failed(o *offer) bool {
	return o.failures > 0 || o.meanQuality() < uint64(v.terms.QMin)
}

// join places a new offer in the queue. old is the provider's previous offer, or nil.
func (v *service) join(o, old *offer, promised uint16) {
	if o.queuePosition = uint64(v.currentEpoch() + 1); old == nil {
		return
	}
	if o.lost, o.lostAt, o.verdicts = old.lost, old.lostAt, old.verdicts; old.leaving {
		o.price, o.quality, o.paid = o.nextPrice, []uint64{uint64(promised)}, old.paid[max(len(old.paid)-2, 0):]
	} else {
		o.queuePosition, o.paid = old.queuePosition, old.paid
	}
}

// waiting returns the providers that could replace the active provider, by descending score.
func (l *Ledger) waiting(v *service) []uint64 {
	list := slices.DeleteFunc(slices.Sorted(maps.Keys(v.offers)), func(acct uint64) bool {
		o := v.offers[acct]
		return acct == v.active || o.leaving || o.meanQuality() < uint64(v.terms.QMin) || !l.hasEnoughVoters(v, acct) ||
			l.checkOfferDevice(v, acct, o.device) != market.OK || v.sinceV7 && (v.failedTooOften(o) || o.endEpoch <= uint64(v.epoch))
	})
	slices.SortStableFunc(list, func(a, b uint64) int { return cmp.Compare(l.providerScore(v, b), l.providerScore(v, a)) })
	return list
}

// bestOther returns the provider for a vacancy, or 0.
func (l *Ledger) bestOther(v *service) uint64 {
	list := l.waiting(v)
	if len(list) == 0 {
		return 0
	}
	slices.SortStableFunc(list, func(a, b uint64) int { return cmp.Compare(v.offers[a].queuePosition, v.offers[b].queuePosition) })
	return list[max(slices.IndexFunc(list, v.solvent), 0)]
}

// bestChallenger returns the best provider that may replace the active provider after a paid epoch. If none qualifies,
// it returns the active provider.
func (l *Ledger) bestChallenger(v *service) uint64 {
	for _, acct := range l.waiting(v) {
		if v.offers[acct].unpaid(1) == 0 && (v.solvent(acct) || !v.solvent(v.active)) {
			return acct
		}
	}
	return v.active
}

// requeue moves a provider to the front after a paid epoch, and otherwise to the back.
func (l *Ledger) requeue(v *service, acct uint64, result market.Verdict) {
	o := v.offers[acct]
	if o.paid, o.queuePosition = append(o.paid, result == market.Pass), 0; result == market.Pass {
		return
	}
	if o.queuePosition = uint64(v.epoch) + 1; o.unpaid(9) == 1 && o.verdicts < 8 {
		v.setbacks++
	}
	if result == market.None {
		l.afterFailure(v, o, v.continues() && v.active == acct, false)
	}
}
