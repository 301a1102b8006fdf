// SPDX-License-Identifier: Apache-2.0

package market

import (
	"cmp"
	"math"
)

// eventPruneBatchSize is the maximum number of a parcel's events that are pruned per entry of the expiry queue.
const eventPruneBatchSize = 256

// epcisAnchor appends an event and applies it to the parcel's escrow.
func (s *State) epcisAnchor(p *EpcisAnchor) Code {
	id, now := p.Parent, s.Now()
	if s.index.parcelEvents[eventKey{id, p.EventHash}] {
		return ErrDuplicateEvent
	}
	if !s.mayRecordEvent(p) {
		return ErrCustody
	}
	named := p.BizStep == Shipping || p.BizStep == Commissioning && p.ReadPoint != 0
	if named && s.accounts.get(p.ReadPoint) == nil {
		return ErrUnknownRecipient
	}
	if s.parcels.get(id) == nil {
		fee := s.occupancyCost(hourMS, s.Position())
		if s.accounts.get(s.tx.Sender).Balance < fee {
			return ErrFunds
		}
		s.debit(s.tx.Sender, fee)
		s.creditPot(Kitty, fee)
		s.parcels.put(id, Parcel{Custodian: s.tx.Sender, Sensor: p.ReadPoint})
	}
	if e := s.escrowOf(id); p.BizStep == Receiving && e.Buyer == s.tx.Sender && e.Consignee == e.Buyer && !e.isShipperPayee(p.ReadPoint) {
		return ErrTermsChanged
	}
	v := s.parcels.mut(id)
	switch p.BizStep {
	case Commissioning:
		v.EpcRoot, v.EpcCount = p.EpcRoot, p.EpcCount
	case Shipping:
		v.Receiver = p.ReadPoint
	case Receiving:
		v.Custodian, v.Receiver = s.tx.Sender, 0
	}
	if v.Kept == v.Events {
		s.rescheduleExpiry(&v.Due, addSat(now, s.param(TRetain)), ExpireParcel, id)
	}
	e := ParcelEvent{s.tx.Sender, p.BizStep, p.Disposition, p.EventHash, p.ReadPoint, p.EventTime, now}
	s.events.put(partyKey{id, v.Events}, e)
	v.Head = NextEvent(v.Head, id, &e)
	v.Events++
	escrow := s.escrowOf(id)
	s.applyEventToEscrow(id, &e)
	s.usesReservedRoom = escrow.State == ShipmentLocked && s.hasBudget() && s.escrowHasRoom(id, &escrow, &e)
	return OK
}

// escrowHasRoom reports whether an escrow has reserved room for its parcel's newest event. It has room for the three
// events that decide the payment, and for escrowEvents changes of custody among the latest escrowEventsKept events.
func (s *State) escrowHasRoom(id ID, before *Shipment, newest *ParcelEvent) bool {
	after := s.shipments.get(id)
	if after.State != before.State || after.Shipper != before.Shipper || before.Excursions == 0 && after.Excursions > 0 {
		return true
	}
	if newest.BizStep == SensorReporting {
		return false
	}
	v, changes := s.parcels.get(id), 0
	for n := v.Events - min(v.Events-v.Kept, escrowEventsKept); n < v.Events; n++ {
		if s.events.get(partyKey{id, n}).BizStep != SensorReporting {
			changes++
		}
	}
	return changes <= escrowEvents
}

// mayRecordEvent reports whether the sender may record this event. A parcel in transit accepts another shipping event,
// which corrects the previous shipping event.
func (s *State) mayRecordEvent(p *EpcisAnchor) bool {
	v, sender := s.parcels.get(p.Parent), s.tx.Sender
	if p.EventType >= TransformationEvent || p.Action == ActionDelete {
		return false
	}
	if v == nil {
		return p.BizStep == Commissioning && cmp.Or(s.escrowOf(p.Parent).Payee, sender) == sender
	}
	if p.BizStep == Commissioning { // the first packing of an empty parcel sets its contents
		packs := p.EventType == AggregationEvent && p.Action == ActionAdd && p.EpcCount != 0
		return s.usesRulesV5() && packs && sender == v.Custodian && v.Receiver == 0 && v.EpcCount == 0 &&
			v.EpcRoot == Hash{}
	}
	listed := p.EpcCount != 0 || p.EpcRoot != Hash{}
	if listed && (p.EpcCount != v.EpcCount || p.EpcRoot != v.EpcRoot) || p.EventType == AggregationEvent && p.Action == ActionAdd {
		return false
	}
	switch p.BizStep {
	case Receiving:
		return sender == v.Receiver
	case SensorReporting:
		return sender == v.Custodian || sender == v.Sensor
	}
	return sender == v.Custodian
}

// escrowOf returns the parcel's escrow if it is still locked and has not expired, and otherwise the zero value.
func (s *State) escrowOf(parcel ID) Shipment {
	if v := s.shipments.get(parcel); v != nil && v.State == ShipmentLocked && s.Now() < v.Deadline {
		return *v
	}
	return Shipment{}
}

// isShipperPayee reports whether the shipper is the intended payee. The payee is v.Payee, or namedOnReceipt if v.Payee
// is 0.
func (v *Shipment) isShipperPayee(namedOnReceipt uint64) bool {
	return v.Opened == 0 || cmp.Or(v.Payee, namedOnReceipt) == v.Shipper
}

