// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const testMinRetainMS = 1000

// newBudgetKit returns a ledger with the smallest budget.
func newBudgetKit(t testing.TB, edit ...func(*Genesis)) *kit {
	return newKit(testWithRules{t, budgetRulesVersion}, append([]func(*Genesis){
		withParam(StateBudget, minStateBudget), withParam(MinRetain, testMinRetainMS),
	}, edit...)...)
}

func (k *kit) setParam(p Param, value uint64) {
	k.t.Helper()
	k.mustSend("admin1", &ParamSet{p, value, k.s.Position() + 2}, k.signer("admin2", RoleAdmin))
}

func (k *kit) openChannel(payer string) Code {
	return k.do(payer, &ChannelOpen{Payee: accountNamed("poor"), Deposit: 1, SettleMS: 100})
}

// useChannel opens and closes a channel.
func (k *kit) useChannel(payer string) ID {
	k.t.Helper()
	require.Equal(k.t, OK, k.openChannel(payer))
	promise := SignPromise(modelledScheme, seedOf(payer), kitChain, k.resultID(), 1)
	k.mustSend("poor", promise.Claim())
	return promise.Channel
}

// fill opens channels of several accounts until the ledger has no room for another.
func (k *kit) fill() {
	for _, name := range []string{"v1", "v2", "v3", "v4"} {
		for k.openChannel(name) == OK {
		}
	}
	require.Equal(k.t, ErrStateFull, k.openChannel("v5"))
}

func (k *kit) hasChannel(id ID) bool { return k.s.channels.get(id) != nil }

func TestFloodRemovesItsOwnHistoryFirst(t *testing.T) {
	k := newBudgetKit(t)
	honest, first := k.useChannel("alice"), k.useChannel("bob")
	for i := range uint64(300) {
		k.advanceTo((i + 1) * 100)
		k.useChannel("bob")
	}
	require.True(t, k.hasChannel(honest))
	require.False(t, k.hasChannel(first))
	require.Len(t, k.s.channels.rows, 2+minStateBudget/accountsPerBudget*9/10/channelBytes)
}

func TestLargestHistoryMakesRoomForOthers(t *testing.T) {
	k := newBudgetKit(t)
	oldest := k.useChannel("alice")
	for range 25 {
		k.useChannel("bob")
		k.useChannel("carol")
	}
	k.advanceTo(testMinRetainMS)
	for range 25 {
		require.Equal(t, OK, k.openChannel("dave"))
		require.Equal(t, OK, k.openChannel("p1"))
	}
	require.True(t, k.hasChannel(oldest))
	require.LessOrEqual(t, k.s.StateUsage().Used, uint64(minStateBudget))

	k.advanceTo(testMinRetainMS + 1)
	require.InDelta(t, 0.895, float64(k.s.StateUsage().Used)/minStateBudget, 0.005, "a tick prunes down to 90 %")
	k.checkReplay()
}

// An account's unexpired grants are not history, so they do not make its history the first to go.
func TestOnlyExpiredGrantsAreHistory(t *testing.T) {
	k := newBudgetKit(t, withDevice("d1"))
	k.mustSend("alice", &TopicPut{Device: k.deviceID("d1"), Kind: Live, UnitPrice: 1, UnitMS: 500})
	k.mustSend("bob", &AccessBuy{Topic: k.resultID(), Units: 1, MaxTotal: 1})
	k.advanceTo(499)
	require.Zero(t, k.s.StateUsage().History)
	k.advanceTo(500)
	require.EqualValues(t, grantBytes, k.s.StateUsage().History)
	require.NoError(t, k.s.Rollback(k.s.Version()-1))
	require.Zero(t, k.s.StateUsage().History)
}

func TestMinimumRetentionHolds(t *testing.T) {
	k := newBudgetKit(t)
	for range minStateBudget / accountsPerBudget / channelBytes {
		k.useChannel("bob")
	}
	k.advanceTo(testMinRetainMS - 1)
	require.Equal(t, ErrShareFull, k.openChannel("bob"))
	k.fill()
	k.advanceTo(testMinRetainMS)
	require.Equal(t, OK, k.openChannel("v5"))
	require.Equal(t, OK, k.openChannel("bob"))
}

