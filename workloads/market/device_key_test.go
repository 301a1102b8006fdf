// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func (k *kit) rekeyDevice(sender, device, key string) attempt {
	p := &DeviceRekey{k.deviceID(device), modelled.Public(seedOf(key))}
	return k.try(sender, p, Signer{RoleDevice, 0, seedOf(key)})
}

// replaceKey makes alice install the key "new".
func (k *kit) replaceKey(device string) {
	require.Equal(k.t, OK, k.apply(k.rekeyDevice("alice", device, "new").op()))
}

func rekeysDevice(sender, device, key string) func(testing.TB) attempt {
	return func(t testing.TB) attempt { return newTier2Kit(t).rekeyDevice(sender, device, key) }
}

var deviceKeyRefusals = []refusal{
	{OK, rekeysDevice("alice", "d1", "new")},
	{ErrDeviceUnknown, rekeysDevice("alice", "fresh", "new")},
	{ErrNotOwner, rekeysDevice("oem", "d1", "new")},
	{ErrNotOwner, rekeysDevice("d1", "d1", "new")},
	{ErrRevoked, rekeysDevice("alice", "d2", "new")},
	{ErrKeyInUse, rekeysDevice("alice", "d1", "bob")},
	{ErrKeyInUse, rekeysDevice("alice", "d1", "busy")},
}

// channelToDevice opens bob's channel to d1, and returns a function that builds its claims.
func (k *ruleKit) channelToDevice() func(cum uint64) *ChannelClaim {
	id := k.create("bob", &ChannelOpen{Payee: accountNamed("d1"), Deposit: 600, SettleMS: 100})
	return func(cum uint64) *ChannelClaim {
		p := SignPromise(modelled, seedOf("bob"), kitChain, id, cum)
		return p.Claim()
	}
}

var deviceKeyCases = []ruleCase{
	{"a channel pays the owner", gains{"alice": 600, "bob": -600}, func(k *ruleKit) {
		k.ok("d1", k.channelToDevice()(600))
	}},
	{"a stale claim voids no earnings", gains{"alice": 500, "bob": -500}, func(k *ruleKit) {
		claim := k.channelToDevice()
		k.ok("d1", claim(0))
		k.ok("d1", claim(500))
		k.refuse(ErrChannelState, "d1", claim(100))
		k.gained(gains{"bob": -600})
		k.at(100)
	}},
	{"the owner closes at the largest claim", gains{"alice": 500, "bob": -500}, func(k *ruleKit) {
		claim := k.channelToDevice()
		k.ok("d1", claim(500))
		k.ok("alice", claim(100))
	}},
	{"a sale leaves earnings to the seller", gains{"alice": 500, "bob": -500}, func(k *ruleKit) {
		claim := k.channelToDevice()
		sale := &OwnershipTransfer{Device: k.d1, PrevLink: k.s.devices.get(k.d1).Head, To: accountNamed("carol")}
		k.ok("alice", sale, k.signer("carol", RoleCounterparty))
		k.refuse(ErrWrongParty, "carol", claim(0))
		k.ok("alice", claim(500))
	}},
	{"a sale does not transfer the seller's account", nil, func(k *ruleKit) {
		sell := func(from, to string) Code {
			sale := &OwnershipTransfer{Device: k.d1, PrevLink: k.s.devices.get(k.d1).Head, To: accountNamed(to)}
			return k.apply(k.try(from, sale, k.signer(to, RoleCounterparty)).op())
		}
		require.Equal(k.t, OK, sell("alice", "d1"))
		require.Equal(k.t, ErrBusy, sell("d1", "carol"))
		require.Equal(k.t, OK, k.apply(k.rekeyDevice("d1", "d1", "new").op()))
		require.Equal(k.t, OK, sell("d1", "carol"))
		require.Equal(k.t, OK, k.apply(k.rekeyDevice("carol", "d1", "thief").op()))
		require.EqualValues(k.t, modelled.Public(seedOf("d1")), k.account("d1").Key)
	}},
	{"only the owner replaces the key", nil, func(k *ruleKit) {
		k.rekey(ErrRole, "d1", "d1", "thief")
		k.rekey(ErrRole, "registrar", "d1", "thief")
		k.replaceKey("d1")
		reading := &ReadingAppend{Device: k.d1, Seq: 1}
		require.Equal(k.t, ErrSignature, k.do("d1", reading))
		require.Equal(k.t, OK, k.signedBy("new", "d1", reading))
		require.Equal(k.t, ErrKeyInUse, k.apply(k.rekeyDevice("alice", "d1", "d1").op()))
		k.refuse(ErrDeviceExists, "bob", k.certified("oem", "new", fill16(0x4D)), Signer{RoleDevice, 0, seedOf("new")})
	}},
	{"an account with an office keeps its key", nil, func(k *ruleKit) {
		k.rekey(OK, "admin1", "admin1", "d0")
		k.replaceKey("d0")
		require.EqualValues(k.t, modelled.Public(seedOf("d0")), k.account("admin1").Key)
	}},
	{"a replaced meter key reports for no account", nil, func(k *ruleKit) {
		k.replaceKey("meter")
		k.rekey(OK, "household", "household", "meter")
		require.Equal(k.t, accountNamed("alice"), k.s.MeteredBy(accountNamed("meter")))
		require.Zero(k.t, k.s.MeteredBy(accountNamed("household")))
	}},
	{"a meter costs at most the collateral", gains{"alice": -20, "bob": -20, "treasury": 40}, func(k *ruleKit) {
		k.ok("operator", &SlotOpen{1, 1, 100, 5, 40})
		k.ok("alice", &EnergyOrder{1, 1, Sell, 1000, 20})
		k.ok("bob", &EnergyOrder{1, 1, Buy, 1000, 20})
		k.at(100)
		k.ok("meter", &MeterDeliver{1, 1, -25_000})
	}},
	{"a policy trusts the key at its opening", gains{"carol": -5070, "alice": 70}, func(k *ruleKit) {
		insure := func(sum uint64) *CoverPay {
			pay := &CoverPay{k.create("carol", &CoverOpen{Insured: 120, Device: k.d1, Sum: sum}), 1}
			k.ok("alice", pay)
			return pay
		}
		earlier := insure(5000)
		k.replaceKey("d1")
		insure(70)
		k.refuse(ErrTermsChanged, "alice", earlier)
		require.Equal(k.t, OK, k.signedBy("new", "d1", &ReadingAppend{Device: k.d1, Seq: 1}))
	}},
	{"a device chooses no password", gains{"alice": 2000, "bob": -2000}, func(k *ruleKit) {
		id := k.create("alice", &AuctionOpen{
			Device: k.d1, Kind: FirstPrice, Mode: Full, Reserve: 1000, CommitUntil: 100, RevealUntil: 200,
		})
		k.ok("bob", &BidCommit{id, BidCommitment(kitChain, id, 121, 2000, Hash{}), 2000})
		k.at(100)
		k.ok("bob", &BidReveal{Auction: id, Amount: 2000})
		k.at(200)
		k.ok("d1", &KeyDeliver{id, make([]byte, SealedSize), fill32(1)})
		g, _ := k.s.Grant(k.d1, 121)
		require.Equal(k.t, Grant{Start: 200, End: 200 + 30*day, Ref: id}, g)
	}},
}

