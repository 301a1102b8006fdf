// SPDX-License-Identifier: Apache-2.0

package api

import (
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/workloads/market"
)

type (
	parcel struct {
		Parcel market.ID
		ParcelRecord
		recordMeta
	}
	parcelEvent struct {
		Parcel market.ID
		Number uint64 `doc:"From 0."`
		ParcelEventRecord
		recordMeta
	}
	shipment struct {
		Parcel market.ID
		ShipmentRecord
		recordMeta
	}
)

func parcelReader(v *ledger.View) func(market.ID) (parcel, bool) {
	return func(id market.ID) (x parcel, ok bool) {
		x.Parcel = id
		x.ParcelRecord, ok = v.Parcel(id)
		return x, ok
	}
}

func (s *server) addParcelRoutes() {
	type One struct {
		Parcel object `path:"parcel"`
		About
	}
	registerGet(s, "parcels", "/v1/parcels", "All parcels", func(in *Objects) (x page[parcel], err error) {
		s.ledger.View(func(v *ledger.View) { x = pageByID(v, v.Parcels, *in, parcelReader(v)) })
		return x, nil
	})
	registerGet(s, "parcelsOfAccount", "/v1/accounts/{account}/parcels", "List an account's parcels, as custodian, recipient or sensor", func(in *OfAccount) (x page[parcel], err error) {
		s.ledger.View(func(v *ledger.View) { x = pageByID(v, v.ParcelsOf[in.Account.Value], in.Objects, parcelReader(v)) })
		return x, nil
	})
	registerGet(s, "parcel", "/v1/parcels/{parcel}", "Get a parcel's custodian and the head of its event chain", func(in *One) (x parcel, err error) {
		x.Parcel = market.ID(in.Parcel)
		x.ParcelRecord, x.recordMeta, err = readRecordByID(s, "parcel", in.About, market.QueryParcel, x.Parcel, (*market.State).Parcel)
		return x, err
	})
	registerGet(s, "eventsOfParcel", "/v1/parcels/{parcel}/events", "List the retained events of a parcel", func(in *struct {
		Parcel object `path:"parcel"`
		Numbers
	},
	) (x page[parcelEvent], err error) {
		id := market.ID(in.Parcel)
		s.ledger.View(func(v *ledger.View) {
			p, _ := v.Parcel(id)
			// Fetch two extra events: the one at the cursor, and one that shows whether another page follows.
			x = pageByNumber(v, ledger.EventsOf(&p, in.After.Value, in.Limit+2), in.Numbers, func(n uint64) (e parcelEvent, ok bool) {
				e.Parcel, e.Number = id, n
				e.ParcelEventRecord, ok = v.ParcelEvent(id, n)
				return e, ok
			})
		})
		return x, nil
	})
	registerGet(s, "eventOfParcel", "/v1/parcels/{parcel}/events/{number}", "Get an event of a parcel", func(in *struct {
		One
		Number number `path:"number"`
	},
	) (x parcelEvent, err error) {
		x.Parcel, x.Number = market.ID(in.Parcel), in.Number.Value
		x.ParcelEventRecord, x.recordMeta, err = readRecord(s, "event", in.About, recordQuery[market.ParcelEvent]{
			market.QueryParcelEvent,
			[]any{x.Parcel, x.Number},
			func(v *ledger.View) (market.ParcelEvent, bool) { return v.ParcelEvent(x.Parcel, x.Number) },
		})
		return x, err
	})
	registerGet(s, "shipment", "/v1/parcels/{parcel}/shipment", "Get a parcel's escrow", func(in *One) (x shipment, err error) {
		x.Parcel = market.ID(in.Parcel)
		x.ShipmentRecord, x.recordMeta, err = readRecordByID(s, "shipment", in.About, market.QueryShipment, x.Parcel, (*market.State).Shipment)
		return x, err
	})
	registerGet(s, "shipmentsOfAccount", "/v1/accounts/{account}/shipments", "List an account's shipments, as buyer, consignee or shipper", func(in *struct {
		OfAccount
		State string `query:"state" enum:"locked,delivered,refunded"`
	},
	) (x page[shipment], err error) {
		s.ledger.View(func(v *ledger.View) {
			x = pageByID(v, v.ShipmentsOf[in.Account.Value], in.Objects, func(id market.ID) (a shipment, ok bool) {
				a.Parcel = id
				a.ShipmentRecord, ok = v.Shipment(id)
				return a, ok && matchesState(in.State, a.State)
			})
		})
		return x, nil
	})
}
