// SPDX-License-Identifier: Apache-2.0

package market

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// attempt is an unsent transaction and the ledger prepared for it.
type attempt struct {
	*kit
	e       Envelope
	p       Payload
	signers []Signer
}

func (k *kit) try(name string, p Payload, co ...Signer) attempt {
	return attempt{k, k.envelope(name), p, append([]Signer{k.signer(name, senderRole(p))}, co...)}
}

func (a attempt) op() []byte {
	op, err := Sign(a.scheme, a.e, a.p, a.signers...)
	require.NoError(a.t, err)
	return op
}

// refusal is a transaction and its expected code.
type refusal struct {
	code Code
	make func(testing.TB) attempt
}

// refusalsUnder returns the cases that apply under a version of the rules.
func refusalsUnder(version uint8) []refusal {
	switch {
	case version == 1:
		return refusals
	case version < tier2Rules:
		return slices.Concat(refusals, version2Refusals)
	case version < fairRules:
		return slices.Concat(refusals, version2Refusals, tier2Refusals)
	case version < soundRules:
		return slices.Concat(refusals, version2Refusals, tier2Refusals, version5Refusals)
	case version < federationRules:
		return slices.Concat(refusals, version2Refusals, tier2Refusals, version5Refusals, contractRefusals, deviceKeyRefusals)
	}
	return slices.Concat(refusalsUnder(federationRules-1), federationRefusals())
}