func TestDeviceKeyRules(t *testing.T) {
	for _, c := range deviceKeyCases {
		t.Run(c.name, func(t *testing.T) { c.run(t, soundRules).checkReplay() })
	}
}

func TestDeviceKeyRulesBeginAtTheUpgrade(t *testing.T) {
	ruleCase{want: gains{"d1": 100, "alice": 500, "bob": -600}, play: func(k *ruleKit) {
		k.refuse(ErrEncoding, "alice", &DeviceRekey{})
		k.refuse(ErrEncoding, "bob", &ChannelOpen{Price: 1})
		k.ok("d1", k.channelToDevice()(100))
		claim := k.channelToDevice()
		k.refuse(ErrWrongParty, "alice", claim(500))
		c := committeeOf(1, 1, 0, 1, 2, 3)
		c.Rules = soundRules
		k.seat(c)
		k.ok("alice", claim(500))
	}}.run(t, fairRules)
}

// deviceKeys drafts a key change, or a transaction that a device's account or its owner may send.
func (c *txGenerator) deviceKeys() (uint64, Payload, []Signer) {
	account, seed := c.one("d1", "d2", "meter"), seedOf(fmt.Sprint("spare", c.n(spareKeys)))
	switch c.n(10) {
	case 0:
		d := pick(c, c.s.devices)
		return c.ownerOf(d), &DeviceRekey{d, modelled.Public(seed)}, []Signer{{RoleDevice, 0, seed}}
	case 1:
		return account, &AccountRekey{account, modelled.Public(seed), SchemeEd25519}, []Signer{{RoleNewKey, 0, seed}}
	case 2:
		return account, &KeyDeliver{Auction: c.liveAuction(PhaseAwarded), SealedKey: c.sealed()}, nil
	case 3, 4, 5:
		return c.trader(), &ChannelOpen{account, c.amount(), c.onGrid(100 + c.u(500)), c.u(3)}, nil
	}
	id := live(c, c.s.channels, func(v *Channel) bool { return v.State != ChannelClosed && v.Owner != 0 })
	v, _ := c.s.Channel(id)
	p := SignPromise(modelled, c.payerSecret(&v), kitChain, id, c.amount())
	return c.mostly(v.Payee, v.Owner), p.Claim(), nil
}
