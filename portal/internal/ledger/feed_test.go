// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// ledgerBeforeClearing returns a ledger with an open slot in which each trader buys or sells 1 kWh, and the tick that
// clears the slot.
func ledgerBeforeClearing(t testing.TB, traders uint64) (l *Ledger, tick []byte) {
	scheme := auth.ModelledApp(1)
	seed := func(account uint64) [32]byte { return [32]byte{byte(account), byte(account >> 8)} }
	g := &market.Genesis{Chain: 9, Replicas: []uint64{1}, Rules: market.MaxRules()}
	for id := uint64(1); id <= traders+2; id++ {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: id, Key: scheme.Public(seed(id)), Balance: 1000, Roles: market.MarketOp})
	}
	l, err := New(g, scheme)
	require.NoError(t, err)
	do := func(account uint64, p market.Payload) {
		op, err := (&market.Wallet{Scheme: scheme, Chain: 9, Account: account, Seed: seed(account)}).Tx(p)
		require.NoError(t, err)
		l.execute(op)
	}
	do(2, &market.SlotOpen{Market: 1, Slot: 1, Gate: 1000, Cap: 40})
	for id := uint64(3); id <= traders+2; id++ {
		do(id, &market.EnergyOrder{Market: 1, Slot: 1, Side: market.Buy + market.Side(id%2), Wh: 1000, Price: 20})
	}
	l.view.Release(l.view.Version())
	tick, err = market.NewClockTick(9, 1, []market.ClockReport{market.SignClock(scheme, seed(1), 9, 0, 1, 1000)})
	require.NoError(t, err)
	return l, tick
}

// A trader receives its own fill, an unfiltered reader receives each fill once, and no earlier event is evicted.
func TestLargeSlot(t *testing.T) {
	const traders = eventsKept
	l, tick := ledgerBeforeClearing(t, traders)
	before := l.LastEvent()
	l.execute(tick)
	first, _, complete := l.Events(Place{}, 1, nil)
	require.True(t, complete)
	require.Equal(t, SlotOpened, first[0].Type)

	var all []Event
	for place := before; place != l.LastEvent(); {
		var list []Event
		list, place, _ = l.Events(place, 100, nil)
		all = append(all, list...)
	}
	require.Len(t, all, 1+traders)
	require.Equal(t, SlotCleared, all[0].Type)
	for i, e := range all[1:] {
		if e.Index != i+1 || e.Account != uint64(i+3) || e.Type != OrderFilled {
			t.Fatalf("fill %d is %v", i, &e)
		}
	}
	mine := func(e *Event) bool { return e.Concerns(777) }
	own, _, _ := l.Events(before, 100, mine)
	require.Equal(t, []Event{{
		Place: Place{before.Applied + 1, 775}, Type: OrderFilled, Time: 1000, Account: 777, Object: market.SlotID(1, 1), Amount: 20, Wh: 1000, Side: market.Sell,
	}}, own)
	require.Equal(t, own, l.Recent(1, mine))
	later, _, _ := l.Events(Place{before.Applied + 1, 1<<31 - 1}, 100, nil)
	require.Empty(t, later)
}

func TestFillsAreBounded(t *testing.T) {
	var f eventFeed
	fills := make([]orderFill, 2*market.MaxTraders)
	for i := range uint64(5) {
		f.add(feedEntry{Event{Place: Place{Applied: i + 1}}, fills})
	}
	require.Len(t, f.list, 2)
	require.Equal(t, fillsKept, f.fillCount)
	require.Equal(t, Place{3, len(fills)}, f.completeAfter)
	f.dropAboveHeight(4)
	require.Equal(t, Place{4, len(fills)}, f.lastPlace())
	require.Equal(t, len(fills), f.fillCount)
}

// A file that predates the income sources of tier 2 loads with its incomes intact.
func TestLoadFileVersion1(t *testing.T) {
	scheme := auth.ModelledApp(1)
	g, _ := smallGenesis(scheme)
	l, _ := newLedgerAndValidators(t, g, scheme)
	cert, err := new(smr.Certificate).MarshalMsg(nil)
	require.NoError(t, err)
	file := bytes.NewBufferString("edgebft/portal/v1\n")
	for _, part := range []any{
		uint32(len(cert)), cert, [16]byte{}, // no events, no receipts
		uint64(0), uint32(1), uint64(2), uint32(1), uint32(6), [4]uint64{1, 2, 3, 4}, // account 2 on day 6
	} {
		require.NoError(t, binary.Write(file, binary.BigEndian, part))
	}
	require.NoError(t, l.view.Snapshot(file))
	l, err = Load(file, g, scheme)
	require.NoError(t, err)
	days, _ := l.Income(2)
	require.Equal(t, []Income{{Day: 6, Access: 1, Auctions: 2, Services: 3, Channels: 4}}, days)
}

// BenchmarkClearing measures how long a tick that clears 10,000 orders blocks the ledger, excluding the computation of
// the state root.
func BenchmarkClearing(b *testing.B) {
	for b.Loop() {
		b.StopTimer()
		l, tick := ledgerBeforeClearing(b, 10_000)
		b.StartTimer()
		l.execute(tick)
	}
}
