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

// preparedTx is an unsent transaction and the ledger prepared for it.
type preparedTx struct {
	*kit
	e       Envelope
	p       Payload
	signers []Signer
}

func (k *kit) prepare(name string, p Payload, co ...Signer) preparedTx {
	return preparedTx{k, k.envelope(name), p, append([]Signer{k.signer(name, senderRole(p))}, co...)}
}

func (a preparedTx) op() []byte {
	op, err := Sign(a.scheme, a.e, a.p, a.signers...)
	require.NoError(a.t, err)
	return op
}

// rejectionCase is a test case with a transaction and its expected result code.
type rejectionCase struct {
	code       Code
	newAttempt func(testing.TB) preparedTx
}

// refusalsUnder returns the cases that apply under a version of the rules.
func refusalsUnder(version uint8) []rejectionCase {
	switch {
	case version == 1:
		return refusals
	case version < tier2RulesVersion:
		return slices.Concat(refusals, version2Refusals)
	case version < rulesV5:
		return slices.Concat(refusals, version2Refusals, tier2Refusals)
	case version < rulesV6:
		return slices.Concat(refusals, version2Refusals, tier2Refusals, version5Refusals)
	case version < federationRulesVersion:
		return slices.Concat(refusals, version2Refusals, tier2Refusals, version5Refusals, contractRefusals, deviceKeyRefusals)
	}
	return slices.Concat(refusalsUnder(federationRulesVersion-1), federationRefusals())
}

