// SPDX-License-Identifier: Apache-2.0

package market

import (
	"math"

	"github.com/edgebft/edgebft/internal/contract/usage"
)

// The number of bytes that an object counts against the budget. Each approximates the object's memory on a 64-bit
// machine, with its share of the Merkle tree, the indexes and the expiry queue. They decide the results of
// transactions, so they must never change.
const (
	accountBytes = 512
	modelBytes   = 512  // with the announced firmware
	deviceBytes  = 1280 // with its tariff, its installed firmware and the row for its readings
	readingBytes = 32
	topicBytes   = 320
	linkBytes    = 320
	featureBytes = 256
	grantBytes   = 512
	anchorBytes  = 320
	auctionBytes = 704
	bidBytes     = 256
	channelBytes = 576
	serviceBytes = 1024
	offerBytes   = 640
	verdictBytes = 384
	seatBytes    = 8 // a voter in a verdict's panel
	voteBytes    = 320
	beaconBytes  = 192
	enclaveBytes = 256
	packetBytes  = 320
	parcelBytes  = 640
	eventBytes   = 448
	escrowBytes  = 576
	sessionBytes = 704
	slotBytes    = 576
	orderBytes   = 256
	coverBytes   = 576
)

// The kinds of prunable rows in a usage.Charge. Lower values and those with retiredFlag are an ExpiryKind.
const (
	chargeGrant uint8 = 0x40 + iota
	chargeAnchor
	chargeEvent
	chargeLink
	chargeParcel
)

const (
	// linksKept is the number of a device's latest ownership transfers that are never pruned.
	linksKept = 16
	// escrowEvents is the number of changes of custody for which an escrow reserves room.
	escrowEvents = 16
	// escrowEventsKept is the number of a parcel's latest events that are not history while it has a locked escrow. The
	// consignee identifies the shipper by them, and they stop a carrier from recording an event twice.
	escrowEventsKept = 1024
)

// usedBytes returns the size of the state that counts against the budget. It omits the tables whose size is constant,
// or changes only by the administrators' decisions.
func (s *State) usedBytes(m *meter) uint64 {
	return m.Total() + uint64(len(s.accounts.rows))*accountBytes +
		uint64(len(s.enclaveCounters.rows))*enclaveBytes + uint64(len(s.packets.rows))*packetBytes
}

