// SPDX-License-Identifier: Apache-2.0

package market

import "github.com/stretchr/testify/require"

// adverseConditions is a bit set of adverse conditions in a trial. They come on top of the random transactions of the
// adversarial accounts (the strangers).
type adverseConditions uint8

const (
	outages                 adverseConditions = 1 << iota // an outage may precede any honest transaction
	colludingVoters                                       // two of five voters vote together against the truth
	dishonestCounterparties                               // the adversary is the other party of a trade
	leakedDeviceKeys                                      // the adversary has the key of an honest owner's device
	federatedLedgers                                      // the ledger is a site of a federation
	smallStreamWindows                                    // a few payments fill a stream between ledgers
	allHazards              = 1<<iota - 1
	// With fullBudget, the state is above its budget, and every tick prunes all history. There is room only for the
	// transactions that open something.
	fullBudget = allHazards + 1
)

// withFullBudget adds so many accounts that they alone exceed the smallest budget.
func withFullBudget(g *Genesis) {
	g.Params = append(g.Params, GenesisParam{StateBudget, minStateBudget}, GenesisParam{MinRetain, 1})
	for i := range uint64(minStateBudget / accountBytes) {
		g.Accounts = append(g.Accounts, GenesisAccount{ID: 700 + i, Key: numberedKey(700 + i)})
	}
}

// lendRoom raises a full budget until the result is called.
func (x *trial) lendRoom() (restore func()) {
	if x.hazards&fullBudget == 0 {
		return func() {}
	}
	x.s.params.put(paramKey{StateBudget, 0}, 1<<30)
	return func() { x.s.params.put(paramKey{StateBudget, 0}, minStateBudget) }
}

// opensSomething reports whether an honest party that sends p has no claim to room.
func (x *trial) opensSomething(p Payload) bool {
	switch p := p.(type) {
	case *EpcisAnchor:
		return x.s.escrowOf(p.Parent).State != ShipmentLocked
	case *AnchorReadings:
		return len(x.s.index.servicesBySite[p.Site]) == 0
	}
	return rules[p.Type()].addsRows
}

// outageMarginMS is how far ledger time still advances during an outage, which at first looks like a slow tick. Honest
// parties therefore act at least this long before a deadline.
const outageMarginMS = 2000

// maybeInjectOutage injects an outage at random, at most once between two advances of the clock.
func (x *trial) maybeInjectOutage() {
	if x.hazards&outages == 0 || x.suppressOutage || x.strangers.IntN(3) != 0 {
		return
	}
	x.suppressOutage = true
	end := x.s.Now() + drawOne[uint64](x.strangers, 6000, 2*minuteMS, 2*hourMS, 3*dayMS)
	require.Equal(x.t, OK, CodeOf(x.s.Apply(x.tickTo(end, 0, 1, 2), x.verify)))
}

// sendAsStranger sends a transaction from the first adversarial account, and reports whether it succeeded.
func (x *trial) sendAsStranger(p Payload) bool {
	defer x.lendRoom()()
	return x.strangers.send(firstStranger, p) == OK
}

// Bob bids for an attacker's device. He must get either access for the full term or his money back.
func (x *trial) playDishonestSeller() {
	device, bob, end := x.deviceID("theirs"), accountNamed("bob"), x.s.Now()+minuteMS
	x.sendAsStranger(&AuctionOpen{
		Device: device, Kind: FirstPrice, Mode: Full, Reserve: 1000, Term: dayMS, CommitUntil: end, RevealUntil: end + 61_000,
	})
	id := x.strangers.resultID()
	if x.sendAfterStrangers("bob", &BidCommit{id, BidCommitment(kitChain, id, bob, 8000, Hash{}), 10_000}) != OK {
		return
	}
	x.advance(end)
	x.sendAfterStrangers("bob", &BidReveal{Auction: id, Amount: 8000})
	x.advance(end + 61_000)
	x.runAdversary()
	start := x.s.Now()
	x.advance(start + KeyMS.Default())
	if x.s.hasGrant(device, bob, start+dayMS-1) {
		x.expectPayment("bob", "", 8000)
	}
}

// An attacker promises alice 400 through a payment channel, and bob promises an attacker 300.
func (x *trial) playDishonestChannels() {
	if x.sendAsStranger(&ChannelOpen{Payee: accountNamed("alice"), Deposit: 1000, SettleMS: hourMS}) {
		promise := SignPromise(modelledScheme, strangerSigner(RoleSender, firstStranger).Seed, kitChain, x.strangers.resultID(), 400)
		x.runAdversary()
		x.advance(x.s.Now() + hourMS - outageMarginMS - 1)
		x.mustSucceed("alice", promise.Claim())
		x.expectPayment("", "alice", 400)
	}
	x.mustSucceed("bob", &ChannelOpen{Payee: firstStranger, Deposit: 1000, SettleMS: hourMS})
	id := x.resultID()
	x.strangers.promises = append(x.strangers.promises, SignPromise(modelledScheme, seedOf("bob"), kitChain, id, 300))
	x.expectPayment("bob", "", 300)
	x.sendAfterStrangers("bob", &ChannelStartSettle{id})
}