// refusals has, for every transaction type, a valid case (OK) and a case for each error code. TestRefusals requires
// this table and the tables of later versions to be complete.
var refusals = []rejectionCase{
	{OK, attemptAccountOpen("registrar", "new")},
	{ErrRole, attemptAccountOpen("alice", "new")},
	{ErrKeyInUse, attemptAccountOpen("registrar", "bob")},
	{ErrLimit, attemptAccountOpen("registrar", "new", func(g *Genesis) { g.FirstAccount = math.MaxUint64 })},

	{OK, attemptBy("alice", &Transfer{To: 121, Amount: kitBalance / 2})},
	{ErrUnknownRecipient, attemptBy("alice", &Transfer{To: 999, Amount: 1})},
	{ErrFunds, attemptBy("alice", &Transfer{To: 121, Amount: kitBalance})}, // nothing is left for the fee

	{OK, attemptTick(51, 0, 1, 2)},
	{ErrClockQuorum, attemptTick(51, 0, 1)},
	{ErrClockNotAhead, attemptTick(50, 0, 1, 2)},

	{OK, attemptBy("replica0", &BeaconReveal{})},
	{ErrRole, attemptBy("alice", &BeaconReveal{})},
	{ErrBeaconEpoch, attemptBy("replica0", &BeaconReveal{Epoch: 1})},
	{ErrBeaconReveal, attemptBy("replica0", &BeaconReveal{Reveal: fill32(1)})},

	{OK, attemptParamSet("admin2", 20, 1<<30)},
	{ErrRole, attemptParamSet("alice", 20, 1<<30)},
	{ErrPastHeight, attemptParamSet("admin2", 20, 1)},
	{ErrLimit, attemptParamSet("admin2", 10_001, 1<<30)},

	{OK, attemptBy("oem", &ModelPut{Model: fill16(1)})},
	{ErrRole, attemptBy("alice", &ModelPut{Model: fill16(1)})},
	{ErrModel, attemptBy("oem2", &ModelPut{Model: fill16(0x4D)})},

	{OK, attemptRegister("oem", "fresh", 0x4D)},
	{ErrRole, attemptRegister("bob", "fresh", 0x4D)},
	{ErrModel, attemptRegister("oem", "fresh", 1)},
	{ErrOEMMismatch, attemptRegister("oem2", "fresh", 0x4D)},
	{ErrDeviceExists, attemptRegister("oem", "d1", 0x4D)},

	{OK, attemptOnDevice("alice", "d1", func(d ID) Payload { return &DeviceCheckIn{Device: d} })},
	{ErrDeviceUnknown, attemptOnDevice("alice", "fresh", func(d ID) Payload { return &DeviceCheckIn{Device: d} })},
	{ErrNotOwner, attemptOnDevice("bob", "d1", func(d ID) Payload { return &DeviceCheckIn{Device: d} })},
	{ErrRevoked, attemptOnDevice("alice", "revoked", func(d ID) Payload { return &DeviceCheckIn{Device: d} })},

	{OK, attemptOnDevice("alice", "d1", func(d ID) Payload { return &DeviceCheckOut{d} })},
	{ErrDeviceUnknown, attemptOnDevice("alice", "fresh", func(d ID) Payload { return &DeviceCheckOut{d} })},
	{ErrNotOwner, attemptOnDevice("bob", "d1", func(d ID) Payload { return &DeviceCheckOut{d} })},
	{ErrBusy, attemptOnDevice("alice", "busy", func(d ID) Payload { return &DeviceCheckOut{d} })},

	{OK, attemptSale("alice", "d1", 500, false)},
	{ErrDeviceUnknown, attemptSale("alice", "fresh", 500, false)},
	{ErrStaleLink, attemptSale("bob", "d1", 500, true)},
	{ErrNotOwner, attemptSale("bob", "d1", 500, false)},
	{ErrRevoked, attemptSale("alice", "revoked", 500, false)},
	{ErrBusy, attemptSale("alice", "busy", 500, false)},
	{ErrFunds, attemptSale("alice", "d1", kitBalance+1, false)},

	{OK, attemptOnDevice("oem", "busy", func(d ID) Payload { return &DeviceRevoke{d, 1} })},
	{ErrDeviceUnknown, attemptOnDevice("oem", "fresh", func(d ID) Payload { return &DeviceRevoke{d, 1} })},
	{ErrRole, attemptOnDevice("oem2", "d1", func(d ID) Payload { return &DeviceRevoke{d, 1} })},

	{OK, attemptBy("gateway", &AnchorReadings{Site: 44, Slot: 1})},
	{ErrRole, attemptBy("gateway", &AnchorReadings{Site: 45, Slot: 1})},
	{ErrSlotReplay, func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		k.mustSend("gateway", &AnchorReadings{Site: 44, Slot: 1})
		return k.prepare("gateway", &AnchorReadings{Site: 44, Slot: 1})
	}},

	{OK, attemptOnDevice("gateway", "d1", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 5050} })},
	{ErrDeviceUnknown, attemptOnDevice("gateway", "fresh", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 1} })},
	{ErrRole, attemptOnDevice("alice", "d1", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 1} })},
	{ErrRevoked, attemptOnDevice("gateway", "revoked", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 1} })},
	{ErrSequence, attemptOnDevice("gateway", "d1", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 2, Time: 1} })},
	{ErrTimestamp, attemptOnDevice("gateway", "d1", func(d ID) Payload { return &ReadingAppend{Device: d, Seq: 1, Time: 5051} })},

	{OK, attemptAuction("d1", func(*AuctionOpen) {})},
	{ErrDeviceUnknown, attemptAuction("fresh", func(*AuctionOpen) {})},
	{ErrRevoked, attemptAuction("revoked", func(*AuctionOpen) {})},
	{ErrNotCheckedIn, attemptAuction("out", func(*AuctionOpen) {})},
	{ErrAuctionLive, attemptAuction("busy", func(*AuctionOpen) {})},
	{ErrPhase, attemptAuction("d1", func(p *AuctionOpen) { p.CommitUntil = 50 })},
	{ErrWindowShort, attemptAuction("d1", func(p *AuctionOpen) { p.RevealUntil = 149 })},
	{ErrReserve, attemptAuction("d1", func(p *AuctionOpen) { p.Reserve = 999 })},
	{ErrLimit, attemptAuction("d1", func(p *AuctionOpen) { p.Kind, p.Mode = English, Bond })},

	{OK, attemptBatch(func(*AuctionBatchOpen) {})},
	{ErrLimit, attemptBatch(func(p *AuctionBatchOpen) { slices.Reverse(p.Devices) })},
	{ErrPhase, attemptBatch(func(p *AuctionBatchOpen) { p.CommitUntil = 50 })},
	{ErrWindowShort, attemptBatch(func(p *AuctionBatchOpen) { p.RevealUntil = 149 })},

	{OK, attemptBidCommit("carol", 100, 2000)},
	{ErrPhase, attemptBidCommit("carol", 150, 2000)},
	{ErrSelfBid, attemptBidCommit("alice", 100, 2000)},
	{ErrDuplicateBid, attemptBidCommit("bob", 100, 2000)},
	{ErrEscrow, attemptBidCommit("carol", 100, 999)},
	{ErrFunds, attemptBidCommit("carol", 100, kitBalance+1)},
	{ErrLimit, attemptBidCommit("carol", 100, 2000, withParam(OpenObjects, 1))},

	{OK, attemptBidReveal("bob", 150, 2000)},
	{ErrPhase, attemptBidReveal("bob", 100, 2000)},
	{ErrCommitment, attemptBidReveal("bob", 150, 1999)},
	{ErrEscrow, attemptBidReveal("bob", 150, 3001)},
	{ErrReserve, attemptBidReveal("bob", 150, 999)},

	{OK, attemptOpenBid("carol", 1010)},
	{ErrPhase, func(t testing.TB) preparedTx {
		a := attemptOpenBid("carol", 1010)(t)
		a.advanceTo(150)
		return a.withNextNonce()
	}},
	{ErrSelfBid, attemptOpenBid("alice", 1010)},
	{ErrReserve, attemptOpenBid("carol", 1009)},
	{ErrFunds, attemptOpenBid("carol", kitBalance+1)},
	{ErrLimit, attemptOpenBid("carol", 1010, withParam(OpenObjects, 1))},

	{OK, func(t testing.TB) preparedTx {
		a := overdueAuction(t, 200) // the expiry queue has not closed the auction yet
		return a.prepare("dave", &AuctionClose{a.id})
	}},
	{ErrPhase, func(t testing.TB) preparedTx {
		a := auctionWithBid(t, 150)
		return a.prepare("dave", &AuctionClose{a.id})
	}},

	{OK, attemptAwardPay("bob", 250, 2000)},
	{ErrAlreadyAwarded, func(t testing.TB) preparedTx {
		a := attemptAwardPay("bob", 250, 2000)(t)
		a.apply(a.op())
		return a.withNextNonce()
	}},
	{ErrPhase, attemptAwardPay("bob", 150, 2000)},
	{ErrNotWinner, attemptAwardPay("carol", 250, 2000)},
	{ErrPayLate, func(t testing.TB) preparedTx {
		a := overdueAuction(t, 300)
		return a.prepare("bob", &AwardPay{a.id, 2000})
	}},
	{ErrEscrow, attemptAwardPay("bob", 250, 1999)},
	{ErrFunds, func(t testing.TB) preparedTx {
		a := attemptAwardPay("bob", 250, 2000)(t)
		a.mustSend("bob", &Transfer{To: 122, Amount: a.balance("bob") - 1999})
		return a.withNextNonce()
	}},

	{OK, attemptKeyDeliver("alice", 200)},
	{ErrPhase, attemptKeyDeliver("alice", 150)},
	{ErrNotOwner, attemptKeyDeliver("bob", 200)},
	{ErrKeyLate, func(t testing.TB) preparedTx {
		a := auctionWithOverdueKey(t)
		return a.prepare("alice", &KeyDeliver{Auction: a.id})
	}},

	{OK, func(t testing.TB) preparedTx {
		a := auctionWithOverdueKey(t)
		return a.prepare("dave", &AwardCancel{a.id})
	}},
	{ErrPhase, func(t testing.TB) preparedTx {
		a := auctionWithBid(t, 200)
		return a.prepare("dave", &AwardCancel{a.id})
	}},

	{OK, attemptOnDevice("alice", "d1", func(d ID) Payload { return &TopicPut{Device: d, Kind: Live, UnitMS: 1} })},
	{ErrDeviceUnknown, attemptOnDevice("alice", "fresh", func(d ID) Payload { return &TopicPut{Device: d, Kind: Live} })},
	{ErrNotOwner, attemptOnDevice("bob", "d1", func(d ID) Payload { return &TopicPut{Device: d, Kind: Live} })},
	{ErrTopicKind, attemptOnDevice("alice", "d1", func(d ID) Payload { return &TopicPut{Device: d, Kind: 3} })},

	{OK, attemptAccessBuy(Live, 2, 1000)},
	{ErrTopicKind, attemptAccessBuy(Public, 2, 1000)},
	{ErrRevoked, func(t testing.TB) preparedTx {
		a := attemptAccessBuy(Live, 2, 1000)(t)
		a.mustSend("oem", &DeviceRevoke{Device: a.deviceID("d1")})
		return a.withNextNonce()
	}},
	{ErrUnits, attemptAccessBuy(Live, 1, 1000)},
	{ErrMaximumTotal, attemptAccessBuy(Live, 2, 999)},
	{ErrFunds, attemptAccessBuy(Live, 1000, 1<<40)},
	{ErrOverflow, func(t testing.TB) preparedTx {
		a := attemptAccessBuy(Live, 2, 1000)(t)
		a.mustSend("alice", &TopicPut{Device: a.deviceID("d1"), Kind: Live, UnitMS: 1 << 63})
		return a.withNextNonce()
	}},

	{OK, attemptServicePost(func(*ServicePost) {})},
	{ErrBudget, attemptServicePost(func(p *ServicePost) { p.Budget-- })},
	{ErrFunds, attemptServicePost(func(p *ServicePost) { p.Budget = kitBalance + 1 })},
	{ErrLimit, attemptServicePost(func(p *ServicePost) { p.Epochs = 0 })},

	{OK, attemptOffer("p2", func(*ProviderOffer) {})},
	{ErrRole, attemptOffer("bob", func(*ProviderOffer) {})},
	{ErrWindow, attemptOffer("p2", func(p *ProviderOffer) { p.Service = fill16(1) })},
	{ErrPrice, attemptOffer("p2", func(p *ProviderOffer) { p.Price = 1001 })},
	{ErrQoS, attemptOffer("p2", func(p *ProviderOffer) { p.Q = 4999 })},
	{ErrStake, attemptOffer("p2", func(p *ProviderOffer) { p.Stake = 99 })},
	{ErrLimit, attemptOffer("p2", func(*ProviderOffer) {}, withParam(OpenObjects, 1))},

	{OK, attemptVoteCommit("v3", 2000)},
	{ErrWindow, attemptVoteCommit("v3", 2700)},
	{ErrNotInPanel, attemptVoteCommit("bob", 2000)},
	{ErrVoterStake, func(t testing.TB) preparedTx {
		a := attemptVoteCommit("v3", 2000)(t)
		a.mustSend("v3", &StakeWithdraw{a.account("v3").FreeStake - 40})
		return a.withNextNonce()
	}},

	{OK, attemptVoteReveal("v1", 2700, Pass)},
	{ErrWindow, attemptVoteReveal("v1", 2900, Pass)},
	{ErrNotInPanel, attemptVoteReveal("bob", 2700, Pass)},
	{ErrSeal, attemptVoteReveal("v1", 2700, Fail)},

	{OK, attemptSampleReport("auditor", 10, 0)},
	{ErrRole, attemptSampleReport("alice", 10, 0)},
	{ErrSampleSize, attemptSampleReport("auditor", 9, 0)},
	{ErrNotDue, attemptSampleReport("auditor", 10, 1)},

	{OK, attemptAttestation(func(*attestation) {})},
	{ErrAttestation, attemptAttestation(func(a *attestation) { a.broker = "bob" })},
	{ErrMeasurement, attemptAttestation(func(a *attestation) { a.p.Measurement = fill32(2) })},
	{ErrCounterReplay, func(t testing.TB) preparedTx {
		a := attemptAttestation(func(*attestation) {})(t)
		a.apply(a.op())
		return a.withNextNonce()
	}},
	{ErrNotDue, attemptAttestation(func(a *attestation) { a.p.Epoch = 1 })},

	{OK, func(t testing.TB) preparedTx {
		d, voters := newVotingService(t, 0), kitVoters[:1]
		if d.s.usesRulesV6() {
			voters = kitVoters[:3]
		}
		for _, v := range voters {
			d.vote(OK, v, Pass, 9000)
		}
		d.advanceTo(2700)
		for _, v := range voters {
			d.revealVote(OK, v, Pass, 9000)
		}
		return d.prepare("bob", &VerdictFinalize{d.id, 0})
	}},
	{ErrNotDue, func(t testing.TB) preparedTx {
		d := newVotingService(t, 0)
		return d.prepare("bob", &VerdictFinalize{d.id, 1})
	}},
	{ErrWindow, func(t testing.TB) preparedTx {
		d := newVotingService(t, 0)
		return d.prepare("bob", &VerdictFinalize{d.id, 0})
	}},

	{OK, attemptUptimeReport("auditor", 1000)},
	{ErrRole, attemptUptimeReport("alice", 1000)},
	{ErrReportGap, attemptUptimeReport("auditor", 999)},

	{OK, attemptBy("alice", &StakeDeposit{5})},
	{ErrFunds, attemptBy("alice", &StakeDeposit{kitBalance})},
	{OK, attemptBy("v1", &StakeWithdraw{500})},
	{ErrStakeLocked, attemptBy("v1", &StakeWithdraw{501})},
	{ErrLimit, func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		for range maxUnbondingEntries {
			k.mustSend("v1", &StakeWithdraw{5})
		}
		return k.prepare("v1", &StakeWithdraw{5})
	}},

	{OK, attemptBy("alice", &ChannelOpen{Payee: 121, Deposit: 5, SettleMS: 100})},
	{ErrChannelParams, attemptBy("alice", &ChannelOpen{Payee: 120, Deposit: 5, SettleMS: 100})},
	{ErrFunds, attemptBy("alice", &ChannelOpen{Payee: 121, Deposit: kitBalance, SettleMS: 100})},
	{ErrLimit, func(t testing.TB) preparedTx {
		k := kitWithDevices(t, withParam(OpenObjects, 1))
		k.mustSend("bob", &ChannelOpen{Payee: 122, Deposit: 5, SettleMS: 100})
		return k.prepare("bob", &ChannelOpen{Payee: 122, Deposit: 5, SettleMS: 100})
	}},

	{OK, attemptOnChannel("alice", func(c ID) Payload { return &ChannelDeposit{c, 5} })},
	{ErrChannelState, attemptOnChannel("alice", func(ID) Payload { return &ChannelDeposit{fill16(1), 5} })},
	{ErrWrongParty, attemptOnChannel("bob", func(c ID) Payload { return &ChannelDeposit{c, 5} })},
	{ErrFunds, attemptOnChannel("alice", func(c ID) Payload { return &ChannelDeposit{c, kitBalance} })},

	{OK, attemptOnChannel("bob", claimPayload(kitChain, "alice"))},
	{ErrChannelState, attemptOnChannel("bob", func(ID) Payload { return &ChannelClaim{} })},
	{ErrWrongParty, attemptOnChannel("alice", claimPayload(kitChain, "alice"))},
	{ErrPromise, attemptOnChannel("bob", claimPayload(kitChain, "bob"))},
	{ErrPromise, attemptOnChannel("bob", claimPayload(kitChain+1, "alice"))},

	{OK, attemptOnChannel("alice", func(c ID) Payload { return &ChannelStartSettle{c} })},
	{ErrChannelState, attemptOnChannel("alice", func(ID) Payload { return &ChannelStartSettle{} })},
	{ErrWrongParty, attemptOnChannel("bob", func(c ID) Payload { return &ChannelStartSettle{c} })},

	{OK, func(t testing.TB) preparedTx {
		k := kitWithDevices(t, withParam(ExpiryBatch, 1))
		k.mustSend("v1", &StakeWithdraw{5}) // this withdrawal precedes the channel in the expiry queue
		k.advanceTo(51)
		k.mustSend("alice", &ChannelOpen{Payee: 121, Deposit: 5, SettleMS: 100})
		id := k.resultID()
		k.mustSend("alice", &ChannelStartSettle{id})
		k.advanceTo(151)
		return k.prepare("carol", &ChannelSettle{id})
	}},
	{ErrChannelState, attemptOnChannel("carol", func(c ID) Payload { return &ChannelSettle{c} })},
	{ErrTooEarly, func(t testing.TB) preparedTx {
		a := attemptOnChannel("alice", func(c ID) Payload { return &ChannelStartSettle{c} })(t)
		a.apply(a.op())
		return a.prepare("carol", &ChannelSettle{a.p.(*ChannelStartSettle).Channel})
	}},
}