// meterTables defines the charge of each row. A charge includes the room for all rows that the object's parties must be
// able to add later, and for the rows that are deleted with the object.
//
// Replicas must agree on the charges whether they have counted all rows at once or followed the changes. A charge may
// therefore read another row only if the value never changes, or if each change marks the charged row (see remeasure).
func (s *State) meterTables(m *meter) {
	meterTable(m, s.models, func(_ ID, v *Model) usage.Charge { return current(v.OEM, modelBytes) })
	meterTable(m, s.devices, func(id ID, d *Device) usage.Charge {
		topics := uint64(len(s.index.topicsByDevice[id]))
		features := s.index.ungrantedFeatureCounts[id]
		return current(d.Owner, deviceBytes+m.readingsKept*readingBytes+topics*topicBytes+features*featureBytes)
	})
	meterTable(m, s.ownershipLinks, s.linkCharge)
	meterTable(m, s.features, func(k partyKey, v *Feature) usage.Charge {
		return currentIf(v.Granted != 0, s.devices.get(k.object).OEM, featureBytes)
	})
	meterTable(m, s.grants, func(k partyKey, g *Grant) usage.Charge {
		return usage.Charge{
			Account: k.party, Bytes: grantBytes, Class: usage.Lease, Ended: g.End, Kind: chargeGrant, ID: k.object,
		}
	})
	meterTable(m, s.anchors, s.anchorCharge)
	meterTable(m, s.auctions, func(_ ID, a *Auction) usage.Charge {
		return currentIf(a.isLive(), a.Requester, auctionBytes+grantBytes)
	})
	// A bid counts for its bidder while the auction is live. Otherwise a requester could fill its share to keep rivals
	// out.
	meterTable(m, s.bids, func(k partyKey, _ *Bid) usage.Charge {
		return currentIf(s.auctions.get(k.object).isLive(), k.party, bidBytes)
	})
	meterTable(m, s.channels, func(_ ID, v *Channel) usage.Charge {
		return currentIf(v.State != ChannelClosed, v.Payer, channelBytes)
	})
	meterTable(m, s.services, func(_ ID, v *Service) usage.Charge {
		return currentIf(v.State != ServiceEnded, v.Client, s.runningServiceBytes(v))
	})
	meterTable(m, s.offers, func(k partyKey, _ *Offer) usage.Charge { return current(k.party, offerBytes) })
	meterTable(m, s.parcels, func(id ID, v *Parcel) usage.Charge {
		c := current(v.Custodian, parcelBytes)
		if v.Kept == v.Events { // the row names the custodian, so it stays for the whole retention
			c.Class, c.Ended, c.Kind, c.ID = usage.Retained, v.Due, chargeParcel, id
		}
		return c
	})
	meterTable(m, s.events, s.eventCharge)
	meterTable(m, s.shipments, func(_ ID, v *Shipment) usage.Charge {
		return currentIf(v.State == ShipmentLocked, v.Buyer, escrowBytes+parcelBytes+(escrowEvents+3)*eventBytes)
	})
	meterTable(m, s.sessions, func(_ ID, v *Session) usage.Charge {
		return currentIf(v.State < SessionClosed, v.Driver, sessionBytes)
	})
	meterTable(m, s.slots, func(_ ID, v *Slot) usage.Charge { return current(v.Operator, slotBytes) })
	meterTable(m, s.orders, func(k partyKey, _ *Order) usage.Charge { return current(k.party, orderBytes) })
	meterTable(m, s.insurancePolicies, func(_ ID, v *Cover) usage.Charge {
		return currentIf(v.isLive(), v.Insurer, coverBytes)
	})
	meterTable(m, s.expiryEntries, func(k expiryKey, _ *struct{}) usage.Charge {
		c := s.endedObjectCharge(k.kind&^retiredFlag, k.id)
		if c.Class != usage.Current {
			c.Kind, c.ID, c.Number, c.Ended = uint8(k.kind), k.id, k.deadline, s.endOfScheduledObject(m, k)
		}
		return c
	})
}

func current(account, bytes uint64) usage.Charge {
	return usage.Charge{Account: account, Bytes: uint32(min(bytes, math.MaxUint32))}
}

// currentIf returns no charge unless the condition holds. The charge of an object that has ended belongs to its entry in
// the expiry table, because only the entry has the time of the end.
func currentIf(condition bool, account, bytes uint64) usage.Charge {
	if !condition {
		return usage.Charge{}
	}
	return current(account, bytes)
}

// endedObjectCharge returns the account, size and class of the object to which an entry of the expiry table refers. It
// returns no charge unless the entry's action is to prune the object. An object's entry is replaced when the object
// ends, and whenever its size changes afterwards.
func (s *State) endedObjectCharge(kind ExpiryKind, id ID) usage.Charge {
	history := func(hasEnded bool, account, bytes uint64) usage.Charge {
		c := currentIf(hasEnded, account, bytes)
		if hasEnded {
			c.Class = usage.History
		}
		return c
	}
	switch kind {
	case ExpirePrune:
		if v := s.channels.get(id); v != nil {
			return history(true, v.Payer, channelBytes)
		}
		if a := s.auctions.get(id); a != nil {
			return history(true, a.Requester, auctionBytes+uint64(len(s.index.biddersByAuction[id]))*bidBytes)
		}
		if v := s.services.get(id); v != nil {
			epochs := uint64(min(v.Judged, verdictsKept))
			c := current(v.Client, serviceBytes+epochs*s.bytesPerEpoch(v))
			c.Class = usage.Lease // it becomes history when its last stake is unlocked
			return c
		}
	case ExpireSession:
		if v := s.sessions.get(id); v != nil {
			return history(v.State >= SessionClosed, v.Driver, sessionBytes)
		}
	case ExpirePurchaseOrder:
		if v := s.shipments.get(id); v != nil {
			return history(v.State != ShipmentLocked, v.Buyer, escrowBytes)
		}
	case ExpireCover:
		if v := s.insurancePolicies.get(id); v != nil {
			return history(!v.isLive(), v.Insurer, coverBytes)
		}
	case ExpireSlot: // a market's slots reserve it for their operator, so they stay for the whole retention
		if v := s.slots.get(id); v != nil && v.State == SlotArchived && len(s.index.tradersBySlot[id]) == 0 {
			return usage.Charge{Class: usage.Retained}
		}
	}
	return usage.Charge{}
}

