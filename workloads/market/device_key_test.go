// SPDX-License-Identifier: Apache-2.0

package market

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func (k *kit) rekeyDevice(sender, device, key string) preparedTx {
	p := &DeviceRekey{k.deviceID(device), modelledScheme.Public(seedOf(key))}
	return k.prepare(sender, p, Signer{RoleDevice, 0, seedOf(key)})
}

// replaceKey makes alice install the key "new".
func (k *kit) replaceKey(device string) {
	require.Equal(k.t, OK, k.apply(k.rekeyDevice("alice", device, "new").op()))
}

func attemptDeviceRekey(sender, device, key string) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx { return newTier2Kit(t).rekeyDevice(sender, device, key) }
}

var deviceKeyRefusals = []rejectionCase{
	{OK, attemptDeviceRekey("alice", "d1", "new")},
	{ErrDeviceUnknown, attemptDeviceRekey("alice", "fresh", "new")},
	{ErrNotOwner, attemptDeviceRekey("oem", "d1", "new")},
	{ErrNotOwner, attemptDeviceRekey("d1", "d1", "new")},
	{ErrRevoked, attemptDeviceRekey("alice", "d2", "new")},
	{ErrKeyInUse, attemptDeviceRekey("alice", "d1", "bob")},
	{ErrKeyInUse, attemptDeviceRekey("alice", "d1", "busy")},
}

// channelToDevice opens bob's channel to d1, and returns a function that builds its claims.
func (k *ruleKit) channelToDevice() func(cum uint64) *ChannelClaim {
	id := k.create("bob", &ChannelOpen{Payee: accountNamed("d1"), Deposit: 600, SettleMS: 100})
	return func(cum uint64) *ChannelClaim {
		p := SignPromise(modelledScheme, seedOf("bob"), kitChain, id, cum)
		return p.Claim()
	}
}

var deviceKeyCases = []ruleCase{
	{"a channel pays the owner", gains{"alice": 600, "bob": -600}, func(k *ruleKit) {
		k.mustSend("d1", k.channelToDevice()(600))
	}},
	{"a stale claim voids no earnings", gains{"alice": 500, "bob": -500}, func(k *ruleKit) {
		claim := k.channelToDevice()
		k.mustSend("d1", claim(0))
		k.mustSend("d1", claim(500))
		k.mustReject(ErrChannelState, "d1", claim(100))
		k.requireGains(gains{"bob": -600})
		k.advanceTo(100)
	}},
	{"the owner closes at the largest claim", gains{"alice": 500, "bob": -500}, func(k *ruleKit) {
		claim := k.channelToDevice()
		k.mustSend("d1", claim(500))
		k.mustSend("alice", claim(100))
	}},
	{"a sale leaves earnings to the seller", gains{"alice": 500, "bob": -500}, func(k *ruleKit) {
		claim := k.channelToDevice()
		sale := &OwnershipTransfer{Device: k.d1, PrevLink: k.s.devices.get(k.d1).Head, To: accountNamed("carol")}
		k.mustSend("alice", sale, k.signer("carol", RoleCounterparty))
		k.mustReject(ErrWrongParty, "carol", claim(0))
		k.mustSend("alice", claim(500))
	}},
	{"a sale does not transfer the seller's account", nil, func(k *ruleKit) {
		sell := func(from, to string) Code {
			sale := &OwnershipTransfer{Device: k.d1, PrevLink: k.s.devices.get(k.d1).Head, To: accountNamed(to)}
			return k.apply(k.prepare(from, sale, k.signer(to, RoleCounterparty)).op())
		}
		require.Equal(k.t, OK, sell("alice", "d1"))
		require.Equal(k.t, ErrBusy, sell("d1", "carol"))
		require.Equal(k.t, OK, k.apply(k.rekeyDevice("d1", "d1", "new").op()))
		require.Equal(k.t, OK, sell("d1", "carol"))
		require.Equal(k.t, OK, k.apply(k.rekeyDevice("carol", "d1", "thief").op()))
		require.EqualValues(k.t, modelledScheme.Public(seedOf("d1")), k.account("d1").Key)
	}},
	{"only the owner replaces the key", nil, func(k *ruleKit) {
		k.rekey(ErrRole, "d1", "d1", "thief")
		k.rekey(ErrRole, "registrar", "d1", "thief")
		k.replaceKey("d1")
		reading := &ReadingAppend{Device: k.d1, Seq: 1}
		require.Equal(k.t, ErrSignature, k.do("d1", reading))
		require.Equal(k.t, OK, k.sendSignedBy("new", "d1", reading))
		require.Equal(k.t, ErrKeyInUse, k.apply(k.rekeyDevice("alice", "d1", "d1").op()))
		k.mustReject(ErrDeviceExists, "bob", k.certifiedClaim("oem", "new", fill16(0x4D)),
			Signer{RoleDevice, 0, seedOf("new")})
	}},
	{"an account with an office keeps its key", nil, func(k *ruleKit) {
		k.rekey(OK, "admin1", "admin1", "d0")
		k.replaceKey("d0")
		require.EqualValues(k.t, modelledScheme.Public(seedOf("d0")), k.account("admin1").Key)
	}},
	{"a replaced meter key reports for no account", nil, func(k *ruleKit) {
		k.replaceKey("meter")
		k.rekey(OK, "household", "household", "meter")
		require.Equal(k.t, accountNamed("alice"), k.s.MeteredBy(accountNamed("meter")))
		require.Zero(k.t, k.s.MeteredBy(accountNamed("household")))
	}},
	{"a meter costs at most the collateral", gains{"alice": -20, "bob": -20, "treasury": 40}, func(k *ruleKit) {
		k.mustSend("operator", &SlotOpen{1, 1, 100, 5, 40})
		k.mustSend("alice", &EnergyOrder{1, 1, Sell, 1000, 20})
		k.mustSend("bob", &EnergyOrder{1, 1, Buy, 1000, 20})
		k.advanceTo(100)
		k.mustSend("meter", &MeterDeliver{1, 1, -25_000})
	}},
	{"a policy trusts the key at its opening", gains{"carol": -5070, "alice": 70}, func(k *ruleKit) {
		insure := func(sum uint64) *CoverPay {
			pay := &CoverPay{k.create("carol", &CoverOpen{Insured: 120, Device: k.d1, Sum: sum}), 1}
			k.mustSend("alice", pay)
			return pay
		}
		earlier := insure(5000)
		k.replaceKey("d1")
		insure(70)
		k.mustReject(ErrTermsChanged, "alice", earlier)
		require.Equal(k.t, OK, k.sendSignedBy("new", "d1", &ReadingAppend{Device: k.d1, Seq: 1}))
	}},
	{"a device chooses no password", gains{"alice": 2000, "bob": -2000}, func(k *ruleKit) {
		id := k.create("alice", &AuctionOpen{
			Device: k.d1, Kind: FirstPrice, Mode: Full, Reserve: 1000, CommitUntil: 100, RevealUntil: 200,
		})
		k.mustSend("bob", &BidCommit{id, BidCommitment(kitChain, id, 121, 2000, Hash{}), 2000})
		k.advanceTo(100)
		k.mustSend("bob", &BidReveal{Auction: id, Amount: 2000})
		k.advanceTo(200)
		k.mustSend("d1", &KeyDeliver{id, make([]byte, SealedSize), fill32(1)})
		g, _ := k.s.Grant(k.d1, 121)
		require.Equal(k.t, Grant{Start: 200, End: 200 + 30*dayMS, Ref: id}, g)
	}},
}

