// SPDX-License-Identifier: Apache-2.0

package budgets

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/client"
	"github.com/edgebft/edgebft/internal/app/statemachine"
	"github.com/edgebft/edgebft/internal/contract/usageview"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const (
	storeBudget    = 64 << 20
	recordsPerOp   = 50
	writerCount    = 4
	writerInterval = 40 * time.Millisecond // 100 operations per second in total
)

// recordsApp stores recordsPerOp records for "put NAME". For "delete NAME", it deletes up to twice as many, beginning
// at that name.
var recordsApp = edgebft.NewStoreApplication("records", func(s *edgebft.Store, op []byte) []byte {
	verb, name, _ := strings.Cut(string(op), " ")
	if verb == "put" {
		for i := range recordsPerOp {
			s.Put(fmt.Sprint(name, "/", i), make([]byte, 100))
		}
		return nil
	}
	remaining := 2 * recordsPerOp
	for key := range s.Range(name, "") {
		s.Delete(key)
		remaining--
		if remaining == 0 {
			break
		}
	}
	return nil
}, nil, nil)

var fullStore = application{
	protocol:     "rbft",
	flags:        fmt.Sprint("--workload records --clients ", writerCount),
	configure:    fmt.Sprintf("cluster upgrade --set state_budget=%dB", storeBudget),
	budgetBytes:  storeBudget,
	maxUsedBytes: storeBudget,
	memoryLimit:  4 * storeBudget, // three times the budget and 64 MiB, as the manual advises
	load:         writeRecords,
	isFull:       func(s *usageview.Status) bool { return s.UsedBytes > storeBudget*99/100 },
}

// writeRecords adds records under new names, and deletes records only after a refusal. The store therefore stays full,
// while its contents are replaced many times.
func writeRecords(ctx context.Context, s *site) error {
	conn, err := client.Dial(ctx, filepath.Join(s.dir, "clients-0"))
	if err != nil {
		return err
	}
	defer conn.Close()
	group, ctx := errgroup.WithContext(ctx)
	for range writerCount {
		group.Go(func() error {
			verb := "put"
			for pace := time.Tick(writerInterval); ; <-pace {
				result, err := conn.Invoke(ctx, fmt.Appendf(nil, "%s %016x", verb, rand.Uint64()))
				switch {
				case err != nil:
					return err
				case len(result) == 0:
					verb = "put"
				case verb == "put" && string(result) == statemachine.BudgetResult:
					verb = "delete"
				default:
					return fmt.Errorf("the result of %s is %q", verb, result)
				}
			}
		})
	}
	return group.Wait()
}

func TestFullStoreStaysWithinTheMemoryLimit(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	runFullSite(t, fullStore)
}

// This control shows that the limit is enforced, and that only the budget keeps the store below it.
func TestStoreWithoutABudgetIsKilled(t *testing.T) {
	testenv.Long(t)
	app := fullStore
	app.configure = "cluster upgrade --set state_budget=0"
	s := newSite(t, app)
	s.up()
	s.startLoad()
	require.Eventually(t, func() bool { return s.killed() != "" }, fillTimeout, time.Second)
	t.Log(s.killed())
}
