// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
	"github.com/edgebft/edgebft/workloads/market/founding"
)

func TestBatchThroughTwoPortalsTakesEffectOnce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := &fleet{t: t}
	w := newTestMarket(t, func(file *founding.File) { f.enrol(file, 8) })
	portals := []*testPortal{w.startPortal(0), w.startPortal(1)}
	path, body, ops := buildTransferRequest(f.wallets)
	for _, g := range portals {
		f.running.Go(func() { f.post(g, path, body) })
	}
	f.running.Wait()
	var receipts [2][]any
	for i, g := range portals {
		testenv.Eventually(t, "the batch is acknowledged", func() bool { return f.post(g, path, body) })
		require.Equal(t, "8", g.get(fmt.Sprint("/v1/accounts/", sinkAccount))["balance"])
		for _, op := range ops {
			status, x, err := g.do(http.MethodPost, "/v1/transactions", op)
			require.NoError(t, err)
			require.Equal(t, http.StatusOK, status, x)
			receipts[i] = append(receipts[i], x["txid"], x["applied"])
		}
	}
	require.Equal(t, receipts[0], receipts[1])
}

func TestClientBypassesAPortalThatForgesReceipts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	f := &fleet{t: t}
	g := newTestMarket(t, func(file *founding.File) { f.enrol(file, 1) }).startPortal(0)
	path, body, _ := buildTransferRequest(f.wallets)
	testenv.Eventually(t, "a block is certified", func() bool { return f.post(g, path, body) })
	hostile := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			fmt.Fprint(w, `{"certified":true}`)
			return
		}
		http.Redirect(w, r, g.url+r.URL.RequestURI(), http.StatusFound)
	}))
	defer hostile.Close()
	a, err := client.New(hostile.URL+","+g.url).Account(t.Context(), f.wallets[0].Seed)
	require.NoError(t, err)
	_, err = a.Send(t.Context(), &market.Transfer{To: sinkAccount, Amount: 1})
	require.NoError(t, err)
	require.Equal(t, "2", g.get(fmt.Sprint("/v1/accounts/", sinkAccount))["balance"])
}