// refusals has, for every transaction type, a valid case (OK) and a case for each error code. TestRefusals requires
// this table and the tables of later versions to be complete.
var refusals = []refusal{
	{OK, opens("registrar", "new")},
	{ErrRole, opens("alice", "new")},
	{ErrKeyInUse, opens("registrar", "bob")},
	{ErrLimit, opens("registrar", "new", func(g *Genesis) { g.FirstAccount = math.MaxUint64 })},

	{OK, by("alice", &Transfer{To: 121, Amount: kitBalance / 2})},
	{ErrUnknownRecipient, by("alice", &Transfer{To: 999, Amount: 1})},
	{ErrFunds, by("alice", &Transfer{To: 121, Amount: kitBalance})}, // short of the fee

	{OK, ticks(51, 0, 1, 2)},
	{ErrClockQuorum, ticks(51, 0, 1)},
	{ErrClockNotAhead, ticks(50, 0, 1, 2)},

	{OK, by("replica0", &BeaconReveal{})},
	{ErrRole, by("alice", &BeaconReveal{})},
	{ErrBeaconEpoch, by("replica0", &BeaconReveal{Epoch: 1})},
	{ErrBeaconReveal, by("replica0", &BeaconReveal{Reveal: fill32(1)})},

	{OK, sets("admin2", 20, 1<<30)},
	{ErrRole, sets("alice", 20, 1<<30)},
	{ErrPastHeight, sets("admin2", 20, 1)},
	{ErrLimit, sets("admin2", 10_001, 1<<30)},

	{OK, by("oem", &ModelPut{Model: fill16(1)})},
	{ErrRole, by("alice", &ModelPut{Model: fill16(1)})},
	{ErrModel, by("oem2", &ModelPut{Model: fill16(0x4D)})},

	{OK, registers("oem", "fresh", 0x4D)},
	{ErrRole, registers("bob", "fresh", 0x4D)},
	{ErrModel, registers("oem", "fresh", 1)},
	{ErrOEMMismatch, registers("oem2", "fresh", 0x4D)},
	{ErrDeviceExists, registers("oem", "d1", 0x4D)},

	{OK, on("alice", "d1", func(d ID) Payload { return &DeviceCheckIn{Device: d} })},
	{ErrDeviceUnknown, on("alice", "fresh", func(d ID) Payload { return &DeviceCheckIn{Device: d} })},
	{ErrNotOwner, on("bob", "d1", func(d ID) Payload { return &DeviceCheckIn{Device: d} })},
	{ErrRevoked, on("alice", "revoked", func(d ID) Payload { return &DeviceCheckIn{Device: d} })},

	{OK, on("alice", "d1", func(d ID) Payload { return &DeviceCheckOut{d} })},
	{ErrDeviceUnknown, on("alice", "fresh", func(d ID) Payload { return &DeviceCheckOut{d} })},
	{ErrNotOwner, on("bob", "d1", func(d ID) Payload { return &DeviceCheckOut{d} })},
	{ErrBusy, on("alice", "busy", func(d ID) Payload { return &DeviceCheckOut{d} })},

	{OK, sells("alice", "d1", 500, false)},
	{ErrDeviceUnknown, sells("alice", "fresh", 500, false)},
	{ErrStaleLink, sells("bob", "d1", 500, true)},
	{ErrNotOwner, sells("bob", "d1", 500, false)},
	{ErrRevoked, sells("alice", "revoked", 500, false)},
	{ErrBusy, sells("alice", "busy", 500, false)},
	{ErrFunds, sells("alice", "d1", kitBalance+1, false)},

	{OK, on("oem", "busy", func(d ID) Payload { return &DeviceRevoke{d, 1} })},
	{ErrDeviceUnknown, on("oem", "fresh", func(d ID) Payload { return &DeviceRevoke{d, 1} })},
	{ErrRole, on("oem2", "d1", func(d ID) Payload { return &DeviceRevoke{d, 1} })},

	{OK, by("gateway", &AnchorReadings{Site: 44, Slot: 1})},
	{ErrRole, by("gateway", &AnchorReadings{Site: 45, Slot: 1})},
	{ErrSlotReplay, func(t testing.TB) attempt {
		k := kitAt50(t)
		k.ok("gateway", &AnchorReadings{Site: 44, Slot: 1})
		return k.try("gateway", &AnchorReadings{Site: 44, Slot: 1})
	}},

	{OK, on("gateway", "d1", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 5050} })},
	{ErrDeviceUnknown, on("gateway", "fresh", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 1} })},
	{ErrRole, on("alice", "d1", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 1} })},
	{ErrRevoked, on("gateway", "revoked", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 1} })},
	{ErrSequence, on("gateway", "d1", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 2, Time: 1} })},
	{ErrTimestamp, on("gateway", "d1", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 5051} })},

	{OK, auctions("d1", func(*AuctionOpen) {})},
	{ErrDeviceUnknown, auctions("fresh", func(*AuctionOpen) {})},
	{ErrRevoked, auctions("revoked", func(*AuctionOpen) {})},
	{ErrNotCheckedIn, auctions("out", func(*AuctionOpen) {})},
	{ErrAuctionLive, auctions("busy", func(*AuctionOpen) {})},
	{ErrPhase, auctions("d1", func(p *AuctionOpen) { p.CommitUntil = 50 })},
	{ErrWindowShort, auctions("d1", func(p *AuctionOpen) { p.RevealUntil = 149 })},
	{ErrReserve, auctions("d1", func(p *AuctionOpen) { p.Reserve = 999 })},
	{ErrLimit, auctions("d1", func(p *AuctionOpen) { p.Kind, p.Mode = English, Bond })},

	{OK, batch(func(*AuctionBatchOpen) {})},
	{ErrLimit, batch(func(p *AuctionBatchOpen) { slices.Reverse(p.Devices) })},
	{ErrPhase, batch(func(p *AuctionBatchOpen) { p.CommitUntil = 50 })},
	{ErrWindowShort, batch(func(p *AuctionBatchOpen) { p.RevealUntil = 149 })},

	{OK, commits("carol", 100, 2000)},
	{ErrPhase, commits("carol", 150, 2000)},
	{ErrSelfBid, commits("alice", 100, 2000)},
	{ErrDuplicateBid, commits("bob", 100, 2000)},
	{ErrEscrow, commits("carol", 100, 999)},
	{ErrFunds, commits("carol", 100, kitBalance+1)},
	{ErrLimit, commits("carol", 100, 2000, withParam(OpenObjects, 1))},

	{OK, reveals("bob", 150, 2000)},
	{ErrPhase, reveals("bob", 100, 2000)},
	{ErrCommitment, reveals("bob", 150, 1999)},
	{ErrEscrow, reveals("bob", 150, 3001)},
	{ErrReserve, reveals("bob", 150, 999)},

	{OK, outbids("carol", 1010)},
	{ErrPhase, func(t testing.TB) attempt {
		a := outbids("carol", 1010)(t)
		a.at(150)
		return a.again()
	}},
	{ErrSelfBid, outbids("alice", 1010)},
	{ErrReserve, outbids("carol", 1009)},
	{ErrFunds, outbids("carol", kitBalance+1)},
	{ErrLimit, outbids("carol", 1010, withParam(OpenObjects, 1))},

	{OK, func(t testing.TB) attempt {
		a := overdue(t, 200) // the queue is behind
		return a.try("dave", &AuctionClose{a.id})
	}},
	{ErrPhase, func(t testing.TB) attempt {
		a := bidding(t, 150)
		return a.try("dave", &AuctionClose{a.id})
	}},

	{OK, pays("bob", 250, 2000)},
	{ErrAlreadyAwarded, func(t testing.TB) attempt {
		a := pays("bob", 250, 2000)(t)
		a.apply(a.op())
		return a.again()
	}},
	{ErrPhase, pays("bob", 150, 2000)},
	{ErrNotWinner, pays("carol", 250, 2000)},
	{ErrPayLate, func(t testing.TB) attempt {
		a := overdue(t, 300)
		return a.try("bob", &AwardPay{a.id, 2000})
	}},
	{ErrEscrow, pays("bob", 250, 1999)},
	{ErrFunds, func(t testing.TB) attempt {
		a := pays("bob", 250, 2000)(t)
		a.ok("bob", &Transfer{To: 122, Amount: a.balance("bob") - 1999})
		return a.again()
	}},

	{OK, delivers("alice", 200)},
	{ErrPhase, delivers("alice", 150)},
	{ErrNotOwner, delivers("bob", 200)},
	{ErrKeyLate, func(t testing.TB) attempt {
		a := overdueKey(t)
		return a.try("alice", &KeyDeliver{Auction: a.id})
	}},

	{OK, func(t testing.TB) attempt {
		a := overdueKey(t)
		return a.try("dave", &AwardCancel{a.id})
	}},
	{ErrPhase, func(t testing.TB) attempt {
		a := bidding(t, 200)
		return a.try("dave", &AwardCancel{a.id})
	}},

	{OK, on("alice", "d1", func(d ID) Payload { return &TopicPut{Device: d, Kind: Live, UnitMS: 1} })},
	{ErrDeviceUnknown, on("alice", "fresh", func(d ID) Payload { return &TopicPut{Device: d, Kind: Live} })},
	{ErrNotOwner, on("bob", "d1", func(d ID) Payload { return &TopicPut{Device: d, Kind: Live} })},
	{ErrTopicKind, on("alice", "d1", func(d ID) Payload { return &TopicPut{Device: d, Kind: 3} })},

	{OK, buys(Live, 2, 1000)},
	{ErrTopicKind, buys(Public, 2, 1000)},
	{ErrRevoked, func(t testing.TB) attempt {
		a := buys(Live, 2, 1000)(t)
		a.ok("oem", &DeviceRevoke{Device: a.deviceID("d1")})
		return a.again()
	}},
	{ErrUnits, buys(Live, 1, 1000)},
	{ErrMaximumTotal, buys(Live, 2, 999)},
	{ErrFunds, buys(Live, 1000, 1<<40)},
	{ErrOverflow, func(t testing.TB) attempt {
		a := buys(Live, 2, 1000)(t)
		a.ok("alice", &TopicPut{Device: a.deviceID("d1"), Kind: Live, UnitMS: 1 << 63})
		return a.again()
	}},

	{OK, posts(func(*ServicePost) {})},
	{ErrBudget, posts(func(p *ServicePost) { p.Budget-- })},
	{ErrFunds, posts(func(p *ServicePost) { p.Budget = kitBalance + 1 })},
	{ErrLimit, posts(func(p *ServicePost) { p.Epochs = 0 })},

	{OK, offers("p2", func(*ProviderOffer) {})},
	{ErrRole, offers("bob", func(*ProviderOffer) {})},
	{ErrWindow, offers("p2", func(p *ProviderOffer) { p.Service = fill16(1) })},
	{ErrPrice, offers("p2", func(p *ProviderOffer) { p.Price = 1001 })},
	{ErrQoS, offers("p2", func(p *ProviderOffer) { p.Q = 4999 })},
	{ErrStake, offers("p2", func(p *ProviderOffer) { p.Stake = 99 })},
	{ErrLimit, offers("p2", func(*ProviderOffer) {}, withParam(OpenObjects, 1))},

	{OK, seals("v3", 2000)},
	{ErrWindow, seals("v3", 2700)},
	{ErrNotInPanel, seals("bob", 2000)},
	{ErrVoterStake, func(t testing.TB) attempt {
		a := seals("v3", 2000)(t)
		a.ok("v3", &StakeWithdraw{a.account("v3").FreeStake - 40})
		return a.again()
	}},

	{OK, opensSeal("v1", 2700, Pass)},
	{ErrWindow, opensSeal("v1", 2900, Pass)},
	{ErrNotInPanel, opensSeal("bob", 2700, Pass)},
	{ErrSeal, opensSeal("v1", 2700, Fail)},

	{OK, samples("auditor", 10, 0)},
	{ErrRole, samples("alice", 10, 0)},
	{ErrSampleSize, samples("auditor", 9, 0)},
	{ErrNotDue, samples("auditor", 10, 1)},

	{OK, attests(func(*attestation) {})},
	{ErrAttestation, attests(func(a *attestation) { a.broker = "bob" })},
	{ErrMeasurement, attests(func(a *attestation) { a.p.Measurement = fill32(2) })},
	{ErrCounterReplay, func(t testing.TB) attempt {
		a := attests(func(*attestation) {})(t)
		a.apply(a.op())
		return a.again()
	}},
	{ErrNotDue, attests(func(a *attestation) { a.p.Epoch = 1 })},

	{OK, func(t testing.TB) attempt {
		d, voters := votingDeal(t, 0), kitVoters[:1]
		if d.s.sound() {
			voters = kitVoters[:3]
		}
		for _, v := range voters {
			d.vote(OK, v, Pass, 9000)
		}
		d.at(2700)
		for _, v := range voters {
			d.revealVote(OK, v, Pass, 9000)
		}
		return d.try("bob", &VerdictFinalize{d.id, 0})
	}},
	{ErrNotDue, func(t testing.TB) attempt {
		d := votingDeal(t, 0)
		return d.try("bob", &VerdictFinalize{d.id, 1})
	}},
	{ErrWindow, func(t testing.TB) attempt {
		d := votingDeal(t, 0)
		return d.try("bob", &VerdictFinalize{d.id, 0})
	}},

	{OK, measures("auditor", 1000)},
	{ErrRole, measures("alice", 1000)},
	{ErrReportGap, measures("auditor", 999)},

	{OK, by("alice", &StakeDeposit{5})},
	{ErrFunds, by("alice", &StakeDeposit{kitBalance})},
	{OK, by("v1", &StakeWithdraw{500})},
	{ErrStakeLocked, by("v1", &StakeWithdraw{501})},
	{ErrLimit, func(t testing.TB) attempt {
		k := kitAt50(t)
		for range maxUnbonding {
			k.ok("v1", &StakeWithdraw{5})
		}
		return k.try("v1", &StakeWithdraw{5})
	}},

	{OK, by("alice", &ChannelOpen{Payee: 121, Deposit: 5, SettleMS: 100})},
	{ErrChannelParams, by("alice", &ChannelOpen{Payee: 120, Deposit: 5, SettleMS: 100})},
	{ErrFunds, by("alice", &ChannelOpen{Payee: 121, Deposit: kitBalance, SettleMS: 100})},
	{ErrLimit, func(t testing.TB) attempt {
		k := kitAt50(t, withParam(OpenObjects, 1))
		k.ok("bob", &ChannelOpen{Payee: 122, Deposit: 5, SettleMS: 100})
		return k.try("bob", &ChannelOpen{Payee: 122, Deposit: 5, SettleMS: 100})
	}},

	{OK, streams("alice", func(c ID) Payload { return &ChannelDeposit{c, 5} })},
	{ErrChannelState, streams("alice", func(ID) Payload { return &ChannelDeposit{fill16(1), 5} })},
	{ErrWrongParty, streams("bob", func(c ID) Payload { return &ChannelDeposit{c, 5} })},
	{ErrFunds, streams("alice", func(c ID) Payload { return &ChannelDeposit{c, kitBalance} })},

	{OK, streams("bob", promised(kitChain, "alice"))},
	{ErrChannelState, streams("bob", func(ID) Payload { return &ChannelClaim{} })},
	{ErrWrongParty, streams("alice", promised(kitChain, "alice"))},
	{ErrPromise, streams("bob", promised(kitChain, "bob"))},
	{ErrPromise, streams("bob", promised(kitChain+1, "alice"))},

	{OK, streams("alice", func(c ID) Payload { return &ChannelStartSettle{c} })},
	{ErrChannelState, streams("alice", func(ID) Payload { return &ChannelStartSettle{} })},
	{ErrWrongParty, streams("bob", func(c ID) Payload { return &ChannelStartSettle{c} })},

	{OK, func(t testing.TB) attempt {
		k := kitAt50(t, withParam(ExpiryBatch, 1))
		k.ok("v1", &StakeWithdraw{5}) // comes before the channel in the queue
		k.at(51)
		k.ok("alice", &ChannelOpen{Payee: 121, Deposit: 5, SettleMS: 100})
		id := k.resultID()
		k.ok("alice", &ChannelStartSettle{id})
		k.at(151)
		return k.try("carol", &ChannelSettle{id})
	}},
	{ErrChannelState, streams("carol", func(c ID) Payload { return &ChannelSettle{c} })},
	{ErrTooEarly, func(t testing.TB) attempt {
		a := streams("alice", func(c ID) Payload { return &ChannelStartSettle{c} })(t)
		a.apply(a.op())
		return a.try("carol", &ChannelSettle{a.p.(*ChannelStartSettle).Channel})
	}},
}