// Bob charges at a stranger's station and must pay no more than his limit. A stranger charges at alice's station and
// must pay her tariff.
func (x *trial) playDishonestCharging() {
	theirs, ours := x.deviceID("theirs"), x.deviceID("d1")
	x.sendAsStranger(&TariffPut{Station: theirs, KwhPrice: 25})
	if x.sendAfterStrangers("bob", &SessionReserve{theirs, 1, 1, 500, x.s.Now() + hourMS/2}) == OK {
		x.expectPayment("bob", "", 500)
	}
	x.mustSucceed("alice", &TariffPut{Station: ours, KwhPrice: 25})
	if !x.sendAsStranger(&SessionReserve{ours, 1, 1, 2000, x.s.Now() + hourMS/2}) {
		return
	}
	if id := x.strangers.resultID(); x.sendAfterStrangers("alice", &SessionStart{Session: id}) == OK {
		x.advance(x.s.Now() + hourMS)
		x.mustSucceed("alice", &SessionStop{Session: id, MeterWh: 10_000})
		x.expectPayment("", "alice", 250)
	}
}

// Bob orders a parcel that never arrives. He must lose only the hourly cost of the escrow.
func (x *trial) playDishonestShipper() {
	payee := drawOne[uint64](x.strangers, 0, firstStranger)
	if x.sendAfterStrangers("bob", &ShipmentEscrow{trialParcel, accountNamed("bob"), 10_000, x.s.Now() + 2*dayMS, 80, 1500, payee}) == OK {
		x.expectPayment("bob", "", 48*HoldPrice.Default())
	}
}

// An attacker insures bob, and must not be able to cancel the insurance for minutes that bob has paid for.
func (x *trial) playDishonestInsurer() {
	device, gateway := x.deviceID("d1"), accountNamed("gateway")
	x.mustSucceed("alice", &GatewaySet{device, gateway})
	if !x.sendAsStranger(&CoverOpen{accountNamed("bob"), device, 1, 100, 5000, 2, gateway}) ||
		x.sendAfterStrangers("bob", &CoverPay{x.strangers.resultID(), 30}) != OK {
		return
	}
	x.expectPayment("bob", "", 60)
	x.advance(x.s.Now() + 29*minuteMS)
	x.mustSucceed("gateway", &ReadingAppend{device, x.s.devices.get(device).ReadSeq + 1, x.s.Now(), 120, 1})
	x.expectPayment("", "bob", 5000)
}

// deviceAccount has the key of the device "theirs".
const deviceAccount = firstStranger + numStrangers - 1

// withSecondHandDevice makes alice the owner of the adversary's device. The adversary still has the device's key.
func withSecondHandDevice(g *Genesis) {
	g.Devices[1].Owner = accountNamed("alice")
	g.Accounts[len(g.Accounts)-1].Roles &= Meter
}

// Bob pays for readings of alice's second-hand device, and the strangers see his payment promises. Alice then replaces
// the device's key, and carol opens an insurance policy on the device.
func (x *trial) playCopiedKey() {
	device, alice := x.deviceID("theirs"), accountNamed("alice")
	x.mustSucceed("bob", &ChannelOpen{Payee: deviceAccount, Deposit: 500, SettleMS: hourMS})
	id, total := x.resultID(), drawOne[uint64](x.strangers, 400, 500)
	last := SignPromise(modelledScheme, seedOf("bob"), kitChain, id, total)
	x.strangers.promises = append(x.strangers.promises, SignPromise(modelledScheme, seedOf("bob"), kitChain, id, 2),
		last)
	x.expectPayment("bob", "alice", total)
	x.sendAfterStrangers("alice", last.Claim())
	x.check(x.wealth(alice) >= x.minWealth[alice], "the owner did not get the device's earnings")

	seed := seedOf("replacement")
	x.mustSucceed("alice", &DeviceRekey{device, modelledScheme.Public(seed)}, Signer{RoleDevice, 0, seed})
	x.mustSucceed("carol", &CoverOpen{accountNamed("bob"), device, 1, 100, 5000, 2, 0})
	x.mustSucceed("bob", &CoverPay{x.resultID(), 30})
	x.expectPayment("bob", "carol", 60)
	readings := x.s.devices.get(device).ReadSeq
	x.runAdversary()
	x.check(x.s.devices.get(device).ReadSeq == readings, "a replaced key reported a reading")
	for _, cover := range x.s.insurancePolicies.sortedKeys() {
		x.send("carol", &CoverClose{cover})
	}
}
