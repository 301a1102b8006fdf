// SPDX-License-Identifier: Apache-2.0

package market

import "testing"

// fair is a kit at 50 ms in which something of every family of tier 2 is under way.
type fair struct {
	*kit
	d1                ID // a station with a tariff, of alice
	reserved, running ID // sessions of bob at the connectors 1 and 2
	cover, lapsed     ID // carol insures bob: on d1, and on a device that was revoked since
}

// Slots of market 1 in a fair, and its parcel, which is on its way from alice to bob.
const openSlot, clearedSlot = 1, 2

var fairParcel = fill16(0x77)

func newFair(t testing.TB, edit ...func(*Genesis)) *fair {
	k := kitAt50(t, append([]func(*Genesis){withTier2}, edit...)...)
	f := &fair{kit: k, d1: k.deviceID("d1")}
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

// watch has dave insure himself so often on d1, for nothing.
func (f *fair) watch(covers int) {
	for range covers {
		nonce := f.account("dave").Nonce
		f.s.Apply(unsigned(f.t, 123, nonce+1, &CoverOpen{Insured: 123, Device: f.d1}), yes)
		f.s.Apply(unsigned(f.t, 123, nonce+2, &CoverPay{CoverID(kitChain, 123, nonce+1), 1}), yes)
	}
	f.monitor = Monitor{}
}

func event(number byte, step BizStep, readPoint uint64) *EpcisAnchor {
	return &EpcisAnchor{EventType: ObjectEvent, Action: ActionObserve, BizStep: step, EventHash: fill32(number), Parent: fairParcel, ReadPoint: readPoint}
}

// atFair is a transaction in a fair; the partner, if any, signs too.
func atFair(sender string, p func(*fair) Payload, partner ...string) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		f := newFair(t)
		var co []Signer
		for _, name := range partner {
			co = append(co, f.signer(name, RoleCounterparty))
		}
		return f.try(sender, p(f), co...)
	}
}

func just(p Payload) func(*fair) Payload { return func(*fair) Payload { return p } }

// crowded is the same by somebody who has as many open objects as are allowed.
func crowded(sender string, p func(*fair) Payload) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		f := newFair(t, withParam(OpenObjects, 3))
		for f.account(sender).Open < 3 {
			f.ok(sender, &ChannelOpen{Payee: 1, SettleMS: 100})
		}
		return f.try(sender, p(f))
	}
}

// behind is a transaction at 1000 ms that finds the queue behind.
func behind(p func(*fair) Payload) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		f := newFair(t, withParam(ExpiryBatch, 1))
		f.ok("operator", &SlotOpen{9, 9, 999, 0, 0})
		f.at(1000)
		return f.try("dave", p(f))
	}
}

func reserves(edit func(*SessionReserve)) func(*fair) Payload {
	return func(f *fair) Payload {
		p := &SessionReserve{f.d1, 3, 1, 100, 1000}
		edit(p)
		return p
	}
}

func unlocks(device string, price uint64) func(*fair) Payload {
	return func(f *fair) Payload { return &FeatureUnlock{f.deviceID(device), 1, 1000, price} }
}

func insures(device string, insured, sum uint64) func(*fair) Payload {
	return func(f *fair) Payload { return &CoverOpen{insured, f.deviceID(device), 1, 100, sum, 2, 0} }
}

func repacks(edit func(*EpcisAnchor)) func(*fair) Payload {
	p := event(3, SensorReporting, 0)
	edit(p)
	return just(p)
}

