// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"cmp"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// Tier2 holds the lists of charging, energy, parcels, cover and features. All of them ascend, and lose what the ledger forgets.
type Tier2 struct {
	// Stations are the devices with a tariff. Occupied are the connectors of one that are reserved or charging.
	Stations []market.ID
	Occupied map[market.ID][]uint16
	// SessionsAt are the sessions of a station, SessionsOf those of a driver or an operator.
	Sessions   []market.ID
	SessionsAt map[market.ID][]market.ID
	SessionsOf map[uint64][]market.ID
	// Markets are those that have a slot, Slots the numbers of these, and OrdersOf the slots (market.SlotID) in which an account has an order.
	Markets  []uint64
	AllSlots []market.ID
	Slots    map[uint32][]uint64
	OrdersOf map[uint64][]market.ID
	// ParcelsOf are the parcels that an account holds, is to receive, or measures; ShipmentsOf those whose escrow names it.
	Parcels, Shipments     []market.ID
	ParcelsOf, ShipmentsOf map[uint64][]market.ID
	// CoversOf are the covers of an insurer or an insured account, CoversOn those that trust a device.
	Covers   []market.ID
	CoversOf map[uint64][]market.ID
	CoversOn map[market.ID][]market.ID
	// Features are the numbers of those that were ever switched on a device.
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

// listed keeps the id of a row in a list as long as the row is there.
func listed[R any](list []market.ID, before, now *R, id market.ID) []market.ID {
	switch {
	case now == nil:
		return remove(list, id, compareID)
	case before == nil:
		return insert(list, id, compareID)
	}
	return list
}

// followAll keeps the id of a row in the list of each account that it names. One account may have several parts, and 0 is nobody.
func followAll[R any](lists map[uint64][]market.ID, before, now *R, id market.ID, parties func(*R) [3]uint64) {
	var was, are [3]uint64
	if before != nil {
		was = parties(before)
	}
	if now != nil {
		are = parties(now)
	}
	for i := range was {
		if was[i] != 0 && !slices.Contains(are[:], was[i]) {
			follow(lists, &was[i], nil, id, compareID)
		}
		if are[i] != 0 && !slices.Contains(was[:], are[i]) {
			follow(lists, nil, &are[i], id, compareID)
		}
	}
}

// watchTier2 adds the tables of tier 2 to a watcher; see watcher.
func (v *View) watchTier2(w *market.Watcher, h *history) *market.Watcher {
	x := v.Index
	w.Announced = func(model market.ID, _, now *market.Firmware) {
		if m, _ := v.Model(model); now != nil {
			h.add(Event{Type: FirmwareAnnounced, Account: m.OEM, Object: model, Number: uint64(now.Version)})
		}
	}
	w.Installed = func(device market.ID, _, now *market.Firmware) {
		if now != nil {
			h.ofDevice(v, Event{Type: FirmwareInstalled, Device: device, Number: uint64(now.Version)})
		}
	}
	w.Feature = func(device market.ID, number uint64, before, now *market.Feature) {
		there := func(*market.Feature) market.ID { return device }
		follow(x.Features, is(before, there), is(now, there), number, cmp.Compare[uint64])
		if h != nil && now != nil {
			h.ofDevice(v, Event{Type: FeatureSet, Device: device, Number: number, Until: now.Until, Amount: h.paid})
		}
	}
	w.Tariff = func(station market.ID, before, now *market.Tariff) {
		x.Stations = listed(x.Stations, before, now, station)
		if d, _ := v.Device(station); now != nil {
			h.add(Event{Type: TariffSet, Account: d.Owner, Device: station, Amount: now.KwhPrice, Number: uint64(now.Revision)})
		}
	}
	w.Session = func(id market.ID, before, now *market.Session) {
		station := func(s *market.Session) market.ID { return s.Station }
		x.Sessions = listed(x.Sessions, before, now, id)
		follow(x.SessionsAt, is(before, station), is(now, station), id, compareID)
		followAll(x.SessionsOf, before, now, id, func(s *market.Session) [3]uint64 { return [3]uint64{s.Driver, s.Operator} })
		s := cmp.Or(now, before)
		if _, busy := v.SessionAt(s.Station, s.Connector); busy {
			follow(x.Occupied, nil, &s.Station, uint16(s.Connector), cmp.Compare[uint16])
		} else {
			follow(x.Occupied, &s.Station, nil, uint16(s.Connector), cmp.Compare[uint16])
		}
		h.session(id, before, now)
	}
	w.Slot = func(id market.ID, before, now *market.Slot) {
		place, number := market.SlotOf(id)
		there := func(*market.Slot) uint32 { return place }
		x.AllSlots = listed(x.AllSlots, before, now, id)
		follow(x.Slots, is(before, there), is(now, there), number, cmp.Compare[uint64])
		if len(x.Slots[place]) > 0 {
			x.Markets = insert(x.Markets, uint64(place), cmp.Compare[uint64])
		} else {
			x.Markets = remove(x.Markets, uint64(place), cmp.Compare[uint64])
		}
		h.slot(v, id, before, now)
	}
	w.Order = func(slot market.ID, account uint64, before, now *market.Order) {
		followAll(x.OrdersOf, before, now, slot, func(*market.Order) [3]uint64 { return [3]uint64{account} })
		h.order(slot, account, before, now)
	}
	w.Parcel = func(id market.ID, before, now *market.Parcel) {
		x.Parcels = listed(x.Parcels, before, now, id)
		followAll(x.ParcelsOf, before, now, id, func(p *market.Parcel) [3]uint64 { return [3]uint64{p.Custodian, p.Receiver, p.Sensor} })
		h.parcel(v, id, before, now)
	}
	w.Shipment = func(id market.ID, before, now *market.Shipment) {
		x.Shipments = listed(x.Shipments, before, now, id)
		followAll(x.ShipmentsOf, before, now, id, func(s *market.Shipment) [3]uint64 {
			return [3]uint64{s.Buyer, s.Consignee, cmp.Or(s.Shipper, s.Payee)}
		})
		h.shipment(id, before, now)
	}
	w.Cover = func(id market.ID, before, now *market.Cover) {
		device := func(c *market.Cover) market.ID { return c.Device }
		x.Covers = listed(x.Covers, before, now, id)
		follow(x.CoversOn, is(before, device), is(now, device), id, compareID)
		followAll(x.CoversOf, before, now, id, func(c *market.Cover) [3]uint64 { return [3]uint64{c.Insurer, c.Insured} })
		if now != nil && now.PaidUntil != 0 && (before == nil || before.PaidUntil != now.PaidUntil) {
			x.alarms.push(alarm{at: now.PaidUntil, object: id, cover: true})
		}
		h.cover(id, before, now)
	}
	return w
}

// Tier2On reports whether the ledger takes transactions of tier 2.
func (v *View) Tier2On() bool { return v.Param(market.Tier) >= 2 }

// Tier2Known reports whether its rules have them, so that administrators can switch them on.
func (v *View) Tier2Known() bool { return v.Param(market.RulesVersion) >= 4 }

// EventsOf returns the numbers of at most limit events of a parcel that the ledger still has, from one on.
func EventsOf(p *market.Parcel, from uint64, limit int) (numbers []uint64) {
	for n := max(from, p.Kept); n < p.Events && len(numbers) < limit; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}
