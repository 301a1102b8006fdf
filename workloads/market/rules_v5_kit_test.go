// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// gains maps account names, and "treasury", to the change of their balance since genesis.
type gains map[string]int64

// ruleCase is a history and its exact effect on all balances.
type ruleCase struct {
	name string
	want gains
	play func(*ruleKit)
}

// ruleKit has alice's devices d0, without an account, and d1, with one.
type ruleKit struct {
	*kit
	genesis  *Genesis
	d0, d1   ID
	raisedAt int // index in the log of the first operation after the upgrade, or -1
}

// run plays the case from a version of the rules. hold_price is 10 if that is version 5, and the default otherwise.
func (c ruleCase) run(t testing.TB, rules uint8) *ruleKit {
	k := &ruleKit{raisedAt: -1}
	k.kit = newKit(ruled{t, rules}, withDevice("d0"), withDevice("d1"), withTier2, withRivals, func(g *Genesis) {
		if k.genesis, g.Kitty = g, 10_000; rules >= fairRules {
			withParam(HoldPrice, 10)(g)
		}
	})
	k.d0, k.d1 = k.deviceID("d0"), k.deviceID("d1")
	c.play(k)
	k.gained(c.want)
	return k
}

// gained requires these gains, and no change of any other balance.
func (k *ruleKit) gained(want gains) {
	k.t.Helper()
	byID, got := make(map[uint64]int64), make(map[uint64]int64)
	for name, amount := range want {
		byID[accountNamed(name)] = amount // the treasury is 0
	}
	for _, a := range k.genesis.Accounts {
		if now := k.s.accounts.get(a.ID).Balance; now != a.Balance {
			got[a.ID] = int64(now - a.Balance)
		}
	}
	if now := k.s.Pot(Kitty); now != k.genesis.Kitty {
		got[0] = int64(now - k.genesis.Kitty)
	}
	require.Equal(k.t, byID, got)
}

// raise upgrades the ledger to version 5 of the rules.
func (k *ruleKit) raise() {
	k.raisedAt = len(k.log)
	RaiseRules(k.s)
	k.ok("alice", &Transfer{To: 120})
}

func (k *ruleKit) create(name string, p Payload) ID {
	k.t.Helper()
	k.ok(name, p)
	return k.resultID()
}

// request opens an auction of d1 that lasts three started hours.
func (k *ruleKit) request(name string) *sale {
	end := k.s.Now() + 2*hourMS
	return &sale{k.kit, k.create(name, &AuctionOpen{k.d1, FirstPrice, Full, 1500, 0, day, end, end + 100, 0})}
}

// award completes an auction in which each bidder offers 100 more than the previous one, starting at 2,000.
func (k *ruleKit) award(a *sale, bidders ...string) {
	for i, name := range bidders {
		a.commit(OK, name, 2000+100*uint64(i), 3000)
	}
	k.at(a.auction().CommitUntil)
	for i, name := range bidders {
		a.reveal(OK, name, 2000+100*uint64(i))
	}
	k.at(a.auction().RevealUntil)
	k.ok("alice", &KeyDeliver{Auction: a.id, SealedKey: make([]byte, SealedSize)})
}

func (k *ruleKit) grantEnds(want uint64, object ID, name string) {
	k.t.Helper()
	g, _ := k.s.Grant(object, accountNamed(name))
	require.Equal(k.t, want, g.End)
}

// topic offers d1's live topic at 5 a unit.
func (k *ruleKit) topic(owner string, unitMS uint64) ID {
	return k.create(owner, &TopicPut{Device: k.d1, Kind: Live, UnitPrice: 5, UnitMS: unitMS})
}

// sell sells d1 to carol for 300.
func (k *ruleKit) sell(want Code, grantsUntil uint64) {
	k.t.Helper()
	p := &OwnershipTransfer{k.d1, k.s.devices.get(k.d1).Head, 122, 300, grantsUntil}
	require.Equal(k.t, want, k.do("alice", p, k.signer("carol", RoleCounterparty)))
}

// service has p1 serve alice for three epochs at 100, with a stake of 1,000 and a fee of 7. The first is due.
func (k *ruleKit) service(m Mechanism, auditor uint64) ID {
	id := k.create("alice", &ServicePost{
		PriceMax: 100, PanelFee: 7, EpochMS: 1000, Epochs: 3, Budget: 321, Mechanism: m, SampleK: 1, Auditor: auditor,
	})
	k.ok("p1", &ProviderOffer{id, 100, 1000, 9000, 3, ID{}})
	k.at(2000)
	return id
}

// reserve has bob reserve d1 for half an hour.
func (k *ruleKit) reserve(hourPrice, maxCost uint64) ID {
	k.ok("alice", &TariffPut{Station: k.d1, KwhPrice: 25, HourPrice: hourPrice})
	return k.create("bob", &SessionReserve{k.d1, 1, 1, maxCost, hourMS / 2})
}

// orders has alice offer 3 kWh and the household bid for 2 kWh, at 20 in a band of 10 to 40. The gate is at 100.
func (k *ruleKit) orders() {
	k.ok("operator", &SlotOpen{1, 1, 100, 10, 40})
	k.ok("alice", &EnergyOrder{1, 1, Sell, 3000, 20})
	k.ok("household", &EnergyOrder{1, 1, Buy, 2000, 20})
}

// escrow locks a price for five hours, with bob as consignee.
func (k *ruleKit) escrow(buyer string, amount, payee uint64) {
	k.ok(buyer, &ShipmentEscrow{kitParcel, 121, amount, k.s.Now() + 5*hourMS, 80, 10_000, payee})
}

// ship has alice commission the parcel and ship it to bob.
func (k *ruleKit) ship() {
	k.ok("alice", event(1, Commissioning, 0))
	k.ok("alice", event(2, Shipping, 121))
}

// policy has carol insure an account for 500, at 2 a minute.
func (k *ruleKit) policy(insured string, device ID, gateway uint64) ID {
	return k.create("carol", &CoverOpen{accountNamed(insured), device, 1, 100, 500, 2, gateway})
}

// crowd has alice pay one minute of the given number of free policies on d1. It skips the invariant checks for speed.
func (k *ruleKit) crowd(policies int) {
	apply := func(p Payload) {
		op := k.try("alice", p).op()
		k.log, k.last = append(k.log, op), k.s.Apply(op, k.verify)
		require.Equal(k.t, OK, CodeOf(k.last))
	}
	for range policies {
		apply(&CoverOpen{Insured: 120, Device: k.d1})
		apply(&CoverPay{k.resultID(), 1})
	}
	k.monitor = Monitor{}
}