// again is the same transaction under the sender's next nonce.
func (a attempt) again() attempt {
	acc, _ := a.s.Account(a.e.Sender)
	a.e.Nonce = acc.Nonce + 1
	return a
}

// kitAt50 has a device in each state that matters: "d1" and "d2" checked in, "out" not,
// "revoked", and "busy" under a live auction. The time is 50.
func kitAt50(t testing.TB, edit ...func(*Genesis)) *kit {
	all := append([]func(*Genesis){withParam(TUnbond, 100)}, edit...)
	for _, d := range []string{"d1", "d2", "out", "revoked", "busy"} {
		all = append(all, withDevice(d))
	}
	k := newKit(t, append(all, withGateway)...)
	k.ok("alice", &DeviceCheckOut{k.deviceID("out")})
	k.ok("oem", &DeviceRevoke{Device: k.deviceID("revoked")})
	k.ok("dave", &AuctionOpen{Device: k.deviceID("busy"), Kind: FirstPrice, Mode: Full, Reserve: 1000, CommitUntil: 1 << 28, RevealUntil: 1 << 29})
	k.ok("p3", &BidCommit{Auction: k.resultID(), Lock: 1000})
	k.at(50)
	return k
}

func by(name string, p Payload) func(testing.TB) attempt {
	return func(t testing.TB) attempt { return kitAt50(t).try(name, p) }
}

