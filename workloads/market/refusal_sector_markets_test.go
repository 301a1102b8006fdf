// SPDX-License-Identifier: Apache-2.0

package market

import "testing"

// tier2Kit is a kit, built on kitAt50, with open objects of every family of tier 2.
type tier2Kit struct {
	*kit
	d1                ID // a station with a tariff, of alice
	reserved, running ID // sessions of bob at the connectors 1 and 2
	cover, lapsed     ID // carol insures bob: on d1, and on a device that was revoked since
}

// Slots of market 1 in a tier2Kit, and its parcel, which is in transit from alice to bob.
const openSlot, clearedSlot = 1, 2

var kitParcel = fill16(0x77)

func newTier2Kit(t testing.TB, edit ...func(*Genesis)) *tier2Kit {
	k := kitAt50(t, append([]func(*Genesis){withTier2}, edit...)...)
	f := &tier2Kit{kit: k, d1: k.deviceID("d1")}
	k.ok("oem", &FirmwareAnnounce{fill16(0x4D), 2, fill32(2), 1})
	k.ok("alice", &TariffPut{Station: f.d1, KwhPrice: 25, Flat: 5})
	for connector, id := range []*ID{&f.reserved, &f.running} {
		k.ok("bob", &SessionReserve{f.d1, uint8(connector + 1), 1, 100, 1000})
		*id = k.resultID()
	}
	k.ok("d1", &SessionStart{f.running, 10, 10})
	for _, c := range []struct {
		id     *ID
		device string
	}{{&f.cover, "d1"}, {&f.lapsed, "d2"}} {
		k.ok("carol", &CoverOpen{121, k.deviceID(c.device), 1, 100, 5000, 2, 0})
		*c.id = k.resultID()
	}
	k.ok("oem", &DeviceRevoke{Device: k.deviceID("d2")})
	k.ok("alice", event(1, Commissioning, 0))
	k.ok("alice", event(2, Shipping, 121))
	k.ok("operator", &SlotOpen{1, openSlot, 1000, 5, 40})
	k.ok("operator", &SlotOpen{1, clearedSlot, 60, 5, 40})
	k.ok("alice", &EnergyOrder{1, clearedSlot, Sell, 1000, 10})
	k.at(60)
	return f
}

// addPolicies has dave open and pay the given number of free policies for himself on d1.
func (f *tier2Kit) addPolicies(covers int) {
	for range covers {
		nonce := f.account("dave").Nonce
		f.s.Apply(unsigned(f.t, 123, nonce+1, &CoverOpen{Insured: 123, Device: f.d1}), acceptAll)
		f.s.Apply(unsigned(f.t, 123, nonce+2, &CoverPay{CoverID(kitChain, 123, nonce+1), 1}), acceptAll)
	}
	f.monitor = Monitor{}
}

func event(number byte, step BizStep, readPoint uint64) *EpcisAnchor {
	return &EpcisAnchor{EventType: ObjectEvent, Action: ActionObserve, BizStep: step, EventHash: fill32(number), Parent: kitParcel, ReadPoint: readPoint}
}

// inTier2 builds a transaction in a tier2Kit; the partner, if any, signs too.
func inTier2(sender string, p func(*tier2Kit) Payload, partner ...string) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		f := newTier2Kit(t)
		var co []Signer
		for _, name := range partner {
			co = append(co, f.signer(name, RoleCounterparty))
		}
		return f.try(sender, p(f), co...)
	}
}

func just(p Payload) func(*tier2Kit) Payload { return func(*tier2Kit) Payload { return p } }

// atObjectLimit is inTier2 for a sender that has reached its limit of open objects.
func atObjectLimit(sender string, p func(*tier2Kit) Payload) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		f := newTier2Kit(t, withParam(OpenObjects, 3))
		for f.account(sender).Open < 3 {
			f.ok(sender, &ChannelOpen{Payee: 1, SettleMS: 100})
		}
		return f.try(sender, p(f))
	}
}

