// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// Tier2 holds the indexes for charging, energy, parcels, insurance and features. All lists are in ascending order, and
// an entry is removed when the ledger prunes its row.
type Tier2 struct {
	// Stations lists the devices with a tariff. Occupied lists each station's reserved or charging connectors.
	Stations []market.ID
	Occupied map[market.ID][]uint16
	// Sessions lists all charging sessions. SessionsAt lists them by station, and SessionsOf lists them by driver and by
	// operator.
	Sessions   []market.ID
	SessionsAt map[market.ID][]market.ID
	SessionsOf map[uint64][]market.ID
	// Markets lists the energy markets that have a trading slot, and Slots lists each market's slot numbers. OrdersOf
	// lists the slots (market.SlotID) in which an account has an order.
	Markets  []uint64
	AllSlots []market.ID
	Slots    map[uint32][]uint64
	OrdersOf map[uint64][]market.ID
	// ParcelsOf lists parcels by custodian, receiver and sensor. ShipmentsOf lists shipments by the accounts that their
	// escrow names.
	Parcels, Shipments     []market.ID
	ParcelsOf, ShipmentsOf map[uint64][]market.ID
	// CoversOf lists insurance policies by insurer and by insured account, and CoversOn lists them by the device that
	// triggers them.
	Covers   []market.ID
	CoversOf map[uint64][]market.ID
	CoversOn map[market.ID][]market.ID
	// Features lists the numbers of the features that were ever set on a device.
	Features map[market.ID][]uint64
}

func newTier2() Tier2 {
	return Tier2{
		Occupied: make(map[market.ID][]uint16), SessionsAt: make(map[market.ID][]market.ID), SessionsOf: make(map[uint64][]market.ID),
		Slots: make(map[uint32][]uint64), OrdersOf: make(map[uint64][]market.ID),
		ParcelsOf: make(map[uint64][]market.ID), ShipmentsOf: make(map[uint64][]market.ID),
		CoversOf: make(map[uint64][]market.ID), CoversOn: make(map[market.ID][]market.ID), Features: make(map[market.ID][]uint64),
	}
}

// updateList adds the ID of a created row to a list, or removes the ID of a deleted row.
func updateList[R any](list []market.ID, before, now *R, id market.ID) []market.ID {
	switch {
	case now == nil:
		return remove(list, id, compareID)
	case before == nil:
		return insert(list, id, compareID)
	}
	return list
}

// reindexParties keeps a row's ID in the list of each account that the row names. An account may appear in several
// roles, and 0 means no account.
func reindexParties[R any](lists map[uint64][]market.ID, before, now *R, id market.ID, parties func(*R) [3]uint64) {
	var oldParties, newParties [3]uint64
	if before != nil {
		oldParties = parties(before)
	}
	if now != nil {
		newParties = parties(now)
	}
	for i := range oldParties {
		if oldParties[i] != 0 && !slices.Contains(newParties[:], oldParties[i]) {
			reindex(lists, &oldParties[i], nil, id, compareID)
		}
		if newParties[i] != 0 && !slices.Contains(oldParties[:], newParties[i]) {
			reindex(lists, nil, &newParties[i], id, compareID)
		}
	}
}

