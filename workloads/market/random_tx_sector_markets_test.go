// SPDX-License-Identifier: Apache-2.0

package market

import "fmt"

// withTier2 adds accounts to the genesis: an energy market's operator, meters, and two devices. The metering device
// belongs to alice.
func withTier2(g *Genesis) {
	for _, a := range tier2Accounts {
		g.Accounts = append(g.Accounts, GenesisAccount{ID: a.id, Key: modelledScheme.Public(seedOf(a.name)), Balance: kitBalance, Roles: a.roles})
	}
	withDevice("meter")(g)
}

var tier2Accounts = []struct {
	name  string
	id    uint64
	roles uint16
}{{"operator", 160, MarketOp}, {"meter", 161, Meter}, {"household", 162, Meter}, {"d1", 163, DeviceRole}, {"d2", 164, DeviceRole}}

// draftTier2Tx drafts a transaction of tier 2.
func (c *txGenerator) draftTier2Tx() (sender uint64, p Payload, co []Signer) {
	return []func() (uint64, Payload, []Signer){c.draftFirmwareTx, c.draftSupplyTx, c.draftSupplyTx, c.draftChargingTx, c.draftChargingTx, c.draftEnergyTx, c.draftEnergyTx, c.draftInsuranceTx}[c.intN(8)]()
}

func (c *txGenerator) counterpartySigners(acc uint64) []Signer {
	return []Signer{{RoleCounterparty, acc, c.privateSeed(acc)}}
}

// randomStation picks one of the devices that have an account, and returns the device and its account.
func (c *txGenerator) randomStation() (ID, uint64) {
	name := fmt.Sprint("d", 1+c.intN(2))
	return c.deviceID(name), accountNamed(name)
}

func (c *txGenerator) draftFirmwareTx() (uint64, Payload, []Signer) {
	model := fill16(0x4D)
	last, _ := c.s.Announced(model)
	d, itself := c.randomStation()
	switch c.intN(3) {
	case 0:
		return c.pickAccount("oem", "oem", "oem2"), &FirmwareAnnounce{model, last.Version + uint32(c.intN(3)), fill32(byte(c.intN(9))), 1}, nil
	case 1:
		return itself, &FirmwareAck{d, last.Version + uint32(c.intN(5)/4), last.ImageHash}, nil
	}
	p, parties := &FeatureUnlock{d, uint16(c.intN(3)), c.timeWithin(1000), c.uint64N(2) * c.amount()}, []uint64{c.ownerOf(d), c.pickAccount("oem", "oem", "bob")}
	first := c.intN(2)
	if p.Price == 0 {
		return parties[first], p, nil
	}
	return parties[first], p, c.counterpartySigners(parties[1-first])
}

func (c *txGenerator) draftSupplyTx() (uint64, Payload, []Signer) {
	id := fill16(byte(c.s.Now()/3000 + c.uint64N(2)))
	if c.intN(30) == 0 {
		id = pick(c, c.s.channels) // senders choose parcel ids, and may reuse another object's id
	}
	if c.intN(5) == 0 {
		return c.trader(), &ShipmentEscrow{id, c.pickAccount("alice", "bob"), c.amount(), c.timeWithin(4000), int16(c.intN(100) - 20), uint16(c.intN(11_000)), 0}, nil
	}
	v, known := c.s.Parcel(id)
	sender := v.Custodian
	p := &EpcisAnchor{EventType: ObjectEvent, Action: ActionObserve, BizStep: BizStep(1 + c.intN(4)), EventHash: fill32(byte(c.intN(200))), Parent: id, ReadPoint: c.pickAccount("alice", "bob", "carol")}
	switch {
	case !known:
		sender, p.BizStep, p.EpcCount = c.trader(), Commissioning, 1
	case p.BizStep == Receiving && v.Receiver != 0:
		sender = v.Receiver
	case p.BizStep == SensorReporting:
		sender, p.Disposition = []uint64{sender, v.Sensor}[c.intN(2)], uint16(TempOffset-30+c.intN(120))
	}
	if c.intN(12) == 0 {
		p.EventType, p.Action, p.EpcCount, p.ReadPoint = EventType(1+c.intN(5)), EventAction(1+c.intN(3)), uint16(c.intN(3)), p.ReadPoint+c.uint64N(2)*900
	}
	return sender, p, nil
}

