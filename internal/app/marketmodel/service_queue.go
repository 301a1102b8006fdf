// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// unpaid counts the unpaid epochs among the last ones of an offer. It is 0 before version 7.
func (o *offer) unpaid(last int) (n int) {
	for _, paid := range o.paid[max(len(o.paid)-last, 0):] {
		if !paid {
			n++
		}
	}
	return n
}

func (v *service) failed(o *offer) bool { return o.failures > 0 || o.measure() < uint64(v.terms.QMin) }

// join places a new offer in the queue. old is the provider's previous offer, or nil.
func (v *service) join(o, old *offer, promised uint16) {
	if o.place = uint64(v.running() + 1); old == nil {
		return
	}
	if o.lost, o.lostAt, o.verdicts = old.lost, old.lostAt, old.verdicts; old.leaving {
		o.price, o.quality, o.paid = o.next, []uint64{uint64(promised)}, old.paid[max(len(old.paid)-2, 0):]
	} else {
		o.place, o.paid = old.place, old.paid
	}
}

// waiting returns the providers that could replace the active one, by descending worth.
func (l *Ledger) waiting(v *service) []uint64 {
	list := slices.DeleteFunc(slices.Sorted(maps.Keys(v.offers)), func(who uint64) bool {
		o := v.offers[who]
		return who == v.active || o.leaving || o.measure() < uint64(v.terms.QMin) || !l.judgeable(v, who) ||
			l.suitable(v, who, o.device) != market.OK || v.queues && (v.hopeless(o) || o.till <= uint64(v.epoch))
	})
	slices.SortStableFunc(list, func(a, b uint64) int { return cmp.Compare(l.worth(v, b), l.worth(v, a)) })
	return list
}

// bestOther returns the provider for a vacancy, or 0.
func (l *Ledger) bestOther(v *service) uint64 {
	list := l.waiting(v)
	if len(list) == 0 {
		return 0
	}
	slices.SortStableFunc(list, func(a, b uint64) int { return cmp.Compare(v.offers[a].place, v.offers[b].place) })
	return list[max(slices.IndexFunc(list, v.solvent), 0)]
}

// bestChallenger returns the best provider that may replace a paid one, or else that one.
func (l *Ledger) bestChallenger(v *service) uint64 {
	for _, who := range l.waiting(v) {
		if v.offers[who].unpaid(1) == 0 && (v.solvent(who) || !v.solvent(v.active)) {
			return who
		}
	}
	return v.active
}

// requeue moves a provider to the front after a paid epoch, and otherwise to the back.
func (l *Ledger) requeue(v *service, who uint64, result market.Verdict) {
	o := v.offers[who]
	if o.paid, o.place = append(o.paid, result == market.Pass), 0; result == market.Pass {
		return
	}
	if o.place = uint64(v.epoch) + 1; o.unpaid(9) == 1 && o.verdicts < 8 {
		v.setbacks++
	}
	if result == market.None {
		l.afterFailure(v, o, v.continues() && v.active == who, false)
	}
}