// withNextNonce returns the same transaction with the sender's next nonce.
func (a preparedTx) withNextNonce() preparedTx {
	acc, _ := a.s.Account(a.e.Sender)
	a.e.Nonce = acc.Nonce + 1
	return a
}

// kitWithDevices returns a test ledger at time 50 with five devices. "d1" and "d2" are checked in, "out" is checked
// out, "revoked" is revoked, and "busy" has a live auction.
func kitWithDevices(t testing.TB, edit ...func(*Genesis)) *kit {
	all := append([]func(*Genesis){withParam(TUnbond, 100)}, edit...)
	for _, d := range []string{"d1", "d2", "out", "revoked", "busy"} {
		all = append(all, withDevice(d))
	}
	k := newKit(t, append(all, withGateway)...)
	k.mustSend("alice", &DeviceCheckOut{k.deviceID("out")})
	k.mustSend("oem", &DeviceRevoke{Device: k.deviceID("revoked")})
	k.mustSend("dave", &AuctionOpen{Device: k.deviceID("busy"), Kind: FirstPrice, Mode: Full, Reserve: 1000, CommitUntil: 1 << 28, RevealUntil: 1 << 29})
	k.mustSend("p3", &BidCommit{Auction: k.resultID(), Lock: 1000})
	k.advanceTo(50)
	return k
}

