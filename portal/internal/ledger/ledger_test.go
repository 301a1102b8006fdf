// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/stories"
)

var update = flag.Bool("update", false, "rewrite the transcripts")

// fakeValidators is a fake cluster that executes and certifies blocks.
type fakeValidators struct {
	t      *testing.T
	state  *market.State
	scheme protocols.AppScheme
}

func (v *fakeValidators) certifyBlock(ops ...[]byte) (*smr.Certificate, []protocols.Request) {
	requests := make([]protocols.Request, len(ops))
	for i, op := range ops {
		v.state.Apply(op, func(c protocols.SigCheck) bool { return v.scheme.Verify(c.Key, c.Message, c.Signature) })
		requests[i].Op = op
	}
	return &smr.Certificate{Applied: v.state.Version(), Root: v.state.Root(), Signers: []protocols.NodeID{0, 1}, Signatures: [][]byte{{1}, {2}}}, requests
}

func newLedgerAndValidators(t *testing.T, g *market.Genesis, scheme protocols.AppScheme) (*Ledger, *fakeValidators) {
	s, err := market.New(g)
	require.NoError(t, err)
	l, err := New(g, scheme)
	require.NoError(t, err)
	return l, &fakeValidators{t, s, scheme}
}

// String is a line of a transcript.
func (e *Event) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d.%d at %d %s", e.Applied, e.Index, e.Time, e.Type)
	for _, f := range []struct {
		name  string
		value any
		show  bool
	}{
		{"account", e.Account, e.Account != 0},
		{"with", e.Counterparty, e.Counterparty != 0},
		{"third", e.Third, e.Third != 0},
		{"device", fmt.Sprintf("%x", e.Device[:4]), e.Device != market.ID{}},
		{"object", fmt.Sprintf("%x", e.Object[:4]), e.Object != market.ID{}},
		{"amount", e.Amount, e.Amount != 0},
		{"until", e.Until, e.Until != 0},
		{"epoch", e.Epoch, e.Epoch != 0},
		{"verdict", e.Verdict, e.Verdict != market.None},
		{"side", e.Side, e.Side != 0},
		{"wh", e.Wh, e.Wh != 0},
		{"temp", e.Temp, e.Temp != 0},
		{"number", e.Number, e.Number != 0},
	} {
		if f.show {
			fmt.Fprintf(&b, " %s=%v", f.name, f.value)
		}
	}
	return b.String()
}

// Each marketplace story is applied block by block, and its events are compared with a transcript. Saving and loading
// the copy halfway must make no difference.
func TestStories(t *testing.T) {
	scheme := auth.ModelledApp(1)
	all, err := stories.All(scheme)
	require.NoError(t, err)
	for _, st := range all {
		t.Run(st.Name, func(t *testing.T) {
			l, v := newLedgerAndValidators(t, st.Genesis, scheme)
			var out strings.Builder
			var place Place
			printEvents := func() {
				for {
					list, next, whole := l.Events(place, 3, nil)
					require.True(t, whole)
					for _, e := range list {
						fmt.Fprintln(&out, e.String())
					}
					if next == place {
						return
					}
					place = next
				}
			}
			for i := range st.Steps {
				require.NoError(t, l.Apply(v.certifyBlock(st.Steps[i].Tx)))
				printEvents()
				if i == len(st.Steps)/2 {
					var file bytes.Buffer
					require.NoError(t, l.Save(&file))
					var err error
					l, err = Load(&file, st.Genesis, scheme)
					require.NoError(t, err)
				}
			}
			l.View(func(view *View) {
				rebuilt := newIndex()
				copied := View{State: view.State, Index: rebuilt}
				view.Rows(copied.newIndexWatcher(nil))
				rebuilt.timers, view.timers, rebuilt.Freed = nil, nil, view.Freed
				require.Equal(t, rebuilt.Devices.tree.Items(), view.Devices.tree.Items())
				require.Equal(t, rebuilt.AllAuctions.tree.Items(), view.AllAuctions.tree.Items())
				rebuilt.Devices, rebuilt.AllAuctions = view.Devices, view.AllAuctions // equal sets may differ in shape
				require.Equal(t, rebuilt, view.Index, "the maintained index equals a rebuilt one")
				require.NoError(t, st.Check(view.State))
			})
			for i := range st.Steps {
				x, _, err := market.DecodeTx(st.Steps[i].Tx)
				if err != nil {
					continue
				}
				r, ok := l.Receipt(x.ID())
				require.True(t, ok, "step %d", i)
				if r.Applied == uint64(i+1) {
					require.Equal(t, st.Steps[i].Want, r.Code)
				}
			}
			const maxLines = 60 // one story repeats the same steps a thousand times
			if lines := strings.SplitAfter(out.String(), "\n"); len(lines) > maxLines {
				out.Reset()
				fmt.Fprintf(&out, "%s... and %d more\n", strings.Join(lines[:maxLines], ""), len(lines)-1-maxLines)
			}
			file := filepath.Join("testdata", strings.ReplaceAll(st.Name, " ", "_")+".txt")
			if *update {
				require.NoError(t, os.WriteFile(file, []byte(out.String()), 0o644))
			}
			want, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Equal(t, string(want), out.String())
		})
	}
}

