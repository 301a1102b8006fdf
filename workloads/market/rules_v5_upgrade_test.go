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
		k.raise()
		try(true)
	}},
	{"an auction keeps the requester's term", gains{"alice": 4000, "bob": -4000}, func(k *ruleKit) {
		k.award(k.request("dave"), "bob")
		a := k.request("dave")
		k.raise()
		k.award(a, "bob")
		k.grantEnds(k.s.Now()+day, k.d1, "bob")
	}},
	{"a topic without a unit stops selling", nil, func(k *ruleKit) {
		id := k.topic("alice", 0)
		k.raise()
		k.refuse(ErrTermsChanged, "bob", &AccessBuy{Topic: id, Units: 1, MaxTotal: 5})
	}},
	{"a service keeps its terms", gains{"alice": -321, "p1": 1100, "dave": 7, "treasury": -1000}, func(k *ruleKit) {
		id := k.service(Sampling, 0)
		k.raise()
		k.ok("dave", &SampleReport{Service: id, K: 1})
	}},
	{"a reservation expires without a fee", nil, func(k *ruleKit) {
		k.reserve(100, 500)
		k.raise()
		k.at(hourMS)
	}},
	{"a slot needs no collateral", gains{"alice": 40, "household": -20, "treasury": -20}, func(k *ruleKit) {
		k.orders()
		k.raise()
		k.ok("poor", &EnergyOrder{1, 1, Sell, 9000, 40})
		k.at(100)
		k.ok("household", &MeterDeliver{1, 1, 0})
		k.at(2 * day)
	}},
	{"an escrow pays an unnamed shipper", gains{"alice": 900, "bob": -900}, func(k *ruleKit) {
		k.escrow("bob", 900, 0)
		k.ship()
		k.raise()
		k.ok("bob", event(3, Receiving, 0))
	}},
	{"an escrow expires without a fee", nil, func(k *ruleKit) {
		k.escrow("bob", 900, 0)
		k.raise()
		k.at(day)
	}},
	{"a policy pays no rent", gains{"bob": -120, "carol": -380}, func(k *ruleKit) {
		id := k.policy("bob", k.d1, 0)
		k.crowd(128)
		k.raise()
		k.ok("bob", &CoverPay{id, 60})
	}},
	{"a policy trusts an unnamed gateway", gains{"bob": 498, "carol": -498}, func(k *ruleKit) {
		k.ok("bob", &CoverPay{k.policy("bob", k.d0, 0), 1})
		k.raise()
		k.ok("alice", &GatewaySet{k.d0, 112})
		k.ok("gateway", &ReadingAppend{k.d0, 1, 1, 100, 1})
	}},
}

func TestUpgradeToVersion5(t *testing.T) { testRuleCases(t, tier2Rules, upgradeCases) }