func attemptBy(name string, p Payload) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx { return kitWithDevices(t).prepare(name, p) }
}

func attemptOnDevice(name, device string, p func(ID) Payload) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		return k.prepare(name, p(k.deviceID(device)))
	}
}

func attemptAccountOpen(registrar, name string, edit ...func(*Genesis)) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t, edit...)
		return k.prepare(registrar, &AccountOpen{Key: k.scheme.Public(seedOf(name)), Scheme: SchemeEd25519}, Signer{Role: RoleNewKey, Seed: seedOf(name)})
	}
}

func attemptTick(now uint64, replicas ...uint16) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		p := &ClockTick{}
		for _, r := range replicas {
			p.Reports = append(p.Reports, SignClock(k.scheme, seedOf(fmt.Sprint("replica", r)), kitChain, r, 2, now))
		}
		return preparedTx{k, Envelope{Chain: kitChain, Nonce: 2, ValidUntil: Forever}, p, nil}
	}
}

func attemptParamSet(second string, value, at uint64) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		return k.prepare("admin1", &ParamSet{MarketFeeBps, value, at}, k.signer(second, RoleAdmin))
	}
}

func attemptRegister(oem, device string, model byte) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		p := &DeviceRegister{DeviceKey: k.scheme.Public(seedOf(device)), Model: fill16(model), Attrs: []Attr{{1, 2}, {3, 4}}}
		return k.prepare(oem, p, k.signer("bob", RoleOwner), Signer{Role: RoleDevice, Seed: seedOf(device)})
	}
}