func on(name, device string, p func(ID) Payload) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		return k.try(name, p(k.deviceID(device)))
	}
}

func opens(registrar, name string, edit ...func(*Genesis)) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t, edit...)
		return k.try(registrar, &AccountOpen{Key: k.scheme.Public(seedOf(name)), Scheme: SchemeEd25519}, Signer{Role: RoleNewKey, Seed: seedOf(name)})
	}
}

func ticks(now uint64, replicas ...uint16) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		p := &ClockTick{}
		for _, r := range replicas {
			p.Reports = append(p.Reports, SignClock(k.scheme, seedOf(fmt.Sprint("replica", r)), kitChain, r, 2, now))
		}
		return attempt{k, Envelope{Chain: kitChain, Nonce: 2, ValidUntil: Forever}, p, nil}
	}
}

func sets(second string, value, at uint64) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		return k.try("admin1", &ParamSet{MarketFeeBps, value, at}, k.signer(second, RoleAdmin))
	}
}

func registers(oem, device string, model byte) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		p := &DeviceRegister{DeviceKey: k.scheme.Public(seedOf(device)), Model: fill16(model), Attrs: []Attr{{1, 2}, {3, 4}}}
		return k.try(oem, p, k.signer("bob", RoleOwner), Signer{Role: RoleDevice, Seed: seedOf(device)})
	}
}