// However an account adds rows, it gets only its share, and the others continue.
func TestOneAccountCannotUseUpTheBudget(t *testing.T) {
	for name, add := range map[string]func(k *kit, i uint64) Code{
		"channels": func(k *kit, _ uint64) Code { return k.openChannel("alice") },
		"topics": func(k *kit, i uint64) Code {
			return k.do("alice", &TopicPut{Device: k.deviceID("d1"), Topic: Hash(numberedKey(i)), Kind: Public})
		},
		"features of an owner": func(k *kit, i uint64) Code {
			code := k.do("alice", &FeatureUnlock{k.deviceID("d1"), uint16(i), 5, 0})
			require.GreaterOrEqual(k.t, k.s.currentMeter().TotalOf(accountNamed("alice")), i*featureBytes)
			return code
		},
		"features of a maker": func(k *kit, i uint64) Code {
			return k.do("oem", &FeatureUnlock{k.deviceID("d1"), uint16(i), 5, 0})
		},
		"models":  func(k *kit, i uint64) Code { return k.do("oem", &ModelPut{Model: fill16(byte(0x80 + i))}) },
		"anchors": func(k *kit, i uint64) Code { return k.do("gateway", &AnchorReadings{Site: 44, Slot: i, SlotMS: 1}) },
		"parcels": func(k *kit, i uint64) Code {
			p := event(1, Commissioning, 0)
			p.Parent = fill16(byte(i))
			return k.do("alice", p)
		},
		"sales to itself": func(k *kit, _ uint64) Code { return k.sellToSelf() },
		"accounts": func(k *kit, i uint64) Code {
			seed := seedOf(fmt.Sprint("new", i))
			open := &AccountOpen{Key: modelledScheme.Public(seed), Scheme: SchemeEd25519}
			return k.do("registrar", open, Signer{RoleNewKey, 0, seed})
		},
	} {
		t.Run(name, func(t *testing.T) {
			k, code := newBudgetKit(t, withDevice("d1")), OK
			for i := uint64(0); code == OK && i < 100; i++ {
				code = add(k, i)
			}
			require.Equal(t, ErrShareFull, code)
			require.Equal(t, OK, k.openChannel("bob"))
		})
	}
}

func (k *kit) sellToSelf() Code {
	id := k.deviceID("d1")
	sale := &OwnershipTransfer{Device: id, To: accountNamed("alice"), PrevLink: k.s.devices.get(id).Head}
	return k.do("alice", sale, k.signer("alice", RoleCounterparty))
}

func TestFullLedgerRejectsOnlyNewRows(t *testing.T) {
	rejected := make(map[Type]bool)
	for _, row := range refusalsUnder(budgetRulesVersion) {
		if row.code != OK {
			continue
		}
		a := row.newAttempt(testWithRules{t, budgetRulesVersion})
		a.s.params.put(paramKey{StateBudget, 0}, 1)
		a.s.startBudget(0)
		code := CodeOf(a.s.Apply(a.op(), a.verify))
		require.Contains(t, []Code{OK, ErrShareFull}, code, "%s", a.p.Type())
		rejected[a.p.Type()] = rejected[a.p.Type()] || code != OK
	}
	rejected[TypeVoterEnrol] = true // only a voter beyond the size of a panel needs room
	for _, typ := range Types() {
		require.Equal(t, slices.Contains(typ.Refusals(), ErrStateFull), rejected[typ], "%s", typ)
	}
}

func TestFullLedgerFinishesAnAuction(t *testing.T) {
	a := newAuctionFixture(testWithRules{t, budgetRulesVersion}, AuctionOpen{}, withParam(StateBudget, minStateBudget))
	a.commit(OK, "bob", 2000, 3000)
	a.fill()
	a.advanceTo(100)
	a.reveal(OK, "bob", 2000)
	a.advanceTo(200)
	a.mustSend("alice", &KeyDeliver{Auction: a.id, SealedKey: make([]byte, SealedSize)})
	a.mustSend("bob", &Transfer{To: accountNamed("alice"), Amount: 1})
	require.LessOrEqual(t, a.s.StateUsage().Used, uint64(minStateBudget))

	end := a.s.grants.get(partyKey{a.deviceID("d1"), accountNamed("bob")}).End
	a.setParam(TRetain, 0)
	a.advanceTo(end - 1)
	require.Equal(t, []int{0, 0, 1}, []int{len(a.s.auctions.rows), len(a.s.bids.rows), len(a.s.grants.rows)})
	a.advanceTo(end)
	require.Empty(t, a.s.grants.rows)
}

