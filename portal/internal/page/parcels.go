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
	Last uint64 // the time of the last event, or 0 if that event was pruned
	// Escrow is the locked payment, if any, that is released when the parcel is next received.
	Escrow *market.Shipment
}

type shipment struct {
	market.Shipment
	ID             market.ID
	Is             string // the name of the state
	Limit, Penalty string
	Back           uint64
}

type parcelStep struct {
	market.ParcelEvent
	Number   uint64
	Is, Temp string
}

// parcelsPage is the template data of /parcels: a list of parcels, or one parcel with its events.
type parcelsPage struct {
	*sectorPageContext
	Parcels   tablePage[parcel]
	Shipments tablePage[shipment]
	Steps     tablePage[parcelStep]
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

func (s *server) fillParcelsPage(v *ledger.View, in *sectorPageContext) (any, string) {
	x := &parcelsPage{sectorPageContext: in}
	parcels, shipments := in.selectIDs(v.Parcels, v.ParcelsOf, nil), in.selectIDs(v.Shipments, v.ShipmentsOf, nil)
	if given := in.query.Get("parcel"); given != "" {
		id, ok := parseID(given)
		if !ok {
			return nil, "A parcel ID has 32 characters: digits and the letters a to f."
		}
		in.Object, parcels, shipments = &id, nil, nil
		if _, ok := v.Shipment(id); ok {
			shipments = []market.ID{id}
		}
		if p, ok := v.Parcel(id); ok {
			parcels, x.Steps = []market.ID{id}, parcelSteps(v, in, id, &p)
		}
	}
	x.Parcels = paginate(in, "parcels", parcels, func(id market.ID) uint64 {
		p := parcelOf(v, id)
		return activeFirstRank(p.Receiver != 0, p.Last)
	}, func(id market.ID) parcel { return parcelOf(v, id) })
	x.Shipments = paginate(in, "shipments", shipments, func(id market.ID) uint64 {
		t, _ := v.Shipment(id)
		return activeFirstRank(t.State == market.ShipmentLocked, t.Due)
	}, func(id market.ID) shipment {
		t, _ := v.Shipment(id)
		row := shipment{t, id, plain.Name(t.State), formatCelsius(int(t.MaxTemp)), fmt.Sprintf("%g\u00a0%%", float64(t.PenaltyBps)/100), t.Amount - t.Paid}
		if t.MaxTemp == math.MaxInt16 { // the form's value for "no limit"
			row.Limit = ""
		}
		return row
	})
	return x, ""
}

// parcelSteps returns a page of a parcel's last maxScannedRecords events, newest first.
func parcelSteps(v *ledger.View, in *sectorPageContext, id market.ID, p *market.Parcel) tablePage[parcelStep] {
	numbers := ledger.EventsOf(p, p.Events-min(p.Events, maxScannedRecords), maxScannedRecords)
	slices.Reverse(numbers)
	x := paginate(in, "events", numbers, nil, func(n uint64) parcelStep {
		e, _ := v.ParcelEvent(id, n)
		return parcelStep{e, n, plain.Name(e.BizStep), formatCelsius(int(e.Disposition) - market.TempOffset)}
	})
	if n := uint64(len(numbers)); n < p.Events {
		x.Note = fmt.Sprintf("These are the last %s of %s events.", groupDigits(n), groupDigits(p.Events))
	}
	return x
}
