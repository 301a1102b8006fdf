// SPDX-License-Identifier: Apache-2.0

//lint:allow determinism sums do not depend on the order, and Check reports the smallest of several faults

package market

// checkTier2 checks the invariants of firmware, parcels, charging, energy and insurance.
func (c *invariantChecker) checkTier2() {
	s := c.s
	for id := range s.announcedFirmware.rows {
		if s.models.get(id) == nil {
			c.fail("firmware is for model %x, which does not exist", id)
		}
	}
	for id := range s.installedFirmware.rows {
		c.requireDevice(id, "firmware")
	}
	for k := range s.features.rows {
		c.requireDevice(k.object, "feature")
	}
	for id := range s.tariffs.rows {
		c.requireDevice(id, "tariff")
	}
	c.checkParcels()
	c.checkShipments()
	c.checkSessions()
	c.checkSlots()
	c.checkInsurancePolicies()
	for k := range s.expiryEntries.rows {
		if due, isTier2 := s.deadlineOf(k.kind&^retiredFlag, k.id); isTier2 && due != k.deadline {
			c.fail("deadlines: the queue has %d for %x at %d, which is due at %d", k.kind, k.id, k.deadline, due)
		}
	}
}

// deadlineOf returns the expiry deadline of a tier 2 object, or 0 if the object does not exist. isTier2 is false for
// the kinds of tier 1.
func (s *State) deadlineOf(kind ExpiryKind, id ID) (due uint64, isTier2 bool) {
	switch kind {
	case ExpireSession:
		v, _ := s.Session(id)
		return v.Due, true
	case ExpireSlot:
		v, _ := s.Slot(id)
		return v.Due, true
	case ExpirePurchaseOrder:
		v, _ := s.Shipment(id)
		return v.Due, true
	case ExpireParcel:
		v, _ := s.Parcel(id)
		return v.Due, true
	case ExpireCover:
		v, _ := s.Cover(id)
		return v.Due, true
	}
	return 0, false
}

func (c *invariantChecker) requireDevice(id ID, what string) {
	if c.s.devices.get(id) == nil {
		c.fail("%s names device %x, which does not exist", what, id)
	}
}

func (c *invariantChecker) checkParcels() {
	s, events := c.s, 0
	for id, r := range allRows(s.parcels) {
		v := &r.val
		c.requireAccount(v.Custodian, "parcel")
		if v.Kept < v.Events {
			c.checkQueued(v.Due, ExpireParcel, id)
		}
		// Earlier events may be pruned, so custodian and receiver are unknown until a retained event sets them.
		head, known := v.Before, false
		var custodian, receiver uint64
		for n := v.Kept; n < v.Events; n++ {
			e := s.events.get(partyKey{id, n})
			if e == nil {
				c.fail("custody: parcel %x lacks event %d of %d", id, n, v.Events)
				break
			}
			events++
			head = NextEvent(head, id, e)
			packs := s.usesRulesV5() && n > 0 && e.BizStep == Commissioning &&
				(!known || e.Party == custodian && receiver == 0)
			if (n == 0 || packs) != (e.BizStep == Commissioning) || known && (e.BizStep == Shipping && e.Party != custodian || e.BizStep == Receiving && e.Party != receiver) {
				c.fail("custody: event %d of parcel %x is step %d by %d; it was with %d, on its way to %d", n, id, e.BizStep, e.Party, custodian, receiver)
			}
			switch e.BizStep {
			case Shipping:
				known, custodian, receiver = true, e.Party, e.ReadPoint
			case Commissioning, Receiving:
				known, custodian, receiver = true, e.Party, 0
			}
		}
		if head != v.Head || v.Kept > v.Events || known && (custodian != v.Custodian || receiver != v.Receiver) {
			c.fail("custody: the events of parcel %x do not lead to its record", id)
		}
	}
	if events != len(s.events.rows) || events != len(s.index.parcelEvents) {
		c.fail("custody: %d events with %d hashes, the parcels account for %d", len(s.events.rows), len(s.index.parcelEvents), events)
	}
}

func (c *invariantChecker) checkShipments() {
	for id, r := range allRows(c.s.shipments) {
		v, want := &r.val, uint64(0)
		c.requireAccount(v.Buyer, "shipment")
		c.requireAccount(v.Consignee, "shipment")
		c.checkScheduled(v.State != ShipmentLocked, v.Due, ExpirePurchaseOrder, id)
		parcel := c.s.parcels.get(id)
		if v.Shipper != 0 || v.State == ShipmentDelivered || v.State == ShipmentLocked && parcel != nil && parcel.Receiver != 0 {
			c.requireAccount(v.Shipper, "shipment")
		}
		switch v.State {
		case ShipmentLocked:
			c.checkQueued(v.Deadline, ExpirePurchaseOrder, id)
			c.countOpenObject(v.Buyer, "shipment")
			c.addAmount(&c.pots[PotShipments], v.Amount)
			c.addAmount(&c.pots[PotShipments], v.Deposit)
		case ShipmentDelivered:
			want = v.shipperPayment()
		}
		if v.Paid != want || v.Payee != 0 && v.Shipper != 0 && v.Shipper != v.Payee || v.PenaltyBps > 10_000 {
			c.fail("shipments: shipment %x in state %d paid %d of %d, want %d", id, v.State, v.Paid, v.Amount, want)
		}
	}
}

