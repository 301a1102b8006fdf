// SPDX-License-Identifier: Apache-2.0

package market

import "testing"

// version5Refusals has the transaction type and the rejections that version 5 of the rules added.
var version5Refusals = []rejectionCase{
	{OK, attemptDeviceClaim("oem", "fresh", 0x4D)},
	{ErrModel, attemptDeviceClaim("oem", "fresh", 0x77)},
	{ErrOEMMismatch, attemptDeviceClaim("oem2", "fresh", 0x4D)},
	{ErrDeviceExists, attemptDeviceClaim("oem", "d1", 0x4D)},

	{OK, attemptGatewaySet("alice", "d1", 112)},
	{ErrDeviceUnknown, attemptGatewaySet("alice", "fresh", 112)},
	{ErrNotOwner, attemptGatewaySet("gateway", "d1", 112)},
	{ErrRole, attemptGatewaySet("alice", "d1", 121)},
	{ErrRole, attemptGatewaySet("alice", "d1", 999)},

	{ErrRole, attemptOnDevice("registrar", "d1", func(d ID) Payload { return &DeviceRevoke{Device: d} })},
	{ErrBusy, attemptOnDevice("alice", "busy", func(d ID) Payload { return &DeviceRevoke{Device: d} })},
	{ErrTermsChanged, func(t testing.TB) preparedTx {
		a := attemptSale("alice", "d1", 500, false)(t)
		a.mustSend("alice", &TopicPut{Device: a.deviceID("d1"), Kind: Live, UnitMS: 30*dayMS + 1})
		a.mustSend("bob", &AccessBuy{Topic: a.resultID(), Units: 1})
		return a.withNextNonce()
	}},

	{ErrWindowShort, attemptAuction("d1", func(p *AuctionOpen) { p.CommitUntil = 99 })},
	{ErrWindowShort, attemptAuction("d1", func(p *AuctionOpen) { p.Mode, p.Bond, p.PayMS = Bond, 1000, 49 })},
	{ErrEscrow, attemptAuction("d1", func(p *AuctionOpen) { p.Mode, p.Bond, p.Reserve = Bond, 1001, 2000 })},
	{ErrFunds, func(t testing.TB) preparedTx {
		a := attemptAuction("d1", func(p *AuctionOpen) { p.CommitUntil, p.RevealUntil = dayMS, dayMS+50 })(t)
		return a.prepare("poor", a.p)
	}},

	{ErrUnits, attemptOnDevice("alice", "d1", func(d ID) Payload { return &TopicPut{Device: d, Kind: Live} })},
	{ErrLimit, func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		for i := range 257 { // the last replaces the first
			k.mustSend("alice", &TopicPut{Device: k.deviceID("d1"), Topic: Hash{byte(i)}, Kind: Public})
		}
		return k.prepare("alice", &TopicPut{Device: k.deviceID("d1"), Topic: Hash{0, 1}, Kind: Public})
	}},
	{ErrTermsChanged, attemptBuyOnTerms(1001, 120)},
	{ErrTermsChanged, attemptBuyOnTerms(1000, 122)},

	{ErrRole, attemptServicePost(func(p *ServicePost) { p.Auditor = 121 })},
	{ErrRole, attemptServicePost(func(p *ServicePost) { p.Auditor = 999 })},
	{ErrRole, attemptServicePost(func(p *ServicePost) { p.Mechanism, p.Auditor = Voting, 113 })},
	{ErrRole, attemptServicePost(func(p *ServicePost) { p.Mechanism, p.Auditor = TEE, 120 })},
	{ErrRole, attemptOffer("p2", func(*ProviderOffer) {}, withOrgs(map[string]string{"p2": "auditor"}))},

	{ErrFunds, attemptBy("replica0", event(1, Commissioning, 0))},
	{ErrTermsChanged, func(t testing.TB) preparedTx {
		f := newTier2Kit(t)
		f.mustSend("bob", &ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 0})
		return f.prepare("bob", event(3, Receiving, 122))
	}},
	{ErrPurchaseOrder, attemptTier2("bob", fixedPayload(&ShipmentEscrow{kitParcel, 121, 100, 90*dayMS + 61, 80, 0, 120}))},
	{ErrUnknownRecipient, attemptTier2("bob", fixedPayload(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 999}))},
	{ErrTermsChanged, attemptTier2("bob", fixedPayload(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 122}))},
	{ErrFunds, attemptTier2("poor", fixedPayload(&ShipmentEscrow{kitParcel, 121, 0, dayMS, 80, 0, 120}))},
	{ErrFunds, attemptTier2("bob", fixedPayload(&ShipmentEscrow{kitParcel, 121, 1<<64 - 1, 1000, 80, 0, 120}))},

	{ErrTermsChanged, attemptOnDevice("carol", "d1", func(d ID) Payload { return &CoverOpen{Insured: 121, Device: d, Gateway: 111} })},
	{ErrTermsChanged, func(t testing.TB) preparedTx {
		f := newTier2Kit(t)
		f.mustSend("carol", &CoverOpen{Insured: 121, Device: f.d1, Gateway: 112})
		id := f.resultID()
		f.mustSend("alice", &GatewaySet{Device: f.d1})
		return f.prepare("bob", &CoverPay{id, 1})
	}},
}

func attemptGatewaySet(sender, device string, gateway uint64) func(testing.TB) preparedTx {
	return attemptOnDevice(sender, device, func(d ID) Payload { return &GatewaySet{d, gateway} })
}

func attemptBuyOnTerms(unitMS, payee uint64) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := attemptAccessBuy(Live, 2, 1000)(t)
		p := a.p.(*AccessBuy)
		p.UnitMS, p.Payee = unitMS, payee
		return a
	}
}
