// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// differenceRecorder records the first row that differs from the model.
type differenceRecorder struct{ firstErr error }

func (d *differenceRecorder) checkEqual(what string, id market.ID, got, want any) {
	if d.firstErr == nil && got != want {
		d.firstErr = fmt.Errorf("%s %x is %+v; it should be %+v", what, id, got, want)
	}
}

// compareTerms returns the first difference in the terms of devices, auctions, topics and services.
func (l *Ledger) compareTerms(s *market.State) error {
	var diff differenceRecorder
	for _, d := range sortedByID(l.devices) {
		type terms struct{ owner, window, gateway uint64 }
		got, _ := s.Device(d.id)
		diff.checkEqual("device", d.id, terms{got.Owner, got.WindowMS, got.Gateway},
			terms{d.owner, d.minBiddingMS, d.gateway})
		diff.checkEqual("key of device", d.id, got.Key, d.key)
	}
	for _, c := range sortedByID(l.channels) {
		type terms struct{ price, owner, claimed uint64 }
		got, _ := s.Channel(c.id)
		diff.checkEqual("channel", c.id, terms{got.Price, got.Owner, got.Claimed}, terms{c.price, c.payeeDeviceOwner, c.claimed})
	}
	for _, a := range sortedByID(l.auctions) {
		type terms struct{ reserve, term, deposit uint64 }
		got, _ := s.Auction(a.id)
		diff.checkEqual("auction", a.id, terms{got.Reserve, got.Term, got.Deposit}, terms{a.reservePrice, a.accessDurationMS, a.deposit})
	}
	for _, id := range slices.SortedFunc(maps.Keys(l.topics), compareIDs) {
		got, _ := s.Topic(id)
		diff.checkEqual("topic", id, got, l.topics[id])
	}
	for _, v := range sortedByID(l.services) {
		type terms struct{ auditor, interval, bonusPool uint64 }
		got, _ := s.Service(v.id)
		diff.checkEqual("service", v.id, terms{got.Auditor, got.IntervalMS, got.BonusPool},
			terms{v.auditor, v.terms.IntervalMS, v.bonusPool})
		v.compareContract(s, &diff)
	}
	return diff.firstErr
}