func (c *invariantChecker) checkSessions() {
	for id, r := range allRows(c.s.sessions) {
		v, price := &r.val, uint64(0)
		c.requireAccount(v.Driver, "session")
		c.requireAccount(v.Operator, "session")
		c.requireDevice(v.Station, "session")
		c.checkScheduled(v.State >= SessionClosed, v.Due, ExpireSession, id)
		if v.State < SessionClosed {
			c.countOpenObject(v.Driver, "session")
			c.addAmount(&c.pots[PotSessions], v.MaxCost)
		}
		if at, _ := c.s.SessionAt(v.Station, v.Connector); v.occupiesConnector() != (at == id) {
			c.fail("sessions: session %x is in state %d, and its connector has %x", id, v.State, at)
		}
		if v.State == SessionStopped || v.State == SessionClosed {
			price = v.Tariff.Price(v.StopWh-v.StartWh, v.StopTime-v.StartTime)
		}
		if v.Cost != min(price, v.MaxCost) || v.Overrun != price-v.Cost || v.NoShowFee > v.MaxCost-v.Cost {
			c.fail("sessions: session %x costs %d and %d over, the tariff says %d and the lock %d", id, v.Cost, v.Overrun, price, v.MaxCost)
		}
	}
}

func (c *invariantChecker) checkSlots() {
	s := c.s
	for id, r := range allRows(s.slots) {
		v := &r.val
		c.requireAccount(v.Operator, "slot")
		c.checkScheduled(v.State == SlotArchived, v.Due, ExpireSlot, id)
		if v.State != SlotArchived && len(s.index.tradersBySlot[id]) != int(v.Traders) || v.State != SlotOpened && s.Now() < v.Gate {
			c.fail("energy: slot %x in state %d with its gate at %d counts %d traders and has %d", id, v.State, v.Gate, v.Traders, len(s.index.tradersBySlot[id]))
		}
		switch v.State {
		case SlotOpened:
			c.checkQueued(v.Gate, ExpireSlot, id)
			c.countOpenObject(v.Operator, "slot")
		case SlotCleared:
			c.checkClearedSlot(id, v)
		}
	}
	for k, r := range allRows(s.orders) {
		o, v := &r.val, s.slots.get(k.object)
		c.requireAccount(k.party, "order")
		c.addAmount(&c.pots[PotOrders], o.Lock)
		c.addAmount(&c.pots[PotOrders], o.Collateral)
		switch {
		case v == nil:
			c.fail("order of %d is in slot %x, which does not exist", k.party, k.object)
		case v.State == SlotOpened:
			c.countOpenObject(k.party, "order")
			if o.Lock != costRoundedUp(uint64(o.Buy.Wh), o.Buy.Price) || o.Collateral != v.collateral(o.Sell.Wh) || o.Buy.FilledWh != 0 || o.Sell.FilledWh != 0 || o.Metered {
				c.fail("energy: order of %d in the open slot %x has %d locked, or is filled", k.party, k.object, o.Lock)
			}
		case o.Lock != 0:
			c.fail("energy: order of %d in the cleared slot %x has %d locked", k.party, k.object, o.Lock)
		}
	}
}

// checkClearedSlot checks the outcome of a slot without clearing it again.
func (c *invariantChecker) checkClearedSlot(id ID, v *Slot) {
	var bought, sold, paid, earned, fills uint64
	bid, ask := int64(-1), int64(1)<<32 // the best unfilled bid and ask
	for _, acc := range c.s.index.tradersBySlot[id] {
		o := c.s.orders.get(partyKey{id, acc})
		b, s := &o.Buy, &o.Sell
		if b.FilledWh > b.Wh || s.FilledWh > s.Wh || b.FilledWh > 0 && b.Price < v.Price || s.FilledWh > 0 && s.Price > v.Price ||
			b.Amount != costRoundedUp(uint64(b.FilledWh), v.Price) || s.Amount != costRoundedDown(uint64(s.FilledWh), v.Price) {
			c.fail("energy: order of %d in slot %x is filled beyond its limits, or not at the price of %d", acc, id, v.Price)
		}
		bought, sold, paid, earned = bought+uint64(b.FilledWh), sold+uint64(s.FilledWh), paid+b.Amount, earned+s.Amount
		fills += uint64(min(b.FilledWh, 1) + min(s.FilledWh, 1))
		if b.FilledWh < b.Wh {
			bid = max(bid, int64(b.Price))
		}
		if s.FilledWh < s.Wh {
			ask = min(ask, int64(s.Price))
		}
	}
	switch {
	case bought != sold || bought != v.MatchedWh:
		c.fail("energy: slot %x matched %d Wh, of which %d were bought and %d sold", id, v.MatchedWh, bought, sold)
	case paid-earned != v.Residue || v.Residue >= max(fills, 1):
		c.fail("energy: in slot %x buyers paid %d, sellers got %d, and %d fills left %d", id, paid, earned, fills, v.Residue)
	case bid >= ask:
		c.fail("energy: slot %x left a bid of %d and an offer of %d", id, bid, ask)
	}
}

func (c *invariantChecker) checkInsurancePolicies() {
	for id, r := range allRows(c.s.insurancePolicies) {
		v := &r.val
		c.requireAccount(v.Insurer, "cover")
		c.requireAccount(v.Insured, "cover")
		c.requireDevice(v.Device, "cover")
		if v.isLive() {
			c.countOpenObject(v.Insurer, "cover")
			c.addAmount(&c.pots[PotCovers], v.Sum)
		}
		if v.State == CoverClosing {
			c.checkQueued(v.PaidUntil, ExpireCover, id)
		}
		if v.State != CoverOpened {
			c.checkScheduled(!v.isLive(), v.Due, ExpireCover, id)
		}
		if (v.State == CoverPaidOut) != (v.Reading != 0) || v.State == CoverClosed && c.s.Now() < v.PaidUntil {
			c.fail("covers: cover %x is in state %d by reading %d, and paid until %d", id, v.State, v.Reading, v.PaidUntil)
		}
	}
}
