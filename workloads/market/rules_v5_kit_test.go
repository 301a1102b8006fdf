// SPDX-License-Identifier: Apache-2.0

package market

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// gains maps account names, and "treasury", to the change of their balance since genesis.
type gains map[string]int64

// ruleCase is a sequence of transactions and its expected effect on all balances.
type ruleCase struct {
	name string
	want gains
	play func(*ruleKit)
}

// ruleKit is a test ledger in which alice owns two devices. Device d1 has its own account, and d0 does not.
type ruleKit struct {
	*kit
	genesis      *Genesis
	d0, d1       ID
	upgradeIndex int // index in the log of the first operation after the upgrade, or -1
}

// run plays the case on a ledger that starts with the given version of the rules. HoldPrice is set to 10 if that
// version is at least 5.
func (c ruleCase) run(t testing.TB, rules uint8) *ruleKit {
	k := &ruleKit{upgradeIndex: -1}
	k.kit = newKit(testWithRules{t, rules}, withDevice("d0"), withDevice("d1"), withTier2, withRivals, func(g *Genesis) {
		if k.genesis, g.Kitty = g, 10_000; rules >= rulesV5 {
			withParam(HoldPrice, 10)(g)
		}
	})
	k.d0, k.d1 = k.deviceID("d0"), k.deviceID("d1")
	c.play(k)
	k.requireGains(c.want)
	return k
}

// requireGains checks that the balances changed as listed in want, and that no other balance changed.
func (k *ruleKit) requireGains(want gains) {
	k.t.Helper()
	byID, got := make(map[uint64]int64), make(map[uint64]int64)
	for name, amount := range want {
		byID[accountNamed(name)] = amount // the name "treasury" maps to 0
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

// upgradeToV5 upgrades the ledger to version 5 of the rules.
func (k *ruleKit) upgradeToV5() {
	k.upgradeIndex = len(k.log)
	RaiseRules(k.s)
	k.mustSend("alice", &Transfer{To: 120})
}

func (k *ruleKit) create(name string, p Payload) ID {
	k.t.Helper()
	k.mustSend(name, p)
	return k.resultID()
}

// requestAuction opens an auction of d1 that lasts just over two hours, so the requester pays for three started hours.
func (k *ruleKit) requestAuction(name string) *auctionFixture {
	end := k.s.Now() + 2*hourMS
	return &auctionFixture{k.kit, k.create(name, &AuctionOpen{k.d1, FirstPrice, Full, 1500, 0, dayMS, end, end + 100, 0})}
}

// award completes an auction in which each bidder offers 100 more than the previous one, starting at 2,000.
func (k *ruleKit) award(a *auctionFixture, bidders ...string) {
	for i, name := range bidders {
		a.commit(OK, name, 2000+100*uint64(i), 3000)
	}
	k.advanceTo(a.auction().CommitUntil)
	for i, name := range bidders {
		a.reveal(OK, name, 2000+100*uint64(i))
	}
	k.advanceTo(a.auction().RevealUntil)
	k.mustSend("alice", &KeyDeliver{Auction: a.id, SealedKey: make([]byte, SealedSize)})
}

func (k *ruleKit) requireGrantEnd(want uint64, object ID, name string) {
	k.t.Helper()
	g, _ := k.s.Grant(object, accountNamed(name))
	require.Equal(k.t, want, g.End)
}

// offerTopic offers d1's live topic at 5 a unit.
func (k *ruleKit) offerTopic(owner string, unitMS uint64) ID {
	return k.create(owner, &TopicPut{Device: k.d1, Kind: Live, UnitPrice: 5, UnitMS: unitMS})
}

// sell sells d1 to carol for 300.
func (k *ruleKit) sell(want Code, grantsUntil uint64) {
	k.t.Helper()
	p := &OwnershipTransfer{k.d1, k.s.devices.get(k.d1).Head, 122, 300, grantsUntil}
	require.Equal(k.t, want, k.do("alice", p, k.signer("carol", RoleCounterparty)))
}

// startService has p1 serve alice for three epochs, with a price of 100, a stake of 1,000 and a fee of 7. On return,
// the first epoch awaits its verdict.
func (k *ruleKit) startService(m Mechanism, auditor uint64) ID {
	id := k.create("alice", &ServicePost{
		PriceMax: 100, PanelFee: 7, EpochMS: 1000, Epochs: 3, Budget: 321, Mechanism: m, SampleK: 1, Auditor: auditor,
	})
	k.mustSend("p1", &ProviderOffer{id, 100, 1000, 9000, 3, ID{}})
	k.advanceTo(2000)
	return id
}

// reserve has bob reserve d1 for half an hour.
func (k *ruleKit) reserve(hourPrice, maxCost uint64) ID {
	k.mustSend("alice", &TariffPut{Station: k.d1, KwhPrice: 25, HourPrice: hourPrice})
	return k.create("bob", &SessionReserve{k.d1, 1, 1, maxCost, hourMS / 2})
}

// placeOrders opens an energy slot that accepts prices from 10 to 40 until time 100. Alice then offers 3 kWh and the
// household bids for 2 kWh, both at a price of 20.
func (k *ruleKit) placeOrders() {
	k.mustSend("operator", &SlotOpen{1, 1, 100, 10, 40})
	k.mustSend("alice", &EnergyOrder{1, 1, Sell, 3000, 20})
	k.mustSend("household", &EnergyOrder{1, 1, Buy, 2000, 20})
}

// openEscrow locks a price for five hours, with bob as consignee.
func (k *ruleKit) openEscrow(buyer string, amount, payee uint64) {
	k.mustSend(buyer, &ShipmentEscrow{kitParcel, 121, amount, k.s.Now() + 5*hourMS, 80, 10_000, payee})
}

// ship has alice commission the parcel and ship it to bob.
func (k *ruleKit) ship() {
	k.mustSend("alice", event(1, Commissioning, 0))
	k.mustSend("alice", event(2, Shipping, 121))
}

// openPolicy has carol insure an account for 500, at 2 a minute.
func (k *ruleKit) openPolicy(insured string, device ID, gateway uint64) ID {
	return k.create("carol", &CoverOpen{accountNamed(insured), device, 1, 100, 500, 2, gateway})
}

// addFreePolicies has alice open the given number of free policies on d1, each for one minute. It skips the invariant
// checks for speed.
func (k *ruleKit) addFreePolicies(policies int) {
	apply := func(p Payload) {
		op := k.prepare("alice", p).op()
		k.log, k.lastResult = append(k.log, op), k.s.Apply(op, k.verify)
		require.Equal(k.t, OK, CodeOf(k.lastResult))
	}
	for range policies {
		apply(&CoverOpen{Insured: 120, Device: k.d1})
		apply(&CoverPay{k.resultID(), 1})
	}
	k.monitor = Monitor{}
}