// tier2Refusals has a good transaction of each type of tier 2, and one for each code.
var tier2Refusals = []refusal{
	{OK, atFair("oem", just(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrRole, atFair("alice", just(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrModel, atFair("oem2", just(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrFirmwareVersion, atFair("oem", just(&FirmwareAnnounce{Model: fill16(0x4D), Version: 2}))},

	{OK, atFair("d1", func(f *fair) Payload { return &FirmwareAck{f.d1, 2, fill32(2)} })},
	{ErrDeviceUnknown, atFair("d1", just(&FirmwareAck{}))},
	{ErrRole, atFair("alice", func(f *fair) Payload { return &FirmwareAck{f.d1, 2, fill32(2)} })},
	{ErrFirmwareHash, atFair("d1", func(f *fair) Payload { return &FirmwareAck{f.d1, 1, fill32(2)} })},

	{OK, atFair("alice", unlocks("d1", 0))},
	{OK, atFair("oem", unlocks("d1", 5), "alice")},
	{ErrDeviceUnknown, atFair("alice", unlocks("fresh", 0))},
	{ErrNotOwner, atFair("bob", unlocks("d1", 0))},
	{ErrNotOwner, atFair("oem", unlocks("d1", 5), "oem")},
	{ErrNotOwner, atFair("alice", unlocks("d1", 5), "oem2")},
	{ErrRevoked, atFair("alice", unlocks("revoked", 0))},
	{ErrFunds, atFair("alice", unlocks("d1", kitBalance), "oem")},

	{OK, atFair("bob", just(event(3, Receiving, 0)))},
	{ErrDuplicateEvent, atFair("bob", just(event(2, Receiving, 0)))},
	{ErrCustody, atFair("alice", just(event(3, Receiving, 0)))},
	{ErrCustody, atFair("bob", just(event(3, Shipping, 121)))},
	{ErrCustody, atFair("bob", just(event(3, SensorReporting, 0)))},
	{ErrCustody, atFair("bob", just(event(3, Commissioning, 0)))},
	{ErrCustody, atFair("alice", repacks(func(p *EpcisAnchor) { p.Parent = ID{} }))},
	{ErrCustody, atFair("alice", repacks(func(p *EpcisAnchor) { p.EpcCount = 1 }))},
	{ErrCustody, atFair("alice", repacks(func(p *EpcisAnchor) { p.Action = ActionDelete }))},
	{ErrCustody, atFair("alice", repacks(func(p *EpcisAnchor) { p.EventType = TransformationEvent }))},
	{ErrCustody, atFair("alice", repacks(func(p *EpcisAnchor) { p.EventType, p.Action = AggregationEvent, ActionAdd }))},
	{ErrUnknownRecipient, atFair("alice", just(event(3, Shipping, 999)))},

	{OK, atFair("bob", just(&ShipmentEscrow{fairParcel, 121, 100, 1000, 80, 1500, 0}))},
	{ErrPurchaseOrder, atFair("bob", just(&ShipmentEscrow{fairParcel, 121, 100, 60, 80, 1500, 0}))},
	{ErrPurchaseOrder, atFair("bob", just(&ShipmentEscrow{fairParcel, 121, 100, 1000, 80, 10_001, 0}))},
	{ErrUnknownRecipient, atFair("bob", just(&ShipmentEscrow{fairParcel, 999, 100, 1000, 80, 1500, 0}))},
	{ErrFunds, atFair("poor", just(&ShipmentEscrow{fairParcel, 121, 100, 1000, 80, 1500, 0}))},
	{ErrLimit, crowded("bob", just(&ShipmentEscrow{fairParcel, 121, 100, 1000, 80, 1500, 0}))},

	{OK, atFair("alice", func(f *fair) Payload { return &TariffPut{Station: f.d1} })},
	{ErrDeviceUnknown, atFair("alice", just(&TariffPut{}))},
	{ErrNotOwner, atFair("bob", func(f *fair) Payload { return &TariffPut{Station: f.d1} })},

	{OK, atFair("bob", reserves(func(*SessionReserve) {}))},
	{ErrNotCheckedIn, atFair("bob", func(f *fair) Payload { return &SessionReserve{Station: f.deviceID("out")} })},
	{ErrEVSEBusy, atFair("bob", reserves(func(p *SessionReserve) { p.Connector = 1 }))},
	{ErrEVSEBusy, atFair("bob", reserves(func(p *SessionReserve) { p.Connector = 2 }))},
	{ErrTariffChanged, atFair("bob", reserves(func(p *SessionReserve) { p.Revision = 2 }))},
	{ErrTimestamp, atFair("bob", reserves(func(p *SessionReserve) { p.Expires = 60 }))},
	{ErrTimestamp, atFair("bob", reserves(func(p *SessionReserve) { p.Expires = hourMS + 61 }))},
	{ErrEscrow, atFair("bob", reserves(func(p *SessionReserve) { p.MaxCost = 4 }))},
	{ErrFunds, atFair("poor", reserves(func(*SessionReserve) {}))},
	{ErrLimit, crowded("bob", reserves(func(*SessionReserve) {}))},

	{OK, atFair("alice", func(f *fair) Payload { return &SessionStart{Session: f.reserved} })},
	{ErrSessionState, atFair("d1", func(f *fair) Payload { return &SessionStart{Session: f.running} })},
	{ErrSessionState, behind(func(f *fair) Payload { return &SessionStart{Session: f.reserved} })},
	{ErrRole, atFair("d2", func(f *fair) Payload { return &SessionStart{Session: f.reserved} })},

	{ErrSessionState, atFair("d1", func(f *fair) Payload { return &SessionStop{f.reserved, 10, 10, Hash{}} })},
	{ErrRole, atFair("bob", func(f *fair) Payload { return &SessionStop{f.running, 10, 10, Hash{}} })},
	{ErrRole, atFair("bob", func(f *fair) Payload { return &SessionStop{f.running, 10, 10, Hash{}} }, "bob")},
	{ErrRole, atFair("d1", func(f *fair) Payload { return &SessionStop{f.running, 10, 10, Hash{}} }, "alice")},
	{ErrMeter, atFair("d1", func(f *fair) Payload { return &SessionStop{f.running, 9, 10, Hash{}} })},
	{ErrMeter, atFair("d1", func(f *fair) Payload { return &SessionStop{f.running, 10, 9, Hash{}} })},
	{ErrMeter, atFair("d1", func(f *fair) Payload { return &SessionStop{f.running, 10, day + 11, Hash{}} })},
	{OK, atFair("d1", func(f *fair) Payload { return &SessionStop{f.running, 10, 10, Hash{}} })},

	{OK, behind(func(f *fair) Payload { return &SessionExpire{f.reserved} })},
	{ErrSessionState, atFair("dave", func(f *fair) Payload { return &SessionExpire{f.reserved} })},

	{OK, atFair("operator", just(&SlotOpen{1, 3, 1000, 5, 40}))},
	{ErrRole, atFair("alice", just(&SlotOpen{1, 3, 1000, 5, 40}))},
	{ErrSlotExists, atFair("operator", just(&SlotOpen{1, clearedSlot, 1000, 5, 40}))},
	{ErrGate, atFair("operator", just(&SlotOpen{1, 3, 60, 5, 40}))},
	{ErrGate, atFair("operator", just(&SlotOpen{1, 3, 7*day + 61, 5, 40}))},
	{ErrPriceBand, atFair("operator", just(&SlotOpen{1, 3, 1000, 41, 40}))},
	{ErrLimit, crowded("operator", just(&SlotOpen{1, 3, 1000, 5, 40}))},

	{OK, atFair("bob", just(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrGate, atFair("bob", just(&EnergyOrder{1, clearedSlot, Buy, 1000, 40}))},
	{ErrGate, behind(just(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrPriceBand, atFair("bob", just(&EnergyOrder{1, openSlot, Buy, 1000, 41}))},
	{ErrPriceBand, atFair("bob", just(&EnergyOrder{1, openSlot, Sell, 1000, 4}))},
	{ErrPriceBand, atFair("bob", just(&EnergyOrder{1, openSlot, Sell, 0, 5}))},
	{ErrPriceBand, atFair("bob", just(&EnergyOrder{1, openSlot, Sell, 25_001, 5}))},
	{ErrFunds, atFair("poor", just(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrLimit, crowded("bob", just(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},

	{OK, behind(just(&SlotClear{1, openSlot}))},
	{ErrCleared, atFair("dave", just(&SlotClear{1, clearedSlot}))},
	{ErrGate, atFair("dave", just(&SlotClear{1, openSlot}))},

	{OK, atFair("meter", just(&MeterDeliver{1, clearedSlot, 0}))},
	{ErrEnergyMeter, atFair("alice", just(&MeterDeliver{1, clearedSlot, 0}))},
	{ErrEnergyMeter, atFair("household", just(&MeterDeliver{1, clearedSlot, 0}))},

	{OK, atFair("carol", insures("d1", 121, 100))},
	{ErrDeviceUnknown, atFair("carol", insures("fresh", 121, 100))},
	{ErrRevoked, atFair("carol", insures("revoked", 121, 100))},
	{ErrUnknownRecipient, atFair("carol", insures("d1", 999, 100))},
	{ErrFunds, atFair("poor", insures("d1", 121, 100))},
	{ErrLimit, crowded("carol", insures("d1", 121, 100))},

	{OK, atFair("bob", func(f *fair) Payload { return &CoverPay{f.cover, 1} })},
	{ErrCoverState, atFair("bob", just(&CoverPay{Minutes: 1}))},
	{ErrWrongParty, atFair("alice", func(f *fair) Payload { return &CoverPay{f.cover, 1} })},
	{ErrRevoked, atFair("bob", func(f *fair) Payload { return &CoverPay{f.lapsed, 1} })},
	{ErrUnits, atFair("bob", func(f *fair) Payload { return &CoverPay{f.cover, 0} })},
	{ErrUnits, atFair("bob", func(f *fair) Payload { return &CoverPay{f.cover, maxPrepaidMS/minuteMS + 1} })},
	{ErrFunds, func(t testing.TB) attempt {
		f := newFair(t)
		f.ok("carol", &CoverOpen{150, f.d1, 1, 100, 1, 11, 0})
		return f.try("poor", &CoverPay{f.resultID(), 1})
	}},
	{ErrLimit, func(t testing.TB) attempt {
		f := newFair(t)
		f.watch(maxCoversPerDevice)
		return f.try("bob", &CoverPay{f.cover, 1})
	}},

	{OK, atFair("carol", func(f *fair) Payload { return &CoverClose{f.cover} })},
	{ErrCoverState, atFair("carol", just(&CoverClose{}))},
	{ErrWrongParty, atFair("bob", func(f *fair) Payload { return &CoverClose{f.cover} })},
}
