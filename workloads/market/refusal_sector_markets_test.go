// SPDX-License-Identifier: Apache-2.0

package market

import "testing"

// tier2Kit is a test ledger that extends kitWithDevices with open objects of every kind in tier 2.
type tier2Kit struct {
	*kit
	d1                              ID // alice's charging station, which has a tariff
	reservedSession, runningSession ID // sessions of bob at the connectors 1 and 2
	cover, revokedDeviceCover       ID // carol's policies for bob, on d1 and on a revoked device
}

// openSlot and clearedSlot are the slots of market 1 in a tier2Kit. kitParcel, below, is in transit from alice to bob.
const openSlot, clearedSlot = 1, 2

var kitParcel = fill16(0x77)

func newTier2Kit(t testing.TB, edit ...func(*Genesis)) *tier2Kit {
	k := kitWithDevices(t, append([]func(*Genesis){withTier2}, edit...)...)
	f := &tier2Kit{kit: k, d1: k.deviceID("d1")}
	k.mustSend("oem", &FirmwareAnnounce{fill16(0x4D), 2, fill32(2), 1})
	k.mustSend("alice", &TariffPut{Station: f.d1, KwhPrice: 25, Flat: 5})
	for connector, id := range []*ID{&f.reservedSession, &f.runningSession} {
		k.mustSend("bob", &SessionReserve{f.d1, uint8(connector + 1), 1, 100, 1000})
		*id = k.resultID()
	}
	k.mustSend("d1", &SessionStart{f.runningSession, 10, 10})
	for _, c := range []struct {
		id     *ID
		device string
	}{{&f.cover, "d1"}, {&f.revokedDeviceCover, "d2"}} {
		k.mustSend("carol", &CoverOpen{121, k.deviceID(c.device), 1, 100, 5000, 2, 0})
		*c.id = k.resultID()
	}
	k.mustSend("oem", &DeviceRevoke{Device: k.deviceID("d2")})
	k.mustSend("alice", event(1, Commissioning, 0))
	k.mustSend("alice", event(2, Shipping, 121))
	k.mustSend("operator", &SlotOpen{1, openSlot, 1000, 5, 40})
	k.mustSend("operator", &SlotOpen{1, clearedSlot, 60, 5, 40})
	k.mustSend("alice", &EnergyOrder{1, clearedSlot, Sell, 1000, 10})
	k.advanceTo(60)
	return f
}

// addPolicies has dave open and pay the given number of free policies for himself on d1.
func (f *tier2Kit) addPolicies(covers int) {
	for range covers {
		nonce := f.account("dave").Nonce
		f.s.Apply(dummySignedTx(f.t, 123, nonce+1, &CoverOpen{Insured: 123, Device: f.d1}), acceptAll)
		f.s.Apply(dummySignedTx(f.t, 123, nonce+2, &CoverPay{CoverID(kitChain, 123, nonce+1), 1}), acceptAll)
	}
	f.monitor = Monitor{}
}

func event(number byte, step BizStep, readPoint uint64) *EpcisAnchor {
	return &EpcisAnchor{EventType: ObjectEvent, Action: ActionObserve, BizStep: step, EventHash: fill32(number), Parent: kitParcel, ReadPoint: readPoint}
}

// attemptTier2 builds a transaction in a tier2Kit; the partner, if any, signs too.
func attemptTier2(sender string, p func(*tier2Kit) Payload, partner ...string) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		f := newTier2Kit(t)
		var co []Signer
		for _, name := range partner {
			co = append(co, f.signer(name, RoleCounterparty))
		}
		return f.prepare(sender, p(f), co...)
	}
}

func fixedPayload(p Payload) func(*tier2Kit) Payload { return func(*tier2Kit) Payload { return p } }

// attemptAtLimit is like attemptTier2, but the sender has reached its limit of open objects.
func attemptAtLimit(sender string, p func(*tier2Kit) Payload) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		f := newTier2Kit(t, withParam(OpenObjects, 3))
		for f.account(sender).Open < 3 {
			f.mustSend(sender, &ChannelOpen{Payee: 1, SettleMS: 100})
		}
		return f.prepare(sender, p(f))
	}
}

// attemptWithBacklog builds a transaction at 1000 ms, while the expiry queue has a backlog.
func attemptWithBacklog(p func(*tier2Kit) Payload) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		f := newTier2Kit(t, withParam(ExpiryBatch, 1))
		f.mustSend("operator", &SlotOpen{9, 9, 999, 0, 0})
		f.advanceTo(1000)
		return f.prepare("dave", p(f))
	}
}

