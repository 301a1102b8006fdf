// SPDX-License-Identifier: Apache-2.0

package marketmodel

import (
	"slices"

	"github.com/edgebft/edgebft/workloads/market"
)

// parcel is a shipped item with its chain of custody.
type parcel struct {
	id                          market.ID
	custodian, receiver, sensor uint64
	contents                    parcelContents
	eventChainHead              market.Hash // head of the hash chain of all events
	events                      []event     // events that have not been pruned
	idleSince                   uint64      // when the retention of a parcel without events began
	prunedEventCount            uint64
}

type parcelContents struct {
	root  market.Hash
	count uint16
}

type event struct {
	hash        market.Hash
	time, party uint64
	isReport    bool // of a sensor
}

// shipment is the escrow that holds the payment for a parcel.
type shipment struct {
	buyer, shipper            uint64
	terms                     market.ShipmentEscrow
	state                     market.ShipmentState
	temperatureExcursionCount uint32
	openPosition              uint64 // ledger position at opening; 0 before version 5 of the rules
	deposit                   uint64
}

// awaitsDelivery reports whether an escrow, which may be nil, still waits for the delivery.
func (l *Ledger) awaitsDelivery(s *shipment) bool {
	return s != nil && s.state == market.ShipmentLocked && l.now < s.terms.Deadline
}

// isShipperUnconfirmed reports whether p, the event that records the parcel's receipt, fails to identify the shipper
// although the escrow requires that.
func (s *shipment) isShipperUnconfirmed(p *market.EpcisAnchor) bool {
	return s.openPosition != 0 && s.terms.Payee == 0 && p.ReadPoint != s.shipper
}

const eventPruneBatchSize = 256 // maximum number of events that are pruned at once

// changesContents reports whether an event changes a parcel's contents.
func changesContents(p *market.EpcisAnchor, v *parcel) bool {
	switch {
	case p.EventType == market.TransformationEvent, p.EventType == market.AssociationEvent, p.Action == market.ActionDelete:
		return true
	case v == nil:
		return false
	}
	listed := parcelContents{p.EpcRoot, p.EpcCount}
	return p.EventType == market.AggregationEvent && p.Action == market.ActionAdd || listed != parcelContents{} && listed != v.contents
}

// isFirstPacking reports whether, in event p, the custodian fills a parcel that is empty and not in transit.
func (l *Ledger) isFirstPacking(p *market.EpcisAnchor, v *parcel) bool {
	packs := p.BizStep == market.Commissioning && p.EventType == market.AggregationEvent && p.Action == market.ActionAdd
	empty := v != nil && v.contents == parcelContents{}
	return l.hasRulesVersion5() && packs && p.EpcCount > 0 && empty && v.custodian == l.tx.Sender && v.receiver == 0
}

// mayRecordStep reports whether an account may record the given step for a parcel.
func mayRecordStep(acct uint64, step market.BizStep, v *parcel) bool {
	switch {
	case v == nil:
		return step == market.Commissioning
	case step == market.Shipping:
		return acct == v.custodian
	case step == market.SensorReporting:
		return acct == v.custodian || acct == v.sensor
	}
	return step == market.Receiving && acct == v.receiver
}

func (l *Ledger) epcisAnchor(p *market.EpcisAnchor) market.Code {
	v, acct := l.parcels[p.Parent], l.tx.Sender
	// ReadPoint holds an account number in a shipping event (the receiver), and optionally in a commissioning event
	// (the sensor).
	names := p.BizStep == market.Shipping || p.BizStep == market.Commissioning && p.ReadPoint != 0
	escrow, fee := l.shipments[p.Parent], l.reservationCost(hourMS)
	switch {
	case v != nil && slices.ContainsFunc(v.events, func(e event) bool { return e.hash == p.EventHash }):
		return market.ErrDuplicateEvent
	case !l.isFirstPacking(p, v) && (changesContents(p, v) || !mayRecordStep(acct, p.BizStep, v)):
		return market.ErrCustody
	case v == nil && l.awaitsDelivery(escrow) && escrow.terms.Payee != 0 && escrow.terms.Payee != acct:
		return market.ErrCustody
	case names && l.accounts[p.ReadPoint] == nil:
		return market.ErrUnknownRecipient
	case v == nil && l.sender().balance < fee:
		return market.ErrFunds
	case p.BizStep == market.Receiving && l.awaitsDelivery(escrow) && acct == escrow.buyer && acct == escrow.terms.Consignee &&
		escrow.isShipperUnconfirmed(p):
		return market.ErrTermsChanged
	}
	switch p.BizStep {
	case market.Commissioning:
		if v != nil {
			v.contents = parcelContents{p.EpcRoot, p.EpcCount}
			break
		}
		l.sender().balance -= fee
		l.treasury += fee
		v = &parcel{id: p.Parent, custodian: acct, sensor: p.ReadPoint, contents: parcelContents{p.EpcRoot, p.EpcCount}}
		l.parcels[v.id] = v
	case market.Shipping:
		v.receiver = p.ReadPoint
	case market.Receiving:
		v.custodian, v.receiver = acct, 0
	case market.SensorReporting:
	}
	v.eventChainHead = hash("BFTMKT/event/v1", v.id, v.eventChainHead, acct, uint16(p.BizStep), p.Disposition, p.EventHash, p.ReadPoint, p.EventTime, l.now)
	if len(v.events) == 0 {
		l.scheduleExpiry(l.pruneTime(), market.ExpireParcel, v.id)
	}
	v.events = append(v.events, event{p.EventHash, l.now, acct, p.BizStep == market.SensorReporting})
	if s := l.shipments[v.id]; s != nil && s.state == market.ShipmentLocked {
		before := *s
		l.applyEventToEscrow(s, p)
		decides := s.state != before.state || s.shipper != before.shipper ||
			before.temperatureExcursionCount == 0 && s.temperatureExcursionCount == 1
		handovers := slices.DeleteFunc(slices.Clone(v.events[max(len(v.events)-1024, 0):]), func(e event) bool { return e.isReport })
		l.usesReservedRoom = l.now < s.terms.Deadline && (decides || p.BizStep != market.SensorReporting && len(handovers) <= 16)
	}
	return market.OK
}

