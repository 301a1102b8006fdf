// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func newV4Tier2Kit(t testing.TB, edit ...func(*Genesis)) *tier2Kit {
	return newTier2Kit(testWithRules{t, tier2RulesVersion}, edit...)
}

// An upgraded ledger accepts tier 2 from the position that its administrators set, and can still restore its older
// snapshot.
func TestTier2BeginsAtAPosition(t *testing.T) {
	for version := uint8(1); version < tier2RulesVersion; version++ {
		k := newKit(testWithRules{t, version}, withDevice("d1"))
		tariff, admin := &TariffPut{Station: k.deviceID("d1"), KwhPrice: 25}, k.signer("admin2", RoleAdmin)
		query := NewRead(NewQuery(QueryTariff, tariff.Station))
		k.mustReject(ErrEncoding, "alice", tariff)
		k.mustReject(ErrLimit, "admin1", &ParamSet{Tier, 2, 100}, admin)
		_, err := DecodeAnswer(k.s.Apply(query, k.verify))
		require.ErrorContains(t, err, "malformed", "older replicas do not know the query")
		var older bytes.Buffer
		require.NoError(t, k.s.Snapshot(&older))
		root := k.s.Root()

		c := committeeOf(1, 1, 0, 1, 2, 3)
		c.Rules = tier2RulesVersion
		k.installCommittee(c)
		k.mustReject(ErrEncoding, "alice", tariff)
		k.mustSend("admin1", &ParamSet{Tier, 2, k.s.Version() + 3}, admin)
		k.mustReject(ErrEncoding, "alice", tariff)
		k.mustSend("alice", tariff)
		k.mustReject(ErrLimit, "admin1", &ParamSet{Tier, 1, k.s.Version() + 3}, admin)

		var newer bytes.Buffer
		require.NoError(t, k.s.Snapshot(&newer))
		require.NoError(t, k.s.Restore(&older))
		require.Equal(t, root, k.s.Root())
		require.NoError(t, k.s.Restore(&newer))
		_, ok := k.s.Tariff(tariff.Station)
		require.True(t, ok)
	}
}

func TestPrices(t *testing.T) {
	for _, c := range []struct {
		tariff       Tariff
		wh, ms, want uint64
	}{
		{Tariff{KwhPrice: 25, HourPrice: 60}, 41_120, 9_000_000, 1178},
		{Tariff{KwhPrice: 1, HourPrice: 1, Flat: 1}, 1, 1, 3},
		{Tariff{KwhPrice: 1000, StepWh: 500}, 500, 0, 500},
		{Tariff{KwhPrice: 1000, StepWh: 500}, 501, 0, 1000},
		{Tariff{KwhPrice: 25, MinPrice: 30}, 1000, 0, 30},
		{Tariff{KwhPrice: 2000, StepWh: 7}, math.MaxUint64, 0, math.MaxUint64},
		{Tariff{HourPrice: math.MaxUint64, Flat: 1}, 0, hourMS, math.MaxUint64},
	} {
		require.Equal(t, c.want, c.tariff.Price(c.wh, c.ms), "%+v", c)
	}
}

// When the station stops a session without the driver's signature, the payment waits. It is made when the driver
// confirms, when both sign a correction, or when the dispute window ends.
func TestDisputes(t *testing.T) {
	for name, c := range map[string]struct {
		then func(f *tier2Kit, said SessionStop)
		cost uint64
	}{
		"the driver confirms": {func(f *tier2Kit, said SessionStop) { f.mustSend("bob", &said) }, 55},
		"both correct it": {func(f *tier2Kit, said SessionStop) {
			said.MeterWh, said.Time = said.MeterWh-1000, 2*dayMS
			f.mustReject(ErrRole, "bob", &said)
			f.mustReject(ErrSessionState, "d1", &said)
			f.mustSend("d1", &said, f.signer("bob", RoleCounterparty))
		}, 30},
		"the dispute window ends": {func(f *tier2Kit, _ SessionStop) {
			f.advanceTo(60 + dayMS - 1)
			require.EqualValues(t, 100, f.s.Pot(PotSessions))
			f.advanceTo(60 + dayMS)
		}, 55},
	} {
		t.Run(name, func(t *testing.T) {
			f := newV4Tier2Kit(t)
			// The new tariff does not apply to this session.
			f.mustSend("alice", &TariffPut{Station: f.d1, KwhPrice: 1000})
			before, said := f.balance("alice"), SessionStop{f.runningSession, 2010, 10, fill32(1)}
			f.mustSend("d1", &said)
			f.mustSend("carol", &SessionReserve{f.d1, 2, 2, 0, 1000}) // the connector is free
			require.Equal(t, before, f.balance("alice"))
			c.then(f, said)
			require.Equal(t, before+c.cost, f.balance("alice"))
			f.checkReplay()
		})
	}
}