func attemptSale(name, device string, price uint64, stale bool) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		d, _ := k.s.Device(k.deviceID(device))
		if stale {
			d.Head[0] ^= 1
		}
		return k.prepare(name, &OwnershipTransfer{k.deviceID(device), d.Head, 122, price, 0}, k.signer("carol", RoleCounterparty))
	}
}

func attemptAuction(device string, edit func(*AuctionOpen)) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		p := &AuctionOpen{Device: k.deviceID(device), Kind: FirstPrice, Mode: Full, Reserve: 1000, CommitUntil: 100, RevealUntil: 150, PayMS: 50}
		edit(p)
		return k.prepare("bob", p)
	}
}

func attemptBatch(edit func(*AuctionBatchOpen)) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		ids := []ID{k.deviceID("d1"), k.deviceID("d2")}
		slices.SortFunc(ids, compareID)
		p := &AuctionBatchOpen{Kind: FirstPrice, Mode: Full, MaxPrice: 1000, CommitUntil: 100, RevealUntil: 150, Devices: ids}
		edit(p)
		return k.prepare("bob", p)
	}
}

// auctionWithBid returns a first-price auction, advanced to the given time. Bob has bid 2,000 and locked 3,000. The
// commit window ends at 150 and the reveal window at 200.
func auctionWithBid(t testing.TB, now uint64, edit ...func(*Genesis)) *auctionFixture {
	a := newAuctionFixture(t, AuctionOpen{CommitUntil: 150, RevealUntil: 200}, edit...)
	a.commit(OK, "bob", 2000, 3000)
	a.playUntil(now)
	return a
}

