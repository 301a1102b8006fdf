// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// text returns the status and body of a page or probe.
func (g *testPortal) text(path string) (status int, text string) {
	g.t.Helper()
	a, err := g.http.Get(g.url + path)
	require.NoError(g.t, err)
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	require.NoError(g.t, err)
	return a.StatusCode, string(b)
}

// awaitResponse waits until a page or probe returns the given status and a body that matches the pattern want.
func (g *testPortal) awaitResponse(path string, status int, want string) {
	g.t.Helper()
	pattern := regexp.MustCompile(want)
	testenv.Eventually(g.t, fmt.Sprintf("%s answers %d %s", path, status, want), func() bool {
		got, text := g.text(path)
		return got == status && pattern.MatchString(text)
	})
}

// With one validator down, trading continues and the operator's page shows the failure. With two down, the portal
// rejects transactions and no funds are lost.
func TestPortalReportsValidatorOutages(t *testing.T) {
	w := newTestMarket(t, nil)
	g := w.startPortal(0)
	alice, bob := w.wallet("alice"), w.wallet("bob")
	pay := func(amount uint64) int {
		t.Helper()
		op, err := alice.Tx(&market.Transfer{To: bob.Account, Amount: amount})
		require.NoError(t, err)
		status, x, err := g.do(http.MethodPost, "/v1/transactions", op)
		require.NoError(t, err)
		if status == http.StatusServiceUnavailable {
			require.Contains(t, x["detail"], "again later")
			alice.Nonce-- // the nonce was not consumed
		}
		return status
	}
	g.awaitResponse("/readyz", http.StatusOK, "ok")
	g.awaitResponse("/operator", http.StatusOK, "Leader in view")
	_, text := g.text("/operator")
	require.NotContains(t, text, "/operator/validators/", "only the demo has buttons")
	stop, err := g.http.Post(g.url+"/operator/validators/3/stop", "", nil)
	require.NoError(t, err)
	require.NoError(t, stop.Body.Close())
	require.Equal(t, http.StatusMethodNotAllowed, stop.StatusCode)
	require.NoError(t, w.Fault(deploy.Kill, 3, ""))
	g.awaitResponse("/operator", http.StatusOK, "3 of 4")
	g.awaitResponse("/readyz", http.StatusOK, "ok")
	require.Equal(t, http.StatusOK, pay(100))

	require.NoError(t, w.Fault(deploy.Kill, 0, "")) // the leader
	g.awaitResponse("/readyz", http.StatusServiceUnavailable, "2 of 4 validators can be reached, 3 are needed")
	g.awaitResponse("/operator", http.StatusOK, "2 of 4")
	require.Equal(t, http.StatusServiceUnavailable, pay(200))
	status, _ := g.text("/healthz")
	require.Equal(t, http.StatusOK, status, "the portal is healthy, and must not be restarted")
	require.Equal(t, "50100", g.get("/v1/accounts/13")["balance"], "reads still work")

	for _, r := range []int{0, 3} {
		require.NoError(t, w.Fault(deploy.Start, r, w.daemonPath))
	}
	g.awaitResponse("/operator", http.StatusOK, "4 of 4")
	g.awaitResponse("/readyz", http.StatusOK, "ok")
	w.requireBalancesByName(g, map[string]string{"alice": "49900", "bob": "50100"})
	a, err := client.New(g.url).Account(t.Context(), w.seeds["alice"])
	require.NoError(t, err)
	_, err = a.Send(t.Context(), &market.Transfer{To: bob.Account, Amount: 1})
	require.NoError(t, err)
	w.requireBalancesByName(g, map[string]string{"alice": "49899", "bob": "50101"})
}

func TestPortalsAreReadyOnlyWhileTheValidatorsCommit(t *testing.T) {
	testenv.Long(t)
	w := newTestMarket(t, nil)
	portals := []*testPortal{w.startPortal(0), w.startPortal(1)} // one is a standby
	await := func(status int, text string) {
		for _, g := range portals {
			g.awaitResponse("/readyz", status, text)
		}
	}
	await(http.StatusOK, "ok")
	_, err := w.NetworkFault(t.Context(), deploy.Partition, []string{"0,1|2,3"})
	require.NoError(t, err)
	await(http.StatusServiceUnavailable, "for a commit")
	_, err = w.NetworkFault(t.Context(), deploy.Heal, nil)
	require.NoError(t, err)
	await(http.StatusOK, "ok")
}
