// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

// fairnessCases covers the protections that rules version 5 adds. version5Refusals has further rejections.
var fairnessCases = []ruleCase{
	{"a request gets the owner's terms", gains{"bob": -10}, func(k *ruleKit) {
		k.mustSend("alice", &DeviceCheckIn{Device: k.d1, HourPrice: 50, Term: dayMS, WindowMS: 500})
		k.mustReject(ErrWindowShort, "bob", &AuctionOpen{k.d1, FirstPrice, Full, 1200, 0, 1, 499, 600, 0})
		k.mustReject(ErrTerm, "bob", &AuctionOpen{k.d1, FirstPrice, Full, 1200, 0, dayMS + 1, 500, 600, 0})
		k.mustReject(ErrReserve, "bob", &AuctionOpen{k.d1, FirstPrice, Full, 1199, 0, 1, 500, 600, 0})
		a, _ := k.s.Auction(k.create("bob", &AuctionOpen{k.d1, FirstPrice, Full, 1 << 63, 0, 1, 500, 600, 0}))
		require.Equal(k.t, []uint64{dayMS, 1200, 10}, []uint64{a.Term, a.Reserve, a.Deposit})
	}},
	{"the owner chooses terms and pays no deposit", nil, func(k *ruleKit) {
		a := k.requestAuction("alice").auction()
		require.Equal(k.t, []uint64{dayMS, 1500}, []uint64{a.Term, a.Reserve})
	}},
	{"a batch takes a deposit for each device", gains{"poor": -10}, func(k *ruleKit) {
		k.mustSend("poor", &AuctionBatchOpen{FirstPrice, Full, 1000, 0, 0, 50, 100, 0, k.s.devices.sortedKeys()[:2]})
		require.Equal(k.t, []Code{OK, ErrFunds}, BatchCodes(k.lastResult))
	}},
	{"a requester wins", gains{"alice": 2000, "bob": -2000}, func(k *ruleKit) { k.award(k.requestAuction("bob"), "bob") }},
	{"a requester loses", gains{"alice": 2100, "carol": -2100}, func(k *ruleKit) {
		k.award(k.requestAuction("bob"), "bob", "carol")
	}},
	{"a requester does not bid", gains{"alice": 2030, "bob": -30, "carol": -2000}, func(k *ruleKit) {
		k.award(k.requestAuction("bob"), "carol")
	}},
	{"a requester does not reveal", gains{"alice": 30, "bob": -230, "treasury": 200}, func(k *ruleKit) {
		k.requestAuction("bob").commit(OK, "bob", 2000, 2000)
		k.advanceTo(3 * hourMS)
	}},
	{"a cancellation refunds the remaining hours", gains{"alice": 10, "bob": -10}, func(k *ruleKit) {
		k.requestAuction("bob")
		k.mustSend("admin1", &ParamSet{HoldPrice, 1, k.s.Version() + 2}, k.signer("admin2", RoleAdmin))
		k.advanceTo(hourMS)
		k.mustSend("alice", &DeviceCheckOut{k.d1})
	}},
	{"the refund is at most the bid", gains{"alice": 3000, "bob": -3000}, func(k *ruleKit) {
		k.mustSend("admin1", &ParamSet{HoldPrice, 1000, k.s.Version() + 2}, k.signer("admin2", RoleAdmin))
		k.award(k.requestAuction("bob"), "bob")
	}},
	{"the deposit covers the payment windows", gains{"bob": -730}, func(k *ruleKit) {
		k.mustSend("bob", &AuctionOpen{k.d1, FirstPrice, Bond, 1000, 100, 0, 50, 100, dayMS})
	}},
	{"a second term follows the first", gains{"alice": 4000, "bob": -4000}, func(k *ruleKit) {
		k.award(k.requestAuction("alice"), "bob")
		k.award(k.requestAuction("alice"), "bob")
		k.requireGrantEnd(2*hourMS+100+2*dayMS, k.d1, "bob")
	}},

	{"a shorter unit must be signed", gains{"alice": 10, "bob": -10}, func(k *ruleKit) {
		k.offerTopic("alice", 1000)
		k.offerTopic("alice", 10)
		id := k.offerTopic("alice", 999)
		k.mustReject(ErrTermsChanged, "bob", &AccessBuy{id, 1, 5, nil, 0, 0})
		k.mustSend("bob", &AccessBuy{id, 1, 5, nil, 999, 120})
		k.offerTopic("alice", 1000)
		k.mustSend("bob", &AccessBuy{id, 1, 5, nil, 0, 0})
		k.requireGrantEnd(1999, id, "bob")
	}},
	{"a sale ends only the seller's grant", gains{"alice": 315, "bob": -5, "carol": -310}, func(k *ruleKit) {
		id := k.offerTopic("alice", 40*dayMS)
		k.mustSend("alice", &AccessBuy{id, 9, 45, nil, 0, 0})
		k.mustSend("bob", &AccessBuy{id, 1, 5, nil, 0, 0})
		k.mustSend("carol", &AccessBuy{id, 2, 10, nil, 0, 0})
		k.advanceTo(7)
		k.sell(ErrTermsChanged, 0)
		k.sell(ErrTermsChanged, 40*dayMS-1)
		k.sell(OK, 40*dayMS)
		k.requireGrantEnd(7, id, "alice")
		k.requireGrantEnd(40*dayMS, id, "bob")
		k.requireGrantEnd(80*dayMS, id, "carol")
	}},
	{"a sale ends the seller's gateway and prices", gains{"alice": 300, "bob": -5, "carol": -295}, func(k *ruleKit) {
		id := k.offerTopic("alice", 1000)
		k.mustSend("alice", &GatewaySet{k.d1, 112})
		k.mustSend("alice", &TariffPut{Station: k.d1})
		k.sell(OK, 0)
		k.mustSend("carol", &DeviceCheckIn{Device: k.d1})
		k.mustReject(ErrRole, "gateway", &ReadingAppend{Device: k.d1, Seq: 1})
		k.mustReject(ErrTariffChanged, "bob", &SessionReserve{k.d1, 1, 1, 100, 100})
		k.mustReject(ErrTermsChanged, "bob", &AccessBuy{id, 1, 5, nil, 0, 122})
		k.offerTopic("carol", 1000)
		k.mustReject(ErrTermsChanged, "bob", &AccessBuy{id, 1, 5, nil, 0, 120})
		k.mustSend("bob", &AccessBuy{id, 1, 5, nil, 0, 122})
	}},
	{"the owner appoints the gateway and may revoke", nil, func(k *ruleKit) {
		k.mustReject(ErrRole, "gateway", &ReadingAppend{k.d1, 1, 1, 0, 0})
		k.mustSend("alice", &GatewaySet{k.d1, 112})
		k.mustReject(ErrRole, "oem2", &ReadingAppend{k.d1, 1, 1, 0, 0})
		k.mustSend("gateway", &ReadingAppend{k.d1, 1, 1, 0, 0})
		k.mustSend("d1", &ReadingAppend{k.d1, 2, 2, 0, 0})
		k.mustSend("alice", &DeviceRevoke{Device: k.d1})
		k.mustReject(ErrRevoked, "d1", &ReadingAppend{k.d1, 3, 3, 0, 0})
	}},

	{"only the provider anchors a service's site", gains{"alice": -321}, func(k *ruleKit) {
		p := &AnchorReadings{Site: ServiceSite(k.startService(Sampling, 0)), Slot: 1}
		seed := seedOf("new")
		k.mustSend("registrar", &AccountOpen{modelledScheme.Public(seed), SchemeEd25519, Gateway, p.Site}, Signer{RoleNewKey, 0, seed})
		e := Envelope{Chain: kitChain, Sender: 1000, Nonce: 1, ValidUntil: Forever}
		require.Equal(k.t, ErrRole, k.apply(preparedTx{k.kit, e, p, []Signer{{RoleSender, 1000, seed}}}.op()))
		k.mustSend("p1", p)
	}},
	{"the oldest auditor is the default", gains{"alice": -321, "p1": 100, "auditor": 7}, func(k *ruleKit) {
		p := &SampleReport{Service: k.startService(Sampling, 0), K: 1}
		k.mustReject(ErrRole, "dave", p)
		k.mustSend("auditor", p)
	}},
	{"only the named auditor reports", gains{"alice": -321, "p1": 100, "dave": 7}, func(k *ruleKit) {
		p := &UptimeReport{Service: k.startService(Uptime, 123), UpMS: 1000, TotalMS: 1000}
		k.mustReject(ErrRole, "auditor", p)
		k.mustSend("dave", p)
	}},
	{"a named TEE reporter needs no role", gains{"alice": -321}, func(k *ruleKit) {
		p := &AttestedVerdict{Service: k.startService(TEE, 121), Verdict: Pass}
		k.mustReject(ErrRole, "auditor", p)
		k.mustReject(ErrAttestation, "bob", p)
	}},
	{"bonuses end with the slashed stake", gains{"alice": -221, "p1": 400, "auditor": 21}, func(k *ruleKit) {
		id := k.startService(Sampling, 0)
		for epoch, fails := range []uint16{1, 0, 0} {
			k.mustSend("auditor", &SampleReport{Service: id, Epoch: uint32(epoch), K: 1, Fails: fails})
			k.advanceTo(k.s.Now() + 1000)
		}
	}},

	{"an unused reservation pays for its time", gains{"alice": 51, "bob": -51}, func(k *ruleKit) {
		k.reserve(101, 51)
		k.mustReject(ErrEscrow, "bob", &SessionReserve{k.d1, 2, 1, 50, hourMS / 2})
		k.advanceTo(hourMS)
	}},
	{"an unused reservation pays at least the hold cost", gains{"alice": 10, "bob": -10}, func(k *ruleKit) {
		k.reserve(2, 500)
		k.advanceTo(hourMS)
	}},
	{"a used reservation pays only the tariff", gains{"alice": 50, "bob": -50}, func(k *ruleKit) {
		id := k.reserve(0, 500)
		k.mustSend("d1", &SessionStart{Session: id})
		k.mustSend("d1", &SessionStop{Session: id, MeterWh: 2000}, k.signer("bob", RoleCounterparty))
	}},

	{"a market is its operator's until its slots are pruned", nil, func(k *ruleKit) {
		k.mustSend("operator", &SlotOpen{1, 1, 100, 10, 40})
		k.mustSend("operator", &SlotOpen{1, 2, 2 * dayMS, 10, 40})
		k.mustSend("oem2", &SlotOpen{2, 1, 100, 10, 40})
		for _, now := range []uint64{2 * dayMS, 3 * dayMS, 31 * dayMS, 32 * dayMS} {
			k.mustReject(ErrRole, "oem2", &SlotOpen{1, 3, k.s.Now() + 1, 10, 40})
			k.advanceTo(now)
		}
		k.mustSend("oem2", &SlotOpen{1, 3, 33 * dayMS, 10, 40})
	}},
	{"collateral is released in two steps", gains{"alice": 40, "household": -40}, func(k *ruleKit) {
		k.placeOrders()
		k.mustReject(ErrFunds, "poor", &EnergyOrder{1, 1, Sell, 251, 10})
		k.requireGains(gains{"alice": -120, "household": -40})
		k.advanceTo(100)
		k.requireGains(gains{"alice": 40 - 80, "household": -40})
		k.mustSend("meter", &MeterDeliver{1, 1, 2000})
	}},
	{"collateral is lost without a report", gains{"alice": -40, "household": -40, "treasury": 80}, func(k *ruleKit) {
		k.placeOrders()
		k.advanceTo(100)
		k.advanceTo(100 + dayMS)
	}},
	{"a surplus is paid only from shortfalls", gains{"alice": 44, "household": -44}, func(k *ruleKit) {
		k.placeOrders()
		k.advanceTo(100)
		k.mustSend("household", &MeterDeliver{1, 1, -2100})
		k.mustSend("meter", &MeterDeliver{1, 1, 9000})
	}},

	{"only the payee commissions", gains{"alice": 890, "bob": -900, "treasury": 10}, func(k *ruleKit) {
		k.openEscrow("bob", 900, 120)
		k.requireGains(gains{"bob": -950})
		k.mustReject(ErrCustody, "dave", event(1, Commissioning, 0))
		k.ship()
		k.mustSend("bob", event(3, Receiving, 0))
	}},
	{"the receipt names the payee", gains{"alice": 890, "bob": -900, "treasury": 10}, func(k *ruleKit) {
		k.openEscrow("bob", 900, 0)
		k.ship()
		k.mustReject(ErrTermsChanged, "bob", event(3, Receiving, 0))
		k.mustSend("bob", event(3, Receiving, 120))
	}},
	{"a stranger's escrow does not block a receipt", gains{"alice": -10, "dave": -50, "treasury": 60}, func(k *ruleKit) {
		k.openEscrow("dave", 900, 0)
		k.ship()
		k.mustSend("bob", event(3, Receiving, 0))
		k.advanceTo(5 * hourMS)
	}},
	{"delivery refunds the deposit up to the price", gains{"alice": -7, "dave": -50, "treasury": 57}, func(k *ruleKit) {
		k.openEscrow("dave", 3, 120)
		k.ship()
		k.mustSend("bob", event(3, Receiving, 0))
	}},
	{"a penalty reduces the refund", gains{"alice": -10, "dave": -50, "treasury": 60}, func(k *ruleKit) {
		k.openEscrow("dave", 900, 120)
		k.ship()
		warm := event(3, SensorReporting, 0)
		warm.Disposition = TempOffset + 81
		k.mustSend("alice", warm)
		k.mustSend("bob", event(4, Receiving, 0))
	}},
	{"an ended escrow is replaced", gains{"dave": -50, "bob": -21_601, "treasury": 50}, func(k *ruleKit) {
		k.openEscrow("dave", 0, 0)
		k.mustReject(ErrPurchaseOrder, "bob", &ShipmentEscrow{Parcel: kitParcel, Consignee: 121, Deadline: dayMS})
		k.advanceTo(dayMS)
		k.mustSend("bob", &ShipmentEscrow{Parcel: kitParcel, Consignee: 121, Amount: 1, Deadline: 91 * dayMS})
		k.advanceTo(90 * dayMS) // pruning the first escrow must not end the second escrow
	}},
	{"the custodian packs an empty parcel once", gains{"alice": -10, "treasury": 10}, func(k *ruleKit) {
		k.mustSend("alice", event(1, Commissioning, 0))
		p := event(2, Commissioning, 0)
		p.EventType, p.Action, p.EpcCount = AggregationEvent, ActionAdd, 2
		k.mustReject(ErrCustody, "bob", p)
		k.mustSend("alice", p)
		p.EventHash = fill32(3)
		k.mustReject(ErrCustody, "alice", p)
	}},

	{"a policy trusts only the gateway it names", gains{"bob": 498, "dave": 498, "carol": -996}, func(k *ruleKit) {
		k.mustSend("alice", &GatewaySet{k.d1, 112})
		k.mustSend("bob", &CoverPay{k.openPolicy("bob", k.d1, 112), 1})
		k.mustSend("dave", &CoverPay{k.openPolicy("dave", k.d1, 0), 1})
		k.mustSend("gateway", &ReadingAppend{k.d1, 1, 1, 100, 1})
		k.requireGains(gains{"bob": 498, "dave": -2, "carol": -996})
		k.mustSend("d1", &ReadingAppend{k.d1, 2, 2, 100, 1})
	}},
	{"a crowded device earns rent", gains{"alice": 10, "bob": -122, "dave": -132, "carol": -756}, func(k *ruleKit) {
		k.addFreePolicies(127)
		k.mustSend("bob", &CoverPay{k.openPolicy("bob", k.d1, 0), 61})
		id := k.openPolicy("dave", k.d1, 0)
		for _, minutes := range []uint32{59, 1, 1} { // only the second payment reaches a full hour
			k.mustSend("dave", &CoverPay{id, minutes})
		}
	}},
	{"a lapsed policy makes room and causes no rent", gains{"bob": -120, "carol": -380}, func(k *ruleKit) {
		k.addFreePolicies(256)
		lowest := k.s.insurancePolicies.sortedKeys()[0]
		p := &CoverPay{k.openPolicy("bob", k.d1, 0), 60}
		k.mustReject(ErrLimit, "bob", p)
		k.advanceTo(minuteMS)
		k.mustSend("bob", p)
		require.Equal(k.t, CoverClosed, k.s.insurancePolicies.get(lowest).State)
	}},
}

