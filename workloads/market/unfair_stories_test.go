// SPDX-License-Identifier: Apache-2.0

package market

import (
	"regexp"
	"slices"

	"github.com/stretchr/testify/require"
)

type trialStory struct {
	name            string
	play            func(*trial)
	preferredTypes  *regexp.Regexp // the transaction types that the adversary prefers
	requiredHazards adverseConditions
	setup           func(*Genesis) // may be nil
}

var (
	serviceTypes = regexp.MustCompile("Service|Offer|Verdict|Report|Voter|Stake")
	remoteTypes  = regexp.MustCompile("Remote|Site|Peer|Unclaimed|Account")
)

var trialStories = []trialStory{
	{"auction", (*trial).playAuction, regexp.MustCompile("Auction|Bid|Award|Key"), 0, nil},
	{"access", (*trial).playAccess, regexp.MustCompile("Topic|Access|Ownership"), 0, nil},
	{"sale", (*trial).playSale, regexp.MustCompile("Topic|Access|Gateway|Feature"), 0, nil},
	{"service", (*trial).playService, serviceTypes, 0, withMarketplaceDefaults},
	{"channel", (*trial).playChannel, regexp.MustCompile("Channel"), 0, nil},
	{"charging", (*trial).playCharging, regexp.MustCompile("Session|Tariff"), 0, nil},
	{"energy", (*trial).playEnergy, regexp.MustCompile("Slot|Energy|Meter"), 0, nil},
	{"parcel", (*trial).playParcel, regexp.MustCompile("Epcis|Shipment"), 0, nil},
	{"insurance", (*trial).playInsurance, regexp.MustCompile("Cover|Reading|Gateway"), 0, nil},
	{"collusion", (*trial).playCollusion, serviceTypes, colludingVoters, withTwoColludingVoters},
	{"client", (*trial).playDishonestClient, serviceTypes, dishonestCounterparties, withMarketplaceDefaults},
	{"provider", (*trial).playStoppedProvider, serviceTypes, dishonestCounterparties, withMarketplaceDefaults},
	{"seller", (*trial).playDishonestSeller, regexp.MustCompile("Auction|Bid|Award|Key|Device|Ownership"), dishonestCounterparties, nil},
	{"payer", (*trial).playDishonestChannels, regexp.MustCompile("Channel|Rekey"), dishonestCounterparties, nil},
	{"station", (*trial).playDishonestCharging, regexp.MustCompile("Session|Tariff"), dishonestCounterparties, nil},
	{"shipper", (*trial).playDishonestShipper, regexp.MustCompile("Epcis|Shipment"), dishonestCounterparties, nil},
	{"insurer", (*trial).playDishonestInsurer, regexp.MustCompile("Cover|Reading"), dishonestCounterparties, nil},
	{"key", (*trial).playCopiedKey, regexp.MustCompile("Channel|Reading|Device|Rekey|Transfer"), leakedDeviceKeys, withSecondHandDevice},
	{"remote", (*trial).playRemotePayments, remoteTypes, federatedLedgers, nil},
}

// storyFor returns the story that a seed selects. It considers only stories whose required hazards are all in h.
func storyFor(h adverseConditions, seed uint64) trialStory {
	stories := slices.DeleteFunc(slices.Clone(trialStories),
		func(s trialStory) bool { return s.requiredHazards&^h != 0 })
	return stories[seed%uint64(len(stories))]
}

var trialParcel = ID{1}

// After half a minute, bob bids five times the owner's price in the device's current auction, which a stranger may have
// opened. If he wins, he must get the full term of access that the owner offers.
func (x *trial) playAuction() {
	const amount = 5000
	device, bob := x.deviceID("d1"), accountNamed("bob")
	var id ID
	var a Auction
	window := drawOne[uint64](x.strangers, 61_000, hourMS) // 61 s is what "portal buy auction" uses
	bid := func() Code {
		now := x.s.Now()
		open := &AuctionOpen{
			Device: device, Kind: FirstPrice, Mode: Full, Reserve: 1000, CommitUntil: now + window, RevealUntil: now + 2*window,
		}
		if x.strangers.IntN(3) == 0 {
			open.Mode, open.Bond, open.PayMS = Bond, 1000, 2*minuteMS
		}
		x.send("bob", open)
		id = x.s.devices.get(device).LiveAuction
		if a, _ = x.s.Auction(id); a.Kind == English {
			return x.send("bob", &BidOpen{id, amount})
		}
		lock := uint64(amount)
		if a.Mode == Bond {
			lock = a.Bond
		}
		return x.send("bob", &BidCommit{id, BidCommitment(kitChain, id, bob, amount, Hash{}), lock})
	}
	x.runAdversary()
	x.advance(x.s.Now() + minuteMS/2)
	if a, _ = x.s.Auction(x.s.devices.get(device).LiveAuction); a.Bids == 0 && x.strangers.IntN(2) == 0 {
		x.advance(a.CommitUntil) // sometimes bob misses the bidding of an auction without bids
	}
	if bid() != OK && a.Price < amount {
		x.checkBlockingIsPaidAndTemporary("the device", bid)
	}
	x.runAdversary()
	x.advance(a.CommitUntil)
	if a.Kind != English {
		x.mustSucceed("bob", &BidReveal{Auction: id, Amount: amount})
		x.advance(a.RevealUntil)
	}
	for a, _ = x.s.Auction(id); a.Phase == PhasePay; a, _ = x.s.Auction(id) {
		if a.Candidate == bob {
			x.mustSucceed("bob", &AwardPay{id, amount})
		} else if x.runAdversary(); x.s.PhaseOf(id) == PhasePay {
			x.advance(a.Deadline)
		}
	}
	x.mustSucceed("alice", &KeyDeliver{Auction: id, SealedKey: make([]byte, SealedSize)})
	if a.Winner != bob {
		x.expectPayment("", "alice", amount)
		return
	}
	x.check(a.Price >= 1000 && a.Price <= amount, "the price is outside the signed range")
	x.expectPayment("bob", "alice", a.Price)
	x.runAdversary()
	x.check(x.s.hasGrant(device, bob, x.s.Now()+30*dayMS-1), "the term is shorter than the owner's")
}

