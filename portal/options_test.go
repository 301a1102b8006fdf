// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestPortalFollowsAcrossChangesOfOptions(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	for _, protocol := range []string{"rbft", "quorum"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			w := newTestMarket(t, withFastTicks, "protocol="+protocol)
			g, account := w.startPortal(0), fmt.Sprintf("/v1/accounts/%d", w.wallet("bob").Account)
			balance, stopPayments := g.getNumber(account, "balance"), w.startPayments(g)
			for _, options := range [][]string{{"options.block=3", "options.edge=true"}, {"options.block=1"}} {
				plan, _, err := w.Step(nil, nil, -1)
				require.NoError(t, err)
				plan.Settings, err = cluster.OptionSettings(w.Cluster.Cluster, options)
				require.NoError(t, err)
				w.reconfigure(plan)
				before := g.getNumber(account, "balance")
				testenv.Eventually(t, "payments continue", func() bool { return g.getNumber(account, "balance") > before+3 })
			}
			balance += stopPayments()
			require.Equal(t, balance, g.getNumber(account, "balance"))
			g.Kill()
			g.Start()
			testenv.Eventually(t, "the portal restarts", func() bool { return g.getNumber(account, "balance") == balance })
		})
	}
}

// The clock ticks once a second, which would take 17 minutes to fill one block.
func TestPortalCompletesLongBlocksWithoutARelay(t *testing.T) {
	testenv.Slow(t)
	skipIfShort(t)
	for _, protocol := range []string{"chain", "rbft"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			w := newTestMarket(t, nil, "protocol="+protocol)
			g, account := w.startPortal(0), fmt.Sprintf("/v1/accounts/%d", w.wallet("bob").Account)
			plan, _, err := w.Step(nil, nil, -1)
			require.NoError(t, err)
			plan.Settings, err = cluster.OptionSettings(w.Cluster.Cluster, []string{"options.block=1024"})
			require.NoError(t, err)
			w.reconfigure(plan)
			before, stopPayments := g.getNumber(account, "balance"), w.startPayments(g)
			testenv.Eventually(t, "a payment is answered", func() bool { return g.getNumber(account, "balance") > before })
			require.Equal(t, before+stopPayments(), g.getNumber(account, "balance"))
		})
	}
}

// The test asserts only a minimum duration, which a slow machine cannot violate.
func TestPortalsKeepABundleIntervalThatIsSetWhileTheyRun(t *testing.T) {
	testenv.Slow(t)
	skipIfShort(t)
	t.Parallel()
	w := newTestMarket(t, nil, "protocol=chain")
	plan, err := w.PlanRelays([]string{"relay-0"}, deploy.RelayOptions{}, false, time.Now())
	require.NoError(t, err)
	w.reconfigure(plan)
	require.NoError(t, w.AddLeaves([]string{"leaf-a"}, time.Now()))
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	address := fmt.Sprintf("127.0.0.1:%d", free[0])
	w.startDaemon("--config", w.Path("relay-0/node.yaml"))
	w.startDaemon("--join", w.Path("followers/leaf-a.leaf"), "--listen", address)
	portals := []*testPortal{w.startPortal(0), w.startPortal(1, envPortalFollow+"=http://"+address)}

	plan, _, err = w.Step(nil, nil, -1)
	require.NoError(t, err)
	plan.Settings, err = cluster.OptionSettings(w.Cluster.Cluster, []string{"options.bundle_interval=1s"})
	require.NoError(t, err)
	w.reconfigure(plan)
	alice, bob := w.wallet("alice"), w.wallet("bob")
	for _, g := range portals {
		g.awaitResponse("/readyz", http.StatusOK, "ok")
		start := time.Now()
		for range 8 { // per second, one bundle follows the interval and at most one more carries a clock tick
			op, err := alice.Tx(&market.Transfer{To: bob.Account, Amount: 1})
			require.NoError(t, err)
			g.submit(op, http.StatusOK)
		}
		require.Greater(t, time.Since(start), 2*time.Second)
	}
}
