// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"log/slog"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
)

// A marketplace whose protocol produces no certificates works normally, also after a portal restart. Its portals report
// that they have no proofs. After an upgrade, the same portals provide proofs without a restart.
func TestWithoutCertificates(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	for _, protocol := range []string{"aliph", "xpaxos"} {
		t.Run(protocol, func(t *testing.T) {
			w := newTestMarket(t, nil, "protocol="+protocol, "options.block=0")
			here, there := w.startPortal(0), w.startPortal(1, envPortalNoClock+"=yes")
			supply := here.get("/v1/totals")["supply"]
			buyer := w.wallet("alice")
			to := fmt.Sprintf("/v1/accounts/%d", w.wallet("bob").Account)
			before := here.get(to)["balance"]
			for range 3 {
				op, err := buyer.Tx(&market.Transfer{To: w.wallet("bob").Account, Amount: 5})
				require.NoError(t, err)
				status, answer, err := here.do(http.MethodPost, "/v1/transactions", op)
				require.NoError(t, err)
				require.Equal(t, http.StatusOK, status, answer)
			}
			after := here.get(to)["balance"]
			require.NotEqual(t, before, after)
			testenv.Eventually(t, "the other portal has the new balance", func() bool { return there.get(to)["balance"] == after })
			there.Kill()
			there.Start()
			require.Equal(t, after, there.get(to)["balance"])

			require.Equal(t, protocol, here.get("/v1/status")["unproven"])
			status, problem, err := here.do(http.MethodGet, to+"?proof=1", nil)
			require.NoError(t, err)
			require.Equal(t, http.StatusConflict, status)
			require.Contains(t, problem["detail"], protocol+", makes no certificates")
			here.awaitResponse("/", http.StatusOK, "The protocol of this marketplace, "+protocol+", makes no certificates")
			here.awaitResponse("/operator", http.StatusOK, "Enough validators sent matching replies.")
			require.Equal(t, supply, here.get("/v1/totals")["supply"])

			plan, _, err := w.Step(nil, nil, 1)
			require.NoError(t, err)
			plan.Version, plan.Settings = epoch.MaxVersion(), w.MissingCertificates()
			w.approveAndReconfigure(plan)
			require.Nil(t, w.MissingCertificates())
			for _, g := range []*testPortal{here, there} {
				testenv.Eventually(t, "the portal proves a balance", func() bool {
					status, _, _ := g.do(http.MethodGet, to+"?proof=1", nil)
					return status == http.StatusOK
				})
				require.Equal(t, after, g.get(to)["balance"])
			}
			next := w.backUpAndRestore(func() { here.Kill(); there.Kill() }).startPortal(0)
			require.Equal(t, after, next.get(to)["balance"])
			require.Nil(t, next.get("/v1/status")["unproven"])
		})
	}
}

func (w *testMarket) approveAndReconfigure(plan *epoch.Plan) {
	change := func() error { return w.Change(w.t.Context(), plan, slog.New(slog.DiscardHandler), nil) }
	require.ErrorContains(w.t, change(), "approvals")
	p, err := w.Waiting()
	require.NoError(w.t, err)
	for _, seed := range w.seeds {
		p.Sign(node.Key(seed))
	}
	require.NoError(w.t, p.Write(w.Path(deploy.ProposalFile)))
	require.NoError(w.t, change())
}
