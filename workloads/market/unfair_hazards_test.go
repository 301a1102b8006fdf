// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/stretchr/testify/require"

// hazards is the set of dangers that a trial adds to the strangers' random transactions.
type hazards uint8

const (
	outages        hazards = 1 << iota // the ledger stops before any honest step
	colluders                          // two of five voters vote together against the truth
	counterparties                     // a stranger is the other party of the deal
	formerKeys                         // the strangers have the key of an honest owner's device
	otherLedgers                       // the ledger is a site of a federation
	smallWindows                       // a few payments fill a stream between ledgers
	allHazards     = 1<<iota - 1
)

// outageMargin is the part of an outage that the ledger cannot tell from a slow tick. Honest parties act that long
// before a deadline.
const outageMargin = 2000

// mayStop draws an outage, at most one between two advances of the clock.
func (x *trial) mayStop() {
	if x.hazards&outages == 0 || x.stopped || x.strangers.IntN(3) != 0 {
		return
	}
	x.stopped = true
	end := x.s.Now() + drawOne[uint64](x.strangers, 6000, 2*minuteMS, 2*hour, 3*day)
	require.Equal(x.t, OK, CodeOf(x.s.Apply(x.tickTo(end, 0, 1, 2), x.verify)))
}

// opposite sends a transaction of the first stranger, with which a deal begins or continues.
func (x *trial) opposite(p Payload) bool { return x.strangers.send(firstStranger, p) == OK }

// Bob bids for a stranger's device. He gets the term or his money back.
func (x *trial) dishonestSeller() {
	device, bob, end := x.deviceID("theirs"), accountNamed("bob"), x.s.Now()+minuteMS
	x.opposite(&AuctionOpen{
		Device: device, Kind: FirstPrice, Mode: Full, Reserve: 1000, Term: day, CommitUntil: end, RevealUntil: end + 61_000,
	})
	id := x.strangers.resultID()
	if x.try("bob", &BidCommit{id, BidCommitment(kitChain, id, bob, 8000, Hash{}), 10_000}) != OK {
		return
	}
	x.advance(end)
	x.try("bob", &BidReveal{Auction: id, Amount: 8000})
	x.advance(end + 61_000)
	x.interfere()
	start := x.s.Now()
	x.advance(start + KeyMS.Default())
	if x.s.granted(device, bob, start+day-1) {
		x.pays("bob", "", 8000)
	}
}

// A stranger promises alice 400 through a channel, and bob promises a stranger 300.
func (x *trial) dishonestChannels() {
	if x.opposite(&ChannelOpen{Payee: accountNamed("alice"), Deposit: 1000, SettleMS: hour}) {
		promise := SignPromise(modelled, strangerSigner(RoleSender, firstStranger).Seed, kitChain, x.strangers.resultID(), 400)
		x.interfere()
		x.advance(x.s.Now() + hour - outageMargin - 1)
		x.must("alice", promise.Claim())
		x.pays("", "alice", 400)
	}
	x.must("bob", &ChannelOpen{Payee: firstStranger, Deposit: 1000, SettleMS: hour})
	id := x.resultID()
	x.strangers.promises = append(x.strangers.promises, SignPromise(modelled, seedOf("bob"), kitChain, id, 300))
	x.pays("bob", "", 300)
	x.try("bob", &ChannelStartSettle{id})
}

// Bob pays a stranger's station at most his limit, and a stranger who charges at alice's pays her tariff.
func (x *trial) dishonestCharging() {
	theirs, ours := x.deviceID("theirs"), x.deviceID("d1")
	x.opposite(&TariffPut{Station: theirs, KwhPrice: 25})
	if x.try("bob", &SessionReserve{theirs, 1, 1, 500, x.s.Now() + hour/2}) == OK {
		x.pays("bob", "", 500)
	}
	x.must("alice", &TariffPut{Station: ours, KwhPrice: 25})
	if !x.opposite(&SessionReserve{ours, 1, 1, 2000, x.s.Now() + hour/2}) {
		return
	}
	if id := x.strangers.resultID(); x.try("alice", &SessionStart{Session: id}) == OK {
		x.advance(x.s.Now() + hour)
		x.must("alice", &SessionStop{Session: id, MeterWh: 10_000})
		x.pays("", "alice", 250)
	}
}

// Bob orders a parcel that never arrives. He loses only the hold cost.
func (x *trial) dishonestShipper() {
	payee := drawOne[uint64](x.strangers, 0, firstStranger)
	if x.try("bob", &ShipmentEscrow{trialParcel, accountNamed("bob"), 10_000, x.s.Now() + 2*day, 80, 1500, payee}) == OK {
		x.pays("bob", "", 48*HoldPrice.Default())
	}
}

// A stranger insures bob, and cannot withdraw from minutes that he has paid.
func (x *trial) dishonestInsurer() {
	device, gateway := x.deviceID("d1"), accountNamed("gateway")
	x.must("alice", &GatewaySet{device, gateway})
	if !x.opposite(&CoverOpen{accountNamed("bob"), device, 1, 100, 5000, 2, gateway}) ||
		x.try("bob", &CoverPay{x.strangers.resultID(), 30}) != OK {
		return
	}
	x.pays("bob", "", 60)
	x.advance(x.s.Now() + 29*minuteMS)
	x.must("gateway", &ReadingAppend{device, x.s.devices.get(device).ReadSeq + 1, x.s.Now(), 120, 1})
	x.pays("", "bob", 5000)
}

// deviceAccount has the key of the device "theirs".
const deviceAccount = firstStranger + numStrangers - 1

// secondHand gives the strangers' device to alice. They keep its key.
func secondHand(g *Genesis) {
	g.Devices[1].Owner = accountNamed("alice")
	g.Accounts[len(g.Accounts)-1].Roles &= Meter
}

// Bob pays for readings of alice's second-hand device, and the strangers see his promises. Then she replaces its key,
// and carol insures it.
func (x *trial) copiedKey() {
	device, alice := x.deviceID("theirs"), accountNamed("alice")
	x.must("bob", &ChannelOpen{Payee: deviceAccount, Deposit: 500, SettleMS: hour})
	id, total := x.resultID(), drawOne[uint64](x.strangers, 400, 500)
	last := SignPromise(modelled, seedOf("bob"), kitChain, id, total)
	x.strangers.promises = append(x.strangers.promises, SignPromise(modelled, seedOf("bob"), kitChain, id, 2), last)
	x.pays("bob", "alice", total)
	x.try("alice", last.Claim())
	x.check(x.wealth(alice) >= x.floor[alice], "the owner did not get the device's earnings")

	seed := seedOf("replacement")
	x.must("alice", &DeviceRekey{device, modelled.Public(seed)}, Signer{RoleDevice, 0, seed})
	x.must("carol", &CoverOpen{accountNamed("bob"), device, 1, 100, 5000, 2, 0})
	x.must("bob", &CoverPay{x.resultID(), 30})
	x.pays("bob", "carol", 60)
	readings := x.s.devices.get(device).ReadSeq
	x.interfere()
	x.check(x.s.devices.get(device).ReadSeq == readings, "a replaced key reported a reading")
	for _, cover := range x.s.covers.sorted() {
		x.send("carol", &CoverClose{cover})
	}
}
