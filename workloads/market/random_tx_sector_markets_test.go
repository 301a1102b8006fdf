// SPDX-License-Identifier: Apache-2.0

package market

import "fmt"

// withTier2 gives the kit an operator of a market, meters and the accounts of two devices. The meter is a device of alice.
func withTier2(g *Genesis) {
	for _, a := range tier2Accounts {
		g.Accounts = append(g.Accounts, GenesisAccount{ID: a.id, Key: modelled.Public(seedOf(a.name)), Balance: kitBalance, Roles: a.roles})
	}
	withDevice("meter")(g)
}

var tier2Accounts = []struct {
	name  string
	id    uint64
	roles uint16
}{{"operator", 160, MarketOp}, {"meter", 161, Meter}, {"household", 162, Meter}, {"d1", 163, DeviceRole}, {"d2", 164, DeviceRole}}

// tier2 drafts a transaction of tier 2.
func (c *txGenerator) tier2() (sender uint64, p Payload, co []Signer) {
	return []func() (uint64, Payload, []Signer){c.firmware, c.supply, c.supply, c.charging, c.charging, c.energy, c.energy, c.cover}[c.n(8)]()
}

func (c *txGenerator) partner(acc uint64) []Signer {
	return []Signer{{RoleCounterparty, acc, c.secret(acc)}}
}

// station is one of the devices that have an account.
func (c *txGenerator) station() (ID, uint64) {
	name := fmt.Sprint("d", 1+c.n(2))
	return c.deviceID(name), accountNamed(name)
}

func (c *txGenerator) firmware() (uint64, Payload, []Signer) {
	model := fill16(0x4D)
	last, _ := c.s.Announced(model)
	d, itself := c.station()
	switch c.n(3) {
	case 0:
		return c.one("oem", "oem", "oem2"), &FirmwareAnnounce{model, last.Version + uint32(c.n(3)), fill32(byte(c.n(9))), 1}, nil
	case 1:
		return itself, &FirmwareAck{d, last.Version + uint32(c.n(5)/4), last.ImageHash}, nil
	}
	p, parties := &FeatureUnlock{d, uint16(c.n(3)), c.soon(1000), c.u(2) * c.amount()}, []uint64{c.ownerOf(d), c.one("oem", "oem", "bob")}
	first := c.n(2)
	if p.Price == 0 {
		return parties[first], p, nil
	}
	return parties[first], p, c.partner(parties[1-first])
}

func (c *txGenerator) supply() (uint64, Payload, []Signer) {
	id := fill16(byte(c.s.Now()/3000 + c.u(2)))
	if c.n(30) == 0 {
		id = pick(c, c.s.channels) // senders choose parcel ids, and may reuse another object's id
	}
	if c.n(5) == 0 {
		return c.trader(), &ShipmentEscrow{id, c.one("alice", "bob"), c.amount(), c.soon(4000), int16(c.n(100) - 20), uint16(c.n(11_000)), 0}, nil
	}
	v, known := c.s.Parcel(id)
	sender := v.Custodian
	p := &EpcisAnchor{EventType: ObjectEvent, Action: ActionObserve, BizStep: BizStep(1 + c.n(4)), EventHash: fill32(byte(c.n(200))), Parent: id, ReadPoint: c.one("alice", "bob", "carol")}
	switch {
	case !known:
		sender, p.BizStep, p.EpcCount = c.trader(), Commissioning, 1
	case p.BizStep == Receiving && v.Receiver != 0:
		sender = v.Receiver
	case p.BizStep == SensorReporting:
		sender, p.Disposition = []uint64{sender, v.Sensor}[c.n(2)], uint16(TempOffset-30+c.n(120))
	}
	if c.n(12) == 0 {
		p.EventType, p.Action, p.EpcCount, p.ReadPoint = EventType(1+c.n(5)), EventAction(1+c.n(3)), uint16(c.n(3)), p.ReadPoint+c.u(2)*900
	}
	return sender, p, nil
}

func (c *txGenerator) charging() (uint64, Payload, []Signer) {
	d, _ := c.station()
	id := live(c, c.s.sessions, func(v *Session) bool { return v.State < SessionClosed })
	v, _ := c.s.Session(id)
	station := c.one("d1", "d2")
	if c.n(2) == 0 {
		station = v.Operator
	}
	switch c.n(9) {
	case 0:
		return c.ownerOf(d), &TariffPut{d, c.amount(), uint32(c.n(500)), c.u(50), c.u(3) * 5_000_000, c.u(20)}, nil
	case 1, 2:
		t, _ := c.s.Tariff(d)
		return c.trader(), &SessionReserve{d, uint8(c.n(3)), t.Revision - uint32(c.n(9)/8), c.amount(), c.soon(900)}, nil
	case 3, 4:
		return station, &SessionStart{id, c.u(100), c.u(100)}, nil
	case 5:
		for _, x := range c.s.sessions.sorted() {
			if v := c.s.sessions.get(x); v.State < SessionClosed && v.Due <= c.s.Now() {
				id = x
			}
		}
		return c.trader(), &SessionExpire{id}, nil
	case 6:
		return v.Driver, &SessionStop{id, v.StopWh + c.u(4)/3, v.StopTime, v.RecordHash}, nil
	}
	p := &SessionStop{id, c.amount(), c.u(700), fill32(byte(c.n(2)))}
	if c.n(2) == 0 {
		return station, p, nil
	}
	return station, p, c.partner([]uint64{v.Driver, v.Driver, c.trader()}[c.n(3)])
}

func (c *txGenerator) energy() (uint64, Payload, []Signer) {
	market, slot := SlotOf(live(c, c.s.slots, func(v *Slot) bool { return v.State == SlotOpened }))
	switch c.n(12) {
	case 0:
		return c.one("operator", "operator", "operator", "bob"), &SlotOpen{uint32(c.n(2)), c.s.Now() / 200, c.soon(700), uint32(c.n(25)), uint32(20 + c.n(30))}, nil
	case 1:
		return c.trader(), &SlotClear{market, slot}, nil
	case 2, 3:
		market, slot = SlotOf(live(c, c.s.slots, func(v *Slot) bool { return v.State == SlotCleared && v.Traders > 0 }))
		return c.one("meter", "household"), &MeterDeliver{market, slot, int32(c.amount()) - 1500}, nil
	}
	return c.one("alice", "bob", "carol", "dave", "household", "poor"), &EnergyOrder{market, slot, Side(1 + c.n(2)), uint32(c.amount()), uint32(15 + c.n(15))}, nil
}

func (c *txGenerator) cover() (uint64, Payload, []Signer) {
	d, itself := c.station()
	id := live(c, c.s.covers, (*Cover).live)
	v, _ := c.s.Cover(id)
	switch c.n(6) {
	case 0:
		return c.trader(), &CoverOpen{c.trader(), d, uint16(1 + c.n(5)/4), int64(c.n(12)), c.amount(), c.amount(), 0}, nil
	case 1, 2:
		return v.Insured, &CoverPay{id, uint32(c.n(3))}, nil
	case 3:
		return v.Insurer, &CoverClose{id}, nil
	}
	device, _ := c.s.Device(d)
	return itself, &ReadingAppend{d, device.ReadSeq + 1, max(device.ReadTime+1, c.s.Now()), int64(c.n(10)), 1}, nil
}