// playUntil advances the clock to the given time. If that time is after 150, bob reveals his bid at 150.
func (a *auctionFixture) playUntil(now uint64) {
	if now > 150 {
		a.advanceTo(150)
		a.reveal(OK, "bob", 2000)
	}
	a.advanceTo(now)
}

func attemptBidCommit(name string, now, lock uint64, edit ...func(*Genesis)) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := auctionWithBid(t, now, edit...)
		if len(edit) > 0 { // the edit allows only one open object, so use it up
			a.mustSend(name, &ChannelOpen{Payee: 123, SettleMS: 100})
		}
		return a.prepare(name, &BidCommit{a.id, fill32(1), lock})
	}
}

func attemptBidReveal(name string, now, amount uint64) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := auctionWithBid(t, now)
		return a.prepare(name, &BidReveal{a.id, amount, fill32(3)})
	}
}

// attemptOpenBid prepares a bid in an English auction in which bob has bid 1,000.
func attemptOpenBid(name string, amount uint64, edit ...func(*Genesis)) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := newAuctionFixture(t, AuctionOpen{Kind: English, CommitUntil: 150, RevealUntil: 200}, append(edit, withParam(EnglishWindow, 0))...)
		a.mustSend("bob", &BidOpen{a.id, 1000})
		if len(edit) > 0 {
			a.mustSend(name, &ChannelOpen{Payee: 123, SettleMS: 100})
		}
		return a.prepare(name, &BidOpen{a.id, amount})
	}
}

// auctionAwaitingPayment returns a bond-mode auction whose only bidder, bob, must pay 2,000 between times 200 and 300.
func auctionAwaitingPayment(t testing.TB, now uint64, edit ...func(*Genesis)) *auctionFixture {
	a := newAuctionFixture(t, AuctionOpen{Mode: Bond, Bond: 500, CommitUntil: 150, RevealUntil: 200, PayMS: 100},
		edit...)
	a.commit(OK, "bob", 2000, 500)
	a.playUntil(min(now, 200))
	if now > 200 {
		a.advanceTo(now)
	}
	return a
}

func attemptAwardPay(name string, now, amount uint64) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := auctionAwaitingPayment(t, now)
		return a.prepare(name, &AwardPay{a.id, amount})
	}
}

// overdueAuction returns a bond-mode auction with a deadline that has passed but was not processed yet. The parameter
// due selects the reveal deadline (200) or the payment deadline (300). To cause the delay, the expiry queue is limited
// to one action per tick, and is given an older action first.
func overdueAuction(t testing.TB, due uint64) *auctionFixture {
	a := newAuctionFixture(t, AuctionOpen{Mode: Bond, Bond: 500, CommitUntil: 150, RevealUntil: 200, PayMS: 100}, withParam(ExpiryBatch, 1), withParam(TUnbond, due-1))
	a.commit(OK, "bob", 2000, 500)
	a.mustSend("v1", &StakeWithdraw{5})
	a.playUntil(200)
	if due > 200 {
		a.advanceTo(due)
	}
	return a
}

// auctionWithOverdueKey returns an auction whose deadline for the access key has passed. The expiry queue has not
// processed the deadline yet.
func auctionWithOverdueKey(t testing.TB) *auctionFixture {
	a := auctionWithBid(t, 200, withParam(ExpiryBatch, 1), withParam(TUnbond, 99), withParam(KeyMS, 100))
	a.mustSend("v1", &StakeWithdraw{5})
	a.advanceTo(300)
	require.Equal(t, PhaseAwarded, a.auction().Phase)
	return a
}

func attemptKeyDeliver(name string, now uint64) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := auctionWithBid(t, now)
		return a.prepare(name, &KeyDeliver{Auction: a.id, SealedKey: make([]byte, 80)})
	}
}

func attemptAccessBuy(kind TopicKind, units uint32, maxTotal uint64) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		k.mustSend("alice", &TopicPut{Device: k.deviceID("d1"), Kind: kind, UnitPrice: 500, UnitMS: 1000, MinUnits: 2})
		return k.prepare("bob", &AccessBuy{Topic: k.resultID(), Units: units, MaxTotal: maxTotal, Cred: make([]byte, 80)})
	}
}

func attemptServicePost(edit func(*ServicePost)) func(testing.TB) preparedTx {
	p := &ServicePost{PriceMax: 90, PanelFee: 10, EpochMS: 10, Epochs: 5, Mechanism: Sampling, Budget: 500}
	edit(p)
	return attemptBy("alice", p)
}

func attemptOffer(name string, edit func(*ProviderOffer), more ...func(*Genesis)) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		d := postService(t, ServicePost{QMin: 5000, MinStake: 100}, more...)
		if len(more) > 0 {
			d.mustSend(name, &ChannelOpen{Payee: 123, SettleMS: 100})
		}
		p := &ProviderOffer{d.id, 1000, 100, 5000, 9, ID{}}
		edit(p)
		return d.prepare(name, p)
	}
}