func sells(name, device string, price uint64, stale bool) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		d, _ := k.s.Device(k.deviceID(device))
		if stale {
			d.Head[0] ^= 1
		}
		return k.try(name, &OwnershipTransfer{k.deviceID(device), d.Head, 122, price, 0}, k.signer("carol", RoleCounterparty))
	}
}

func auctions(device string, edit func(*AuctionOpen)) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		p := &AuctionOpen{Device: k.deviceID(device), Kind: FirstPrice, Mode: Full, Reserve: 1000, CommitUntil: 100, RevealUntil: 150, PayMS: 50}
		edit(p)
		return k.try("bob", p)
	}
}

func batch(edit func(*AuctionBatchOpen)) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		ids := []ID{k.deviceID("d1"), k.deviceID("d2")}
		slices.SortFunc(ids, compareID)
		p := &AuctionBatchOpen{Kind: FirstPrice, Mode: Full, MaxPrice: 1000, CommitUntil: 100, RevealUntil: 150, Devices: ids}
		edit(p)
		return k.try("bob", p)
	}
}

// bidding returns a first-price auction at time now, in which bob has bid 2,000 and locked 3,000. The commit window
// ends at 150 and the reveal window at 200.
func bidding(t testing.TB, now uint64, edit ...func(*Genesis)) *sale {
	a := openSale(t, AuctionOpen{CommitUntil: 150, RevealUntil: 200}, edit...)
	a.commit(OK, "bob", 2000, 3000)
	a.until(now)
	return a
}

// until advances the clock to now. Bob reveals at 150 if now is later.
func (a *sale) until(now uint64) {
	if now > 150 {
		a.at(150)
		a.reveal(OK, "bob", 2000)
	}
	a.at(now)
}

func commits(name string, now, lock uint64, edit ...func(*Genesis)) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := bidding(t, now, edit...)
		if len(edit) > 0 { // the limit of one open object
			a.ok(name, &ChannelOpen{Payee: 123, SettleMS: 100})
		}
		return a.try(name, &BidCommit{a.id, fill32(1), lock})
	}
}

func reveals(name string, now, amount uint64) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := bidding(t, now)
		return a.try(name, &BidReveal{a.id, amount, fill32(3)})
	}
}

// outbids bids after bob, who bid 1,000 in an English auction.
func outbids(name string, amount uint64, edit ...func(*Genesis)) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := openSale(t, AuctionOpen{Kind: English, CommitUntil: 150, RevealUntil: 200}, append(edit, withParam(EnglishWindow, 0))...)
		a.ok("bob", &BidOpen{a.id, 1000})
		if len(edit) > 0 {
			a.ok(name, &ChannelOpen{Payee: 123, SettleMS: 100})
		}
		return a.try(name, &BidOpen{a.id, amount})
	}
}

// paying is a bond-mode auction whose one candidate, bob, has from 200 to 300 to pay 2,000.
func paying(t testing.TB, now uint64, edit ...func(*Genesis)) *sale {
	a := openSale(t, AuctionOpen{Mode: Bond, Bond: 500, CommitUntil: 150, RevealUntil: 200, PayMS: 100}, edit...)
	a.commit(OK, "bob", 2000, 500)
	a.until(min(now, 200))
	if now > 200 {
		a.at(now)
	}
	return a
}

func pays(name string, now, amount uint64) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := paying(t, now)
		return a.try(name, &AwardPay{a.id, amount})
	}
}

// overdue returns a bond-mode auction whose action at 200 or 300 is still in the expiry queue: the queue runs one
// action per tick, and an older action comes first.
func overdue(t testing.TB, due uint64) *sale {
	a := openSale(t, AuctionOpen{Mode: Bond, Bond: 500, CommitUntil: 150, RevealUntil: 200, PayMS: 100}, withParam(ExpiryBatch, 1), withParam(TUnbond, due-1))
	a.commit(OK, "bob", 2000, 500)
	a.ok("v1", &StakeWithdraw{5})
	a.until(200)
	if due > 200 {
		a.at(due)
	}
	return a
}