// offerTopic offers a data topic of the adversary's device for sale.
func (x *trial) offerTopic() (device, topic ID) {
	device = x.deviceID("theirs")
	require.True(x.t, x.sendAsStranger(&TopicPut{Device: device, Kind: Live, UnitPrice: 500, UnitMS: hourMS}))
	return device, TopicID(kitChain, device, Hash{})
}

// Bob buys two hours of data access from an attacker, who may change the offer meanwhile.
func (x *trial) playAccess() {
	device, topic := x.offerTopic()
	p := &AccessBuy{Topic: topic, Units: 2, MaxTotal: 1000}
	if x.strangers.IntN(2) == 0 { // in the other runs, bob acts like a client written for version 4
		p.UnitMS, p.Payee = x.zeroBeforeV5(hourMS), x.zeroBeforeV5(firstStranger)
	}
	if x.sendAfterStrangers("bob", p) != OK {
		return
	}
	x.check(p.Payee == 0 || x.s.devices.get(device).Owner == p.Payee, "another payee was paid")
	x.expectPayment("bob", "", 1000)
	x.runAdversary()
	x.check(x.s.AccessCheck(topic, accountNamed("bob"), x.s.Now()+2*hourMS-1), "the time is shorter than quoted")
}

// Bob buys a stranger's device, and accepts that third parties keep their access for one more day. Then he buys a
// feature for the device.
func (x *trial) playSale() {
	device, topic := x.offerTopic()
	end := x.s.Now() + dayMS
	p := &OwnershipTransfer{device, x.s.devices.get(device).Head, accountNamed("bob"), 3000, x.zeroBeforeV5(end)}
	x.runAdversary()
	if x.strangers.send(firstStranger, p, x.signer("bob", RoleCounterparty)) != OK {
		return
	}
	x.expectPayment("bob", "", 3000)
	x.check(x.s.devices.get(device).Gateway == 0, "the seller's gateway remains")
	x.mustSucceed("bob", &TopicPut{Device: device, Kind: Live, UnitPrice: 500, UnitMS: hourMS})
	for id := uint64(firstStranger); id < firstStranger+numStrangers; id++ {
		x.check(!x.s.AccessCheck(topic, id, end) && !x.s.AccessCheck(topic, firstStranger, x.s.Now()), "a stranger keeps reading")
	}
	x.mustSucceed("bob", &FeatureUnlock{device, 1, end, 70}, x.signer("oem", RoleCounterparty))
	x.expectPayment("bob", "oem", 70)
	x.runAdversary()
	f, _ := x.s.Feature(device, 1)
	x.check(min(f.Until, f.Granted) >= end, "a paid feature was cut short")
}

// Bob pays alice through a channel. She claims at the last moment.
func (x *trial) playChannel() {
	x.mustSucceed("bob", &ChannelOpen{accountNamed("alice"), 1000, hourMS, 0})
	promise := SignPromise(modelledScheme, seedOf("bob"), kitChain, x.resultID(), 400)
	x.mustSucceed("bob", &ChannelStartSettle{promise.Channel})
	x.advance(x.s.Now() + hourMS - outageMarginMS - 1)
	x.mustSucceed("alice", promise.Claim())
	x.expectPayment("bob", "alice", 400)
}

