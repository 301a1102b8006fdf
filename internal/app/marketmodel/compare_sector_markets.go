// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// lockedSectorMarketFunds returns the money that is locked in charging sessions, energy orders, shipments and insurance
// policies.
func (l *Ledger) lockedSectorMarketFunds() (sessions, orders, shipments, covers uint64) {
	for _, v := range sortedByID(l.sessions) {
		if v.isLive() {
			sessions += v.maxCost
		}
	}
	for _, v := range sortedByID(l.slots) {
		for _, acct := range v.accounts() {
			orders += v.traders[acct].collateral
			if v.state == market.SlotOpened {
				orders += v.traders[acct].buy.lockedAmount()
			}
		}
	}
	for _, v := range sortedByID(l.shipments) {
		if v.state == market.ShipmentLocked {
			shipments += v.terms.Amount + v.deposit
		}
	}
	for _, v := range sortedByID(l.policies) {
		if v.isLive() {
			covers += v.terms.Sum
		}
	}
	return sessions, orders, shipments, covers
}

// compareSectorMarkets returns the first difference between s and the model in the sector markets (tier 2): firmware,
// charging, energy, shipments and insurance. It compares only the fields that the model tracks.
func (l *Ledger) compareSectorMarkets(s *market.State) error {
	var diff differenceRecorder
	same := diff.checkEqual
	for _, id := range slices.SortedFunc(maps.Keys(l.makerByModel), compareIDs) {
		got, _ := s.Announced(id)
		same("the firmware of model", id, got, l.latestFirmware[id])
	}
	for _, d := range sortedByID(l.devices) {
		firmware, _ := s.Installed(d.id)
		same("the firmware of device", d.id, firmware, d.firmware)
		tariff, _ := s.Tariff(d.id)
		same("the tariff of station", d.id, tariff, d.tariff)
		for _, n := range slices.Sorted(maps.Keys(d.features)) {
			got, _ := s.Feature(d.id, n)
			same("a feature of device", d.id, got, d.features[n])
		}
	}
	for _, v := range sortedByID(l.sessions) {
		got, _ := s.Session(v.id)
		want := market.Session{
			Station: v.station.id, Connector: v.connector, Driver: v.driver, Operator: v.operator, Tariff: v.tariff,
			Opened: v.openPosition,
			State:  v.state, MaxCost: v.maxCost, StartWh: v.start.MeterWh, StartTime: v.start.Time,
			StopWh: v.stop.MeterWh, StopTime: v.stop.Time, RecordHash: v.stop.RecordHash, Due: v.deadline,
			NoShowFee: v.noShowFee,
		}
		if v.state == market.SessionStopped || v.state == market.SessionClosed {
			want.Cost, want.Overrun = v.bill()
		}
		same("session", v.id, got, want)
		at, _ := s.SessionAt(v.station.id, v.connector)
		same("at its connector, session", v.id, at == v.id, v.occupiesConnector())
	}
	for _, v := range sortedByID(l.slots) {
		got, _ := s.Slot(v.id)
		want := got
		want.Operator, want.Gate, want.Floor, want.Cap = v.operator, v.terms.Gate, v.terms.Floor, v.terms.Cap
		want.State, want.Price, want.Due = v.state, v.clearingPrice, v.deadline
		want.Opened, want.Balancing = v.openPosition, v.balancingFunds
		same("slot", v.id, got, want)
		same("the number of traders in slot", v.id, len(s.Traders(v.id)), len(v.traders))
		for _, acct := range v.accounts() {
			o, _ := s.Order(v.id, acct)
			buy, sell := order{o.Buy.Wh, o.Buy.Price, o.Buy.FilledWh}, order{o.Sell.Wh, o.Sell.Price, o.Sell.FilledWh}
			same("an order in slot", v.id, trader{buy, sell, o.Metered, o.Collateral}, *v.traders[acct])
		}
	}
	for _, v := range sortedByID(l.parcels) {
		got, _ := s.Parcel(v.id)
		want := got
		want.Custodian, want.Receiver, want.Sensor, want.Head = v.custodian, v.receiver, v.sensor, v.eventChainHead
		want.EpcRoot, want.EpcCount, want.Events = v.contents.root, v.contents.count, got.Kept+uint64(len(v.events))
		same("parcel", v.id, got, want)
	}
	for _, v := range sortedByID(l.shipments) {
		got, _ := s.Shipment(v.terms.Parcel)
		want := got
		want.Buyer, want.Consignee, want.Shipper, want.Amount = v.buyer, v.terms.Consignee, v.shipper, v.terms.Amount
		want.State, want.Excursions = v.state, v.temperatureExcursionCount
		want.Opened, want.Payee, want.Deposit = v.openPosition, v.terms.Payee, v.deposit
		same("the escrow of parcel", v.terms.Parcel, got, want)
	}
	for _, v := range sortedByID(l.policies) {
		got, _ := s.Cover(v.id)
		want := got
		want.Insurer, want.Insured, want.Sum, want.State, want.PaidUntil = v.insurer, v.terms.Insured, v.terms.Sum, v.state, v.paidUntil
		want.Opened, want.Gateway = v.openPosition, v.terms.Gateway
		same("cover", v.id, got, want)
	}
	return cmp.Or(diff.firstErr, l.comparePruned(s))
}

// comparePruned returns an error if the marketplace still has a row that the model has pruned.
func (l *Ledger) comparePruned(s *market.State) (err error) {
	known := func(what string, id market.ID, yes bool) {
		if !yes && err == nil {
			err = fmt.Errorf("%s %x exists; it should have been pruned", what, id)
		}
	}
	s.Rows(&market.Watcher{
		Session:  func(id market.ID, _, _ *market.Session) { known("session", id, l.sessions[id] != nil) },
		Slot:     func(id market.ID, _, _ *market.Slot) { known("slot", id, l.slots[id] != nil) },
		Shipment: func(id market.ID, _, _ *market.Shipment) { known("the escrow of parcel", id, l.shipments[id] != nil) },
		Cover:    func(id market.ID, _, _ *market.Cover) { known("cover", id, l.policies[id] != nil) },
	})
	return err
}
