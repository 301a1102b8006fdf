// SPDX-License-Identifier: Apache-2.0

package market

import (
	"regexp"
	"slices"

	"github.com/stretchr/testify/require"
)

type trialStory struct {
	name  string
	play  func(*trial)
	focus *regexp.Regexp // the transaction types that strangers prefer
	needs hazards
	setup func(*Genesis) // may be nil
}

var (
	serviceTypes = regexp.MustCompile("Service|Offer|Verdict|Report|Voter|Stake")
	remoteTypes  = regexp.MustCompile("Remote|Site|Peer|Unclaimed|Account")
)

var trialStories = []trialStory{
	{"auction", (*trial).auction, regexp.MustCompile("Auction|Bid|Award|Key"), 0, nil},
	{"access", (*trial).access, regexp.MustCompile("Topic|Access|Ownership"), 0, nil},
	{"sale", (*trial).sale, regexp.MustCompile("Topic|Access|Gateway|Feature"), 0, nil},
	{"service", (*trial).service, serviceTypes, 0, newMarketplace},
	{"channel", (*trial).channel, regexp.MustCompile("Channel"), 0, nil},
	{"charging", (*trial).charging, regexp.MustCompile("Session|Tariff"), 0, nil},
	{"energy", (*trial).energy, regexp.MustCompile("Slot|Energy|Meter"), 0, nil},
	{"parcel", (*trial).parcel, regexp.MustCompile("Epcis|Shipment"), 0, nil},
	{"insurance", (*trial).insurance, regexp.MustCompile("Cover|Reading|Gateway"), 0, nil},
	{"collusion", (*trial).collusion, serviceTypes, colluders, twoOfFive},
	{"client", (*trial).dishonestClient, serviceTypes, counterparties, newMarketplace},
	{"provider", (*trial).stoppedProvider, serviceTypes, counterparties, newMarketplace},
	{"seller", (*trial).dishonestSeller, regexp.MustCompile("Auction|Bid|Award|Key|Device|Ownership"), counterparties, nil},
	{"payer", (*trial).dishonestChannels, regexp.MustCompile("Channel|Rekey"), counterparties, nil},
	{"station", (*trial).dishonestCharging, regexp.MustCompile("Session|Tariff"), counterparties, nil},
	{"shipper", (*trial).dishonestShipper, regexp.MustCompile("Epcis|Shipment"), counterparties, nil},
	{"insurer", (*trial).dishonestInsurer, regexp.MustCompile("Cover|Reading"), counterparties, nil},
	{"key", (*trial).copiedKey, regexp.MustCompile("Channel|Reading|Device|Rekey|Transfer"), formerKeys, secondHand},
	{"remote", (*trial).remotePayments, remoteTypes, otherLedgers, nil},
}

// storyFor returns the story that a seed selects among those that need no other hazards.
func storyFor(h hazards, seed uint64) trialStory {
	stories := slices.DeleteFunc(slices.Clone(trialStories), func(s trialStory) bool { return s.needs&^h != 0 })
	return stories[seed%uint64(len(stories))]
}

var trialParcel = ID{1}

