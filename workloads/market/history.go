// SPDX-License-Identifier: Apache-2.0

package market

import (
	"slices"
	"sort"

	"github.com/edgebft/edgebft/internal/contract/usage"
)

// This file prunes the history of a ledger that has a budget. Such a ledger does not fix the time of pruning when an
// object ends. It retires the object instead, and budget.go decides later.

const (
	// retiredFlag marks an entry of the expiry table whose deadline is the time at which its object ended. The expiry
	// queue ignores these entries.
	retiredFlag ExpiryKind = 0x80
	// beaconsKept is the number of recent beacon values that are never pruned.
	beaconsKept = 1024
	// beaconPruneBatchSize is the maximum number of beacon values that are pruned at the end of a beacon epoch.
	beaconPruneBatchSize = 256
	// anchorBatchesPerService bounds the anchors that are deleted with a service. Only a service from before the budget
	// can have more.
	anchorBatchesPerService = 16
)

// isValid reports whether an entry of the expiry table can have this kind.
func (k ExpiryKind) isValid() bool {
	switch k &^ retiredFlag {
	case ExpirePrune, ExpireSession, ExpireSlot, ExpirePurchaseOrder, ExpireCover:
		return true
	}
	return k >= ExpireAuctionClose && k <= ExpireCover
}

// schedulePruning retires an object that has ended, or schedules its pruning if the ledger has no budget.
func (s *State) schedulePruning(id ID, deadline uint64) {
	if s.hasBudget() {
		s.scheduleExpiry(s.Now(), ExpirePrune|retiredFlag, id)
	} else {
		s.scheduleExpiry(deadline, ExpirePrune, id)
	}
}

// scheduleTier2Pruning is like schedulePruning, and replaces the entry that has the deadline *due.
func (s *State) scheduleTier2Pruning(due *uint64, kind ExpiryKind, id ID) {
	if s.hasBudget() {
		s.rescheduleExpiry(due, s.Now(), kind|retiredFlag, id)
	} else {
		s.rescheduleExpiry(due, addSat(s.Now(), s.param(TRetain)), kind, id)
	}
}

// prune deletes the object of a charge. A parcel's events and a device's transfers form hash chains, so it deletes the
// oldest of these instead. An object that is still needed is retired again with a later time.
func (s *State) prune(c *usage.Charge) {
	id := ID(c.ID)
	switch c.Kind {
	case chargeGrant:
		s.grants.del(partyKey{id, c.Account})
	case chargeAnchor:
		s.anchors.del(anchorKey{s.accounts.get(c.Account).Org, c.Number})
	case chargeEvent:
		s.pruneOldestEvent(id)
	case chargeLink:
		s.ownershipLinks.del(linkKey{id, s.prunedLinks(id, s.devices.get(id))})
	case chargeParcel:
		if s.hasLockedEscrow(id) {
			s.parcels.mut(id).Due = max(s.shipments.get(id).Deadline, s.Now()+1)
		} else {
			s.parcels.del(id)
		}
	default:
		kind := ExpiryKind(c.Kind)
		s.unscheduleExpiry(c.Number, kind, id)
		s.pruneEndedObject(kind&^retiredFlag, id)
	}
}

func (s *State) pruneEndedObject(kind ExpiryKind, id ID) {
	switch kind {
	case ExpirePrune:
		s.channels.del(id)
		s.pruneBids(id)
		s.auctions.del(id)
		if v := s.services.get(id); v != nil {
			s.pruneRetiredService(id, v)
		}
	case ExpireSession:
		s.sessions.del(id)
	case ExpirePurchaseOrder:
		s.shipments.del(id)
	case ExpireCover:
		s.insurancePolicies.del(id)
	case ExpireSlot:
		s.slots.del(id)
	}
}

// pruneRetiredService deletes a service once it has neither locked stake nor anchors.
func (s *State) pruneRetiredService(id ID, v *Service) {
	mustWait := len(s.index.providersByService[id]) > 0
	for batch := 1; !mustWait && s.pruneAnchors(ServiceSite(id)); batch++ {
		mustWait = batch == anchorBatchesPerService
	}
	if mustWait {
		s.scheduleExpiry(max(s.Now()+1, s.lastOfferRemoval(id)), ExpirePrune|retiredFlag, id)
		return
	}
	s.pruneService(id, v)
}

// prunedLinks returns how many of a device's earliest ownership transfers are pruned.
func (s *State) prunedLinks(id ID, d *Device) uint32 {
	if !s.hasBudget() || d.Hops <= linksKept {
		return 0
	}
	return uint32(sort.Search(int(d.Hops-linksKept), func(hop int) bool {
		return s.ownershipLinks.get(linkKey{id, uint32(hop)}) != nil
	}))
}

// pruneBeacons deletes old beacon values, except those that choose the sample of an epoch without a verdict. It waits
// until it can delete many, because it visits every service.
func (s *State) pruneBeacons() {
	surplus := len(s.index.beaconEpochs) - beaconsKept
	if !s.hasBudget() || surplus < beaconPruneBatchSize/4 {
		return
	}
	needed := make(map[uint32]bool)
	for id, r := range allRows(s.services) {
		v := &r.val
		for epoch := v.Judged; v.Mechanism == Sampling && v.State == ServiceActive && epoch <= v.Epoch; epoch++ {
			if beacon, ok := s.beaconAfterAnchor(id, epoch); ok {
				needed[beacon] = true
			}
		}
	}
	deleted := 0
	for _, epoch := range slices.Clone(s.index.beaconEpochs[:min(surplus, len(needed)+beaconPruneBatchSize)]) {
		isYoung := s.Now()-s.beacons.get(epoch).Time < s.param(MinRetain)
		if !needed[epoch] && !isYoung && deleted < beaconPruneBatchSize {
			s.beacons.del(epoch)
			deleted++
		}
	}
}