// overdueKey is an auction whose key is late, with the queue behind.
func overdueKey(t testing.TB) *sale {
	a := bidding(t, 200, withParam(ExpiryBatch, 1), withParam(TUnbond, 99), withParam(KeyMS, 100))
	a.ok("v1", &StakeWithdraw{5})
	a.at(300)
	require.Equal(t, PhaseAwarded, a.auction().Phase)
	return a
}

func delivers(name string, now uint64) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := bidding(t, now)
		return a.try(name, &KeyDeliver{Auction: a.id, SealedKey: make([]byte, 80)})
	}
}

func buys(kind TopicKind, units uint32, maxTotal uint64) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		k.ok("alice", &TopicPut{Device: k.deviceID("d1"), Kind: kind, UnitPrice: 500, UnitMS: 1000, MinUnits: 2})
		return k.try("bob", &AccessBuy{Topic: k.resultID(), Units: units, MaxTotal: maxTotal, Cred: make([]byte, 80)})
	}
}

func posts(edit func(*ServicePost)) func(testing.TB) attempt {
	p := &ServicePost{PriceMax: 90, PanelFee: 10, EpochMS: 10, Epochs: 5, Mechanism: Sampling, Budget: 500}
	edit(p)
	return by("alice", p)
}

func offers(name string, edit func(*ProviderOffer), more ...func(*Genesis)) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		d := postService(t, ServicePost{QMin: 5000, MinStake: 100}, more...)
		if len(more) > 0 {
			d.ok(name, &ChannelOpen{Payee: 123, SettleMS: 100})
		}
		p := &ProviderOffer{d.id, 1000, 100, 5000, 9, ID{}}
		edit(p)
		return d.try(name, p)
	}
}

// seals builds a VerdictCommit after v1 has committed its vote.
func seals(name string, now uint64) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		d := votingDeal(t, 0)
		d.vote(OK, "v1", Pass, 9000)
		if now > 2000 {
			d.at(now)
		}
		return d.try(name, &VerdictCommit{d.id, 0, fill32(1)})
	}
}

func opensSeal(name string, now uint64, v Verdict) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		a := seals(name, now)(t)
		return a.try(name, &VerdictReveal{a.p.(*VerdictCommit).Service, 0, v, 9000, fill32(9), fill32(3), NoCause})
	}
}

func samples(name string, k uint16, epoch uint32) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		d := postService(t, ServicePost{SampleK: 10})
		d.offer(OK, "p1", 1000, 100, 9000)
		d.at(1000)
		d.at(2000)
		return d.try(name, &SampleReport{Service: d.id, Epoch: epoch, K: k})
	}
}

func measures(name string, total uint64) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		d := postService(t, ServicePost{Mechanism: Uptime, UptimeBps: 9900})
		d.offer(OK, "p1", 1000, 100, 9000)
		d.at(1000)
		d.at(2000)
		return d.try(name, &UptimeReport{Service: d.id, UpMS: 990, TotalMS: total})
	}
}

type attestation struct {
	p      AttestedVerdict
	broker string
}

// withTEE has a service under attestation: epochs of 100 ms from time 0 on, provider p1.
func withTEE(g *Genesis) {
	id := fill16(0x33)
	g.Services = append(g.Services, GenesisService{
		ID: id, Client: 120, Provider: 130, Price: 10, Stake: 100, Q: 9000,
		Post: ServicePost{PriceMax: 20, PanelFee: 1, EpochMS: 100, Epochs: 1000, Mechanism: TEE},
	})
	g.Brokers = append(g.Brokers, GenesisBroker{Account: accountNamed("broker"), Until: 1 << 40})
	g.Measurements = append(g.Measurements, GenesisMeasurement{id, fill32(1)})
}

// report signs an attested verdict for a reporter.
func (a *attestation) report(scheme protocols.AppScheme, reporter uint64) *AttestedVerdict {
	p := a.p
	p.Enclave = scheme.Public(seedOf("enclave"))
	p.BrokerSig = scheme.Sign(seedOf(a.broker), BrokerMessage(reporter, p.Service, p.Enclave))
	p.EnclaveSig = scheme.Sign(seedOf("enclave"), p.message())
	return &p
}

func attests(edit func(*attestation)) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := newKit(t, withTEE)
		k.at(100)
		a := attestation{AttestedVerdict{Service: fill16(0x33), Verdict: Pass, QBucket: 9000, Measurement: fill32(1), Counter: 1}, "broker"}
		edit(&a)
		return k.try("carol", a.report(k.scheme, accountNamed("carol")))
	}
}

// streams is a transaction on a channel from alice to bob.
func streams(name string, p func(ID) Payload) func(testing.TB) attempt {
	return func(t testing.TB) attempt {
		k := kitAt50(t)
		k.ok("alice", &ChannelOpen{Payee: 121, Deposit: 600, SettleMS: 100})
		return k.try(name, p(k.resultID()))
	}
}

func promised(chain uint32, signer string) func(ID) Payload {
	return func(c ID) Payload {
		p := SignPromise(modelled, seedOf(signer), chain, c, 400)
		return p.Claim()
	}
}