func TestFullShareKeepsNoBidderOrTraderOut(t *testing.T) {
	a := newAuctionFixture(testWithRules{t, budgetRulesVersion}, AuctionOpen{}, withParam(StateBudget, minStateBudget),
		func(g *Genesis) {
			for i := range g.Accounts {
				g.Accounts[i].Roles |= MarketOp | OEM
			}
		})
	requester := a.s.auctions.get(a.id).Requester
	name := trialParties[requester]
	a.mustSend(name, &SlotOpen{1, 1, 100, 10, 40})
	for i := 0; a.s.currentMeter().TotalOf(requester)+bidBytes <= minStateBudget/accountsPerBudget; i++ {
		a.s.models.put(fill16(byte(0x80+i)), Model{OEM: requester})
	}
	a.monitor = Monitor{}
	require.Equal(t, ErrShareFull, a.openChannel(name))
	a.commit(OK, "p1", 2000, 3000)
	a.mustSend("p2", &EnergyOrder{1, 1, Buy, 2000, 20})
}

func TestEscrowKeepsItsParcelsLatestEvents(t *testing.T) {
	k := newBudgetKit(t, withParam(StateBudget, 8<<20))
	k.mustSend("alice", event(1, Commissioning, 0))
	for i := range uint64(escrowEventsKept + 4) {
		p := event(0, SensorReporting, 0)
		p.EventHash = Hash(numberedKey(i))
		require.Equal(t, OK, CodeOf(k.s.Apply(dummySignedTx(t, accountNamed("alice"), 2+i, p), acceptAll)))
	}
	k.monitor = Monitor{}
	historicEvents := func() uint64 { return k.s.StateUsage().History / eventBytes }
	version := k.s.Version()
	k.mustSend("bob", &ShipmentEscrow{kitParcel, accountNamed("bob"), 1000, 8000, 80, 0, 0})
	require.EqualValues(t, 5, historicEvents())
	k.mustSend("alice", event(2, Shipping, accountNamed("bob")))
	require.EqualValues(t, 6, historicEvents())
	k.advanceTo(8000)
	require.EqualValues(t, escrowEventsKept+6+1, historicEvents(), "the escrow is history too")
	require.NoError(t, k.s.Rollback(version+1))
	require.EqualValues(t, 5, historicEvents())
	require.NoError(t, k.s.Rollback(version))
	require.EqualValues(t, escrowEventsKept+5, historicEvents())
}

func TestParcelFromBeforeTheBudgetIsPruned(t *testing.T) {
	k := newKit(testWithRules{t, budgetRulesVersion}, withParam(TRetain, 100))
	k.mustSend("alice", event(1, Commissioning, 0))
	k.advanceTo(1000)
	require.Equal(t, []int{1, 0}, []int{len(k.s.parcels.rows), len(k.s.events.rows)})
	k.setParam(StateBudget, minStateBudget)
	for range budgetDelayTicks + 1 {
		k.advanceTo(k.s.Now() + 1)
	}
	require.Empty(t, k.s.parcels.rows)
}

func TestFullLedgerDeliversAnEscrowedParcel(t *testing.T) {
	k := newBudgetKit(t)
	k.mustSend("bob", &ShipmentEscrow{kitParcel, accountNamed("bob"), 1000, hourMS, 80, 1000, accountNamed("alice")})
	k.fill()
	report := func(number byte) *EpcisAnchor {
		p := event(number, SensorReporting, 0)
		p.Disposition = TempOffset + 81
		return p
	}
	before := k.balance("alice")
	k.mustSend("alice", event(1, Commissioning, 0))
	k.mustSend("alice", event(2, Shipping, accountNamed("dave")))
	k.mustSend("dave", event(3, Receiving, 0))
	k.mustSend("dave", report(4))
	k.mustReject(ErrStateFull, "dave", report(5))
	for number := byte(5); number <= escrowEvents+1; number++ {
		k.mustSend("dave", event(number, Shipping, accountNamed("bob")))
	}
	k.mustReject(ErrStateFull, "dave", event(99, Shipping, accountNamed("bob")))
	k.mustSend("bob", event(100, Receiving, 0))
	require.Equal(t, before+900-HoldPrice.Default(), k.balance("alice"))
}

