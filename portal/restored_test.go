// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

// A marketplace restored from a backup keeps its accounts and balances. It rejects replays of transactions that were
// signed for the old marketplace after the backup.
func TestRestoredMarketplace(t *testing.T) {
	testenv.Slow(t)
	w := newTestMarket(t, nil)
	here := w.startPortal(0)
	alice := w.wallet("alice")
	to := fmt.Sprintf("/v1/accounts/%d", w.wallet("bob").Account)
	pay := func(g *testPortal, want int) []byte {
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

	var lost []byte
	next := w.backUpAndRestore(func() {
		lost = pay(here, http.StatusOK)
		here.Kill()
	})
	there := next.startPortal(0)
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

// backUpAndRestore takes a backup and runs the callback. It then deletes the cluster and starts a new cluster from the
// backup.
func (w *testMarket) backUpAndRestore(between func()) *testMarket {
	t := w.t
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	file, dir := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
	b, err := w.Backup(ctx, file, deploy.BackupOptions{})
	require.NoError(t, err)
	require.False(t, b.Tentative)
	between()
	require.NoError(t, w.Down(ctx, true))
	require.NoError(t, os.MkdirAll(w.Dir, 0o755)) // for the cleanup
	o := deploy.RestoreOptions{Anchor: w.Anchor(), Host: "127.0.0.1", Fsync: "always", Log: "info", Now: time.Now()}
	for _, s := range w.seeds {
		o.Seeds = append(o.Seeds, s)
	}
	_, err = deploy.Restore(file, dir, node.Catalog(), o)
	require.NoError(t, err)
	next := *w
	next.startValidators(dir)
	return &next
}

// allBalances returns the balances of all genesis accounts, by name.
func (w *testMarket) allBalances(g *testPortal) map[string]int64 {
	all := make(map[string]int64)
	for _, a := range w.genesisFile.Accounts {
		balance, err := strconv.ParseInt(g.get(fmt.Sprint("/v1/accounts/", a.Account))["balance"].(string), 10, 64)
		require.NoError(w.t, err)
		all[a.Name] = balance
	}
	return all
}

func TestBackupUnderLoadKeepsBalancesAndDescriptions(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	for protocol, validators := range map[string]int{"chain": 4, "aliph": 4, "rbft": 4, "xpaxos": 3} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			w := newTestMarketOfSize(t, validators, nil, "protocol="+protocol)
			old := w.startPortal(0)
			descriptions := make(map[string]any)
			for seed := range byte(2) {
				p := w.newPlug(old, seed)
				p.start()
				p.stop()
				path := fmt.Sprint("/v1/things/", old.get(fmt.Sprintf("/v1/devices/%x", p.id))["tdHash"])
				descriptions[path] = old.get(path)
			}
			want, broker := w.allBalances(old), old.get("/v1/status")["broker"].(map[string]any)["key"]

			var paid atomic.Int64
			var load sync.WaitGroup
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			load.Go(func() {
				for bob := w.wallet("bob"); ctx.Err() == nil; paid.Add(1) {
					op, err := bob.Tx(&market.Transfer{To: w.wallet("alice").Account, Amount: 1})
					assert.NoError(t, err)
					status, answer, err := old.do(http.MethodPost, "/v1/transactions", op)
					if !assert.Equal(t, http.StatusOK, status, "%v %v", answer, err) {
						return
					}
				}
			})
			testenv.Eventually(t, "the load has started", func() bool { return paid.Load() >= 20 })
			acknowledged := paid.Load()
			restored := w.backUpAndRestore(func() {
				stop()
				load.Wait()
				old.Kill()
			}).startPortal(0)

			got := w.allBalances(restored)
			included := want["bob"] - got["bob"]
			require.GreaterOrEqual(t, included, acknowledged)
			require.LessOrEqual(t, included, paid.Load())
			want["bob"], want["alice"] = got["bob"], want["alice"]+included
			require.Equal(t, want, got)
			for path, description := range descriptions {
				require.Equal(t, description, restored.get(path))
			}
			require.Equal(t, broker, restored.get("/v1/status")["broker"].(map[string]any)["key"])
			require.NotEmpty(t, restored.get(fmt.Sprintf("/v1/accounts/%d?proof=1", w.wallet("bob").Account))["proof"])
		})
	}
}
