// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// countUnpaid returns the number of unpaid epochs among an offer's most recent epochs. The argument "last" is the
// number of epochs to examine. Before version 7 of the rules, the result is always 0.
func (o *offer) countUnpaid(last int) (n int) {
	for _, paid := range o.paidHistory[max(len(o.paidHistory)-last, 0):] {
		if !paid {
			n++
		}
	}
	return n
}

func (v *service) hasProviderFailed(o *offer) bool {
	return o.consecutiveFailures > 0 || o.meanQuality() < uint64(v.terms.QMin)
}

// enqueueOffer places a new offer in the queue. The parameter "old" is the provider's previous offer, or nil.
func (v *service) enqueueOffer(o, old *offer, promised uint16) {
	if o.queuePosition = uint64(v.currentEpoch() + 1); old == nil {
		return
	}
	if o.finesPaid, o.lastFinedAt, o.verdictCount = old.finesPaid, old.lastFinedAt, old.verdictCount; old.leaving {
		o.price, o.qualityHistory, o.paidHistory = o.nextPrice, []uint64{uint64(promised)}, old.paidHistory[max(len(old.paidHistory)-2, 0):]
	} else {
		o.queuePosition, o.paidHistory = old.queuePosition, old.paidHistory
	}
}

// waitingProviders returns the providers that could replace the active provider, by descending score.
func (l *Ledger) waitingProviders(v *service) []uint64 {
	list := slices.DeleteFunc(slices.Sorted(maps.Keys(v.offers)), func(acct uint64) bool {
		o := v.offers[acct]
		return acct == v.provider || o.leaving || o.meanQuality() < uint64(v.terms.QMin) ||
			!l.hasEnoughVoters(v, acct) ||
			l.checkOfferDevice(v, acct, o.device) != market.OK ||
			v.hasV7Rules && (v.failedTooOften(o) || o.endEpoch <= uint64(v.epoch))
	})
	slices.SortStableFunc(list, func(a, b uint64) int { return cmp.Compare(l.providerScore(v, b), l.providerScore(v, a)) })
	return list
}

// bestReplacement returns the waiting provider that is first in the queue, preferring solvent providers. It returns 0
// if no provider is waiting.
func (l *Ledger) bestReplacement(v *service) uint64 {
	list := l.waitingProviders(v)
	if len(list) == 0 {
		return 0
	}
	slices.SortStableFunc(list, func(a, b uint64) int { return cmp.Compare(v.offers[a].queuePosition, v.offers[b].queuePosition) })
	return list[max(slices.IndexFunc(list, v.isSolvent), 0)]
}

// bestChallenger returns the best provider that may replace the active provider after a paid epoch. If none qualifies,
// it returns the active provider.
func (l *Ledger) bestChallenger(v *service) uint64 {
	for _, acct := range l.waitingProviders(v) {
		if v.offers[acct].countUnpaid(1) == 0 && (v.isSolvent(acct) || !v.isSolvent(v.provider)) {
			return acct
		}
	}
	return v.provider
}

// requeue moves a provider to the front of the service's queue if the provider's epoch passed verification, and
// otherwise to the back.
func (l *Ledger) requeue(v *service, acct uint64, result market.Verdict) {
	o := v.offers[acct]
	if o.paidHistory, o.queuePosition = append(o.paidHistory, result == market.Pass), 0; result == market.Pass {
		return
	}
	if o.queuePosition = uint64(v.epoch) + 1; o.countUnpaid(9) == 1 && o.verdictCount < 8 {
		v.cooldownDoublings++
	}
	if result == market.None {
		l.handleProviderFailure(v, o, v.hasEpochsLeft() && v.provider == acct, false)
	}
}