// A service reserves room for its verdicts and anchors, and keeps no more of them than that.
func TestFullLedgerRunsAService(t *testing.T) {
	d := postService(testWithRules{t, budgetRulesVersion}, ServicePost{Epochs: 80, EpochMS: 1000, SampleK: 10},
		withParam(StateBudget, 4*minStateBudget), withParam(MinRetain, 1), withParam(TUnbond, 9000))
	d.offer(OK, "p1", 10, 200, 9000)
	d.setParam(StateBudget, minStateBudget)
	d.fill()
	site, used := ServiceSite(d.id), d.s.StateUsage().Used
	for e := range uint32(80) {
		d.advanceTo(uint64(e+1) * 1000)
		d.mustSend("p1", &AnchorReadings{Site: site, Slot: uint64(e), SlotMS: 1000, Count: 20})
		if e > 0 {
			d.reportSample(OK, e-1, uint16(e/79)) // the last fails, which keeps stake locked after the service's end
		}
		require.LessOrEqual(t, len(d.s.anchors.rows), verdictsKept+2)
		require.Equal(t, used, d.s.StateUsage().Used)
	}
	d.setParam(TRetain, 0)
	for now := uint64(81_000); len(d.s.offers.rows) > 0; now += 1000 {
		require.Len(t, d.s.services.rows, 1)
		d.advanceTo(now)
	}
	d.advanceTo(d.s.Now() + 1)
	require.Equal(t, []int{0, 0, 0}, []int{len(d.s.services.rows), len(d.s.judgements.rows), len(d.s.anchors.rows)})
}

func TestOldTransfersArePruned(t *testing.T) {
	k := newBudgetKit(t, withDevice("d1"))
	for i := range uint64(100) {
		k.advanceTo((i + 1) * 100)
		require.Equal(t, OK, k.sellToSelf())
	}
	k.setParam(TRetain, 0)
	k.advanceTo(dayMS)
	require.Len(t, k.s.ownershipLinks.rows, linksKept)
	answer, err := DecodeAnswer(k.s.Query(NewQuery(QueryOwnerChain, k.deviceID("d1"))))
	require.NoError(t, err)
	var chain Ownership
	require.NoError(t, DecodeRecord(answer.Body, &chain))
	require.EqualValues(t, 101-linksKept, chain.Pruned)
	head, _, err := chain.Verify()
	require.NoError(t, err)
	require.Equal(t, k.s.devices.get(k.deviceID("d1")).Head, head)
	chain.Links[5].Time++
	_, _, err = chain.Verify()
	require.ErrorContains(t, err, "hop 90")
}

// A parcel loses its events early if the ledger needs room. It stays for the whole retention, and while it has an escrow.
func TestIdleParcelsArePruned(t *testing.T) {
	k := newBudgetKit(t, withParam(TRetain, 5000))
	k.mustSend("alice", event(1, Commissioning, 0))
	k.fill()
	k.advanceTo(4999)
	require.Equal(t, []int{1, 0}, []int{len(k.s.parcels.rows), len(k.s.events.rows)})
	k.setParam(StateBudget, 2*minStateBudget)
	k.mustSend("bob", &ShipmentEscrow{kitParcel, accountNamed("bob"), 1000, 8000, 80, 0, 0})
	k.advanceTo(7000)
	k.advanceTo(12_999)
	require.Len(t, k.s.parcels.rows, 1)
	k.advanceTo(13_000)
	require.Empty(t, k.s.parcels.rows)
	k.checkReplay()
}

