// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// upgradeCases start under version 4 of the rules and end under version 5.
var upgradeCases = []ruleCase{
	{"new fields and parameters need version 5", nil, func(k *ruleKit) {
		payloads := []Payload{
			&DeviceClaim{},
			&GatewaySet{}, &DeviceCheckIn{WindowMS: 1}, &OwnershipTransfer{GrantsUntil: 1}, &AccessBuy{UnitMS: 1},
			&AccessBuy{Payee: 1}, &ServicePost{Mechanism: TEE, Auditor: 1}, &ServicePost{Mechanism: TEE, IntervalMS: 1},
			&ShipmentEscrow{Payee: 1}, &CoverOpen{Gateway: 1},
		}
		try := func(known bool) {
			for _, p := range payloads {
				require.Equal(k.t, known, k.do("alice", p) != ErrEncoding, "%#v", p)
			}
			for _, p := range []Param{HoldPrice, EscrowMS} {
				require.Equal(k.t, known, k.do("admin1", &ParamSet{p, 1, 999}, k.signer("admin2", RoleAdmin)) == OK, "%s", p)
			}
		}
		try(false)
		k.upgradeToV5()
		try(true)
	}},
	{"an auction keeps the requester's term", gains{"alice": 4000, "bob": -4000}, func(k *ruleKit) {
		k.award(k.requestAuction("dave"), "bob")
		a := k.requestAuction("dave")
		k.upgradeToV5()
		k.award(a, "bob")
		k.requireGrantEnd(k.s.Now()+dayMS, k.d1, "bob")
	}},
	{"a topic without a unit stops selling", nil, func(k *ruleKit) {
		id := k.offerTopic("alice", 0)
		k.upgradeToV5()
		k.mustReject(ErrTermsChanged, "bob", &AccessBuy{Topic: id, Units: 1, MaxTotal: 5})
	}},
	{"a service keeps its terms", gains{"alice": -321, "p1": 1100, "dave": 7, "treasury": -1000}, func(k *ruleKit) {
		id := k.startService(Sampling, 0)
		k.upgradeToV5()
		k.mustSend("dave", &SampleReport{Service: id, K: 1})
	}},
	{"a reservation expires without a fee", nil, func(k *ruleKit) {
		k.reserve(100, 500)
		k.upgradeToV5()
		k.advanceTo(hourMS)
	}},
	{"a slot needs no collateral", gains{"alice": 40, "household": -20, "treasury": -20}, func(k *ruleKit) {
		k.placeOrders()
		k.upgradeToV5()
		k.mustSend("poor", &EnergyOrder{1, 1, Sell, 9000, 40})
		k.advanceTo(100)
		k.mustSend("household", &MeterDeliver{1, 1, 0})
		k.advanceTo(2 * dayMS)
	}},
	{"an escrow pays an unnamed shipper", gains{"alice": 900, "bob": -900}, func(k *ruleKit) {
		k.openEscrow("bob", 900, 0)
		k.ship()
		k.upgradeToV5()
		k.mustSend("bob", event(3, Receiving, 0))
	}},
	{"an escrow expires without a fee", nil, func(k *ruleKit) {
		k.openEscrow("bob", 900, 0)
		k.upgradeToV5()
		k.advanceTo(dayMS)
	}},
	{"a policy pays no rent", gains{"bob": -120, "carol": -380}, func(k *ruleKit) {
		id := k.openPolicy("bob", k.d1, 0)
		k.addFreePolicies(128)
		k.upgradeToV5()
		k.mustSend("bob", &CoverPay{id, 60})
	}},
	{"a policy trusts an unnamed gateway", gains{"bob": 498, "carol": -498}, func(k *ruleKit) {
		k.mustSend("bob", &CoverPay{k.openPolicy("bob", k.d0, 0), 1})
		k.upgradeToV5()
		k.mustSend("alice", &GatewaySet{k.d0, 112})
		k.mustSend("gateway", &ReadingAppend{k.d0, 1, 1, 100, 1})
	}},
}

func TestUpgradeToVersion5(t *testing.T) { testRuleCases(t, tier2RulesVersion, upgradeCases) }