func (c *txGenerator) draftChargingTx() (uint64, Payload, []Signer) {
	d, _ := c.randomStation()
	id := pickPreferred(c, c.s.sessions, func(v *Session) bool { return v.State < SessionClosed })
	v, _ := c.s.Session(id)
	station := c.pickAccount("d1", "d2")
	if c.intN(2) == 0 {
		station = v.Operator
	}
	switch c.intN(9) {
	case 0:
		return c.ownerOf(d), &TariffPut{d, c.amount(), uint32(c.intN(500)), c.uint64N(50), c.uint64N(3) * 5_000_000, c.uint64N(20)}, nil
	case 1, 2:
		t, _ := c.s.Tariff(d)
		return c.trader(), &SessionReserve{d, uint8(c.intN(3)), t.Revision - uint32(c.intN(9)/8), c.amount(), c.timeWithin(900)}, nil
	case 3, 4:
		return station, &SessionStart{id, c.uint64N(100), c.uint64N(100)}, nil
	case 5:
		for _, x := range c.s.sessions.sortedKeys() {
			if v := c.s.sessions.get(x); v.State < SessionClosed && v.Due <= c.s.Now() {
				id = x
			}
		}
		return c.trader(), &SessionExpire{id}, nil
	case 6:
		return v.Driver, &SessionStop{id, v.StopWh + c.uint64N(4)/3, v.StopTime, v.RecordHash}, nil
	}
	p := &SessionStop{id, c.amount(), c.uint64N(700), fill32(byte(c.intN(2)))}
	if c.intN(2) == 0 {
		return station, p, nil
	}
	return station, p, c.counterpartySigners([]uint64{v.Driver, v.Driver, c.trader()}[c.intN(3)])
}

func (c *txGenerator) draftEnergyTx() (uint64, Payload, []Signer) {
	market, slot := SlotOf(pickPreferred(c, c.s.slots, func(v *Slot) bool { return v.State == SlotOpened }))
	switch c.intN(12) {
	case 0:
		return c.pickAccount("operator", "operator", "operator", "bob"), &SlotOpen{uint32(c.intN(2)), c.s.Now() / 200, c.timeWithin(700), uint32(c.intN(25)), uint32(20 + c.intN(30))}, nil
	case 1:
		return c.trader(), &SlotClear{market, slot}, nil
	case 2, 3:
		market, slot = SlotOf(pickPreferred(c, c.s.slots,
			func(v *Slot) bool { return v.State == SlotCleared && v.Traders > 0 }))
		return c.pickAccount("meter", "household"), &MeterDeliver{market, slot, int32(c.amount()) - 1500}, nil
	}
	return c.pickAccount("alice", "bob", "carol", "dave", "household", "poor"), &EnergyOrder{market, slot, Side(1 + c.intN(2)), uint32(c.amount()), uint32(15 + c.intN(15))}, nil
}

func (c *txGenerator) draftInsuranceTx() (uint64, Payload, []Signer) {
	d, itself := c.randomStation()
	id := pickPreferred(c, c.s.insurancePolicies, (*Cover).isLive)
	v, _ := c.s.Cover(id)
	switch c.intN(6) {
	case 0:
		return c.trader(), &CoverOpen{c.trader(), d, uint16(1 + c.intN(5)/4), int64(c.intN(12)), c.amount(), c.amount(), 0}, nil
	case 1, 2:
		return v.Insured, &CoverPay{id, uint32(c.intN(3))}, nil
	case 3:
		return v.Insurer, &CoverClose{id}, nil
	}
	device, _ := c.s.Device(d)
	return itself, &ReadingAppend{d, device.ReadSeq + 1, max(device.ReadTime+1, c.s.Now()), int64(c.intN(10)), 1}, nil
}
