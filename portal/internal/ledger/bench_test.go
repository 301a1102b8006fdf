// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// BenchmarkLoad loads the saved copy of a marketplace with 10,000 accounts after a million transfers, as a portal does
// when it starts.
func BenchmarkLoad(b *testing.B) {
	const accounts, transfers = 10_000, 1_000_000
	scheme := auth.ModelledApp(1)
	g := &market.Genesis{Chain: 1, Rules: market.MaxRules(), Replicas: []uint64{1}, AdminQuorum: 1}
	for i := range uint64(accounts) {
		seed := [32]byte{byte(i), byte(i >> 8), 1}
		g.Accounts = append(g.Accounts, market.GenesisAccount{ID: i + 1, Key: scheme.Public(seed), Balance: 1_000_000})
	}
	l, err := New(g, scheme)
	require.NoError(b, err)
	wallets := make([]market.Wallet, accounts)
	for i := range wallets {
		wallets[i] = market.Wallet{Scheme: scheme, Chain: 1, Account: uint64(i) + 1, Seed: [32]byte{byte(i), byte(i >> 8), 1}}
	}
	for i := range transfers {
		op, err := wallets[i%accounts].Tx(&market.Transfer{To: uint64((i+1)%accounts) + 1, Amount: 1})
		require.NoError(b, err)
		l.execute(op)
		if i%1000 == 999 {
			l.view.Release(l.view.Version())
			l.receipts.wakeWaiters()
		}
	}
	require.Equal(b, uint64(transfers), l.Applied())
	require.Equal(b, market.OK, l.receipts.list[0].Code)
	l.view.Certificate = smr.Certificate{Applied: transfers, Root: l.view.Root(), Signers: []protocols.NodeID{0}, Signatures: [][]byte{{1}}}
	var file bytes.Buffer
	require.NoError(b, l.Save(&file))
	b.SetBytes(int64(file.Len()))
	for b.Loop() {
		back, err := Load(bytes.NewReader(file.Bytes()), g, scheme)
		require.NoError(b, err)
		require.Equal(b, uint64(transfers), back.Applied())
	}
}
