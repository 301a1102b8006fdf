// SPDX-License-Identifier: Apache-2.0

package market

// withGateway appoints the account "gateway" for every device already in the genesis. It does nothing under rules that
// need no appointment.
func withGateway(g *Genesis) {
	if g.Rules < rulesV5 {
		return
	}
	for i := range g.Devices {
		g.Devices[i].Gateway = accountNamed("gateway")
	}
}

// withRivals makes oem2 a second gateway and market operator, and dave a second auditor.
func withRivals(g *Genesis) {
	roles := map[uint64]uint16{accountNamed("oem2"): Gateway | MarketOp, accountNamed("dave"): Auditor}
	for i := range g.Accounts {
		g.Accounts[i].Roles |= roles[g.Accounts[i].ID]
	}
}

// pickBiased returns the usual value three times out of four.
func (c *txGenerator) pickBiased(usual uint64, others ...uint64) uint64 {
	if c.intN(4) > 0 {
		return usual
	}
	return others[c.intN(len(others))]
}

// draftVersion5Tx drafts a GatewaySet, a DeviceClaim, or a step towards the sale of a device with running grants.
func (c *txGenerator) draftVersion5Tx() (uint64, Payload, []Signer) {
	d := pick(c, c.s.devices)
	owner := c.ownerOf(d)
	switch c.intN(11) {
	case 10:
		name := "d" + string(rune('0'+c.intN(10)))
		p := c.certifiedClaim([]string{"oem", "oem", "oem2"}[c.intN(3)], name, fill16(byte(c.pickBiased(0x4D, 0x4E))))
		return c.trader(), p, []Signer{{RoleDevice, 0, seedOf(name)}}
	case 0, 1:
		return owner, &GatewaySet{d, c.pickBiased(c.pickAccount("gateway", "gateway", "oem2"), 0, owner, 999)}, nil
	case 2:
		to := c.trader()
		return owner, &OwnershipTransfer{d, c.headOf(d), to, c.uint64N(100), 0}, c.counterpartySigners(to)
	case 3, 4:
		return owner, &DeviceCheckIn{Device: d, MinPrice: c.uint64N(1000)}, nil
	case 5, 6:
		return owner, &TopicPut{d, Hash{}, Live, c.uint64N(20), c.uint64N(5) * 1000, 0}, nil
	}
	topic := pick(c, c.s.topics)
	t, _ := c.s.Topic(topic)
	return c.pickBiased(c.trader(), c.ownerOf(t.Device)), &AccessBuy{Topic: topic, Units: 1, MaxTotal: 100}, nil
}

// adaptToVersion5 sets the fields that version 5 of the rules added to a payload, and returns its sender.
func (c *txGenerator) adaptToVersion5(sender uint64, p Payload) uint64 {
	auditor := func(service ID) uint64 {
		if v, _ := c.s.Service(service); v.Auditor != 0 {
			return c.pickBiased(v.Auditor, c.pickAccount("auditor", "dave"))
		}
		return sender
	}
	switch p := p.(type) {
	case *ParamSet:
		p.Key = Param(c.pickBiased(uint64(p.Key), uint64(HoldPrice)))
	case *DeviceCheckIn:
		p.WindowMS = c.pickBiased(0, 10, 100)
	case *DeviceRevoke:
		return c.pickBiased(c.ownerOf(p.Device), sender, accountNamed("registrar"))
	case *OwnershipTransfer:
		end := c.s.GrantsUntil(p.Device, p.To)
		p.GrantsUntil = []uint64{0, end, end - 1}[c.intN(3)]
	case *AuctionOpen:
		p.PayMS, p.Term = uint32(c.pickBiased(50, 49, 100)), c.pickBiased(0, p.Term)
	case *AccessBuy:
		t, _ := c.s.Topic(p.Topic)
		p.UnitMS, p.Payee = c.pickBiased(t.UnitMS, 0, 0, t.UnitMS+1), c.pickBiased(c.ownerOf(t.Device), 0, c.trader())
	case *ReadingAppend:
		return c.pickBiased(sender, c.pickAccount("gateway", "oem2"))
	case *ServicePost:
		p.Auditor, p.IntervalMS = c.pickBiased(0, c.pickAccount("auditor", "dave"), c.trader()), c.pickBiased(0, 100)
		p.SpecHash = fill32(1) // the usual measurement of an AttestedVerdict
	case *SampleReport:
		return auditor(p.Service)
	case *UptimeReport:
		return auditor(p.Service)
	case *SlotOpen:
		return c.pickBiased(sender, sender, accountNamed("oem2"))
	case *ShipmentEscrow:
		v, _ := c.s.Parcel(p.Parcel)
		p.Payee = c.pickBiased(v.Custodian*c.uint64N(2), c.trader(), c.trader(), 999)
		return c.pickBiased(sender, p.Consignee)
	case *EpcisAnchor:
		switch p.BizStep {
		case Receiving:
			v, _ := c.s.Shipment(p.Parent)
			p.ReadPoint = c.pickBiased(v.Shipper, 0, p.ReadPoint)
		case Commissioning:
			if p.EpcCount = uint16(c.intN(2)); c.intN(2) == 0 {
				p.EventType, p.Action = AggregationEvent, ActionAdd
			}
		}
	case *CoverOpen:
		d, _ := c.s.Device(p.Device)
		p.Gateway = c.pickBiased(d.Gateway, 0, c.pickAccount("gateway", "oem2"))
	}
	return sender
}
