// SPDX-License-Identifier: Apache-2.0

package page

import (
	"fmt"
	"math"
	"slices"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

type parcel struct {
	market.Parcel
	ID   market.ID
	Last uint64 // the time of its last event, 0 if that is forgotten
	// Escrow is the payment that the next receipt releases, if any.
	Escrow *market.Shipment
}

type shipment struct {
	market.Shipment
	ID             market.ID
	Is             string // its state
	Limit, Penalty string
	Back           uint64
}

type step struct {
	market.ParcelEvent
	Number   uint64
	Is, Temp string
}

// freight is the page of parcels, or of one with its events.
type freight struct {
	*scope
	Parcels   sheet[parcel]
	Shipments sheet[shipment]
	Steps     sheet[step]
}

func parcelOf(v *ledger.View, id market.ID) parcel {
	p, _ := v.Parcel(id)
	last, _ := v.ParcelEvent(id, p.Events-1)
	x := parcel{Parcel: p, ID: id, Last: last.Time}
	e, _ := v.Shipment(id)
	if e.State == market.ShipmentLocked && e.Consignee == p.Receiver && v.Now() < e.Deadline {
		x.Escrow = &e
	}
	return x
}

func (s *server) parcels(v *ledger.View, in *scope) (any, string) {
	x := &freight{scope: in}
	parcels, shipments := in.choose(v.Parcels, v.ParcelsOf, nil), in.choose(v.Shipments, v.ShipmentsOf, nil)
	if given := in.query.Get("parcel"); given != "" {
		id, ok := idOf(given)
		if !ok {
			return nil, "A parcel ID has 32 characters: digits and the letters a to f."
		}
		in.Object, parcels, shipments = &id, nil, nil
		if _, ok := v.Shipment(id); ok {
			shipments = []market.ID{id}
		}
		if p, ok := v.Parcel(id); ok {
			parcels, x.Steps = []market.ID{id}, steps(v, in, id, &p)
		}
	}
	x.Parcels = leaf(in, "parcels", parcels, func(id market.ID) uint64 {
		p := parcelOf(v, id)
		return urgency(p.Receiver != 0, p.Last)
	}, func(id market.ID) parcel { return parcelOf(v, id) })
	x.Shipments = leaf(in, "shipments", shipments, func(id market.ID) uint64 {
		t, _ := v.Shipment(id)
		return urgency(t.State == market.ShipmentLocked, t.Due)
	}, func(id market.ID) shipment {
		t, _ := v.Shipment(id)
		row := shipment{t, id, plain.Name(t.State), celsius(int(t.MaxTemp)), fmt.Sprintf("%g\u00a0%%", float64(t.PenaltyBps)/100), t.Amount - t.Paid}
		if t.MaxTemp == math.MaxInt16 { // what the form sends for no limit
			row.Limit = ""
		}
		return row
	})
	return x, ""
}

// steps are the events of a parcel, the newest first, devicesRead at most.
func steps(v *ledger.View, in *scope, id market.ID, p *market.Parcel) sheet[step] {
	numbers := ledger.EventsOf(p, p.Events-min(p.Events, devicesRead), devicesRead)
	slices.Reverse(numbers)
	x := leaf(in, "events", numbers, nil, func(n uint64) step {
		e, _ := v.ParcelEvent(id, n)
		return step{e, n, plain.Name(e.BizStep), celsius(int(e.Disposition) - market.TempOffset)}
	})
	if n := uint64(len(numbers)); n < p.Events {
		x.Note = fmt.Sprintf("These are the last %s of %s events.", grouped(n), grouped(p.Events))
	}
	return x
}