func TestParcelStaysWhileItHasAnEscrow(t *testing.T) {
	k := newBudgetKit(t, withParam(TRetain, 5000))
	k.mustSend("alice", event(1, Commissioning, 0))
	k.mustSend("alice", event(2, Shipping, accountNamed("bob")))
	k.mustSend("bob", &ShipmentEscrow{kitParcel, accountNamed("bob"), 1000, 8000, 80, 0, accountNamed("alice")})
	k.advanceTo(7999)
	require.Empty(t, k.s.events.rows)
	k.mustSend("bob", event(3, Receiving, 0))
	require.Equal(t, ShipmentDelivered, k.s.shipments.get(kitParcel).State)
}

// The beacon value that chooses the sample of an open epoch survives, however many follow it.
func TestBeaconsArePruned(t *testing.T) {
	d := postService(testWithRules{t, budgetRulesVersion}, ServicePost{Epochs: 2, EpochMS: dayMS, SampleK: 3},
		withParam(StateBudget, minStateBudget), withParam(MinRetain, 1))
	d.offer(OK, "p1", 10, 200, 9000)
	d.advanceTo(dayMS)
	d.mustSend("p1", &AnchorReadings{Site: ServiceSite(d.id), SlotMS: 1000, Count: 1000})
	addBeacons := func(first uint32) {
		for epoch := first; epoch < first+beaconsKept+100; epoch++ {
			d.s.beacons.put(epoch, Beacon{Value: Hash(numberedKey(uint64(epoch))), Time: d.s.Now(), At: d.s.Position() + 1})
		}
	}
	addBeacons(0)
	want, _ := d.s.SampleOf(d.id, 0)
	d.advanceTo(2 * dayMS)
	require.Len(t, d.s.beacons.rows, beaconsKept+1)
	got, ok := d.s.SampleOf(d.id, 0)
	require.True(t, ok)
	require.Equal(t, want, got)

	d.reportSample(OK, 0, 0)
	addBeacons(5000)
	d.advanceTo(2*dayMS + minuteMS)
	require.Nil(t, d.s.beacons.get(0))
	_, ok = d.s.SampleOf(d.id, 0)
	require.False(t, ok, "a later value would give another sample")
}

func TestFullLedgerAcceptsANewEnclave(t *testing.T) {
	k := newBudgetKit(t, withTEE, withFullBudget)
	k.advanceTo(100)
	a := attestation{AttestedVerdict{Service: fill16(0x33), Verdict: Pass, Measurement: fill32(1), Counter: 1}, "broker"}
	k.mustSend("carol", a.report(k.scheme, accountNamed("carol")))
	require.Empty(t, k.s.enclaveCounters.rows)
	k.mustReject(ErrNotDue, "carol", a.report(k.scheme, accountNamed("carol")))
}

// A ledger of version 7 that is far above the budget loses nothing until its administrators set one.
func TestUpgradedLedgerGetsABudget(t *testing.T) {
	k := newKit(testWithRules{t, 7})
	var channels []ID
	for i := range uint64(200) {
		k.advanceTo((i + 1) * 10_000)
		channels = append(channels, k.useChannel("bob"))
	}
	admin := k.signer("admin2", RoleAdmin)
	k.mustReject(ErrLimit, "admin1", &ParamSet{StateBudget, minStateBudget, k.s.Position() + 2}, admin)
	c := committeeOf(1, 1, 0, 1, 2, 3)
	c.Rules = budgetRulesVersion
	k.installCommittee(c)
	tick := func(count int) {
		for range count {
			k.advanceTo(k.s.Now() + 1)
		}
	}
	tick(2 * budgetDelayTicks)
	require.Len(t, k.s.channels.rows, 200)
	require.EqualValues(t, 200*channelBytes, k.s.MeasureState().History)
	require.Nil(t, k.s.meter)

	k.mustReject(ErrLimit, "admin1", &ParamSet{StateBudget, 200, k.s.Position() + 2}, admin)
	k.setParam(StateBudget, minStateBudget)
	tick(budgetDelayTicks)
	require.Len(t, k.s.channels.rows, 200)
	require.False(t, k.s.enforcesBudget())
	tick(1)
	require.Equal(t, []bool{false, true}, []bool{k.hasChannel(channels[109]), k.hasChannel(channels[110])},
		"the last 15 minutes stay")
	require.Equal(t, ErrShareFull, k.openChannel("bob"))

	k.setParam(TRetain, 95_000)
	tick(1)
	require.Len(t, k.s.channels.rows, 10, "a shorter retention applies to objects that closed before the budget")
	k.mustReject(ErrLimit, "admin1", &ParamSet{StateBudget, 0, k.s.Position() + 2}, admin)
}