// attemptVoteCommit builds a VerdictCommit after v1 has committed its vote.
func attemptVoteCommit(name string, now uint64) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		d := newVotingService(t, 0)
		d.vote(OK, "v1", Pass, 9000)
		if now > 2000 {
			d.advanceTo(now)
		}
		return d.prepare(name, &VerdictCommit{d.id, 0, fill32(1)})
	}
}

func attemptVoteReveal(name string, now uint64, v Verdict) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		a := attemptVoteCommit(name, now)(t)
		return a.prepare(name, &VerdictReveal{a.p.(*VerdictCommit).Service, 0, v, 9000, fill32(9), fill32(3), NoCause})
	}
}

func attemptSampleReport(name string, k uint16, epoch uint32) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		d := postService(t, ServicePost{SampleK: 10})
		d.offer(OK, "p1", 1000, 100, 9000)
		d.advanceTo(1000)
		d.advanceTo(2000)
		return d.prepare(name, &SampleReport{Service: d.id, Epoch: epoch, K: k})
	}
}

func attemptUptimeReport(name string, total uint64) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		d := postService(t, ServicePost{Mechanism: Uptime, UptimeBps: 9900})
		d.offer(OK, "p1", 1000, 100, 9000)
		d.advanceTo(1000)
		d.advanceTo(2000)
		return d.prepare(name, &UptimeReport{Service: d.id, UpMS: 990, TotalMS: total})
	}
}

type attestation struct {
	p      AttestedVerdict
	broker string
}

// withTEE adds a service that is verified by enclave attestation. Its provider is p1, and its epochs last 100 ms from
// time 0.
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
	p.EnclaveSig = scheme.Sign(seedOf("enclave"), p.enclaveMessage())
	return &p
}

func attemptAttestation(edit func(*attestation)) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := newKit(t, withTEE)
		k.advanceTo(100)
		a := attestation{AttestedVerdict{Service: fill16(0x33), Verdict: Pass, QBucket: 9000, Measurement: fill32(1), Counter: 1}, "broker"}
		edit(&a)
		return k.prepare("carol", a.report(k.scheme, accountNamed("carol")))
	}
}

// attemptOnChannel prepares a transaction on a payment channel from alice to bob.
func attemptOnChannel(name string, p func(ID) Payload) func(testing.TB) preparedTx {
	return func(t testing.TB) preparedTx {
		k := kitWithDevices(t)
		k.mustSend("alice", &ChannelOpen{Payee: 121, Deposit: 600, SettleMS: 100})
		return k.prepare(name, p(k.resultID()))
	}
}

func claimPayload(chain uint32, signer string) func(ID) Payload {
	return func(c ID) Payload {
		p := SignPromise(modelledScheme, seedOf(signer), chain, c, 400)
		return p.Claim()
	}
}

// TestRefusals sends every transaction in the tables of refusals. The tables must have a row for every code that a
// transaction type declares, and the state machine must return no undeclared code.
func TestRefusals(t *testing.T) {
	underAllRules(t, testRefusals)
}