func TestASilentStationIsNotPaid(t *testing.T) {
	f := newV4Tier2Kit(t)
	f.advanceTo(50 + 2*dayMS - 1)
	require.EqualValues(t, kitBalance-100, f.balance("bob"))
	f.advanceTo(50 + 2*dayMS)
	require.EqualValues(t, kitBalance, f.balance("bob"))
	_, busy := f.s.SessionAt(f.d1, 2)
	require.False(t, busy)
}

// Fills do not depend on the order of arrival. At equal prices, the lower account is filled first.
func TestFillsDoNotDependOnArrival(t *testing.T) {
	orders := []struct {
		name         string
		side         Side
		wh, price    uint32
		filled, paid uint64
	}{
		{"bob", Buy, 700, 30, 700, 18},
		{"carol", Buy, 700, 30, 600, 15},
		{"dave", Buy, 700, 30, 0, 0},
		{"alice", Buy, 700, 19, 0, 0},
		{"alice", Sell, 650, 20, 650, 16},
		{"dave", Sell, 650, 20, 650, 16},
		{"bob", Sell, 1, 31, 0, 0},
	}
	for seed := range uint64(5) {
		f := newV4Tier2Kit(t)
		for _, i := range rand.New(rand.NewPCG(seed, 1)).Perm(len(orders)) {
			o := orders[i]
			f.mustSend(o.name, &EnergyOrder{1, openSlot, o.side, o.wh, o.price})
		}
		f.advanceTo(1000)
		for _, want := range orders {
			o, _ := f.s.Order(SlotID(1, openSlot), accountNamed(want.name))
			got := map[Side]Limit{Buy: o.Buy, Sell: o.Sell}[want.side]
			require.Equal(t, Limit{want.wh, want.price, uint32(want.filled), want.paid}, got, "seed %d, %s", seed, want.name)
		}
	}
}

func TestImbalances(t *testing.T) {
	for _, c := range []struct {
		name           string
		wh             int32
		kitty          uint64
		charged, gains uint64
	}{
		{"as traded", -1000, 100, 0, 0},
		{"draws more", -1001, 100, 1, 0},
		{"draws less", -1, 100, 0, 4},
		{"the treasury lacks funds", 1_000_000, 100, 0, 100},
		{"false report in the household's favour", math.MaxInt32, 1_000_000, 0, 125},
		{"false report against the household", math.MinInt32, 100, 1000, 0},
	} {
		f := newV4Tier2Kit(t, func(g *Genesis) { g.Kitty = c.kitty })
		f.mustSend("household", &EnergyOrder{1, openSlot, Buy, 1000, 20})
		f.mustSend("bob", &EnergyOrder{1, openSlot, Sell, 1000, 20})
		f.mustReject(ErrEnergyMeter, "household", &MeterDeliver{1, openSlot, c.wh})
		f.advanceTo(1000)
		f.mustSend("household", &MeterDeliver{1, openSlot, c.wh})
		require.Equal(t, kitBalance-20-c.charged+c.gains, f.balance("household"), c.name)
	}
}

func TestShortfallChargeIsCappedByBalance(t *testing.T) {
	f := newV4Tier2Kit(t)
	f.mustSend("alice", &Transfer{To: 121, Amount: f.balance("alice") - 3})
	f.mustSend("meter", &MeterDeliver{1, clearedSlot, -1000})
	require.Zero(t, f.balance("alice"))
	require.EqualValues(t, 3, f.s.Pot(Kitty))
}

func TestARevokedMeterStaysRevoked(t *testing.T) {
	f := newV4Tier2Kit(t)
	meter := accountNamed("meter")
	f.mustSend("meter", &AccountRekey{meter, modelledScheme.Public(seedOf("new")), SchemeEd25519}, Signer{Role: RoleNewKey, Seed: seedOf("new")})
	require.Equal(t, accountNamed("alice"), f.s.MeteredBy(meter))
	f.mustSend("oem", &DeviceRevoke{Device: f.deviceID("meter")})
	require.Zero(t, f.s.MeteredBy(meter))
}

// The owner can insure a device after third parties have reached their limit of policies. A gateway cannot trigger a
// payout for a device that has its own account.
func TestThirdPartyPoliciesCannotExcludeOwner(t *testing.T) {
	f := newV4Tier2Kit(t)
	f.addPolicies(maxPoliciesPerDevice + 1)
	require.Len(t, f.s.index.policiesByDevice[f.d1], maxPoliciesPerDevice)
	f.mustSend("carol", &CoverOpen{120, f.d1, 1, 100, 5000, 0, 0})
	f.mustSend("alice", &CoverPay{f.resultID(), 1})
	before := f.balance("alice")
	f.mustSend("gateway", &ReadingAppend{f.d1, 1, 1, 100, 1})
	require.Equal(t, before, f.balance("alice"))
	f.mustSend("d1", &ReadingAppend{f.d1, 2, 2, 100, 1})
	require.Equal(t, before+5000, f.balance("alice"))
}

