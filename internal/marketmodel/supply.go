// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// parcel is something that goes from hand to hand.
type parcel struct {
	id                          market.ID
	custodian, receiver, sensor uint64
	contents                    contents
	head                        market.Hash // of the chain of all events
	events                      []event     // that are not forgotten
}

type contents struct {
	root  market.Hash
	count uint16
}

type event struct {
	hash market.Hash
	time uint64
}

// shipment is the price of a parcel.
type shipment struct {
	buyer, shipper uint64
	terms          market.ShipmentEscrow
	state          market.ShipmentState
	excursions     uint32
}

const eventsGo = 256 // at a time

// repacks reports whether an event changes what is in a parcel.
func repacks(p *market.EpcisAnchor, v *parcel) bool {
	switch {
	case p.EventType == market.TransformationEvent, p.EventType == market.AssociationEvent, p.Action == market.ActionDelete:
		return true
	case v == nil:
		return false
	}
	listed := contents{p.EpcRoot, p.EpcCount}
	return p.EventType == market.AggregationEvent && p.Action == market.ActionAdd || listed != contents{} && listed != v.contents
}

// entitled reports whether a step is for an account to take.
func entitled(who uint64, step market.BizStep, v *parcel) bool {
	switch {
	case v == nil:
		return step == market.Commissioning
	case step == market.Shipping:
		return who == v.custodian
	case step == market.SensorReporting:
		return who == v.custodian || who == v.sensor
	}
	return step == market.Receiving && who == v.receiver
}

func (l *Ledger) epcisAnchor(p *market.EpcisAnchor) market.Code {
	v, who := l.parcels[p.Parent], l.tx.Sender
	names := p.BizStep == market.Shipping || p.BizStep == market.Commissioning && p.ReadPoint != 0 // an account
	switch {
	case v != nil && slices.ContainsFunc(v.events, func(e event) bool { return e.hash == p.EventHash }):
		return market.ErrDuplicateEvent
	case repacks(p, v) || !entitled(who, p.BizStep, v):
		return market.ErrCustody
	case names && l.accounts[p.ReadPoint] == nil:
		return market.ErrUnknownRecipient
	}
	switch p.BizStep {
	case market.Commissioning:
		v = &parcel{id: p.Parent, custodian: who, sensor: p.ReadPoint, contents: contents{p.EpcRoot, p.EpcCount}}
		l.parcels[v.id] = v
	case market.Shipping:
		v.receiver = p.ReadPoint
	case market.Receiving:
		v.custodian, v.receiver = who, 0
	case market.SensorReporting:
	}
	v.head = hash("BFTMKT/event/v1", v.id, v.head, who, uint16(p.BizStep), p.Disposition, p.EventHash, p.ReadPoint, p.EventTime, l.now)
	if len(v.events) == 0 {
		l.expect(l.retention(), market.ExpireParcel, v.id)
	}
	v.events = append(v.events, event{p.EventHash, l.now})
	if s := l.shipments[v.id]; s != nil && s.state == market.ShipmentLocked {
		l.follow(s, p)
	}
	return market.OK
}

// follow does with the price of a parcel what an event means for it.
func (l *Ledger) follow(s *shipment, p *market.EpcisAnchor) {
	switch {
	case l.now >= s.terms.Deadline:
		l.expireShipment(s)
	case p.BizStep == market.Shipping && s.shipper == 0:
		s.shipper = l.tx.Sender
	case p.BizStep == market.SensorReporting && int(p.Disposition)-1000 > int(s.terms.MaxTemp):
		s.excursions++
	case p.BizStep == market.Receiving && l.tx.Sender == s.terms.Consignee:
		earned := s.terms.Amount
		if s.excursions > 0 {
			earned -= share(earned, uint64(s.terms.PenaltyBps))
		}
		l.accounts[s.shipper].balance += earned
		l.endShipment(s, market.ShipmentDelivered, s.terms.Amount-earned)
	}
}

// forgetEvents drops the events of a parcel that are old enough, and waits for the next one to be.
func (l *Ledger) forgetEvents(v *parcel) {
	due := func() uint64 { return after(v.events[0].time, l.present(market.TRetain)) }
	for n := 0; n < eventsGo && len(v.events) > 0 && due() <= l.now; n++ {
		v.events = v.events[1:]
	}
	if len(v.events) > 0 {
		l.expect(max(due(), after(l.now, 1)), market.ExpireParcel, v.id)
	}
}

func (l *Ledger) shipmentEscrow(p *market.ShipmentEscrow) market.Code {
	switch {
	case l.shipments[p.Parcel] != nil || p.Deadline <= l.now || p.PenaltyBps > full:
		return market.ErrPurchaseOrder
	case l.accounts[p.Consignee] == nil:
		return market.ErrUnknownRecipient
	case l.sender().balance < p.Amount:
		return market.ErrFunds
	case l.crowded(l.tx.Sender):
		return market.ErrLimit
	}
	s := &shipment{buyer: l.tx.Sender, terms: *p, state: market.ShipmentLocked}
	if v := l.parcels[p.Parcel]; v != nil && v.receiver != 0 {
		s.shipper = v.custodian
	}
	l.sender().balance -= p.Amount
	l.shipments[p.Parcel] = s
	l.expect(p.Deadline, market.ExpirePurchaseOrder, p.Parcel)
	return market.OK
}

// endShipment gives the buyer back what the shipper has not earned.
func (l *Ledger) endShipment(s *shipment, state market.ShipmentState, rest uint64) {
	l.forget(s.terms.Deadline, market.ExpirePurchaseOrder, s.terms.Parcel)
	l.accounts[s.buyer].balance += rest
	s.state = state
	l.expect(l.retention(), market.ExpirePurchaseOrder, s.terms.Parcel)
}

func (l *Ledger) expireShipment(s *shipment) {
	if s.state == market.ShipmentLocked {
		l.endShipment(s, market.ShipmentRefunded, s.terms.Amount)
	} else {
		delete(l.shipments, s.terms.Parcel)
	}
}