func TestDeviceKeyRules(t *testing.T) {
	for _, c := range deviceKeyCases {
		t.Run(c.name, func(t *testing.T) { c.run(t, rulesV6).checkReplay() })
	}
}

func TestDeviceKeyRulesBeginAtTheUpgrade(t *testing.T) {
	ruleCase{want: gains{"d1": 100, "alice": 500, "bob": -600}, play: func(k *ruleKit) {
		k.mustReject(ErrEncoding, "alice", &DeviceRekey{})
		k.mustReject(ErrEncoding, "bob", &ChannelOpen{Price: 1})
		k.mustSend("d1", k.channelToDevice()(100))
		claim := k.channelToDevice()
		k.mustReject(ErrWrongParty, "alice", claim(500))
		c := committeeOf(1, 1, 0, 1, 2, 3)
		c.Rules = rulesV6
		k.installCommittee(c)
		k.mustSend("alice", claim(500))
	}}.run(t, rulesV5)
}

// draftDeviceKeyTx drafts a key change, or a transaction that a device's account or its owner may send.
func (c *txGenerator) draftDeviceKeyTx() (uint64, Payload, []Signer) {
	account, seed := c.pickAccount("d1", "d2", "meter"), seedOf(fmt.Sprint("spare", c.intN(spareKeyCount)))
	switch c.intN(10) {
	case 0:
		d := pick(c, c.s.devices)
		return c.ownerOf(d), &DeviceRekey{d, modelledScheme.Public(seed)}, []Signer{{RoleDevice, 0, seed}}
	case 1:
		return account, &AccountRekey{account, modelledScheme.Public(seed), SchemeEd25519}, []Signer{{RoleNewKey, 0, seed}}
	case 2:
		return account, &KeyDeliver{Auction: c.liveAuction(PhaseAwarded), SealedKey: c.sealedBytes()}, nil
	case 3, 4, 5:
		return c.trader(), &ChannelOpen{account, c.amount(), c.roundUpToGrid(100 + c.uint64N(500)), c.uint64N(3)}, nil
	}
	id := pickPreferred(c, c.s.channels, func(v *Channel) bool { return v.State != ChannelClosed && v.Owner != 0 })
	v, _ := c.s.Channel(id)
	p := SignPromise(modelledScheme, c.payerSeed(&v), kitChain, id, c.amount())
	return c.pickBiased(v.Payee, v.Owner), p.Claim(), nil
}