// The escrow pays the first shipper, not the carrier who delivers the parcel. The sensor named at commissioning may
// report during the whole journey.
func TestAParcelWithACarrier(t *testing.T) {
	f := newV4Tier2Kit(t)
	number := byte(0)
	says := func(name string, step BizStep, readPoint uint64, disposition uint16) {
		number++
		p := event(number, step, readPoint)
		p.Parent, p.Disposition = fill16(1), disposition
		f.mustSend(name, p)
	}
	alice, bob, dave := f.balance("alice"), f.balance("bob"), f.balance("dave")
	f.mustSend("bob", &ShipmentEscrow{fill16(1), 121, 999, 1000, -180, 1500, 0})
	says("alice", Commissioning, accountNamed("d1"), 0)
	says("alice", Shipping, accountNamed("carol"), 0)
	says("alice", Shipping, accountNamed("dave"), 0) // a correction
	says("dave", Receiving, 0, 0)
	says("dave", Shipping, accountNamed("bob"), 0)
	says("d1", SensorReporting, 0, TempOffset-179)
	says("d1", SensorReporting, 0, TempOffset-200)
	says("bob", Receiving, 0, 0)
	require.Equal(t, []uint64{alice + 850, bob - 850, dave}, []uint64{f.balance("alice"), f.balance("bob"), f.balance("dave")})
	f.checkReplay()
}

// Senders choose the ids of parcels. Pruning a parcel must not delete a channel with the same id.
func TestAParcelWithTheIDOfAChannel(t *testing.T) {
	f := newV4Tier2Kit(t, withParam(TRetain, 10))
	f.mustSend("dave", &ChannelOpen{Payee: 120, Deposit: 600, SettleMS: 1000})
	id, p := f.resultID(), event(1, Commissioning, 0)
	p.Parent = id
	f.mustSend("poor", p)
	f.mustSend("poor", &ShipmentEscrow{Parcel: id, Consignee: 120, Deadline: 70})
	f.advanceTo(70)
	f.advanceTo(80)
	_, there := f.s.Channel(id)
	require.True(t, there)
}

// After the retention period, only permanent rows remain: parcels, tariffs, firmware and open insurance policies.
func TestTier2IsPruned(t *testing.T) {
	const traders = orderPruneBatchSize + 1
	f := newV4Tier2Kit(t, withParam(TRetain, 1000), func(g *Genesis) {
		g.FirstAccount = 0
		for i := range uint64(traders) {
			g.Accounts = append(g.Accounts, GenesisAccount{ID: 1000 + i, Key: numberedKey(i)})
		}
	})
	apply := func(sender, nonce uint64, p Payload) {
		require.Equal(t, OK, CodeOf(f.s.Apply(dummySignedTx(t, sender, nonce, p), acceptAll)))
	}
	for i := range uint64(traders) {
		apply(1000+i, 1, &EnergyOrder{1, openSlot, Sell, 1, 5})
	}
	for i := range eventPruneBatchSize {
		p := event(0, SensorReporting, 0)
		p.EventHash = Hash(numberedKey(uint64(i)))
		apply(120, f.account("alice").Nonce+1, p)
	}
	f.monitor = Monitor{}
	f.mustSend("bob", &ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 0})
	f.mustSend("carol", &CoverClose{f.cover})
	before, _ := f.s.Parcel(kitParcel)
	for _, now := range []uint64{3 * dayMS, 4 * dayMS} {
		f.advanceTo(now)
	}
	require.Len(t, f.s.orders.rows, 1, "orders are pruned in one batch per tick")
	f.advanceTo(5 * dayMS)
	f.advanceTo(6 * dayMS)
	require.Equal(t, []int{0, 0, 0, 0, 0, 1}, []int{
		len(f.s.sessions.rows), len(f.s.slots.rows), len(f.s.orders.rows), len(f.s.events.rows), len(f.s.shipments.rows), len(f.s.insurancePolicies.rows),
	})
	after, _ := f.s.Parcel(kitParcel)
	require.Equal(t, []Hash{before.Head, before.Head}, []Hash{after.Before, after.Head})
	f.mustSend("bob", event(3, Receiving, 0))
}

