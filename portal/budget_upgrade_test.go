// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

// The devices of release 0.5 anchor readings until the state exceeds the default budget. They then keep paying through
// the upgrade, and while the administrators set the budget.
func TestReleasedMarketplaceAboveTheBudgetLosesNothingUntilOneIsSet(t *testing.T) {
	testenv.Long(t)
	skipIfShort(t)
	const devices, budget, anchorBytes = 1024, 200 << 20, 320
	programs, f := testenv.ReleasedPrograms(t, "c9d28e04"), &fleet{t: t}
	w := startReleasedMarket(t, programs, "quorum", 4, func(file *founding.File) {
		f.enrol(file, devices)
		for i := len(file.Accounts) - devices; i < len(file.Accounts); i++ {
			a := &file.Accounts[i]
			a.Roles, a.Organisation = []founding.Role{"gateway"}, a.Account
		}
	})
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	address := fmt.Sprint("127.0.0.1:", free[0])
	killPortal := (&testMarket{t: t, daemonPath: filepath.Join(programs, "edgebft")}).startDaemon(
		"portal", "serve", w.Path(deploy.PortalName(0)), "--listen", address, "--mqtt=", "--reads=1e6", "--writes=1e6")
	usePortal := func(url string) {
		f.urls[0].Store(url)
		f.urls[1].Store(url)
	}
	usePortal("http://" + address)
	f.anchorUntil(budget/anchorBytes + devices)

	f.start(64)
	w.daemonPath = testenv.Program(t, "edgebftd")
	for i := range 4 {
		require.NoError(t, w.Again(t.Context(), i, w.daemonPath))
		f.awaitProgress(fmt.Sprint("after the upgrade of replica ", i))
	}
	killPortal()
	g := w.startPortal(0)
	usePortal(g.url)
	f.awaitProgress("after the upgrade of the portal")
	plan, _, err := w.Step(nil, nil, -1)
	require.NoError(t, err)
	plan.Version = epoch.MaxVersion()
	plan.Settings = []epoch.Setting{{Name: epoch.AppSetting(node.RulesSetting), Value: int64(market.MaxRules())}}
	w.reconfigure(plan)
	g.awaitResponse("/v1/params", http.StatusOK, "state_budget")
	w.setParam(g, market.MinRetain, 1000)
	for range 10 {
		f.awaitProgress("under the new rules")
	}
	require.Zero(t, g.countPrunedFirstAnchors(f.wallets))

	w.setParam(g, market.StateBudget, budget)
	for g.countPrunedFirstAnchors(f.wallets) == 0 && !t.Failed() {
		f.awaitProgress("while the budget starts")
	}
	f.awaitProgress("while the ledger prunes")
	g.awaitResponse("/operator", http.StatusOK, `(?s)State budget.*\d+ % used`)
	f.finish(g)
}

// anchorUntil has the devices anchor readings in large batches, until the ledger has at least this many anchors.
func (f *fleet) anchorUntil(count int64) {
	f.payload = func(w *market.Wallet) market.Payload {
		return &market.AnchorReadings{Site: uint32(w.Account), Slot: w.Nonce, SlotMS: 1}
	}
	f.start(128)
	for f.acknowledged.Load() < count && !f.t.Failed() {
		f.awaitProgress("while the state grows")
	}
	f.stop()
	f.payload = nil
	f.acknowledged.Store(0)
	f.stopping.Store(false)
}

func (g *testPortal) countPrunedFirstAnchors(wallets []*market.Wallet) (pruned int) {
	for _, w := range wallets {
		status, _, err := g.do(http.MethodGet, fmt.Sprintf("/v1/anchors/%d/0", w.Account), nil)
		require.NoError(g.t, err)
		require.Contains(g.t, []int{http.StatusOK, http.StatusNotFound}, status)
		if status == http.StatusNotFound {
			pruned++
		}
	}
	return pruned
}

// setParam changes a parameter of a ledger that is under load, and waits until the change applies.
func (w *testMarket) setParam(g *testPortal, p market.Param, value uint64) {
	admin := w.wallet("administrator-0")
	admin.Nonce, _ = strconv.ParseUint(g.get(fmt.Sprint("/v1/accounts/", admin.Account))["nonce"].(string), 10, 64)
	position, _ := strconv.ParseUint(g.get("/v1/status")["position"].(string), 10, 64)
	change := &market.ParamSet{Key: p, Value: value, EffectiveAt: position + 10_000}
	op, err := admin.Tx(change, w.wallet("administrator-2").Signer(market.RoleAdmin))
	require.NoError(w.t, err)
	status, answer, err := g.do(http.MethodPost, "/v1/transactions", op)
	require.NoError(w.t, err)
	require.Contains(w.t, []int{http.StatusOK, http.StatusAccepted}, status, answer)
	g.awaitResponse("/v1/params", http.StatusOK, fmt.Sprintf(`"%s": ?"%d"`, p, value))
}
