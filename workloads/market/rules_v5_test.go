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
		k.ok("alice", &DeviceCheckIn{Device: k.d1, HourPrice: 50, Term: day, WindowMS: 500})
		k.refuse(ErrWindowShort, "bob", &AuctionOpen{k.d1, FirstPrice, Full, 1200, 0, 1, 499, 600, 0})
		k.refuse(ErrTerm, "bob", &AuctionOpen{k.d1, FirstPrice, Full, 1200, 0, day + 1, 500, 600, 0})
		k.refuse(ErrReserve, "bob", &AuctionOpen{k.d1, FirstPrice, Full, 1199, 0, 1, 500, 600, 0})
		a, _ := k.s.Auction(k.create("bob", &AuctionOpen{k.d1, FirstPrice, Full, 1 << 63, 0, 1, 500, 600, 0}))
		require.Equal(k.t, []uint64{day, 1200, 10}, []uint64{a.Term, a.Reserve, a.Deposit})
	}},
	{"the owner chooses terms and pays no deposit", nil, func(k *ruleKit) {
		a := k.request("alice").auction()
		require.Equal(k.t, []uint64{day, 1500}, []uint64{a.Term, a.Reserve})
	}},
	{"a batch takes a deposit for each device", gains{"poor": -10}, func(k *ruleKit) {
		k.ok("poor", &AuctionBatchOpen{FirstPrice, Full, 1000, 0, 0, 50, 100, 0, k.s.devices.sorted()[:2]})
		require.Equal(k.t, []Code{OK, ErrFunds}, BatchCodes(k.last))
	}},
	{"a requester wins", gains{"alice": 2000, "bob": -2000}, func(k *ruleKit) { k.award(k.request("bob"), "bob") }},
	{"a requester loses", gains{"alice": 2100, "carol": -2100}, func(k *ruleKit) {
		k.award(k.request("bob"), "bob", "carol")
	}},
	{"a requester does not bid", gains{"alice": 2030, "bob": -30, "carol": -2000}, func(k *ruleKit) {
		k.award(k.request("bob"), "carol")
	}},
	{"a requester does not reveal", gains{"alice": 30, "bob": -230, "treasury": 200}, func(k *ruleKit) {
		k.request("bob").commit(OK, "bob", 2000, 2000)
		k.at(3 * hourMS)
	}},
	{"a cancellation refunds the remaining hours", gains{"alice": 10, "bob": -10}, func(k *ruleKit) {
		k.request("bob")
		k.ok("admin1", &ParamSet{HoldPrice, 1, k.s.Version() + 2}, k.signer("admin2", RoleAdmin))
		k.at(hourMS)
		k.ok("alice", &DeviceCheckOut{k.d1})
	}},
	{"the refund is at most the bid", gains{"alice": 3000, "bob": -3000}, func(k *ruleKit) {
		k.ok("admin1", &ParamSet{HoldPrice, 1000, k.s.Version() + 2}, k.signer("admin2", RoleAdmin))
		k.award(k.request("bob"), "bob")
	}},
	{"the deposit covers the payment windows", gains{"bob": -730}, func(k *ruleKit) {
		k.ok("bob", &AuctionOpen{k.d1, FirstPrice, Bond, 1000, 100, 0, 50, 100, day})
	}},
	{"a second term follows the first", gains{"alice": 4000, "bob": -4000}, func(k *ruleKit) {
		k.award(k.request("alice"), "bob")
		k.award(k.request("alice"), "bob")
		k.grantEnds(2*hourMS+100+2*day, k.d1, "bob")
	}},

	{"a shorter unit must be signed", gains{"alice": 10, "bob": -10}, func(k *ruleKit) {
		k.topic("alice", 1000)
		k.topic("alice", 10)
		id := k.topic("alice", 999)
		k.refuse(ErrTermsChanged, "bob", &AccessBuy{id, 1, 5, nil, 0, 0})
		k.ok("bob", &AccessBuy{id, 1, 5, nil, 999, 120})
		k.topic("alice", 1000)
		k.ok("bob", &AccessBuy{id, 1, 5, nil, 0, 0})
		k.grantEnds(1999, id, "bob")
	}},
	{"a sale ends only the seller's grant", gains{"alice": 315, "bob": -5, "carol": -310}, func(k *ruleKit) {
		id := k.topic("alice", 40*day)
		k.ok("alice", &AccessBuy{id, 9, 45, nil, 0, 0})
		k.ok("bob", &AccessBuy{id, 1, 5, nil, 0, 0})
		k.ok("carol", &AccessBuy{id, 2, 10, nil, 0, 0})
		k.at(7)
		k.sell(ErrTermsChanged, 0)
		k.sell(ErrTermsChanged, 40*day-1)
		k.sell(OK, 40*day)
		k.grantEnds(7, id, "alice")
		k.grantEnds(40*day, id, "bob")
		k.grantEnds(80*day, id, "carol")
	}},
	{"a sale ends the seller's gateway and prices", gains{"alice": 300, "bob": -5, "carol": -295}, func(k *ruleKit) {
		id := k.topic("alice", 1000)
		k.ok("alice", &GatewaySet{k.d1, 112})
		k.ok("alice", &TariffPut{Station: k.d1})
		k.sell(OK, 0)
		k.ok("carol", &DeviceCheckIn{Device: k.d1})
		k.refuse(ErrRole, "gateway", &ReadingAppend{Device: k.d1, Seq: 1})
		k.refuse(ErrTariffChanged, "bob", &SessionReserve{k.d1, 1, 1, 100, 100})
		k.refuse(ErrTermsChanged, "bob", &AccessBuy{id, 1, 5, nil, 0, 122})
		k.topic("carol", 1000)
		k.refuse(ErrTermsChanged, "bob", &AccessBuy{id, 1, 5, nil, 0, 120})
		k.ok("bob", &AccessBuy{id, 1, 5, nil, 0, 122})
	}},
	{"the owner appoints the gateway and may revoke", nil, func(k *ruleKit) {
		k.refuse(ErrRole, "gateway", &ReadingAppend{k.d1, 1, 1, 0, 0})
		k.ok("alice", &GatewaySet{k.d1, 112})
		k.refuse(ErrRole, "oem2", &ReadingAppend{k.d1, 1, 1, 0, 0})
		k.ok("gateway", &ReadingAppend{k.d1, 1, 1, 0, 0})
		k.ok("d1", &ReadingAppend{k.d1, 2, 2, 0, 0})
		k.ok("alice", &DeviceRevoke{Device: k.d1})
		k.refuse(ErrRevoked, "d1", &ReadingAppend{k.d1, 3, 3, 0, 0})
	}},

	{"only the provider anchors a service's site", gains{"alice": -321}, func(k *ruleKit) {
		p := &AnchorReadings{Site: ServiceSite(k.service(Sampling, 0)), Slot: 1}
		seed := seedOf("new")
		k.ok("registrar", &AccountOpen{modelled.Public(seed), SchemeEd25519, Gateway, p.Site}, Signer{RoleNewKey, 0, seed})
		e := Envelope{Chain: kitChain, Sender: 1000, Nonce: 1, ValidUntil: Forever}
		require.Equal(k.t, ErrRole, k.apply(attempt{k.kit, e, p, []Signer{{RoleSender, 1000, seed}}}.op()))
		k.ok("p1", p)
	}},
	{"the oldest auditor is the default", gains{"alice": -321, "p1": 100, "auditor": 7}, func(k *ruleKit) {
		p := &SampleReport{Service: k.service(Sampling, 0), K: 1}
		k.refuse(ErrRole, "dave", p)
		k.ok("auditor", p)
	}},
	{"only the named auditor reports", gains{"alice": -321, "p1": 100, "dave": 7}, func(k *ruleKit) {
		p := &UptimeReport{Service: k.service(Uptime, 123), UpMS: 1000, TotalMS: 1000}
		k.refuse(ErrRole, "auditor", p)
		k.ok("dave", p)
	}},
	{"a named TEE reporter needs no role", gains{"alice": -321}, func(k *ruleKit) {
		p := &AttestedVerdict{Service: k.service(TEE, 121), Verdict: Pass}
		k.refuse(ErrRole, "auditor", p)
		k.refuse(ErrAttestation, "bob", p)
	}},
	{"bonuses end with the slashed stake", gains{"alice": -221, "p1": 400, "auditor": 21}, func(k *ruleKit) {
		id := k.service(Sampling, 0)
		for epoch, fails := range []uint16{1, 0, 0} {
			k.ok("auditor", &SampleReport{Service: id, Epoch: uint32(epoch), K: 1, Fails: fails})
			k.at(k.s.Now() + 1000)
		}
	}},

	{"an unused reservation pays for its time", gains{"alice": 51, "bob": -51}, func(k *ruleKit) {
		k.reserve(101, 51)
		k.refuse(ErrEscrow, "bob", &SessionReserve{k.d1, 2, 1, 50, hourMS / 2})
		k.at(hourMS)
	}},
	{"an unused reservation pays at least the hold cost", gains{"alice": 10, "bob": -10}, func(k *ruleKit) {
		k.reserve(2, 500)
		k.at(hourMS)
	}},
	{"a used reservation pays only the tariff", gains{"alice": 50, "bob": -50}, func(k *ruleKit) {
		id := k.reserve(0, 500)
		k.ok("d1", &SessionStart{Session: id})
		k.ok("d1", &SessionStop{Session: id, MeterWh: 2000}, k.signer("bob", RoleCounterparty))
	}},

	{"a market is its operator's until its slots are pruned", nil, func(k *ruleKit) {
		k.ok("operator", &SlotOpen{1, 1, 100, 10, 40})
		k.ok("operator", &SlotOpen{1, 2, 2 * day, 10, 40})
		k.ok("oem2", &SlotOpen{2, 1, 100, 10, 40})
		for _, now := range []uint64{2 * day, 3 * day, 31 * day, 32 * day} {
			k.refuse(ErrRole, "oem2", &SlotOpen{1, 3, k.s.Now() + 1, 10, 40})
			k.at(now)
		}
		k.ok("oem2", &SlotOpen{1, 3, 33 * day, 10, 40})
	}},
	{"collateral is released in two steps", gains{"alice": 40, "household": -40}, func(k *ruleKit) {
		k.orders()
		k.refuse(ErrFunds, "poor", &EnergyOrder{1, 1, Sell, 251, 10})
		k.gained(gains{"alice": -120, "household": -40})
		k.at(100)
		k.gained(gains{"alice": 40 - 80, "household": -40})
		k.ok("meter", &MeterDeliver{1, 1, 2000})
	}},
	{"collateral is lost without a report", gains{"alice": -40, "household": -40, "treasury": 80}, func(k *ruleKit) {
		k.orders()
		k.at(100)
		k.at(100 + day)
	}},
	{"a surplus is paid only from shortfalls", gains{"alice": 44, "household": -44}, func(k *ruleKit) {
		k.orders()
		k.at(100)
		k.ok("household", &MeterDeliver{1, 1, -2100})
		k.ok("meter", &MeterDeliver{1, 1, 9000})
	}},

	{"only the payee commissions", gains{"alice": 890, "bob": -900, "treasury": 10}, func(k *ruleKit) {
		k.escrow("bob", 900, 120)
		k.gained(gains{"bob": -950})
		k.refuse(ErrCustody, "dave", event(1, Commissioning, 0))
		k.ship()
		k.ok("bob", event(3, Receiving, 0))
	}},
	{"the receipt names the payee", gains{"alice": 890, "bob": -900, "treasury": 10}, func(k *ruleKit) {
		k.escrow("bob", 900, 0)
		k.ship()
		k.refuse(ErrTermsChanged, "bob", event(3, Receiving, 0))
		k.ok("bob", event(3, Receiving, 120))
	}},
	{"a stranger's escrow does not block a receipt", gains{"alice": -10, "dave": -50, "treasury": 60}, func(k *ruleKit) {
		k.escrow("dave", 900, 0)
		k.ship()
		k.ok("bob", event(3, Receiving, 0))
		k.at(5 * hourMS)
	}},
	{"delivery refunds the deposit up to the price", gains{"alice": -7, "dave": -50, "treasury": 57}, func(k *ruleKit) {
		k.escrow("dave", 3, 120)
		k.ship()
		k.ok("bob", event(3, Receiving, 0))
	}},
	{"a penalty reduces the refund", gains{"alice": -10, "dave": -50, "treasury": 60}, func(k *ruleKit) {
		k.escrow("dave", 900, 120)
		k.ship()
		warm := event(3, SensorReporting, 0)
		warm.Disposition = TempOffset + 81
		k.ok("alice", warm)
		k.ok("bob", event(4, Receiving, 0))
	}},
	{"an ended escrow is replaced", gains{"dave": -50, "bob": -21_601, "treasury": 50}, func(k *ruleKit) {
		k.escrow("dave", 0, 0)
		k.refuse(ErrPurchaseOrder, "bob", &ShipmentEscrow{Parcel: kitParcel, Consignee: 121, Deadline: day})
		k.at(day)
		k.ok("bob", &ShipmentEscrow{Parcel: kitParcel, Consignee: 121, Amount: 1, Deadline: 91 * day})
		k.at(90 * day) // the first escrow's retention must not end the second
	}},
	{"the custodian packs an empty parcel once", gains{"alice": -10, "treasury": 10}, func(k *ruleKit) {
		k.ok("alice", event(1, Commissioning, 0))
		p := event(2, Commissioning, 0)
		p.EventType, p.Action, p.EpcCount = AggregationEvent, ActionAdd, 2
		k.refuse(ErrCustody, "bob", p)
		k.ok("alice", p)
		p.EventHash = fill32(3)
		k.refuse(ErrCustody, "alice", p)
	}},

	{"a policy trusts only the gateway it names", gains{"bob": 498, "dave": 498, "carol": -996}, func(k *ruleKit) {
		k.ok("alice", &GatewaySet{k.d1, 112})
		k.ok("bob", &CoverPay{k.policy("bob", k.d1, 112), 1})
		k.ok("dave", &CoverPay{k.policy("dave", k.d1, 0), 1})
		k.ok("gateway", &ReadingAppend{k.d1, 1, 1, 100, 1})
		k.gained(gains{"bob": 498, "dave": -2, "carol": -996})
		k.ok("d1", &ReadingAppend{k.d1, 2, 2, 100, 1})
	}},
	{"a crowded device earns rent", gains{"alice": 10, "bob": -122, "dave": -132, "carol": -756}, func(k *ruleKit) {
		k.crowd(127)
		k.ok("bob", &CoverPay{k.policy("bob", k.d1, 0), 61})
		id := k.policy("dave", k.d1, 0)
		for _, minutes := range []uint32{59, 1, 1} { // only the second payment reaches a full hour
			k.ok("dave", &CoverPay{id, minutes})
		}
	}},
	{"a lapsed policy makes room and causes no rent", gains{"bob": -120, "carol": -380}, func(k *ruleKit) {
		k.crowd(256)
		lowest := k.s.covers.sorted()[0]
		p := &CoverPay{k.policy("bob", k.d1, 0), 60}
		k.refuse(ErrLimit, "bob", p)
		k.at(minuteMS)
		k.ok("bob", p)
		require.Equal(k.t, CoverClosed, k.s.covers.get(lowest).State)
	}},
}

func TestFairnessRules(t *testing.T) { testRuleCases(t, fairRules, fairnessCases) }

// testRuleCases also checks that the final state of each case survives a snapshot and can be rolled back.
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
			p := &AccessBuy{Topic: k.topic("alice", 1000), Units: 1, MaxTotal: 5}
			k.ok("alice", p)
			k.ok("bob", p)
			k.at(7)
			before := k.monitor
			k.sell(OK, 0)
			k.s.grants.mut(partyKey{p.Topic, c.consumer}).End = c.end
			require.ErrorContains(t, before.After(k.s), "grants: ", name)
		}}.run(t, fairRules)
	}
}
