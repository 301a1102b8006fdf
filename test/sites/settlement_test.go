// SPDX-License-Identifier: Apache-2.0

//go:build linux

package sites

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

// settlementScenario is a simulator scenario with the same federation as newFederation and the same load as
// measureSettlement.
const settlementScenario = `
protocol: chain
topology: lan
devices: 8
duration: 2m
workload: {kind: open, rate: 1/s, mix: {transfer: 1}, options: {tick: 1s}}
federation:
  sites: 2
  remote: 100%
  hub: {protocol: rbft}
  groups: [{sites: [2], protocol: xpaxos}]
  uplink: {rtt: {median: 1ms, p99: 2ms}, loss_ppm: 0}
`

const paymentsPerSite = 120

// TestSettlementTime prints the median time from a payment's submission until the recipient's portal reports it, for
// real processes and for their simulation. It asserts nothing about these times; compare them on an idle machine.
func TestSettlementTime(t *testing.T) {
	if testenv.Long(t); !rerunInNamespaces(t) {
		return
	}
	hub, a, b := newFederation(t)
	limited, cancel := context.WithTimeout(t.Context(), paymentsPerSite*time.Second+testenv.Hang)
	defer cancel()
	group, ctx := errgroup.WithContext(limited)
	times := make([]time.Duration, 2*paymentsPerSite)
	measureSettlement(ctx, group, a, b, times[:paymentsPerSite])
	measureSettlement(ctx, group, b, a, times[paymentsPerSite:])
	require.NoError(t, group.Wait())
	requireMoneyConserved(hub, a, b)
	slices.Sort(times)

	var result struct {
		Federation struct {
			Payments struct {
				Settlement struct{ P50 float64 } `json:"settlement_ms"`
			}
		}
	}
	require.NoError(t, os.WriteFile(filepath.Join(hub.dir, "simulated.yaml"), []byte(settlementScenario), 0o600))
	require.NoError(t, json.Unmarshal([]byte(hub.run(exit.OK, "sim simulated.yaml --json --quiet")), &result))
	measured, predicted := times[len(times)/2].Seconds()*1000, result.Federation.Payments.Settlement.P50
	require.Positive(t, predicted)
	t.Logf("median settlement: real %.0f ms, simulated %.0f ms, error %+.1f %%",
		measured, predicted, 100*(predicted/measured-1))
}

// measureSettlement sends payments as a Poisson stream of one per second, and stores their settlement times in the
// parameter times. Each payment's amount is its sequence number.
func measureSettlement(ctx context.Context, group *errgroup.Group, from, to *ledger, times []time.Duration) {
	sender, key, after := from.account("alice"), to.key("bob"), fmt.Sprint(to.status().Applied)
	submitted := make(chan time.Time, len(times))
	group.Go(func() (err error) {
		due := time.Now()
		for i := 0; i < len(times) && err == nil; i++ {
			due = due.Add(time.Duration(rand.ExpFloat64() * float64(time.Second)))
			submitted <- <-time.After(time.Until(due))
			_, err = sender.Send(ctx, &market.RemoteTransfer{Chain: to.chain, Key: key, Amount: uint64(i + 1)})
		}
		return err
	})
	group.Go(func() error {
		n := 0
		for e, err := range to.portal.Events(ctx, "type=paymentReceived", after) {
			if err != nil || e.Amount != uint64(n+1) {
				return cmp.Or(err, fmt.Errorf("expected payment %d, but received %+v", n+1, e))
			}
			if times[n], n = time.Since(<-submitted), n+1; n == len(times) {
				break
			}
		}
		return nil
	})
}