// Bob bids five times the owner's price for the owner's term, in whichever auction runs half a minute after he looked.
func (x *trial) auction() {
	const amount = 5000
	device, bob := x.deviceID("d1"), accountNamed("bob")
	var id ID
	var a Auction
	window := drawOne[uint64](x.strangers, 61_000, hour) // the first is that of "portal buy auction"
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
	x.interfere()
	x.advance(x.s.Now() + minuteMS/2)
	if a, _ = x.s.Auction(x.s.devices.get(device).LiveAuction); a.Bids == 0 && x.strangers.IntN(2) == 0 {
		x.advance(a.CommitUntil) // or too late for an auction without bids
	}
	if bid() != OK && a.Price < amount {
		x.blocked("the device", bid)
	}
	x.interfere()
	x.advance(a.CommitUntil)
	if a.Kind != English {
		x.must("bob", &BidReveal{Auction: id, Amount: amount})
		x.advance(a.RevealUntil)
	}
	for a, _ = x.s.Auction(id); a.Phase == PhasePay; a, _ = x.s.Auction(id) {
		if a.Candidate == bob {
			x.must("bob", &AwardPay{id, amount})
		} else if x.interfere(); x.s.PhaseOf(id) == PhasePay {
			x.advance(a.Deadline)
		}
	}
	x.must("alice", &KeyDeliver{Auction: id, SealedKey: make([]byte, SealedSize)})
	if a.Winner != bob {
		x.pays("", "alice", amount)
		return
	}
	x.check(a.Price >= 1000 && a.Price <= amount, "the price is outside the signed range")
	x.pays("bob", "alice", a.Price)
	x.interfere()
	x.check(x.s.granted(device, bob, x.s.Now()+30*day-1), "the term is shorter than the owner's")
}

// offerTopic puts a topic of the strangers' device on sale.
func (x *trial) offerTopic() (device, topic ID) {
	device = x.deviceID("theirs")
	require.Equal(x.t, OK, x.strangers.send(firstStranger, &TopicPut{Device: device, Kind: Live, UnitPrice: 500, UnitMS: hour}))
	return device, TopicID(kitChain, device, Hash{})
}

// Bob buys two hours from a stranger, who may change the offer meanwhile.
func (x *trial) access() {
	device, topic := x.offerTopic()
	p := &AccessBuy{Topic: topic, Units: 2, MaxTotal: 1000}
	if x.strangers.IntN(2) == 0 { // otherwise as a client written for version 4
		p.UnitMS, p.Payee = x.since5(hour), x.since5(firstStranger)
	}
	if x.try("bob", p) != OK {
		return
	}
	x.check(p.Payee == 0 || x.s.devices.get(device).Owner == p.Payee, "another payee was paid")
	x.pays("bob", "", 1000)
	x.interfere()
	x.check(x.s.AccessCheck(topic, accountNamed("bob"), x.s.Now()+2*hour-1), "the time is shorter than quoted")
}

// Bob buys a stranger's device and accepts one more day of third parties' grants. Then he buys a feature for it.
func (x *trial) sale() {
	device, topic := x.offerTopic()
	end := x.s.Now() + day
	p := &OwnershipTransfer{device, x.s.devices.get(device).Head, accountNamed("bob"), 3000, x.since5(end)}
	x.interfere()
	if x.strangers.send(firstStranger, p, x.signer("bob", RoleCounterparty)) != OK {
		return
	}
	x.pays("bob", "", 3000)
	x.check(x.s.devices.get(device).Gateway == 0, "the seller's gateway remains")
	x.must("bob", &TopicPut{Device: device, Kind: Live, UnitPrice: 500, UnitMS: hour})
	for id := uint64(firstStranger); id < firstStranger+numStrangers; id++ {
		x.check(!x.s.AccessCheck(topic, id, end) && !x.s.AccessCheck(topic, firstStranger, x.s.Now()), "a stranger keeps reading")
	}
	x.must("bob", &FeatureUnlock{device, 1, end, 70}, x.signer("oem", RoleCounterparty))
	x.pays("bob", "oem", 70)
	x.interfere()
	f, _ := x.s.Feature(device, 1)
	x.check(min(f.Until, f.Granted) >= end, "a paid feature was cut short")
}

// Bob pays alice through a channel. She claims at the last moment.
func (x *trial) channel() {
	x.must("bob", &ChannelOpen{accountNamed("alice"), 1000, hour, 0})
	promise := SignPromise(modelled, seedOf("bob"), kitChain, x.resultID(), 400)
	x.must("bob", &ChannelStartSettle{promise.Channel})
	x.advance(x.s.Now() + hour - outageMargin - 1)
	x.must("alice", promise.Claim())
	x.pays("bob", "alice", 400)
}