func reservePayload(edit func(*SessionReserve)) func(*tier2Kit) Payload {
	return func(f *tier2Kit) Payload {
		p := &SessionReserve{f.d1, 3, 1, 100, 1000}
		edit(p)
		return p
	}
}

func unlockPayload(device string, price uint64) func(*tier2Kit) Payload {
	return func(f *tier2Kit) Payload { return &FeatureUnlock{f.deviceID(device), 1, 1000, price} }
}

func coverPayload(device string, insured, sum uint64) func(*tier2Kit) Payload {
	return func(f *tier2Kit) Payload { return &CoverOpen{insured, f.deviceID(device), 1, 100, sum, 2, 0} }
}

func editedEventPayload(edit func(*EpcisAnchor)) func(*tier2Kit) Payload {
	p := event(3, SensorReporting, 0)
	edit(p)
	return fixedPayload(p)
}

// tier2Refusals has, for each transaction type of tier 2, a valid case and a case for each error code.
var tier2Refusals = []rejectionCase{
	{OK, attemptTier2("oem", fixedPayload(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrRole, attemptTier2("alice", fixedPayload(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrModel, attemptTier2("oem2", fixedPayload(&FirmwareAnnounce{Model: fill16(0x4D), Version: 3}))},
	{ErrFirmwareVersion, attemptTier2("oem", fixedPayload(&FirmwareAnnounce{Model: fill16(0x4D), Version: 2}))},

	{OK, attemptTier2("d1", func(f *tier2Kit) Payload { return &FirmwareAck{f.d1, 2, fill32(2)} })},
	{ErrDeviceUnknown, attemptTier2("d1", fixedPayload(&FirmwareAck{}))},
	{ErrRole, attemptTier2("alice", func(f *tier2Kit) Payload { return &FirmwareAck{f.d1, 2, fill32(2)} })},
	{ErrFirmwareHash, attemptTier2("d1", func(f *tier2Kit) Payload { return &FirmwareAck{f.d1, 1, fill32(2)} })},

	{OK, attemptTier2("alice", unlockPayload("d1", 0))},
	{OK, attemptTier2("oem", unlockPayload("d1", 5), "alice")},
	{ErrDeviceUnknown, attemptTier2("alice", unlockPayload("fresh", 0))},
	{ErrNotOwner, attemptTier2("bob", unlockPayload("d1", 0))},
	{ErrNotOwner, attemptTier2("oem", unlockPayload("d1", 5), "oem")},
	{ErrNotOwner, attemptTier2("alice", unlockPayload("d1", 5), "oem2")},
	{ErrRevoked, attemptTier2("alice", unlockPayload("revoked", 0))},
	{ErrFunds, attemptTier2("alice", unlockPayload("d1", kitBalance), "oem")},

	{OK, attemptTier2("bob", fixedPayload(event(3, Receiving, 0)))},
	{ErrDuplicateEvent, attemptTier2("bob", fixedPayload(event(2, Receiving, 0)))},
	{ErrCustody, attemptTier2("alice", fixedPayload(event(3, Receiving, 0)))},
	{ErrCustody, attemptTier2("bob", fixedPayload(event(3, Shipping, 121)))},
	{ErrCustody, attemptTier2("bob", fixedPayload(event(3, SensorReporting, 0)))},
	{ErrCustody, attemptTier2("bob", fixedPayload(event(3, Commissioning, 0)))},
	{ErrCustody, attemptTier2("alice", editedEventPayload(func(p *EpcisAnchor) { p.Parent = ID{} }))},
	{ErrCustody, attemptTier2("alice", editedEventPayload(func(p *EpcisAnchor) { p.EpcCount = 1 }))},
	{ErrCustody, attemptTier2("alice", editedEventPayload(func(p *EpcisAnchor) { p.Action = ActionDelete }))},
	{ErrCustody, attemptTier2("alice", editedEventPayload(func(p *EpcisAnchor) { p.EventType = TransformationEvent }))},
	{ErrCustody, attemptTier2("alice", editedEventPayload(func(p *EpcisAnchor) { p.EventType, p.Action = AggregationEvent, ActionAdd }))},
	{ErrUnknownRecipient, attemptTier2("alice", fixedPayload(event(3, Shipping, 999)))},

	{OK, attemptTier2("bob", fixedPayload(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 1500, 0}))},
	{ErrPurchaseOrder, attemptTier2("bob", fixedPayload(&ShipmentEscrow{kitParcel, 121, 100, 60, 80, 1500, 0}))},
	{ErrPurchaseOrder, attemptTier2("bob", fixedPayload(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 10_001, 0}))},
	{ErrUnknownRecipient, attemptTier2("bob", fixedPayload(&ShipmentEscrow{kitParcel, 999, 100, 1000, 80, 1500, 0}))},
	{ErrFunds, attemptTier2("poor", fixedPayload(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 1500, 0}))},
	{ErrLimit, attemptAtLimit("bob", fixedPayload(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 1500, 0}))},

	{OK, attemptTier2("alice", func(f *tier2Kit) Payload { return &TariffPut{Station: f.d1} })},
	{ErrDeviceUnknown, attemptTier2("alice", fixedPayload(&TariffPut{}))},
	{ErrNotOwner, attemptTier2("bob", func(f *tier2Kit) Payload { return &TariffPut{Station: f.d1} })},

	{OK, attemptTier2("bob", reservePayload(func(*SessionReserve) {}))},
	{ErrNotCheckedIn, attemptTier2("bob", func(f *tier2Kit) Payload { return &SessionReserve{Station: f.deviceID("out")} })},
	{ErrEVSEBusy, attemptTier2("bob", reservePayload(func(p *SessionReserve) { p.Connector = 1 }))},
	{ErrEVSEBusy, attemptTier2("bob", reservePayload(func(p *SessionReserve) { p.Connector = 2 }))},
	{ErrTariffChanged, attemptTier2("bob", reservePayload(func(p *SessionReserve) { p.Revision = 2 }))},
	{ErrTimestamp, attemptTier2("bob", reservePayload(func(p *SessionReserve) { p.Expires = 60 }))},
	{ErrTimestamp, attemptTier2("bob", reservePayload(func(p *SessionReserve) { p.Expires = hourMS + 61 }))},
	{ErrEscrow, attemptTier2("bob", reservePayload(func(p *SessionReserve) { p.MaxCost = 4 }))},
	{ErrFunds, attemptTier2("poor", reservePayload(func(*SessionReserve) {}))},
	{ErrLimit, attemptAtLimit("bob", reservePayload(func(*SessionReserve) {}))},

	{OK, attemptTier2("alice", func(f *tier2Kit) Payload { return &SessionStart{Session: f.reservedSession} })},
	{ErrSessionState, attemptTier2("d1", func(f *tier2Kit) Payload { return &SessionStart{Session: f.runningSession} })},
	{ErrSessionState, attemptWithBacklog(func(f *tier2Kit) Payload { return &SessionStart{Session: f.reservedSession} })},
	{ErrRole, attemptTier2("d2", func(f *tier2Kit) Payload { return &SessionStart{Session: f.reservedSession} })},

	{ErrSessionState, attemptTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.reservedSession, 10, 10, Hash{}} })},
	{ErrRole, attemptTier2("bob", func(f *tier2Kit) Payload { return &SessionStop{f.runningSession, 10, 10, Hash{}} })},
	{ErrRole, attemptTier2("bob", func(f *tier2Kit) Payload { return &SessionStop{f.runningSession, 10, 10, Hash{}} }, "bob")},
	{ErrRole, attemptTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.runningSession, 10, 10, Hash{}} }, "alice")},
	{ErrMeter, attemptTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.runningSession, 9, 10, Hash{}} })},
	{ErrMeter, attemptTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.runningSession, 10, 9, Hash{}} })},
	{ErrMeter, attemptTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.runningSession, 10, dayMS + 11, Hash{}} })},
	{OK, attemptTier2("d1", func(f *tier2Kit) Payload { return &SessionStop{f.runningSession, 10, 10, Hash{}} })},

	{OK, attemptWithBacklog(func(f *tier2Kit) Payload { return &SessionExpire{f.reservedSession} })},
	{ErrSessionState, attemptTier2("dave", func(f *tier2Kit) Payload { return &SessionExpire{f.reservedSession} })},

	{OK, attemptTier2("operator", fixedPayload(&SlotOpen{1, 3, 1000, 5, 40}))},
	{ErrRole, attemptTier2("alice", fixedPayload(&SlotOpen{1, 3, 1000, 5, 40}))},
	{ErrSlotExists, attemptTier2("operator", fixedPayload(&SlotOpen{1, clearedSlot, 1000, 5, 40}))},
	{ErrGate, attemptTier2("operator", fixedPayload(&SlotOpen{1, 3, 60, 5, 40}))},
	{ErrGate, attemptTier2("operator", fixedPayload(&SlotOpen{1, 3, 7*dayMS + 61, 5, 40}))},
	{ErrPriceBand, attemptTier2("operator", fixedPayload(&SlotOpen{1, 3, 1000, 41, 40}))},
	{ErrLimit, attemptAtLimit("operator", fixedPayload(&SlotOpen{1, 3, 1000, 5, 40}))},

	{OK, attemptTier2("bob", fixedPayload(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrGate, attemptTier2("bob", fixedPayload(&EnergyOrder{1, clearedSlot, Buy, 1000, 40}))},
	{ErrGate, attemptWithBacklog(fixedPayload(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrPriceBand, attemptTier2("bob", fixedPayload(&EnergyOrder{1, openSlot, Buy, 1000, 41}))},
	{ErrPriceBand, attemptTier2("bob", fixedPayload(&EnergyOrder{1, openSlot, Sell, 1000, 4}))},
	{ErrPriceBand, attemptTier2("bob", fixedPayload(&EnergyOrder{1, openSlot, Sell, 0, 5}))},
	{ErrPriceBand, attemptTier2("bob", fixedPayload(&EnergyOrder{1, openSlot, Sell, 25_001, 5}))},
	{ErrFunds, attemptTier2("poor", fixedPayload(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},
	{ErrLimit, attemptAtLimit("bob", fixedPayload(&EnergyOrder{1, openSlot, Buy, 1000, 40}))},

	{OK, attemptWithBacklog(fixedPayload(&SlotClear{1, openSlot}))},
	{ErrCleared, attemptTier2("dave", fixedPayload(&SlotClear{1, clearedSlot}))},
	{ErrGate, attemptTier2("dave", fixedPayload(&SlotClear{1, openSlot}))},

	{OK, attemptTier2("meter", fixedPayload(&MeterDeliver{1, clearedSlot, 0}))},
	{ErrEnergyMeter, attemptTier2("alice", fixedPayload(&MeterDeliver{1, clearedSlot, 0}))},
	{ErrEnergyMeter, attemptTier2("household", fixedPayload(&MeterDeliver{1, clearedSlot, 0}))},

	{OK, attemptTier2("carol", coverPayload("d1", 121, 100))},
	{ErrDeviceUnknown, attemptTier2("carol", coverPayload("fresh", 121, 100))},
	{ErrRevoked, attemptTier2("carol", coverPayload("revoked", 121, 100))},
	{ErrUnknownRecipient, attemptTier2("carol", coverPayload("d1", 999, 100))},
	{ErrFunds, attemptTier2("poor", coverPayload("d1", 121, 100))},
	{ErrLimit, attemptAtLimit("carol", coverPayload("d1", 121, 100))},

	{OK, attemptTier2("bob", func(f *tier2Kit) Payload { return &CoverPay{f.cover, 1} })},
	{ErrCoverState, attemptTier2("bob", fixedPayload(&CoverPay{Minutes: 1}))},
	{ErrWrongParty, attemptTier2("alice", func(f *tier2Kit) Payload { return &CoverPay{f.cover, 1} })},
	{ErrRevoked, attemptTier2("bob", func(f *tier2Kit) Payload { return &CoverPay{f.revokedDeviceCover, 1} })},
	{ErrUnits, attemptTier2("bob", func(f *tier2Kit) Payload { return &CoverPay{f.cover, 0} })},
	{ErrUnits, attemptTier2("bob", func(f *tier2Kit) Payload { return &CoverPay{f.cover, maxPrepaidMS/minuteMS + 1} })},
	{ErrFunds, func(t testing.TB) preparedTx {
		f := newTier2Kit(t)
		f.mustSend("carol", &CoverOpen{150, f.d1, 1, 100, 1, 11, 0})
		return f.prepare("poor", &CoverPay{f.resultID(), 1})
	}},
	{ErrLimit, func(t testing.TB) preparedTx {
		f := newTier2Kit(t)
		f.addPolicies(maxPoliciesPerDevice)
		return f.prepare("bob", &CoverPay{f.cover, 1})
	}},

	{OK, attemptTier2("carol", func(f *tier2Kit) Payload { return &CoverClose{f.cover} })},
	{ErrCoverState, attemptTier2("carol", fixedPayload(&CoverClose{}))},
	{ErrWrongParty, attemptTier2("bob", func(f *tier2Kit) Payload { return &CoverClose{f.cover} })},
}
