// SPDX-License-Identifier: Apache-2.0

package market

// This file has the getters for tests, stories and observers with direct access to the state. Each getter returns a
// copy of a record, and reports whether the record exists. Slices in the copy must not be modified.

func read[K comparable, V any](t *table[K, V], k K) (v V, ok bool) {
	if p := t.get(k); p != nil {
		return *p, true
	}
	return v, false
}

// Account returns an account.
func (s *State) Account(acc uint64) (Account, bool) { return read(s.accounts, acc) }

// AccountOf returns the account that a key belongs to, 0 if there is none.
func (s *State) AccountOf(key Key) uint64 { return s.index.accountByKey[key] }

// Model returns a device model.
func (s *State) Model(id ID) (Model, bool) { return read(s.models, id) }

// Readings returns the last readings of a device, the newest last. Version 1 of the rules keeps none.
func (s *State) Readings(device ID) []Reading {
	r, _ := read(s.readings, device)
	return r.Last
}

// Device returns a device.
func (s *State) Device(id ID) (Device, bool) { return read(s.devices, id) }

// Auction returns an auction. The field Phase stays PhaseCommit during the reveal window; use PhaseOf for the actual
// phase.
func (s *State) Auction(id ID) (Auction, bool) { return read(s.auctions, id) }

// PhaseOf returns an auction's current phase, or 0 if the auction is unknown.
func (s *State) PhaseOf(id ID) Phase {
	a := s.auctions.get(id)
	if a == nil {
		return 0
	}
	if a.Phase == PhaseCommit && a.Kind != English && s.Now() >= a.CommitUntil {
		return PhaseReveal
	}
	return a.Phase
}

// Bid returns a bid.
func (s *State) Bid(auction ID, bidder uint64) (Bid, bool) {
	return read(s.bids, partyKey{auction, bidder})
}

// Grant returns a consumer's access to a device or topic.
func (s *State) Grant(object ID, consumer uint64) (Grant, bool) {
	return read(s.grants, partyKey{object, consumer})
}

// Topic returns a topic.
func (s *State) Topic(id ID) (Topic, bool) { return read(s.topics, id) }

// Service returns a service.
func (s *State) Service(id ID) (Service, bool) { return read(s.services, id) }

// Offer returns a provider's offer for a service.
func (s *State) Offer(service ID, provider uint64) (Offer, bool) {
	return read(s.offers, partyKey{service, provider})
}

// Judgement returns the verification state of an epoch of a service. Panel must not be changed.
func (s *State) Judgement(service ID, epoch uint32) (Judgement, bool) {
	return read(s.judgements, epochKey{service, epoch})
}

// Channel returns a payment channel.
func (s *State) Channel(id ID) (Channel, bool) { return read(s.channels, id) }

// Anchor returns the anchor of a site's slot.
func (s *State) Anchor(site uint32, slot uint64) (Anchor, bool) {
	return read(s.anchors, anchorKey{site, slot})
}

// BeaconOf returns the beacon value of an epoch.
func (s *State) BeaconOf(epoch uint32) (Beacon, bool) { return read(s.beacons, epoch) }

// Clock returns the row that holds the ledger time.
func (s *State) Clock() Clock { return *s.clock.get(0) }

// Param returns a parameter's value for the next operation. The key must be known.
func (s *State) Param(p Param) uint64 { return s.paramAt(p, s.Position()+1) }

// Announced returns the firmware that was announced last for a model.
func (s *State) Announced(model ID) (Firmware, bool) { return read(s.announcedFirmware, model) }

// Installed returns the firmware that a device last acknowledged.
func (s *State) Installed(device ID) (Firmware, bool) { return read(s.installedFirmware, device) }

// Feature returns the expiry times of a device's feature.
func (s *State) Feature(device ID, number uint16) (Feature, bool) {
	return read(s.features, partyKey{device, uint64(number)})
}

// Parcel returns a parcel.
func (s *State) Parcel(id ID) (Parcel, bool) { return read(s.parcels, id) }

// ParcelEvent returns an event of a parcel. Only the events in [Parcel.Kept, Parcel.Events) are retained.
func (s *State) ParcelEvent(parcel ID, number uint64) (ParcelEvent, bool) {
	return read(s.events, partyKey{parcel, number})
}

// Shipment returns the escrow of a parcel.
func (s *State) Shipment(parcel ID) (Shipment, bool) { return read(s.shipments, parcel) }

// Tariff returns the tariff of a station.
func (s *State) Tariff(station ID) (Tariff, bool) { return read(s.tariffs, station) }

// Session returns a charging session.
func (s *State) Session(id ID) (Session, bool) { return read(s.sessions, id) }

// SessionAt returns the reserved or active charging session that occupies a connector.
func (s *State) SessionAt(station ID, connector uint8) (ID, bool) {
	id, ok := s.index.sessionByConnector[partyKey{station, uint64(connector)}]
	return id, ok
}

// Slot returns a slot by its SlotID.
func (s *State) Slot(id ID) (Slot, bool) { return read(s.slots, id) }

// Traders returns the accounts that have an order in a slot, ascending. The list is valid until the next operation.
func (s *State) Traders(slot ID) []uint64 { return s.index.tradersBySlot[slot] }

// Order returns an account's orders in a slot.
func (s *State) Order(slot ID, account uint64) (Order, bool) {
	return read(s.orders, partyKey{slot, account})
}

// Cover returns an insurance policy.
func (s *State) Cover(id ID) (Cover, bool) { return read(s.insurancePolicies, id) }

// AllowsNotice reports whether a service was posted under rules that have ServiceNotice.
func (s *State) AllowsNotice(v *Service) bool { return s.usesRulesV6At(v.Opened) }
