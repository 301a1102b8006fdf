// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/workloads/market"
)

// A marketplace of people goes on from a backup with the same people, whose money is there. What they signed for the old one after the
// backup is refused, whoever sends it.
func TestRestoredMarketplace(t *testing.T) {
	w := newWorld(t, nil)
	here := w.portal(0)
	alice := w.wallet("alice")
	to := fmt.Sprintf("/v1/accounts/%d", w.wallet("bob").Account)
	pay := func(g *gate, want int) []byte {
		t.Helper()
		op, err := alice.Tx(&market.Transfer{To: w.wallet("bob").Account, Amount: 5})
		require.NoError(t, err)
		status, answer, err := g.do(http.MethodPost, "/v1/transactions", op)
		require.NoError(t, err)
		require.Equal(t, want, status, answer)
		return op
	}
	pay(here, http.StatusOK)
	before := here.get(to)["balance"]

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	file := filepath.Join(t.TempDir(), "backup")
	_, err := w.Backup(ctx, file, deploy.BackupOptions{})
	require.NoError(t, err)
	lost := pay(here, http.StatusOK)
	here.Kill()
	require.NoError(t, w.Down(ctx, false))

	var seeds [][32]byte
	for _, s := range w.seeds {
		seeds = append(seeds, s)
	}
	dir := filepath.Join(t.TempDir(), "restored")
	_, err = deploy.Restore(file, dir, node.Catalog(), deploy.RestoreOptions{
		Anchor: w.Anchor(), Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now(), Seeds: seeds,
	})
	require.NoError(t, err)
	next := *w
	next.up(dir)
	there := next.portal(0)
	require.Equal(t, before, there.get(to)["balance"])
	status, problem, err := there.do(http.MethodPost, "/v1/transactions", lost)
	require.NoError(t, err)
	require.NotEqual(t, http.StatusOK, status)
	require.Contains(t, problem["detail"], "This marketplace is chain")
	require.Equal(t, before, there.get(to)["balance"])

	alice = w.wallet("alice")
	alice.Chain, alice.Nonce = uint32(next.Restored.Chains[0]), 1
	pay(there, http.StatusOK)
	require.NotEqual(t, before, there.get(to)["balance"])
	require.Equal(t, float64(alice.Chain), there.get("/v1/status")["chain"])
}