// Bob charges 10 kWh at alice's station.
func (x *trial) charging() {
	station := x.deviceID("d1")
	x.must("alice", &TariffPut{Station: station, KwhPrice: 25, HourPrice: drawOne[uint64](x.strangers, 0, 60)})
	reserve := func() Code { return x.send("bob", &SessionReserve{station, 1, 1, 2000, x.s.Now() + hour}) }
	if x.interfere(); reserve() != OK {
		x.blocked("the connector", reserve)
	}
	id := x.resultID()
	x.must("alice", &SessionStart{Session: id})
	x.advance(x.s.Now() + hour)
	x.must("alice", &SessionStop{Session: id, MeterWh: 10_000})
	x.pays("bob", "alice", 250)
}

// Alice sells and bob buys in the next slot of carol's market.
func (x *trial) energy() {
	id, gate := SlotID(1, 1), x.s.Now()+hour
	require.Equal(x.t, OK, x.send("carol", &SlotOpen{1, 0, gate, 5, 40}))
	x.must("carol", &SlotOpen{1, 1, gate, 5, 40})
	x.must("alice", &EnergyOrder{1, 1, Sell, 20_000, 20})
	x.must("bob", &EnergyOrder{1, 1, Buy, 20_000, 30})
	x.advance(gate)
	alice, _ := x.s.Order(id, accountNamed("alice"))
	bob, _ := x.s.Order(id, accountNamed("bob"))
	x.must("alice", &MeterDeliver{1, 1, int32(alice.Sell.FilledWh)})
	x.must("bob", &MeterDeliver{1, 1, -int32(bob.Buy.FilledWh)})
	x.pays("", "alice", uint64(alice.Sell.FilledWh)*20/1000)
	x.pays("bob", "", (uint64(bob.Buy.FilledWh)*30+999)/1000)
	want := x.s.Pot(Kitty)
	for _, trader := range x.s.Traders(id) {
		if o, _ := x.s.Order(id, trader); !o.Metered {
			want += o.Sell.Amount
		}
	}
	x.outwait()
	x.check(x.s.Pot(Kitty) >= want, "a stranger was paid without a meter report")
}

// Bob orders a chilled parcel from alice, before or after she commissions it. They take another ID if theirs is taken.
func (x *trial) parcel() {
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
		return x.send("bob", &ShipmentEscrow{id, bob, 10_000, x.s.Now() + 2*day, 80, 1500, x.since5(accountNamed("alice"))})
	}
	if x.interfere(); taken() || order() != OK {
		x.blocked("the parcel", order)
	}
	if !exists {
		x.must("alice", event(Commissioning, 0))
	}
	x.pays("alice", "", x.since5(HoldPrice.Default()))
	x.must("alice", event(Shipping, bob))
	x.advance(x.s.Now() + day)
	x.must("bob", event(Receiving, 0))
	x.pays("bob", "alice", 10_000)
}

// Carol insures bob against a high reading of alice's device, which alice's gateway reports.
func (x *trial) insurance() {
	device, gateway := x.deviceID("d1"), x.since5(accountNamed("gateway"))
	if gateway != 0 {
		x.must("alice", &GatewaySet{device, gateway})
	}
	x.must("carol", &CoverOpen{accountNamed("bob"), device, 1, 100, 5000, 2, gateway})
	id := x.resultID()
	x.must("bob", &CoverPay{id, 30})
	x.pays("bob", "carol", 60)
	x.interfere()
	x.check(x.s.covers.get(id).live(), "a false reading paid out")
	x.must("carol", &CoverClose{id})
	value := drawOne[int64](x.strangers, 20, 120)
	x.must("gateway", &ReadingAppend{device, x.s.devices.get(device).ReadSeq + 1, x.s.Now(), value, 1})
	if value >= 100 {
		x.pays("carol", "bob", 5000)
	}
}