// TestRefusals sends every transaction of the tables. They must have a row for every
// code that a type declares, and the state machine must use no other.
func TestRefusals(t *testing.T) {
	underAllRules(t, testRefusals)
}

func testRefusals(t testing.TB) {
	have := make(map[Type][]Code)
	for i, row := range refusalsUnder(rulesOf(t)) {
		a := row.make(t)
		typ := a.p.Type()
		have[typ] = append(have[typ], row.code)
		if sender, _ := a.s.Account(a.e.Sender); sender.Balance >= 3 { // replicas have no money
			a.e.Fee = 3
		}
		// kit.apply checks that a refused one leaves nothing but nonce and fee.
		require.Equal(t, row.code, a.apply(a.op()), "row %d, %s", i, typ)
	}
	if rulesOf(t) < maxRules {
		return
	}
	for _, typ := range Types() {
		want := append([]Code{OK}, typ.Refusals()...)
		got := slices.Clone(have[typ])
		slices.Sort(want)
		slices.Sort(got)
		require.Equal(t, want, slices.Compact(got), "%s", typ)
	}
}

// TestRefusedEnvelopes corrupts the envelope of a valid transaction of each type in every possible way. The state must
// not change, and the valid transaction must succeed afterwards.
func TestRefusedEnvelopes(t *testing.T) {
	underAllRules(t, testRefusedEnvelopes)
}

func testRefusedEnvelopes(t testing.TB) {
	done := make(map[Type]bool)
	for _, row := range refusalsUnder(rulesOf(t)) {
		if row.code != OK {
			continue
		}
		a := row.make(t)
		typ := a.p.Type()
		tick := typ == TypeClockTick
		done[typ] = true
		good := a.op()
		refused := func(want Code, what string, op []byte) {
			t.Helper()
			require.Equal(t, want, a.apply(op), "%s: %s", typ, what)
		}
		edited := func(edit func(*attempt)) []byte {
			b := a
			b.signers = slices.Clone(a.signers)
			edit(&b)
			return b.op()
		}
		resized := func(by int) []byte { // the payload, its length included
			n := int(binary.BigEndian.Uint16(good[34:]))
			op := slices.Clone(good[:EnvelopeSize+min(n, n+by)])
			op = append(op, make([]byte, max(by, 0))...)
			binary.BigEndian.PutUint16(op[34:], uint16(n+by))
			return append(op, good[EnvelopeSize+n:]...)
		}
		for n := range good {
			require.Equal(t, ErrEncoding, CodeOf(a.s.Apply(good[:n], a.verify)), "%s: %d of %d bytes", typ, n, len(good))
		}
		refused(ErrEncoding, "a byte after the end", append(slices.Clone(good), 0))
		refused(ErrEncoding, "a payload one byte short", resized(-1))
		refused(ErrEncoding, "a payload one byte long", resized(1))
		refused(ErrEncoding, "one byte over MaxTx", append(slices.Clone(good), make([]byte, MaxTx+1-len(good))...))
		refused(ErrVersion, "version", edited(func(a *attempt) { a.e.Version = 2 }))
		refused(ErrChain, "chain", edited(func(a *attempt) { a.e.Chain++ }))
		refused(ErrUnknownSigner, "sender", edited(func(a *attempt) { a.e.Sender = 999 }))
		stranger := a.signer("p3", RoleCounterparty)
		if may, must := Partner(a.p); may && !must { // the handler checks the partner's identity
			stranger.Role = RoleOwner
		}
		refused(ErrCoSignature, "an extra signature", edited(func(a *attempt) { a.signers = append(a.signers, stranger) }))
		for i := range a.signers {
			refused(ErrCoSignature, "a signature is missing", edited(func(a *attempt) { a.signers = slices.Delete(a.signers, i, i+1) }))
			refused(ErrCoSignature, "a signature is there twice", edited(func(a *attempt) { a.signers = append(a.signers, a.signers[i]) }))
			refused(ErrSignature, "signed with another key", edited(func(a *attempt) { a.signers[i].Seed = seedOf("nobody") }))
		}
		refused(ErrNonceReplay, "nonce", edited(func(a *attempt) { a.e.Nonce-- }))
		refused(ErrNonceGap, "nonce", edited(func(a *attempt) { a.e.Nonce++ }))
		refused(ErrExpired, "time", edited(func(a *attempt) { a.e.ValidUntil = a.s.Now() }))
		refused(ErrFee, "fee", edited(func(a *attempt) { a.e.Fee = math.MaxUint32 }))
		require.Equal(t, OK, a.apply(good), "%s", typ)
		if p, ok := a.p.(*AccountRekey); ok && p.Account == a.e.Sender {
			refused(ErrSignature, "a replay signed with the replaced key", good)
		} else if !tick || a.s.Clock().Tick == a.e.Nonce {
			refused(ErrNonceReplay, "a replay", good)
		}
	}
	require.Len(t, done, len(typesOf(uint64(rulesOf(t)))))
}

