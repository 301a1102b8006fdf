// SPDX-License-Identifier: Apache-2.0

package market

import "slices"

// Since version 3 of the rules, a ledger prunes rows that are no longer needed for a transaction or a proof:
//   - bids, a day after their auction;
//   - votes, when their epoch is settled;
//   - all but the latest verdicts of a service;
//   - ended services and anchors, after the retention period.
//
// No payment depends on a pruned row. A ledger with a budget prunes more; see history.go.

const (
	// bidRetentionMS is how long bids are retained after their auction, so that offline bidders can learn the outcome.
	bidRetentionMS = dayMS
	// verdictsKept is the number of recent verdicts retained per service.
	verdictsKept = 64
	// anchorPruneBatchSize is the maximum number of anchors that are pruned per transaction or per entry of the expiry
	// queue.
	anchorPruneBatchSize = 64
)

func (s *State) isPruningEnabled() bool { return s.rulesVersion() >= 3 }

// pruneBids deletes the bids of an ended auction. The auction's row still records the winner and the price.
func (s *State) pruneBids(id ID) {
	for _, b := range slices.Clone(s.index.biddersByAuction[id]) {
		s.bids.del(partyKey{id, b})
	}
}

// scheduleAuctionPruning schedules an ended auction for pruning after the retention period. The auction's bids are
// scheduled to be pruned earlier.
func (s *State) scheduleAuctionPruning(id ID, a *Auction) {
	wait := s.param(TRetain)
	if s.isPruningEnabled() && a.Bids > 0 {
		wait = min(wait, bidRetentionMS)
	}
	s.schedulePruning(id, addSat(s.Now(), wait))
}

// pruneAuction deletes an auction's bids, and the auction itself once its retention period has ended.
func (s *State) pruneAuction(id ID) {
	bids := len(s.index.biddersByAuction[id]) > 0
	s.pruneBids(id)
	if rest := s.param(TRetain) - min(s.param(TRetain), bidRetentionMS); s.isPruningEnabled() && bids && rest > 0 {
		s.scheduleExpiry(addSat(s.Now(), rest), ExpirePrune, id)
		return
	}
	s.auctions.del(id)
}

// pruneEpochs deletes the votes on a settled epoch, and also the service's old verdicts. The last two parameters are
// the old and the new value of Service.Judged. The verdicts of the epochs in [from-verdictsKept, judged-verdictsKept)
// are deleted; earlier verdicts are already pruned.
func (s *State) pruneEpochs(id ID, epoch, from, judged uint32) {
	for _, voter := range s.judgements.get(epochKey{id, epoch}).Panel {
		s.votes.del(voteKey{id, epoch, voter})
	}
	for e := from - min(from, verdictsKept); e < judged-min(judged, verdictsKept); e++ {
		s.judgements.del(epochKey{id, e})
	}
}

// scheduleServicePruning schedules an ended service for pruning after the retention period, but not before all its
// providers' stakes are unlocked. With a budget, the retention begins only then.
func (s *State) scheduleServicePruning(id ID) {
	if s.hasBudget() {
		s.scheduleExpiry(max(s.Now(), s.lastOfferRemoval(id)), ExpirePrune|retiredFlag, id)
		return
	}
	s.scheduleExpiry(max(addSat(s.Now(), s.param(TRetain)), s.lastOfferRemoval(id)), ExpirePrune, id)
}

// lastOfferRemoval returns when the last offer for an ended service is deleted, or 0 if the service has no offers.
func (s *State) lastOfferRemoval(id ID) (at uint64) {
	for _, acc := range s.index.providersByService[id] {
		at = max(at, s.offerRemovalTime(id, s.offers.get(partyKey{id, acc})))
	}
	return at
}

// pruneService deletes a service, its anchors, its remaining verdicts, and the genesis panels of epochs that never ran.
// Anchors are deleted in one batch per tick.
func (s *State) pruneService(id ID, v *Service) {
	site := ServiceSite(id)
	if s.pruneAnchors(site) {
		s.scheduleExpiry(addSat(s.Now(), 1), ExpirePrune, id)
		return
	}
	if len(s.index.anchoredSlots[site]) == 0 && len(s.index.servicesBySite[site]) == 1 {
		s.lastSlotBySite.del(site)
	}
	for e := v.Judged - min(v.Judged, verdictsKept); ; e++ {
		k := epochKey{id, e}
		if s.judgements.get(k) == nil {
			break
		}
		s.judgements.del(k)
	}
	s.services.del(id)
}

// pruneAnchors deletes a batch of a site's anchors whose retention period has ended, except anchors still needed to
// judge an epoch. It reports whether more anchors can be pruned.
func (s *State) pruneAnchors(site uint32) (more bool) {
	for range anchorPruneBatchSize {
		if !s.hasPrunableAnchor(site) {
			return false
		}
		s.anchors.del(anchorKey{site, s.index.anchoredSlots[site][0]})
	}
	return s.hasPrunableAnchor(site)
}

// hasPrunableAnchor reports whether the site's oldest anchor, if any, is no longer needed.
func (s *State) hasPrunableAnchor(site uint32) bool {
	slots := s.index.anchoredSlots[site]
	if len(slots) == 0 {
		return false
	}
	// With a budget, a gateway's anchor is history, and a provider's anchor stays only as long as its epoch's verdict.
	switch a := s.anchors.get(anchorKey{site, slots[0]}); {
	case s.hasBudget() && s.isGatewayAnchor(site, a), !s.hasBudget() && addSat(a.Time, s.param(TRetain)) > s.Now():
		return false
	}
	return !slices.ContainsFunc(s.index.servicesBySite[site], func(id ID) bool {
		v := s.services.get(id)
		return v.State != ServiceEnded && slots[0]+verdictsKept >= uint64(v.Judged)
	})
}