// endOfScheduledObject returns when the object of an entry in the expiry table ended. An entry from before the budget
// has only the time of pruning. The result is then the latest possible end, so that no object is pruned too early.
func (s *State) endOfScheduledObject(m *meter, k expiryKey) uint64 {
	if k.kind&retiredFlag != 0 {
		return k.deadline
	}
	retention := m.start.shortestRetention
	if k.kind == ExpirePrune && len(s.index.biddersByAuction[k.id]) > 0 {
		retention = min(retention, bidRetentionMS)
	}
	return min(k.deadline-min(k.deadline, retention), m.start.started)
}

// runningServiceBytes reserves room for all verdicts, anchors, votes and beacon values that a service can hold at once.
func (s *State) runningServiceBytes(v *Service) uint64 {
	open := min(s.paramAt(FinalTenths, v.Opened)/10+2, uint64(v.Epochs))
	bytes := serviceBytes + min(verdictsKept+open, uint64(v.Epochs))*s.bytesPerEpoch(v)
	switch v.Mechanism {
	case Sampling:
		bytes += open * beaconBytes
	case Voting:
		panel := s.paramAt(PanelSize, v.Opened)
		voters := max(uint64(len(v.Voters())), panel)
		bytes += open*voters*voteBytes + (verdictsKept+open)*(voters-panel)*seatBytes
	}
	return bytes
}

func (s *State) bytesPerEpoch(v *Service) uint64 {
	if v.Mechanism == Voting {
		return verdictBytes + anchorBytes + s.paramAt(PanelSize, v.Opened)*seatBytes
	}
	return verdictBytes + anchorBytes
}

// isGatewayAnchor tells a gateway's anchor from a provider's. An account's roles and organisation never change.
func (s *State) isGatewayAnchor(site uint32, v *Anchor) bool {
	a := s.accounts.get(v.Gateway)
	return a != nil && a.Has(Gateway) && a.Org == site
}

// anchorCharge returns no charge for a provider's anchor, for which its service has reserved room.
func (s *State) anchorCharge(k anchorKey, v *Anchor) usage.Charge {
	if !s.isGatewayAnchor(k.site, v) {
		return usage.Charge{}
	}
	return usage.Charge{
		Account: v.Gateway, Bytes: anchorBytes, Class: usage.History, Ended: v.Time, Kind: chargeAnchor, Number: k.slot,
	}
}

// linkCharge charges a transfer to the buyer. It becomes history when linksKept later transfers have followed it.
func (s *State) linkCharge(k linkKey, v *Link) usage.Charge {
	c := current(v.To, linkBytes)
	if later := s.ownershipLinks.get(linkKey{k.device, k.hop + linksKept}); later != nil {
		c.Class, c.Ended, c.Kind, c.ID, c.Number = usage.History, later.Time, chargeLink, k.device, uint64(k.hop)
	}
	return c
}

func (s *State) hasLockedEscrow(parcel ID) bool {
	v := s.shipments.get(parcel)
	return v != nil && v.State == ShipmentLocked
}

func (s *State) eventCharge(k partyKey, e *ParcelEvent) usage.Charge {
	c := current(e.Party, eventBytes)
	if !s.hasLockedEscrow(k.object) || s.events.get(partyKey{k.object, k.party + escrowEventsKept}) != nil {
		c.Class, c.Ended, c.Kind, c.ID, c.Number = usage.History, e.Time, chargeEvent, k.object, k.party
	}
	return c
}

// remeasureParts marks the rows whose charges depend on whether an auction or an escrow is live. It is called for each
// entry that is added to the expiry table or removed from it, because that happens whenever such an object ends.
func (s *State) remeasureParts(k expiryKey) {
	if s.meter == nil {
		return
	}
	switch k.kind &^ retiredFlag {
	case ExpirePrune:
		for _, bidder := range s.index.biddersByAuction[k.id] {
			remeasure(s.bids, partyKey{k.id, bidder})
		}
	case ExpirePurchaseOrder:
		v, _ := read(s.parcels, k.id)
		for n := v.Events - min(v.Events-v.Kept, escrowEventsKept); n < v.Events; n++ {
			remeasure(s.events, partyKey{k.id, n})
		}
	}
}