// Every record of tier 2 can be queried with a proof, and Totals includes the pots of tier 2.
func TestTier2Queries(t *testing.T) {
	f := newV4Tier2Kit(t)
	f.mustSend("d1", &FirmwareAck{f.d1, 2, fill32(2)})
	f.mustSend("alice", &FeatureUnlock{f.d1, 7, 1000, 0})
	f.mustSend("bob", &ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 0})
	slot := SlotID(1, clearedSlot)
	for kind, c := range map[QueryKind]struct {
		into Record
		key  []any
	}{
		QueryAnnounced: {new(Firmware), []any{fill16(0x4D)}}, QueryInstalled: {new(Firmware), []any{f.d1}}, QueryFeature: {new(Feature), []any{f.d1, uint64(7)}},
		QueryParcel: {new(Parcel), []any{kitParcel}}, QueryParcelEvent: {new(ParcelEvent), []any{kitParcel, uint64(1)}}, QueryShipment: {new(Shipment), []any{kitParcel}},
		QueryTariff: {new(Tariff), []any{f.d1}}, QuerySession: {new(Session), []any{f.runningSession}},
		QuerySlot: {new(Slot), []any{slot}}, QueryOrder: {new(Order), []any{slot, uint64(120)}}, QueryCover: {new(Cover), []any{f.cover}},
	} {
		q := NewQuery(kind|QueryProof, c.key...)
		p, err := DecodeProven(q, f.s.Apply(NewRead(q), f.verify))
		require.NoError(t, err, "kind %d", kind)
		require.True(t, p.Found, "kind %d", kind)
		require.NoError(t, p.Verify(Hash(f.s.Root())), "kind %d", kind)
		require.NoError(t, DecodeRecord(p.Body, c.into), "kind %d", kind)
	}
	a, err := DecodeAnswer(f.s.Query(NewQuery(QueryTotals)))
	require.NoError(t, err)
	var totals Totals
	require.NoError(t, DecodeRecord(a.Body, &totals))
	require.Equal(t, [4]uint64{200, 0, 100, 10_000}, totals.Tier2)
}

func TestCheckFindsFaultsOfTier2(t *testing.T) {
	f := newV4Tier2Kit(t)
	f.mustSend("bob", &ShipmentEscrow{kitParcel, 121, 100, 1000, 80, 0, 0})
	f.mustSend("bob", &EnergyOrder{1, openSlot, Buy, 1000, 30})
	f.mustSend("alice", &EnergyOrder{1, openSlot, Sell, 500, 10})
	f.mustSend("carol", &EnergyOrder{1, openSlot, Sell, 500, 35})
	f.mustSend("d1", &SessionStop{f.runningSession, 1010, 10, Hash{}})
	f.mustSend("dave", &ShipmentEscrow{ID{1}, 121, 100, 2000, 80, 0, 0})
	f.advanceTo(1000)
	slot := SlotID(1, openSlot)
	for i, c := range []struct {
		want    string
		corrupt func(s *State)
	}{
		{"custody: ", func(s *State) { s.parcels.mut(kitParcel).Custodian = 121 }},
		{"custody: ", func(s *State) { s.events.mut(partyKey{kitParcel, 0}).EventTime++ }},
		{"custody: ", func(s *State) { s.events.del(partyKey{kitParcel, 0}) }},
		{"shipments: ", func(s *State) { s.shipments.mut(kitParcel).Paid = 1 }},
		{"pots: ", func(s *State) { s.shipments.mut(ID{1}).Amount++ }},
		{"deadlines: ", func(s *State) { s.unscheduleExpiry(2000, ExpirePurchaseOrder, ID{1}) }},
		{"deadlines: ", func(s *State) { s.scheduleExpiry(1001, ExpirePurchaseOrder, ID{1}) }},
		{"deadlines: ", func(s *State) { s.shipments.mut(ID{1}).Deadline++ }},
		{"sessions: ", func(s *State) { s.sessions.mut(f.runningSession).Cost++ }},
		{"pots: ", func(s *State) { s.sessions.mut(f.runningSession).MaxCost++ }},
		{"energy: ", func(s *State) { s.slots.mut(slot).Price = 31 }},
		{"energy: ", func(s *State) { s.slots.mut(slot).Residue++ }},
		{"energy: ", func(s *State) { s.slots.mut(slot).MatchedWh++ }},
		{"energy: ", func(s *State) { s.orders.mut(partyKey{slot, 122}).Sell.Price = 30 }},
		{"covers: ", func(s *State) { s.insurancePolicies.mut(f.cover).Reading = 1 }},
		{"pots: ", func(s *State) { s.insurancePolicies.mut(f.cover).Sum-- }},
	} {
		v := f.s.Version()
		f.s.version, f.s.journalStep = v+1, firstJournalStep(v+1)
		c.corrupt(f.s)
		require.ErrorContains(t, Check(f.s), c.want, "row %d", i)
		require.NoError(t, f.s.Rollback(v))
	}
}
