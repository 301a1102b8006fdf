// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/contract/bundle"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestBundleGivesTheReceiptsAndEventsOfItsTransactions(t *testing.T) {
	scheme := auth.RealApp()
	g := &market.Genesis{Chain: 1, Rules: market.MaxRules(), Replicas: []uint64{1}}
	for id := range byte(2) {
		g.Accounts = append(g.Accounts,
			market.GenesisAccount{ID: uint64(id + 1), Key: scheme.Public([32]byte{id}), Balance: 100})
	}
	wallet := market.Wallet{Scheme: scheme, Chain: 1, Account: 1}
	var ops [][]byte
	for _, p := range []market.Payload{
		&market.Transfer{To: 2, Amount: 1}, &market.ChannelOpen{Payee: 2, Deposit: 5, SettleMS: 86_400_000},
		&market.Transfer{To: 2, Amount: 1000}, &market.Transfer{To: 2, Amount: 3},
	} {
		op, err := wallet.Tx(p)
		require.NoError(t, err)
		ops = append(ops, op)
	}
	ops = append(ops, ops[0])
	execute := func(block ...[]byte) (*Ledger, []Event) {
		l, err := New(g, scheme)
		require.NoError(t, err)
		s, err := market.New(g)
		require.NoError(t, err)
		var requests []protocols.Request
		for _, op := range block {
			s.Apply(op, l.verify)
			requests = append(requests, protocols.Request{Op: op})
		}
		require.NoError(t, l.Apply(&smr.Certificate{Applied: s.Version(), Root: s.Root()}, requests))
		events, _, _ := l.Events(Place{}, 100, nil)
		return l, events
	}
	single, want := execute(ops...)
	require.Len(t, want, 3)
	for i := range want {
		want[i].Place = Place{1, i}
	}
	for i := range single.receipts.list {
		single.receipts.list[i].Applied = 1
	}
	bundled, got := execute(bundle.Encode(ops))
	require.Equal(t, want, got)
	require.Equal(t, single.receipts.list, bundled.receipts.list)
	require.Equal(t, []uint64{1, 5}, []uint64{bundled.Applied(), bundled.Position()})
}
