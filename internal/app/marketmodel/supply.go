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
	opened         uint64 // position in the order; 0 before version 5 of the rules
	deposit        uint64
	until          uint64 // when an escrow that has ended is pruned
}

// binds reports whether an escrow, which may be nil, still waits for the delivery.
func (l *Ledger) binds(s *shipment) bool {
	return s != nil && s.state == market.ShipmentLocked && l.now < s.terms.Deadline
}

// unconfirmed reports whether a receipt had to name the shipper and does not.
func (s *shipment) unconfirmed(p *market.EpcisAnchor) bool {
	return s.opened != 0 && s.terms.Payee == 0 && p.ReadPoint != s.shipper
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

// packsFirst reports whether the custodian fills an empty parcel that is not in transit.
func (l *Ledger) packsFirst(p *market.EpcisAnchor, v *parcel) bool {
	packs := p.BizStep == market.Commissioning && p.EventType == market.AggregationEvent && p.Action == market.ActionAdd
	empty := v != nil && v.contents == contents{}
	return l.fair() && packs && p.EpcCount > 0 && empty && v.custodian == l.tx.Sender && v.receiver == 0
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
	escrow, fee := l.shipments[p.Parent], l.holdCost(hour)
	switch {
	case v != nil && slices.ContainsFunc(v.events, func(e event) bool { return e.hash == p.EventHash }):
		return market.ErrDuplicateEvent
	case !l.packsFirst(p, v) && (repacks(p, v) || !entitled(who, p.BizStep, v)):
		return market.ErrCustody
	case v == nil && l.binds(escrow) && escrow.terms.Payee != 0 && escrow.terms.Payee != who:
		return market.ErrCustody
	case names && l.accounts[p.ReadPoint] == nil:
		return market.ErrUnknownRecipient
	case v == nil && l.sender().balance < fee:
		return market.ErrFunds
	case p.BizStep == market.Receiving && l.binds(escrow) && who == escrow.buyer && who == escrow.terms.Consignee &&
		escrow.unconfirmed(p):
		return market.ErrTermsChanged
	}
	switch p.BizStep {
	case market.Commissioning:
		if v != nil {
			v.contents = contents{p.EpcRoot, p.EpcCount}
			break
		}
		l.sender().balance -= fee
		l.kitty += fee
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
	case p.BizStep == market.Receiving && l.tx.Sender == s.terms.Consignee && !s.unconfirmed(p):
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
	old, v, deposit := l.shipments[p.Parcel], l.parcels[p.Parcel], l.holdCost(p.Deadline-l.now)
	switch {
	case old != nil && (!l.fair() || old.state == market.ShipmentLocked), p.Deadline <= l.now, p.PenaltyBps > full,
		l.fair() && p.Deadline-l.now > l.present(market.EscrowMS):
		return market.ErrPurchaseOrder
	case l.accounts[p.Consignee] == nil, p.Payee != 0 && l.accounts[p.Payee] == nil:
		return market.ErrUnknownRecipient
	case p.Payee != 0 && v != nil && v.custodian != p.Payee:
		return market.ErrTermsChanged
	case l.sender().balance < after(p.Amount, deposit):
		return market.ErrFunds
	case l.crowded(l.tx.Sender):
		return market.ErrLimit
	}
	if old != nil {
		l.forget(old.until, market.ExpirePurchaseOrder, p.Parcel)
	}
	s := &shipment{
		buyer: l.tx.Sender, terms: *p, state: market.ShipmentLocked, opened: l.since5(l.applied), deposit: deposit,
	}
	if v != nil && v.receiver != 0 {
		s.shipper = v.custodian
	}
	l.sender().balance -= p.Amount + deposit
	l.shipments[p.Parcel] = s
	l.expect(p.Deadline, market.ExpirePurchaseOrder, p.Parcel)
	return market.OK
}

// endShipment gives the buyer back what the shipper has not earned.
func (l *Ledger) endShipment(s *shipment, state market.ShipmentState, rest uint64) {
	l.forget(s.terms.Deadline, market.ExpirePurchaseOrder, s.terms.Parcel)
	refund := min(s.deposit, s.terms.Amount-rest)
	l.accounts[s.buyer].balance += rest + refund
	l.kitty += s.deposit - refund
	s.state, s.until = state, l.retention()
	l.expect(l.retention(), market.ExpirePurchaseOrder, s.terms.Parcel)
}

func (l *Ledger) expireShipment(s *shipment) {
	if s.state == market.ShipmentLocked {
		l.endShipment(s, market.ShipmentRefunded, s.terms.Amount)
	} else {
		delete(l.shipments, s.terms.Parcel)
	}
}
