// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// BenchmarkTransaction sends transfers through a local portal and local validators, first sequentially and then from
// many accounts concurrently. A transaction counts when it is certified and visible at the portal.
func BenchmarkTransaction(b *testing.B) {
	var names []string
	seeds := make(map[string]founders.Seed)
	w := newTestMarket(b, func(f *founding.File) {
		for i := range 256 {
			name := fmt.Sprintf("sender-%d", i)
			seed, err := founders.NewSeed()
			require.NoError(b, err)
			names, seeds[name] = append(names, name), seed
			f.Accounts = append(f.Accounts, founding.Account{Account: int64(10_000 + i), Name: name, Key: seed.Public(), Balance: 1_000_000})
		}
	})
	maps.Copy(w.seeds, seeds)
	g := w.startPortal(0)
	g.http.Transport = &http.Transport{MaxIdleConnsPerHost: 1000}
	for _, parallel := range []int{1, 16, len(names)} {
		b.Run(fmt.Sprintf("accounts=%d", parallel), func(b *testing.B) {
			var mu sync.Mutex
			var took []time.Duration
			var all sync.WaitGroup
			per := (b.N + parallel - 1) / parallel
			start := make(chan struct{})
			for _, name := range names[:parallel] {
				wallet := w.wallet(name)
				wallet.Nonce = nonceOf(b, g, wallet.Account)
				all.Go(func() {
					<-start
					for range per {
						op, err := wallet.Tx(&market.Transfer{To: 1, Amount: 1})
						if err != nil {
							b.Error(err)
							return
						}
						begun := time.Now()
						status, x, err := g.do(http.MethodPost, "/v1/transactions", op)
						if err != nil || status != http.StatusOK {
							b.Error(status, x, err)
							return
						}
						mu.Lock()
						took = append(took, time.Since(begun))
						mu.Unlock()
					}
				})
			}
			b.ResetTimer()
			close(start)
			all.Wait()
			require.NotEmpty(b, took)
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds())/1000, "p50-ms")
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1000, "p99-ms")
			b.ReportMetric(float64(len(took))/b.Elapsed().Seconds(), "tx/s")
		})
	}
}

func nonceOf(b *testing.B, g *testPortal, account uint64) (nonce uint64) {
	x := g.get("/v1/accounts/" + formatDecimal(account))
	_, err := scanUint(x["nonce"], &nonce)
	require.NoError(b, err)
	return nonce
}

func formatDecimal(v uint64) string { return fmt.Sprint(v) }

func scanUint(v any, into *uint64) (int, error) { return fmt.Sscan(fmt.Sprint(v), into) }