// watchTier2 adds the tables of tier 2 to a watcher; see newIndexWatcher.
func (v *View) watchTier2(w *market.Watcher, h *eventRecorder) *market.Watcher {
	x := v.Index
	w.Announced = func(model market.ID, _, now *market.Firmware) {
		if m, _ := v.Model(model); now != nil {
			h.add(Event{Type: FirmwareAnnounced, Account: m.OEM, Object: model, Number: uint64(now.Version)})
		}
	}
	w.Installed = func(device market.ID, _, now *market.Firmware) {
		if now != nil {
			h.addDeviceEvent(v, Event{Type: FirmwareInstalled, Device: device, Number: uint64(now.Version)})
		}
	}
	w.Feature = func(device market.ID, number uint64, before, now *market.Feature) {
		deviceID := func(*market.Feature) market.ID { return device }
		reindex(x.Features, keyOf(before, deviceID), keyOf(now, deviceID), number, cmp.Compare[uint64])
		if h != nil && now != nil {
			h.addDeviceEvent(v,
				Event{Type: FeatureSet, Device: device, Number: number, Until: now.Until, Amount: h.paidAmount})
		}
	}
	w.Tariff = func(station market.ID, before, now *market.Tariff) {
		x.Stations = updateList(x.Stations, before, now, station)
		if d, _ := v.Device(station); now != nil {
			h.add(Event{Type: TariffSet, Account: d.Owner, Device: station, Amount: now.KwhPrice, Number: uint64(now.Revision)})
		}
	}
	w.Session = func(id market.ID, before, now *market.Session) {
		station := func(s *market.Session) market.ID { return s.Station }
		x.Sessions = updateList(x.Sessions, before, now, id)
		reindex(x.SessionsAt, keyOf(before, station), keyOf(now, station), id, compareID)
		reindexParties(x.SessionsOf, before, now, id, func(s *market.Session) [3]uint64 { return [3]uint64{s.Driver, s.Operator} })
		s := cmp.Or(now, before)
		if _, busy := v.SessionAt(s.Station, s.Connector); busy {
			reindex(x.Occupied, nil, &s.Station, uint16(s.Connector), cmp.Compare[uint16])
		} else {
			reindex(x.Occupied, &s.Station, nil, uint16(s.Connector), cmp.Compare[uint16])
		}
		h.onSessionChange(id, before, now)
	}
	w.Slot = func(id market.ID, before, now *market.Slot) {
		marketID, number := market.SlotOf(id)
		marketOf := func(*market.Slot) uint32 { return marketID }
		x.AllSlots = updateList(x.AllSlots, before, now, id)
		reindex(x.Slots, keyOf(before, marketOf), keyOf(now, marketOf), number, cmp.Compare[uint64])
		if len(x.Slots[marketID]) > 0 {
			x.Markets = insert(x.Markets, uint64(marketID), cmp.Compare[uint64])
		} else {
			x.Markets = remove(x.Markets, uint64(marketID), cmp.Compare[uint64])
		}
		h.onSlotChange(v, id, before, now)
	}
	w.Order = func(slot market.ID, account uint64, before, now *market.Order) {
		reindexParties(x.OrdersOf, before, now, slot, func(*market.Order) [3]uint64 { return [3]uint64{account} })
		h.onOrderChange(slot, account, before, now)
	}
	w.Parcel = func(id market.ID, before, now *market.Parcel) {
		x.Parcels = updateList(x.Parcels, before, now, id)
		reindexParties(x.ParcelsOf, before, now, id, func(p *market.Parcel) [3]uint64 { return [3]uint64{p.Custodian, p.Receiver, p.Sensor} })
		h.onParcelChange(v, id, before, now)
	}
	w.Shipment = func(id market.ID, before, now *market.Shipment) {
		x.Shipments = updateList(x.Shipments, before, now, id)
		reindexParties(x.ShipmentsOf, before, now, id, func(s *market.Shipment) [3]uint64 {
			return [3]uint64{s.Buyer, s.Consignee, cmp.Or(s.Shipper, s.Payee)}
		})
		h.onShipmentChange(id, before, now)
	}
	w.Cover = func(id market.ID, before, now *market.Cover) {
		device := func(c *market.Cover) market.ID { return c.Device }
		x.Covers = updateList(x.Covers, before, now, id)
		reindex(x.CoversOn, keyOf(before, device), keyOf(now, device), id, compareID)
		reindexParties(x.CoversOf, before, now, id, func(c *market.Cover) [3]uint64 { return [3]uint64{c.Insurer, c.Insured} })
		if now != nil && now.PaidUntil != 0 && (before == nil || before.PaidUntil != now.PaidUntil) {
			x.timers.push(timer{dueAt: now.PaidUntil, object: id, isInsurance: true})
		}
		h.onCoverChange(id, before, now)
	}
	return w
}

// Tier2On reports whether the ledger accepts tier 2 transactions.
func (v *View) Tier2On() bool { return v.Param(market.Tier) >= 2 }

// Tier2Known reports whether the ledger's rules version includes tier 2, so that administrators can enable it.
func (v *View) Tier2Known() bool { return v.Param(market.RulesVersion) >= 4 }

// EventsOf returns the sequence numbers of a parcel's retained events. The argument "from" is the lowest number to
// return, and "limit" is the maximum count.
func EventsOf(p *market.Parcel, from uint64, limit int) (numbers []uint64) {
	for n := max(from, p.Kept); n < p.Events && len(numbers) < limit; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}