// A table gives its memory back when it shrinks. A snapshot that is being written, and a rollback, are unaffected.
func TestShrunkTableIsCompacted(t *testing.T) {
	k := newBudgetKit(t, withParam(StateBudget, 8<<20), withParam(TRetain, 1000), withParam(ExpiryBatch, 4000))
	anchor := func(count int) {
		for range count {
			nonce := k.account("gateway").Nonce + 1
			op := dummySignedTx(t, accountNamed("gateway"), nonce, &AnchorReadings{Site: 44, Slot: nonce, SlotMS: 1})
			require.Equal(t, OK, CodeOf(k.s.Apply(op, acceptAll)))
		}
		k.monitor = Monitor{}
	}
	anchor(2000)
	k.advanceTo(500)
	anchor(100)
	version, root, used := k.s.Version(), k.s.Root(), k.s.StateUsage()
	k.advanceTo(1000)
	var before, during bytes.Buffer
	encode := func(v *tableView, to *bytes.Buffer) {
		w := bufio.NewWriter(to)
		require.NoError(t, errors.Join(v.write(w), w.Flush()))
		v.close()
	}
	first, _ := k.s.tables[slices.IndexFunc(k.s.tables, isAnchorTable)].view()
	second, _ := k.s.tables[slices.IndexFunc(k.s.tables, isAnchorTable)].view()
	encode(first, &before)
	anchor(operationsPerCompaction)
	require.Less(t, len(k.s.anchors.blocks), minBlocksToCompact)
	k.advanceTo(1500)
	require.Len(t, k.s.anchors.rows, operationsPerCompaction)
	encode(second, &during)
	require.Equal(t, before.Bytes(), during.Bytes())

	require.NoError(t, k.s.Rollback(version))
	require.Equal(t, root, k.s.Root())
	require.Equal(t, used, k.s.StateUsage())
}

func isAnchorTable(t anyTable) bool {
	_, ok := t.(*tableStore[anchorKey, Anchor])
	return ok
}

// Under random transactions, only the declared types may add to the state, and then only within the budget. A replica
// that rolls back or restores must count as one that does not.
func TestBudgetUnderRandomTransactions(t *testing.T) {
	for seed := range testenv.Size[uint64](2, 12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			g := generatorGenesis(budgetRulesVersion)
			g.Params = append(g.Params, GenesisParam{StateBudget, 90_000}, GenesisParam{MinRetain, 1 + seed%2*500})
			c := newTxGenerator(testWithRules{t, budgetRulesVersion}, 300+seed)
			var err error
			c.s, err = New(g)
			require.NoError(t, err)
			restored, err := New(g)
			require.NoError(t, err)
			used := func() uint64 { return c.s.StateUsage().Used - uint64(len(c.s.packets.rows))*packetBytes }
			for i := range 2500 {
				op, before := c.next(), used()
				c.apply(op)
				if _, p, err := DecodeTx(op); err == nil && !c.s.usesReservedRoom {
					mayGrow := rules[p.Type()].addsRows || p.Type() == TypeAttestedVerdict
					require.True(t, used() <= before || mayGrow && used() <= 90_000, "%s, operation %d", p.Type(), i)
				}
				c.s.usesReservedRoom = false
				restored.Apply(op, c.verify)
				require.Equal(t, restored.Root(), c.s.Root(), "operation %d", i)
				if i%50 == 49 {
					require.NoError(t, c.s.Rollback(c.s.Version()-c.uint64N(20)))
					var snapshot bytes.Buffer
					require.NoError(t, c.s.Snapshot(&snapshot))
					require.NoError(t, restored.Restore(&snapshot))
					require.Equal(t, restored.StateUsage(), c.s.StateUsage())
					c.monitor = Monitor{}
				}
			}
		})
	}
}