func TestFairnessRules(t *testing.T) { testRuleCases(t, rulesV5, fairnessCases) }

// testRuleCases runs the cases. It also checks that each final state survives a snapshot and can be rolled back.
func testRuleCases(t *testing.T, rules uint8, cases []ruleCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			k := c.run(t, rules)
			var snapshot bytes.Buffer
			require.NoError(t, k.s.Snapshot(&snapshot))
			end, endIndices := k.s.Root(), indices(k.s)
			other, err := New(k.genesis)
			require.NoError(t, err)
			start := other.Root()
			require.NoError(t, other.Restore(&snapshot))
			require.Equal(t, end, other.Root())
			require.Equal(t, endIndices, indices(other))
			require.NoError(t, k.s.Rollback(0))
			require.Equal(t, start, k.s.Root())
		})
	}
}

func TestMonitorLetsOnlyTheSellersGrantsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		consumer, end uint64
	}{"third party ends": {121, 7}, "seller continues": {120, 1000}, "seller ends in the past": {120, 6}} {
		ruleCase{want: gains{"alice": 305, "bob": -5, "carol": -300}, play: func(k *ruleKit) {
			p := &AccessBuy{Topic: k.offerTopic("alice", 1000), Units: 1, MaxTotal: 5}
			k.mustSend("alice", p)
			k.mustSend("bob", p)
			k.advanceTo(7)
			before := k.monitor
			k.sell(OK, 0)
			k.s.grants.mut(partyKey{p.Topic, c.consumer}).End = c.end
			require.ErrorContains(t, before.After(k.s), "grants: ", name)
		}}.run(t, rulesV5)
	}
}
