// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/harness/testenv"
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