// A transaction cannot cause more signature checks than its type needs, and undecodable input allocates no memory.
func TestBoundedCost(t *testing.T) {
	k := kitAt50(t, func(g *Genesis) {
		for i := range uint64(255) {
			g.Accounts = append(g.Accounts, GenesisAccount{ID: 500 + i, Key: k255(i)})
		}
	})
	count := func(op []byte) (named, asked int) {
		named = len(k.s.Checks(nil, op))
		k.s.Apply(op, func(protocols.SigCheck) bool { asked++; return true })
		return named, asked
	}
	many := func(role Role) []Signer {
		out := []Signer{k.signer("admin1", RoleAdmin)}
		for i := range uint64(254) {
			out = append(out, Signer{Role: role, Account: 500 + i})
		}
		return out
	}
	for _, a := range []attempt{
		{k, k.envelope("admin1"), &ParamSet{}, many(RoleAdmin)},
		{k, k.envelope("admin1"), &Transfer{}, many(RoleOwner)},
	} {
		named, asked := count(a.op())
		require.Zero(t, named, "%s", a.p.Type())
		require.Zero(t, asked, "%s", a.p.Type())
	}
	p := &ClockTick{Reports: make([]ClockReport, MaxReports)}
	for i := range p.Reports {
		p.Reports[i].Replica = uint16(i)
	}
	named, asked := count(attempt{k, Envelope{Chain: kitChain, Nonce: 2, ValidUntil: Forever}, p, nil}.op())
	require.Equal(t, 4, named)
	require.Equal(t, 4, asked)
	named, _ = count(attempt{k, Envelope{Chain: kitChain, Nonce: 1, ValidUntil: Forever}, p, nil}.op())
	require.Zero(t, named, "a duplicate tick")

	for _, typ := range Types() {
		long := make([]byte, EnvelopeSize+MaxPayload+1)
		copy(long, []byte{Version, 0, 0, 0, kitChain, byte(typ)})
		for i := 34; i < len(long)-1; i++ {
			long[i] = 0xFF // the greatest length everywhere
		}
		k.s.Apply(long, acceptAll)
		require.Zero(t, testing.AllocsPerRun(10, func() { k.s.Apply(long, acceptAll) }), "%s", typ)
	}
}

func k255(i uint64) (k Key) {
	binary.BigEndian.PutUint64(k[8:], i+1)
	return k
}

// noncanonical adds the order of the group to the scalar of an Ed25519 signature: the same
// point, another encoding.
func noncanonical(sig []byte) {
	order, _ := new(big.Int).SetString("7237005577332262213973186563042994240857116359379907606001950938285454250989", 10)
	le := slices.Clone(sig[32:])
	slices.Reverse(le)
	sum := new(big.Int).Add(new(big.Int).SetBytes(le), order).FillBytes(make([]byte, 32))
	slices.Reverse(sum)
	copy(sig[32:], sum)
}

// TestSignatureMalleability: S+L is the same point on the curve and must be refused by the
// Ed25519 rule of the project, on the envelope and on everything signed inside a payload.
func TestSignatureMalleability(t *testing.T) {
	var app realScheme
	s, err := New(kitGenesis(app, withTEE))
	require.NoError(t, err)
	k := &kit{t: t, scheme: app, s: s}
	op := k.try("alice", &Transfer{To: 121, Amount: 1}).op()
	bad := slices.Clone(op)
	noncanonical(bad[len(bad)-64:])
	require.Equal(t, ErrSignature, k.apply(bad))
	require.Equal(t, OK, k.apply(op))

	reports := func(bad int) []byte {
		var out []ClockReport
		for r := range uint16(3) {
			out = append(out, SignClock(app, seedOf(fmt.Sprint("replica", r)), kitChain, r, 1, 100))
		}
		if bad >= 0 {
			noncanonical(out[bad].Sig[:])
		}
		op, err := NewClockTick(kitChain, 1, out)
		require.NoError(t, err)
		return op
	}
	for r := range 3 {
		require.Equal(t, ErrClockQuorum, k.apply(reports(r)))
	}
	require.Equal(t, OK, k.apply(reports(-1)))

	k.ok("alice", &ChannelOpen{Payee: 121, Deposit: 5, SettleMS: 100})
	p := SignPromise(app, seedOf("alice"), kitChain, k.resultID(), 5)
	good := *p.Claim()
	noncanonical(p.Sig[:])
	k.refuse(ErrPromise, "bob", p.Claim())
	k.ok("bob", &good)

	a := attestation{AttestedVerdict{Service: fill16(0x33), Verdict: Pass, Measurement: fill32(1), Counter: 1}, "broker"}
	for _, part := range []func(*AttestedVerdict) []byte{
		func(v *AttestedVerdict) []byte { return v.BrokerSig[:] },
		func(v *AttestedVerdict) []byte { return v.EnclaveSig[:] },
	} {
		v := a.report(app, 121)
		noncanonical(part(v))
		k.refuse(ErrAttestation, "bob", v)
	}
	k.ok("bob", a.report(app, 121))
}