// withBacklog builds a transaction at 1000 ms, while the expiry queue has a backlog.
func withBacklog(p func(*tier2Kit) Payload) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		f := newTier2Kit(t, withParam(ExpiryBatch, 1))
		f.ok("operator", &SlotOpen{9, 9, 999, 0, 0})
		f.at(1000)
		return f.try("dave", p(f))
	}
}

func reserves(edit func(*SessionReserve)) func(*tier2Kit) Payload {
	return func(f *tier2Kit) Payload {
		p := &SessionReserve{f.d1, 3, 1, 100, 1000}
		edit(p)
		return p
	}
}

func unlocks(device string, price uint64) func(*tier2Kit) Payload {
	return func(f *tier2Kit) Payload { return &FeatureUnlock{f.deviceID(device), 1, 1000, price} }
}

func insures(device string, insured, sum uint64) func(*tier2Kit) Payload {
	return func(f *tier2Kit) Payload { return &CoverOpen{insured, f.deviceID(device), 1, 100, sum, 2, 0} }
}

func repacks(edit func(*EpcisAnchor)) func(*tier2Kit) Payload {
	p := event(3, SensorReporting, 0)
	edit(p)
	return just(p)
}

// tier2Refusals has a good transaction of each type of tier 2, and one for each code.
var tier2Refusals = []refusal{
	{OK, inTier2("oem", just(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrRole, inTier2("alice", just(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrModel, inTier2("oem2", just(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrFirmwareVersion, inTier2("oem", just(&FirmwareAnnounce{Model: fill16(0x4D), Version: 2}))},

	{OK, inTier2("d1", func(f *tier2Kit) Payload { return &FirmwareAck{f.d1, 2, fill32(2)} })},
	{ErrDeviceUnknown, inTier2("d1", just(&FirmwareAck{}))},
	{ErrRole, inTier2("alice", func(f *tier2Kit) Payload { return &FirmwareAck{f.d1, 2, fill32(2)} })},
	{ErrFirmwareHash, inTier2("d1", func(f *tier2Kit) Payload { return &FirmwareAck{f.d1, 1, fill32(2)} })},

	{OK, inTier2("alice", unlocks("d1", 0))},
	{OK, inTier2("oem", unlocks("d1", 5), "alice")},
	{ErrDeviceUnknown, inTier2("alice", unlocks("fresh", 0))},
	{ErrNotOwner, inTier2("bob", unlocks("d1", 0))},
	{ErrNotOwner, inTier2("oem", unlocks("d1", 5), "oem")},
	{ErrNotOwner, inTier2("alice", unlocks("d1", 5), "oem2")},
	{ErrRevoked, inTier2("alice", unlocks("revoked", 0))},
	{ErrFunds, inTier2("alice", unlocks("d1", kitBalance), "oem")},

	{OK, inTier2("bob", just(event(3, Receiving, 0)))},
	{ErrDuplicateEvent, inTier2("bob", just(event(2, Receiving, 0)))},
	{ErrCustody, inTier2("alice", just(event(3, Receiving, 0)))},
	{ErrCustody, inTier2("bob", just(event(3, Shipping, 121)))},
	{ErrCustody, inTier2("bob", just(event(3, SensorReporting, 0)))},
	{ErrCustody, inTier2("bob", just(event(3, Commissioning, 0)))},
	{ErrCustody, inTier2("alice", repacks(func(p *EpcisAnchor) { p.Parent = ID{} }))},
	{ErrCustody, inTier2("alice", repacks(func(p *EpcisAnchor) { p.EpcCount = 1 }))},
	{ErrCustody, inTier2("alice", repacks(func(p *EpcisAnchor) { p.Action = ActionDelete }))},
	{ErrCustody, inTier2("alice", repacks(func(p *EpcisAnchor) { p.EventType = TransformationEvent }))},
	{ErrCustody, inTier2("alice", repacks(func(p *EpcisAnchor) { p.EventType, p.Action = AggregationEvent, ActionAdd }))},
	{ErrUnknownRecipient, inTier2("alice", just(event(3, Shipping, 999)))},

	{OK, inTier2("bob", just(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 1500, 0}))},
	{ErrPurchaseOrder, inTier2("bob", just(&ShipmentEscrow{kitParcel, 121, 100, 60, 80, 1500, 0}))},
	{ErrPurchaseOrder, inTier2("bob", just(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 10_001, 0}))},
	{ErrUnknownRecipient, inTier2("bob", just(&ShipmentEscrow{kitParcel, 999, 100, 1000, 80, 1500, 0}))},
	{ErrFunds, inTier2("poor", just(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 1500, 0}))},
	{ErrLimit, atObjectLimit("bob", just(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 1500, 0}))},

	{OK, inTier2("alice", func(f *tier2Kit) Payload { return &TariffPut{Station: f.d1} })},
	{ErrDeviceUnknown, inTier2("alice", just(&TariffPut{}))},
	{ErrNotOwner, inTier2("bob", func(f *tier2Kit) Payload { return &TariffPut{Station: f.d1} })},

	{OK, inTier2("bob", reserves(func(*SessionReserve) {}))},
	{ErrNotCheckedIn, inTier2("bob", func(f *tier2Kit) Payload { return &SessionReserve{Station: f.deviceID("out")} })},
	{ErrEVSEBusy, inTier2("bob", reserves(func(p *SessionReserve) { p.Connector = 1 }))},
	{ErrEVSEBusy, inTier2("bob", reserves(func(p *SessionReserve) { p.Connector = 2 }))},
	{ErrTariffChanged, inTier2("bob", reserves(func(p *SessionReserve) { p.Revision = 2 }))},
	{ErrTimestamp, inTier2("bob", reserves(func(p *SessionReserve) { p.Expires = 60 }))},
	{ErrTimestamp, inTier2("bob", reserves(func(p *SessionReserve) { p.Expires = hourMS + 61 }))},
	{ErrEscrow, inTier2("bob", reserves(func(p *SessionReserve) { p.MaxCost = 4 }))},
	{ErrFunds, inTier2("poor", reserves(func(*SessionReserve) {}))},
	{ErrLimit, atObjectLimit("bob", reserves(func(*SessionReserve) {}))},

	{OK, inTier2("alice", func(f *tier2Kit) Payload { return &SessionStart{Session: f.reserved} })},
	{ErrSessionState, inTier2("d1", func(f *tier2Kit) Payload { return &SessionStart{Session: f.running} })},
	{ErrSessionState, withBacklog(func(f *tier2Kit) Payload { return &SessionStart{Session: f.reserved} })},
	{ErrRole, inTier2("d2", func(f *tier2Kit) Payload { return &SessionStart{Session: f.reserved} })},

	{ErrSessionState, inTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.reserved, 10, 10, Hash{}} })},
	{ErrRole, inTier2("bob", func(f *tier2Kit) Payload { return &SessionStop{f.running, 10, 10, Hash{}} })},
	{ErrRole, inTier2("bob", func(f *tier2Kit) Payload { return &SessionStop{f.running, 10, 10, Hash{}} }, "bob")},
	{ErrRole, inTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.running, 10, 10, Hash{}} }, "alice")},
	{ErrMeter, inTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.running, 9, 10, Hash{}} })},
	{ErrMeter, inTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.running, 10, 9, Hash{}} })},
	{ErrMeter, inTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.running, 10, day + 11, Hash{}} })},
	{OK, inTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.running, 10, 10, Hash{}} })},

	{OK, withBacklog(func(f *tier2Kit) Payload { return &SessionExpire{f.reserved} })},
	{ErrSessionState, inTier2("dave", func(f *tier2Kit) Payload { return &SessionExpire{f.reserved} })},

	{OK, inTier2("operator", just(&SlotOpen{1, 3, 1000, 5, 40}))},
	{ErrRole, inTier2("alice", just(&SlotOpen{1, 3, 1000, 5, 40}))},
	{ErrSlotExists, inTier2("operator", just(&SlotOpen{1, clearedSlot, 1000, 5, 40}))},
	{ErrGate, inTier2("operator", just(&SlotOpen{1, 3, 60, 5, 40}))},
	{ErrGate, inTier2("operator", just(&SlotOpen{1, 3, 7*day + 61, 5, 40}))},
	{ErrPriceBand, inTier2("operator", just(&SlotOpen{1, 3, 1000, 41, 40}))},
	{ErrLimit, atObjectLimit("operator", just(&SlotOpen{1, 3, 1000, 5, 40}))},

	{OK, inTier2("bob", just(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrGate, inTier2("bob", just(&EnergyOrder{1, clearedSlot, Buy, 1000, 40}))},
	{ErrGate, withBacklog(just(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrPriceBand, inTier2("bob", just(&EnergyOrder{1, openSlot, Buy, 1000, 41}))},
	{ErrPriceBand, inTier2("bob", just(&EnergyOrder{1, openSlot, Sell, 1000, 4}))},
	{ErrPriceBand, inTier2("bob", just(&EnergyOrder{1, openSlot, Sell, 0, 5}))},
	{ErrPriceBand, inTier2("bob", just(&EnergyOrder{1, openSlot, Sell, 25_001, 5}))},
	{ErrFunds, inTier2("poor", just(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrLimit, atObjectLimit("bob", just(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},

	{OK, withBacklog(just(&SlotClear{1, openSlot}))},
	{ErrCleared, inTier2("dave", just(&SlotClear{1, clearedSlot}))},
	{ErrGate, inTier2("dave", just(&SlotClear{1, openSlot}))},

	{OK, inTier2("meter", just(&MeterDeliver{1, clearedSlot, 0}))},
	{ErrEnergyMeter, inTier2("alice", just(&MeterDeliver{1, clearedSlot, 0}))},
	{ErrEnergyMeter, inTier2("household", just(&MeterDeliver{1, clearedSlot, 0}))},

	{OK, inTier2("carol", insures("d1", 121, 100))},
	{ErrDeviceUnknown, inTier2("carol", insures("fresh", 121, 100))},
	{ErrRevoked, inTier2("carol", insures("revoked", 121, 100))},
	{ErrUnknownRecipient, inTier2("carol", insures("d1", 999, 100))},
	{ErrFunds, inTier2("poor", insures("d1", 121, 100))},
	{ErrLimit, atObjectLimit("carol", insures("d1", 121, 100))},

	{OK, inTier2("bob", func(f *tier2Kit) Payload { return &CoverPay{f.cover, 1} })},
	{ErrCoverState, inTier2("bob", just(&CoverPay{Minutes: 1}))},
	{ErrWrongParty, inTier2("alice", func(f *tier2Kit) Payload { return &CoverPay{f.cover, 1} })},
	{ErrRevoked, inTier2("bob", func(f *tier2Kit) Payload { return &CoverPay{f.lapsed, 1} })},
	{ErrUnits, inTier2("bob", func(f *tier2Kit) Payload { return &CoverPay{f.cover, 0} })},
	{ErrUnits, inTier2("bob", func(f *tier2Kit) Payload { return &CoverPay{f.cover, maxPrepaidMS/minuteMS + 1} })},
	{ErrFunds, func(t testing.TB) attempt {
		f := newTier2Kit(t)
		f.ok("carol", &CoverOpen{150, f.d1, 1, 100, 1, 11, 0})
		return f.try("poor", &CoverPay{f.resultID(), 1})
	}},
	{ErrLimit, func(t testing.TB) attempt {
		f := newTier2Kit(t)
		f.addPolicies(maxCoversPerDevice)
		return f.try("bob", &CoverPay{f.cover, 1})
	}},

	{OK, inTier2("carol", func(f *tier2Kit) Payload { return &CoverClose{f.cover} })},
	{ErrCoverState, inTier2("carol", just(&CoverClose{}))},
	{ErrWrongParty, inTier2("bob", func(f *tier2Kit) Payload { return &CoverClose{f.cover} })},
}