func smallGenesis(scheme protocols.AppScheme) (*market.Genesis, *market.Wallet) {
	g := &market.Genesis{Chain: 9, F: 0, Replicas: []uint64{1}}
	for i := range uint64(3) {
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: i + 1, Key: scheme.Public([32]byte{byte(i + 1)}), Balance: 1000})
	}
	return g, &market.Wallet{Scheme: scheme, Chain: 9, Account: 2, Seed: [32]byte{2}}
}

func TestDivergedRootStopsTheLedger(t *testing.T) {
	scheme := auth.ModelledApp(1)
	g, w := smallGenesis(scheme)
	l, v := newLedgerAndValidators(t, g, scheme)
	op, err := w.Tx(&market.Transfer{To: 3, Amount: 5})
	require.NoError(t, err)
	c, requests := v.certifyBlock(op)
	c.Root[0] ^= 1
	var diverged *Diverged
	require.ErrorAs(t, l.Apply(c, requests), &diverged)
	x, _, _ := market.DecodeTx(op)
	_, ok := l.Receipt(x.ID())
	require.False(t, ok, "an uncertified result has no receipt")
	list, _, _ := l.Events(Place{}, 100, nil)
	require.Empty(t, list)
	require.ErrorAs(t, l.Apply(v.certifyBlock()), &diverged, "later blocks are rejected too")
	require.ErrorAs(t, l.Save(new(bytes.Buffer)), &diverged)
}

func TestApplyRejectsAGapBetweenBlocks(t *testing.T) {
	scheme := auth.ModelledApp(1)
	g, w := smallGenesis(scheme)
	l, v := newLedgerAndValidators(t, g, scheme)
	op, err := w.Tx(&market.Transfer{To: 3, Amount: 5})
	require.NoError(t, err)
	v.certifyBlock(op)
	require.ErrorContains(t, l.Apply(v.certifyBlock(op)), "the block starts at height 1, but the ledger is at height 0")
}

func TestAwait(t *testing.T) {
	scheme := auth.ModelledApp(1)
	g, w := smallGenesis(scheme)
	l, v := newLedgerAndValidators(t, g, scheme)
	op, err := w.Tx(&market.Transfer{To: 3, Amount: 5})
	require.NoError(t, err)
	x, _, _ := market.DecodeTx(op)
	got := make(chan Receipt)
	for range 2 {
		go func() {
			r, err := l.Await(context.Background(), x.ID(), 0)
			if err != nil {
				t.Error(err)
			}
			got <- r
		}()
	}
	cancelled, cancel := context.WithCancelCause(context.Background())
	cause := errors.New("left")
	cancel(cause)
	_, err = l.Await(cancelled, market.Hash{1}, 0)
	require.ErrorIs(t, err, cause)
	l.mu.RLock()
	require.NotContains(t, l.receipts.waitersByID, market.Hash{1})
	l.mu.RUnlock()
	require.NoError(t, l.Apply(v.certifyBlock(op)))
	for range 2 {
		require.Equal(t, Receipt{ID: x.ID(), Type: market.TypeTransfer, Sender: 2, Nonce: 1, Applied: 1}, <-got)
	}
	// A duplicate is refused, and the first receipt is kept.
	require.NoError(t, l.Apply(v.certifyBlock(op)))
	r, ok := l.Receipt(x.ID())
	require.True(t, ok)
	require.Equal(t, market.OK, r.Code)
}

func TestFeedIsBounded(t *testing.T) {
	var f eventFeed
	for i := range uint64(5 * eventsKept) {
		f.add(feedEntry{Event: Event{Place: Place{Applied: i + 1}}})
	}
	require.LessOrEqual(t, len(f.list), 2*eventsKept)
	require.GreaterOrEqual(t, len(f.list), eventsKept)
	l := &Ledger{events: f}
	list, next, whole := l.Events(f.completeAfter, 10, nil)
	require.True(t, whole)
	require.Len(t, list, 10)
	require.Equal(t, f.completeAfter.Applied+10, next.Applied)
	_, _, whole = l.Events(Place{Applied: f.completeAfter.Applied - 1}, 10, nil)
	require.False(t, whole)
}