func testRefusals(t testing.TB) {
	have := make(map[Type][]Code)
	for i, row := range refusalsUnder(rulesOf(t)) {
		a := row.newAttempt(t)
		typ := a.p.Type()
		have[typ] = append(have[typ], row.code)
		if sender, _ := a.s.Account(a.e.Sender); sender.Balance >= 3 { // replicas have no money
			a.e.Fee = 3
		}
		// kit.apply checks that a rejected transaction consumes only its nonce and fee.
		require.Equal(t, row.code, a.apply(a.op()), "row %d, %s", i, typ)
	}
	if rulesOf(t) < maxRulesVersion {
		return
	}
	for _, typ := range Types() {
		want := slices.DeleteFunc(append([]Code{OK}, typ.Refusals()...), func(c Code) bool {
			return c == ErrStateFull || c == ErrShareFull // see TestFullLedgerRejectsOnlyNewRows
		})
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
		a := row.newAttempt(t)
		typ := a.p.Type()
		tick := typ == TypeClockTick
		done[typ] = true
		good := a.op()
		refused := func(want Code, what string, op []byte) {
			t.Helper()
			require.Equal(t, want, a.apply(op), "%s: %s", typ, what)
		}
		edited := func(edit func(*preparedTx)) []byte {
			b := a
			b.signers = slices.Clone(a.signers)
			edit(&b)
			return b.op()
		}
		resized := func(by int) []byte { // resizes the payload and updates its length field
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
		refused(ErrVersion, "version", edited(func(a *preparedTx) { a.e.Version = 2 }))
		refused(ErrChain, "chain", edited(func(a *preparedTx) { a.e.Chain++ }))
		refused(ErrUnknownSigner, "sender", edited(func(a *preparedTx) { a.e.Sender = 999 }))
		stranger := a.signer("p3", RoleCounterparty)
		if may, must := Partner(a.p); may && !must { // the handler checks the partner's identity
			stranger.Role = RoleOwner
		}
		refused(ErrCoSignature, "an extra signature", edited(func(a *preparedTx) { a.signers = append(a.signers, stranger) }))
		for i := range a.signers {
			refused(ErrCoSignature, "a signature is missing", edited(func(a *preparedTx) { a.signers = slices.Delete(a.signers, i, i+1) }))
			refused(ErrCoSignature, "a signature is there twice", edited(func(a *preparedTx) { a.signers = append(a.signers, a.signers[i]) }))
			refused(ErrSignature, "signed with another key", edited(func(a *preparedTx) { a.signers[i].Seed = seedOf("nobody") }))
		}
		refused(ErrNonceReplay, "nonce", edited(func(a *preparedTx) { a.e.Nonce-- }))
		refused(ErrNonceGap, "nonce", edited(func(a *preparedTx) { a.e.Nonce++ }))
		refused(ErrExpired, "time", edited(func(a *preparedTx) { a.e.ValidUntil = a.s.Now() }))
		refused(ErrFee, "fee", edited(func(a *preparedTx) { a.e.Fee = math.MaxUint32 }))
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
	k := kitWithDevices(t, func(g *Genesis) {
		for i := range uint64(255) {
			g.Accounts = append(g.Accounts, GenesisAccount{ID: 500 + i, Key: numberedKey(i)})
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
	for _, a := range []preparedTx{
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
	named, asked := count(preparedTx{k, Envelope{Chain: kitChain, Nonce: 2, ValidUntil: Forever}, p, nil}.op())
	require.Equal(t, 4, named)
	require.Equal(t, 4, asked)
	named, _ = count(preparedTx{k, Envelope{Chain: kitChain, Nonce: 1, ValidUntil: Forever}, p, nil}.op())
	require.Zero(t, named, "a duplicate tick")

	for _, typ := range Types() {
		long := make([]byte, EnvelopeSize+MaxPayload+1)
		copy(long, []byte{Version, 0, 0, 0, kitChain, byte(typ)})
		for i := 34; i < len(long)-1; i++ {
			long[i] = 0xFF // sets every length field to its maximum
		}
		k.s.Apply(long, acceptAll)
		require.Zero(t, testing.AllocsPerRun(10, func() { k.s.Apply(long, acceptAll) }), "%s", typ)
	}
}

func numberedKey(i uint64) (k Key) {
	binary.BigEndian.PutUint64(k[8:], i+1)
	return k
}

// makeNoncanonical adds the group order to the scalar of an Ed25519 signature. The result is a noncanonical encoding of
// the same signature.
func makeNoncanonical(sig []byte) {
	order, _ := new(big.Int).SetString("7237005577332262213973186563042994240857116359379907606001950938285454250989", 10)
	le := slices.Clone(sig[32:])
	slices.Reverse(le)
	sum := new(big.Int).Add(new(big.Int).SetBytes(le), order).FillBytes(make([]byte, 32))
	slices.Reverse(sum)
	copy(sig[32:], sum)
}

// Adding the group order L to the scalar S of an Ed25519 signature gives an equivalent signature. The ledger must
// reject this form, both on the envelope and inside a payload.
func TestSignatureMalleability(t *testing.T) {
	var app realScheme
	s, err := New(kitGenesis(app, withTEE))
	require.NoError(t, err)
	k := &kit{t: t, scheme: app, s: s}
	op := k.prepare("alice", &Transfer{To: 121, Amount: 1}).op()
	bad := slices.Clone(op)
	makeNoncanonical(bad[len(bad)-64:])
	require.Equal(t, ErrSignature, k.apply(bad))
	require.Equal(t, OK, k.apply(op))

	reports := func(bad int) []byte {
		var out []ClockReport
		for r := range uint16(3) {
			out = append(out, SignClock(app, seedOf(fmt.Sprint("replica", r)), kitChain, r, 1, 100))
		}
		if bad >= 0 {
			makeNoncanonical(out[bad].Sig[:])
		}
		op, err := NewClockTick(kitChain, 1, out)
		require.NoError(t, err)
		return op
	}
	for r := range 3 {
		require.Equal(t, ErrClockQuorum, k.apply(reports(r)))
	}
	require.Equal(t, OK, k.apply(reports(-1)))

	k.mustSend("alice", &ChannelOpen{Payee: 121, Deposit: 5, SettleMS: 100})
	p := SignPromise(app, seedOf("alice"), kitChain, k.resultID(), 5)
	good := *p.Claim()
	makeNoncanonical(p.Sig[:])
	k.mustReject(ErrPromise, "bob", p.Claim())
	k.mustSend("bob", &good)

	a := attestation{AttestedVerdict{Service: fill16(0x33), Verdict: Pass, Measurement: fill32(1), Counter: 1}, "broker"}
	for _, part := range []func(*AttestedVerdict) []byte{
		func(v *AttestedVerdict) []byte { return v.BrokerSig[:] },
		func(v *AttestedVerdict) []byte { return v.EnclaveSig[:] },
	} {
		v := a.report(app, 121)
		makeNoncanonical(part(v))
		k.mustReject(ErrAttestation, "bob", v)
	}
	k.mustSend("bob", a.report(app, 121))
}