// applyEventToEscrow applies an event to the parcel's escrow, if any.
func (s *State) applyEventToEscrow(id ID, e *ParcelEvent) {
	v := s.shipments.get(id)
	switch {
	case v == nil || v.State != ShipmentLocked:
	case e.Time >= v.Deadline: // the expiry queue has not processed the deadline yet
		s.endShipment(id, ShipmentRefunded, 0)
	case e.BizStep == Shipping && v.Shipper == 0:
		s.shipments.mut(id).Shipper = e.Party
	case e.BizStep == SensorReporting && int(e.Disposition)-TempOffset > int(v.MaxTemp) && v.Excursions < math.MaxUint32:
		s.shipments.mut(id).Excursions++
	case e.BizStep == Receiving && e.Party == v.Consignee && v.isShipperPayee(e.ReadPoint):
		s.endShipment(id, ShipmentDelivered, v.shipperPayment())
	}
}

// shipperPayment returns the amount paid on delivery. The penalty for exceeding the temperature limit is deducted only
// once, however often the limit was exceeded.
func (v *Shipment) shipperPayment() uint64 {
	if v.Excursions == 0 {
		return v.Amount
	}
	return v.Amount - applyBasisPoints(v.Amount, uint64(v.PenaltyBps))
}

func (s *State) shipmentEscrow(p *ShipmentEscrow) Code {
	buyer, parcel := s.tx.Sender, s.parcels.get(p.Parcel)
	old, exists := read(s.shipments, p.Parcel)
	deposit := s.occupancyCost(s.msUntil(p.Deadline), s.Position())
	switch {
	case exists && (old.State == ShipmentLocked || !s.usesRulesV5()), p.Deadline <= s.Now(), p.PenaltyBps > 10_000,
		s.usesRulesV5() && s.msUntil(p.Deadline) > s.param(EscrowMS):
		return ErrPurchaseOrder
	case s.accounts.get(p.Consignee) == nil, p.Payee != 0 && s.accounts.get(p.Payee) == nil:
		return ErrUnknownRecipient
	case p.Payee != 0 && parcel != nil && parcel.Custodian != p.Payee:
		return ErrTermsChanged
	case s.accounts.get(buyer).Balance < addSat(p.Amount, deposit):
		return ErrFunds
	case s.isAtOpenObjectLimit(buyer):
		return ErrLimit
	}
	s.lockFunds(buyer, PotShipments, p.Amount+deposit)
	v := s.shipments.put(p.Parcel, Shipment{
		Buyer: buyer, Consignee: p.Consignee, Amount: p.Amount, Deadline: p.Deadline, MaxTemp: p.MaxTemp, PenaltyBps: p.PenaltyBps, State: ShipmentLocked,
		Due: old.Due, Opened: s.positionOrZeroBeforeV5(), Payee: p.Payee, Deposit: deposit,
	})
	if parcel != nil && parcel.Receiver != 0 {
		v.Shipper = parcel.Custodian
	}
	s.rescheduleExpiry(&v.Due, p.Deadline, ExpirePurchaseOrder, p.Parcel)
	return OK
}

func (s *State) endShipment(id ID, state ShipmentState, toShipper uint64) {
	v := s.shipments.mut(id)
	v.State, v.Paid = state, toShipper
	forfeit := v.Deposit - min(v.Deposit, toShipper) // blocking a parcel with a tiny escrow must not be free
	s.debitPot(PotShipments, forfeit)
	s.creditPot(Kitty, forfeit)
	s.unlockFunds(v.Buyer, PotShipments, v.Amount+v.Deposit-forfeit, v.Shipper, toShipper)
	s.scheduleTier2Pruning(&v.Due, ExpirePurchaseOrder, id)
}

// onShipmentDeadline handles an escrow's entry in the expiry queue: it refunds the escrow at its deadline, or prunes it
// after the retention period.
func (s *State) onShipmentDeadline(id ID) {
	switch v := s.shipments.get(id); {
	case v == nil:
	case v.State == ShipmentLocked:
		s.endShipment(id, ShipmentRefunded, 0)
	default:
		s.shipments.del(id)
	}
}

// pruneParcelEvents prunes the events whose retention period has ended. The parcel remains, with its custodian and the
// head of its chain.
func (s *State) pruneParcelEvents(id ID) {
	v := s.parcels.mut(id)
	if v == nil {
		return
	}
	for n := 0; v.Kept < v.Events; n++ {
		e := s.events.get(partyKey{id, v.Kept})
		if at := addSat(e.Time, s.param(TRetain)); at > s.Now() || n == eventPruneBatchSize {
			s.rescheduleExpiry(&v.Due, max(at, addSat(s.Now(), 1)), ExpireParcel, id)
			return
		}
		s.pruneOldestEvent(id)
	}
}

// pruneOldestEvent deletes a parcel's oldest event. With a budget, the retention of the parcel itself counts from the
// time of its last event.
func (s *State) pruneOldestEvent(id ID) {
	v := s.parcels.mut(id)
	k := partyKey{id, v.Kept}
	e := s.events.get(k)
	v.Before = NextEvent(v.Before, id, e)
	v.Kept++
	if v.Kept == v.Events && s.hasBudget() {
		s.unscheduleExpiry(v.Due, ExpireParcel, id)
		v.Due = e.Time
	}
	s.events.del(k)
}
