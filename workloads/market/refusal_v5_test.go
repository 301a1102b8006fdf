// SPDX-License-Identifier: Apache-2.0

package market

import "testing"

// version5Refusals has the transaction type and the rejections that version 5 of the rules added.
var version5Refusals = []refusal{
	{OK, claimsDevice("oem", "fresh", 0x4D)},
	{ErrModel, claimsDevice("oem", "fresh", 0x77)},
	{ErrOEMMismatch, claimsDevice("oem2", "fresh", 0x4D)},
	{ErrDeviceExists, claimsDevice("oem", "d1", 0x4D)},

	{OK, appoints("alice", "d1", 112)},
	{ErrDeviceUnknown, appoints("alice", "fresh", 112)},
	{ErrNotOwner, appoints("gateway", "d1", 112)},
	{ErrRole, appoints("alice", "d1", 121)},
	{ErrRole, appoints("alice", "d1", 999)},

	{ErrRole, on("registrar", "d1", func(d ID) Payload { return &DeviceRevoke{Device: d} })},
	{ErrBusy, on("alice", "busy", func(d ID) Payload { return &DeviceRevoke{Device: d} })},
	{ErrTermsChanged, func(t testing.TB) attempt {
		a := sells("alice", "d1", 500, false)(t)
		a.ok("alice", &TopicPut{Device: a.deviceID("d1"), Kind: Live, UnitMS: 30*day + 1})
		a.ok("bob", &AccessBuy{Topic: a.resultID(), Units: 1})
		return a.again()
	}},

	{ErrWindowShort, auctions("d1", func(p *AuctionOpen) { p.CommitUntil = 99 })},
	{ErrWindowShort, auctions("d1", func(p *AuctionOpen) { p.Mode, p.Bond, p.PayMS = Bond, 1000, 49 })},
	{ErrEscrow, auctions("d1", func(p *AuctionOpen) { p.Mode, p.Bond, p.Reserve = Bond, 1001, 2000 })},
	{ErrFunds, func(t testing.TB) attempt {
		a := auctions("d1", func(p *AuctionOpen) { p.CommitUntil, p.RevealUntil = day, day+50 })(t)
		return a.try("poor", a.p)
	}},

	{ErrUnits, on("alice", "d1", func(d ID) Payload { return &TopicPut{Device: d, Kind: Live} })},
	{ErrLimit, func(t testing.TB) attempt {
		k := kitAt50(t)
		for i := range 257 { // the last replaces the first
			k.ok("alice", &TopicPut{Device: k.deviceID("d1"), Topic: Hash{byte(i)}, Kind: Public})
		}
		return k.try("alice", &TopicPut{Device: k.deviceID("d1"), Topic: Hash{0, 1}, Kind: Public})
	}},
	{ErrTermsChanged, buysOnTerms(1001, 120)},
	{ErrTermsChanged, buysOnTerms(1000, 122)},

	{ErrRole, posts(func(p *ServicePost) { p.Auditor = 121 })},
	{ErrRole, posts(func(p *ServicePost) { p.Auditor = 999 })},
	{ErrRole, posts(func(p *ServicePost) { p.Mechanism, p.Auditor = Voting, 113 })},
	{ErrRole, posts(func(p *ServicePost) { p.Mechanism, p.Auditor = TEE, 120 })},
	{ErrRole, offers("p2", func(*ProviderOffer) {}, withOrgs(map[string]string{"p2": "auditor"}))},

	{ErrFunds, by("replica0", event(1, Commissioning, 0))},
	{ErrTermsChanged, func(t testing.TB) attempt {
		f := newTier2Kit(t)
		f.ok("bob", &ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 0})
		return f.try("bob", event(3, Receiving, 122))
	}},
	{ErrPurchaseOrder, inTier2("bob", just(&ShipmentEscrow{kitParcel, 121, 100, 90*day + 61, 80, 0, 120}))},
	{ErrUnknownRecipient, inTier2("bob", just(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 999}))},
	{ErrTermsChanged, inTier2("bob", just(&ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 122}))},
	{ErrFunds, inTier2("poor", just(&ShipmentEscrow{kitParcel, 121, 0, day, 80, 0, 120}))},
	{ErrFunds, inTier2("bob", just(&ShipmentEscrow{kitParcel, 121, 1<<64 - 1, 1000, 80, 0, 120}))},

	{ErrTermsChanged, on("carol", "d1", func(d ID) Payload { return &CoverOpen{Insured: 121, Device: d, Gateway: 111} })},
	{ErrTermsChanged, func(t testing.TB) attempt {
		f := newTier2Kit(t)
		f.ok("carol", &CoverOpen{Insured: 121, Device: f.d1, Gateway: 112})
		id := f.resultID()
		f.ok("alice", &GatewaySet{Device: f.d1})
		return f.try("bob", &CoverPay{id, 1})
	}},
}

func appoints(sender, device string, gateway uint64) func(testing.TB) attempt {
	return on(sender, device, func(d ID) Payload { return &GatewaySet{d, gateway} })
}

func buysOnTerms(unitMS, payee uint64) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := buys(Live, 2, 1000)(t)
		p := a.p.(*AccessBuy)
		p.UnitMS, p.Payee = unitMS, payee
		return a
	}
}
