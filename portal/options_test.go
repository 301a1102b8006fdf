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