// Incomes are correct after each story, even though the copy is saved and loaded halfway.
func TestIncome(t *testing.T) {
	scheme := auth.ModelledApp(1)
	for name, want := range map[string]map[uint64]Income{
		"AC2":      {1001: {Auctions: 5500}},
		"AC5":      {1001: {Access: 1000}},
		"AC6":      {1002: {Channels: 500}},
		"AC10":     {1002: {Services: 2000}},
		"AC11":     {1001: {Charging: 3223}},
		"AC12":     {1002: {Parcels: 8500}, 1004: {Parcels: 10_000}},
		"charging": {1001: {Charging: 1178}},
		"energy":   {1005: {Energy: 19}, 1006: {Energy: 24}},
		"cover":    {1001: {Cover: 60}, 1005: {Cover: 60}},
		"firmware": {1003: {Features: 300}},
	} {
		st, err := stories.Named(scheme, name)
		require.NoError(t, err)
		l, v := newLedgerAndValidators(t, st.Genesis, scheme)
		for i := range st.Steps {
			require.NoError(t, l.Apply(v.certifyBlock(st.Steps[i].Tx)))
			if i == len(st.Steps)/2 || i == len(st.Steps)-1 {
				var file bytes.Buffer
				require.NoError(t, l.Save(&file))
				l, err = Load(&file, st.Genesis, scheme)
				require.NoError(t, err)
			}
		}
		got := map[uint64]Income{}
		for account := range l.incomes.days.Scan {
			days, since := l.Income(account)
			require.Zero(t, since)
			for _, d := range days {
				sum := got[account]
				sum.Add(d)
				got[account] = sum
			}
		}
		require.Equal(t, want, got, name)
	}
}

func TestIncomeIsBounded(t *testing.T) {
	var x incomes
	for day := range uint64(maxIncomeDays + 10) {
		for range 2 {
			x.record(&Event{Type: AccessBought, Time: day * dayMS, Counterparty: 5, Amount: 3})
		}
	}
	require.Len(t, x.daysOf(5), maxIncomeDays)
	require.Equal(t, Income{Day: maxIncomeDays + 9, Access: 6}, x.daysOf(5)[maxIncomeDays-1])
}

// Load either rejects a corrupt file or returns a consistent marketplace.
func FuzzLoad(f *testing.F) {
	scheme := auth.ModelledApp(1)
	g, w := smallGenesis(scheme)
	l, err := New(g, scheme)
	require.NoError(f, err)
	s, err := market.New(g)
	require.NoError(f, err)
	v := &fakeValidators{state: s, scheme: scheme}
	for range 3 {
		op, err := w.Tx(&market.Transfer{To: 3, Amount: 5})
		require.NoError(f, err)
		require.NoError(f, l.Apply(v.certifyBlock(op)))
	}
	var file bytes.Buffer
	require.NoError(f, l.Save(&file))
	f.Add(file.Bytes())
	f.Add(file.Bytes()[:len(file.Bytes())/2])
	f.Fuzz(func(t *testing.T, data []byte) {
		l, err := Load(bytes.NewReader(data), g, scheme)
		if err != nil {
			return
		}
		l.View(func(view *View) { require.NoError(t, market.Check(view.State)) })
	})
}

// hookedBuffer calls onWrite before each write.
type hookedBuffer struct {
	bytes.Buffer
	onWrite func()
}

func (b *hookedBuffer) Write(p []byte) (int, error) {
	b.onWrite()
	return b.Buffer.Write(p)
}

func TestBlocksAreAppliedDuringSave(t *testing.T) {
	scheme := auth.ModelledApp(1)
	g, w := smallGenesis(scheme)
	l, v := newLedgerAndValidators(t, g, scheme)
	got := hookedBuffer{onWrite: func() {
		require.True(t, l.mu.TryLock(), "Save holds the lock while it writes")
		l.incomes.record(&Event{Type: AccessBought, Counterparty: 3, Amount: 5})
		l.mu.Unlock()
		op, err := w.Tx(&market.Transfer{To: 3, Amount: 5})
		require.NoError(t, err)
		require.NoError(t, l.Apply(v.certifyBlock(op)))
	}}
	got.onWrite()
	var want bytes.Buffer
	require.NoError(t, l.Save(&want))
	require.NoError(t, l.Save(&got))
	require.Equal(t, want.Bytes(), got.Bytes())
}