// applyEventToEscrow updates or settles a parcel's escrow after an event.
func (l *Ledger) applyEventToEscrow(s *shipment, p *market.EpcisAnchor) {
	switch {
	case l.now >= s.terms.Deadline:
		l.expireShipment(s)
	case p.BizStep == market.Shipping && s.shipper == 0:
		s.shipper = l.tx.Sender
	case p.BizStep == market.SensorReporting && int(p.Disposition)-1000 > int(s.terms.MaxTemp):
		s.temperatureExcursionCount++
	case p.BizStep == market.Receiving && l.tx.Sender == s.terms.Consignee && !s.isShipperUnconfirmed(p):
		earned := s.terms.Amount
		if s.temperatureExcursionCount > 0 {
			earned -= applyBps(earned, uint64(s.terms.PenaltyBps))
		}
		l.accounts[s.shipper].balance += earned
		l.endShipment(s, market.ShipmentDelivered, s.terms.Amount-earned)
	}
}

// pruneEvents deletes a parcel's events whose retention period has ended, and schedules the next pruning.
func (l *Ledger) pruneEvents(v *parcel) {
	due := func() uint64 { return satAdd(v.events[0].time, l.currentParam(market.TRetain)) }
	for n := 0; n < eventPruneBatchSize && len(v.events) > 0 && due() <= l.now; n++ {
		l.dropOldestEvent(v)
	}
	if len(v.events) > 0 {
		l.scheduleExpiry(max(due(), satAdd(l.now, 1)), market.ExpireParcel, v.id)
	}
}

// dropOldestEvent prunes one event. With a budget, a parcel ends with its last event.
func (l *Ledger) dropOldestEvent(v *parcel) {
	if len(v.events) == 1 && l.budget.hasStarted {
		l.cancelAllExpiries(market.ExpireParcel, v.id)
		v.idleSince = v.events[0].time
	}
	v.events = v.events[1:]
	v.prunedEventCount++
}

func (l *Ledger) shipmentEscrow(p *market.ShipmentEscrow) market.Code {
	old, v, deposit := l.shipments[p.Parcel], l.parcels[p.Parcel], l.reservationCost(p.Deadline-l.now)
	switch {
	case old != nil && (!l.hasRulesVersion5() || old.state == market.ShipmentLocked), p.Deadline <= l.now,
		p.PenaltyBps > fullBps,
		l.hasRulesVersion5() && p.Deadline-l.now > l.currentParam(market.EscrowMS):
		return market.ErrPurchaseOrder
	case l.accounts[p.Consignee] == nil, p.Payee != 0 && l.accounts[p.Payee] == nil:
		return market.ErrUnknownRecipient
	case p.Payee != 0 && v != nil && v.custodian != p.Payee:
		return market.ErrTermsChanged
	case l.sender().balance < satAdd(p.Amount, deposit):
		return market.ErrFunds
	case l.atObjectLimit(l.tx.Sender):
		return market.ErrLimit
	}
	if old != nil {
		l.cancelAllExpiries(market.ExpirePurchaseOrder, p.Parcel)
	}
	s := &shipment{
		buyer: l.tx.Sender, terms: *p, state: market.ShipmentLocked, openPosition: l.zeroBeforeV5(l.appliedCount),
		deposit: deposit,
	}
	if v != nil && v.receiver != 0 {
		s.shipper = v.custodian
	}
	l.sender().balance -= p.Amount + deposit
	l.shipments[p.Parcel] = s
	l.scheduleExpiry(p.Deadline, market.ExpirePurchaseOrder, p.Parcel)
	return market.OK
}

// endShipment ends an escrow, and refunds to the buyer the amount that the shipper has not earned.
func (l *Ledger) endShipment(s *shipment, state market.ShipmentState, rest uint64) {
	l.cancelExpiry(s.terms.Deadline, market.ExpirePurchaseOrder, s.terms.Parcel)
	refund := min(s.deposit, s.terms.Amount-rest)
	l.accounts[s.buyer].balance += rest + refund
	l.treasury += s.deposit - refund
	s.state = state
	l.schedulePruning(l.pruneTime(), market.ExpirePurchaseOrder, s.terms.Parcel)
}

func (l *Ledger) expireShipment(s *shipment) {
	if s.state == market.ShipmentLocked {
		l.endShipment(s, market.ShipmentRefunded, s.terms.Amount)
	} else {
		delete(l.shipments, s.terms.Parcel)
	}
}