// Bob charges 10 kWh at alice's station.
func (x *trial) playCharging() {
	station := x.deviceID("d1")
	x.mustSucceed("alice", &TariffPut{Station: station, KwhPrice: 25, HourPrice: drawOne[uint64](x.strangers, 0, 60)})
	reserve := func() Code { return x.send("bob", &SessionReserve{station, 1, 1, 2000, x.s.Now() + hourMS}) }
	if x.runAdversary(); reserve() != OK {
		x.checkBlockingIsPaidAndTemporary("the connector", reserve)
	}
	id := x.resultID()
	x.mustSucceed("alice", &SessionStart{Session: id})
	x.advance(x.s.Now() + hourMS)
	x.mustSucceed("alice", &SessionStop{Session: id, MeterWh: 10_000})
	x.expectPayment("bob", "alice", 250)
}

// Alice sells and bob buys in the next slot of carol's market.
func (x *trial) playEnergy() {
	id, gate := SlotID(1, 1), x.s.Now()+hourMS
	require.Equal(x.t, OK, x.send("carol", &SlotOpen{1, 0, gate, 5, 40}))
	x.mustSucceed("carol", &SlotOpen{1, 1, gate, 5, 40})
	x.mustSucceed("alice", &EnergyOrder{1, 1, Sell, 20_000, 20})
	x.mustSucceed("bob", &EnergyOrder{1, 1, Buy, 20_000, 30})
	x.advance(gate)
	alice, _ := x.s.Order(id, accountNamed("alice"))
	bob, _ := x.s.Order(id, accountNamed("bob"))
	x.mustSucceed("alice", &MeterDeliver{1, 1, int32(alice.Sell.FilledWh)})
	x.mustSucceed("bob", &MeterDeliver{1, 1, -int32(bob.Buy.FilledWh)})
	x.expectPayment("", "alice", uint64(alice.Sell.FilledWh)*20/1000)
	x.expectPayment("bob", "", (uint64(bob.Buy.FilledWh)*30+999)/1000)
	want := x.s.Pot(Kitty)
	for _, trader := range x.s.Traders(id) {
		if o, _ := x.s.Order(id, trader); !o.Metered {
			want += o.Sell.Amount
		}
	}
	x.advancePastDeadlines()
	x.check(x.s.Pot(Kitty) >= want, "a stranger was paid without a meter report")
}

// Bob orders a chilled parcel from alice, before or after she commissions the parcel. If a stranger has taken the
// parcel's ID, they use another ID.
func (x *trial) playParcel() {
	id, bob := trialParcel, accountNamed("bob")
	event := func(step BizStep, to uint64) *EpcisAnchor {
		return &EpcisAnchor{EventType: ObjectEvent, Action: ActionObserve, BizStep: step, EventHash: fill32(byte(step)), Parent: id, ReadPoint: to}
	}
	exists := x.strangers.IntN(2) == 0 && x.send("alice", event(Commissioning, 0)) == OK
	taken := func() bool { return !exists && x.s.parcels.get(id) != nil }
	order := func() Code {
		if taken() {
			id = ID{3}
		}
		return x.send("bob", &ShipmentEscrow{id, bob, 10_000, x.s.Now() + 2*dayMS, 80, 1500, x.zeroBeforeV5(accountNamed("alice"))})
	}
	if x.runAdversary(); taken() || order() != OK {
		x.checkBlockingIsPaidAndTemporary("the parcel", order)
	}
	if exists && x.s.hasBudget() && x.s.parcels.get(id) == nil { // it was idle for longer than the retention
		exists = false
		x.expectPayment("alice", "", HoldPrice.Default())
	}
	if !exists {
		x.mustSucceed("alice", event(Commissioning, 0))
	}
	x.expectPayment("alice", "", x.zeroBeforeV5(HoldPrice.Default()))
	x.mustSucceed("alice", event(Shipping, bob))
	x.advance(x.s.Now() + dayMS)
	x.mustSucceed("bob", event(Receiving, 0))
	x.expectPayment("bob", "alice", 10_000)
}

// Carol insures bob against a high reading of alice's device, which alice's gateway reports.
func (x *trial) playInsurance() {
	device, gateway := x.deviceID("d1"), x.zeroBeforeV5(accountNamed("gateway"))
	if gateway != 0 {
		x.mustSucceed("alice", &GatewaySet{device, gateway})
	}
	x.mustSucceed("carol", &CoverOpen{accountNamed("bob"), device, 1, 100, 5000, 2, gateway})
	id := x.resultID()
	x.mustSucceed("bob", &CoverPay{id, 30})
	x.expectPayment("bob", "carol", 60)
	x.runAdversary()
	x.check(x.s.insurancePolicies.get(id).isLive(), "a false reading paid out")
	x.mustSucceed("carol", &CoverClose{id})
	value := drawOne[int64](x.strangers, 20, 120)
	x.mustSucceed("gateway", &ReadingAppend{device, x.s.devices.get(device).ReadSeq + 1, x.s.Now(), value, 1})
	if value >= 100 {
		x.expectPayment("carol", "bob", 5000)
	}
}
