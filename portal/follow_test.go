// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/base/ports"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/smr"
	"github.com/edgebft/edgebft/workloads/market"
)

// startDaemon runs edgebftd until kill is called or the test ends.
func (w *testMarket) startDaemon(args ...string) (kill func()) {
	cmd := exec.Command(w.daemonPath, args...)
	require.NoError(w.t, cmd.Start())
	kill = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	w.t.Cleanup(kill)
	return kill
}

// submit posts a transaction and returns the detail of the response, which must have the given status.
func (g *testPortal) submit(op []byte, want int) any {
	g.t.Helper()
	status, x, err := g.do(http.MethodPost, "/v1/transactions", op)
	require.NoError(g.t, err)
	require.Equal(g.t, want, status, x)
	return x["detail"]
}

func TestFollowingPortalServesReadsWhileItsUplinkIsDown(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	t.Parallel()
	w := newTestMarket(t, nil, "protocol=chain")
	centre := w.startPortal(0)
	plan, err := w.PlanRelays([]string{"relay-0"}, deploy.RelayOptions{}, false, time.Now())
	require.NoError(t, err)
	w.reconfigure(plan)
	require.NoError(t, w.AddLeaves([]string{"leaf-site"}, time.Now()))
	free, err := ports.Free("127.0.0.1", 1)
	require.NoError(t, err)
	address := fmt.Sprintf("127.0.0.1:%d", free[0])
	relay := []string{"--config", w.Path("relay-0/node.yaml")}
	leaf := []string{"--join", w.Path("followers/leaf-site.leaf"), "--listen", address}
	killRelay, killLeaf := w.startDaemon(relay...), w.startDaemon(leaf...)
	site := w.startPortal(1, envPortalFollow+"=http://"+address)
	alice, bob := w.wallet("alice"), w.wallet("bob")
	transfer := func(from, to *market.Wallet, amount uint64) []byte {
		op, err := from.Tx(&market.Transfer{To: to.Account, Amount: amount})
		require.NoError(t, err)
		return op
	}
	site.awaitResponse("/readyz", http.StatusOK, "ok")
	site.submit(transfer(alice, bob, 100), http.StatusOK)
	w.requireBalancesByName(site, map[string]string{"alice": "49900", "bob": "50100"})

	for _, g := range []*testPortal{centre, site} {
		g.awaitResponse("/v1/accounts/13?maxAge=0&minHeight=1", http.StatusOK, "50100")
		require.Contains(t, g.get("/v1/status"), "provedAge")
		g.awaitResponse("/v1/accounts/13?minHeight=999999&wait=0", http.StatusServiceUnavailable, "demands 999999")
		g.awaitResponse("/v1/accounts/13?maxAge=5", http.StatusUnprocessableEntity, "not a valid duration")
		g.awaitResponse("/v1/accounts/13?maxAge=0;wait=1s", http.StatusUnprocessableEntity, "semicolon")
		g.awaitResponse("/v1/accounts/13?max_age=5s", http.StatusUnprocessableEntity, "max_age")
		g.awaitResponse("/v1/devices?maxage=5s", http.StatusUnprocessableEntity, "maxage")
	}

	// The validators keep running, so a portal that dialled them would see bob's transfer.
	killRelay()
	centre.submit(transfer(bob, alice, 7), http.StatusOK)
	site.awaitResponse("/readyz", http.StatusServiceUnavailable, "uplink is down")
	postponed := transfer(alice, bob, 20)
	offline := func(uplink, cause string) {
		w.requireBalancesByName(site, map[string]string{"alice": "49900", "bob": "50100"})
		require.Contains(t, site.submit(postponed, http.StatusServiceUnavailable), cause)
		require.Equal(t, uplink, site.get("/v1/status")["follower"].(map[string]any)["uplink"])
		require.Equal(t, "1", site.get("/v1/epochs")["epoch"], "proofs need the link of the enrolment")
		site.awaitResponse("/", http.StatusOK, `<strong>This data is \d+ \w+ old.</strong>\s.*`+cause)
		site.awaitResponse("/v1/accounts/13?maxAge=5s&wait=0", http.StatusServiceUnavailable, "quorum of validators")
		site.awaitResponse("/metrics", http.StatusOK, "edgebft_portal_uplink_up 0")
		response, err := site.http.Get(site.url + "/v1/accounts/13")
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		age, err := strconv.Atoi(response.Header.Get("Edgebft-Age-Ms"))
		require.NoError(t, err)
		require.Greater(t, age, 9000, "a follower reports the outage after 10 s")
	}
	offline("down", "uplink is down")
	killLeaf()
	site.Kill()
	site.Start()
	offline("unreachable", "cannot reach its follower")

	w.startDaemon(relay...)
	w.startDaemon(leaf...)
	site.awaitResponse("/v1/accounts/13", http.StatusOK, "50093")
	site.awaitResponse("/readyz", http.StatusOK, "ok")
	site.submit(postponed, http.StatusOK)
	w.requireBalancesByName(site, map[string]string{"alice": "49887", "bob": "50113"})
	site.awaitResponse("/", http.StatusOK, `<div id="freshness"></div>`)

	// The restarted leaf follower has no blocks that are older than its saved state. A new portal must still be able to
	// catch up from it.
	w.startPortal(2, envPortalFollow+"=http://"+address).awaitResponse("/v1/accounts/13", http.StatusOK, "50113")
}

func TestFollowingPortalReportsAFaultyFollower(t *testing.T) {
	testenv.Slow(t)
	skipIfShort(t)
	t.Parallel()
	w := newTestMarket(t, nil)
	op, err := w.wallet("alice").Tx(&market.Transfer{To: 13, Amount: 1})
	require.NoError(t, err)
	const leaf = `{"role": "leaf", "upstream": 1}`
	forged := &smr.Certificate{
		Applied: 5, Block: protocols.Digest{1}, Signers: protocols.Group{0, 1},
		Signatures: [][]byte{make([]byte, 64), make([]byte, 64)},
	}
	for _, c := range []struct {
		status              string
		latest              *smr.Certificate
		uplink, detail, log string
	}{
		{leaf, nil, "up", "the follower refused it: loopback only", "the uplink is up"},
		{leaf, forged, "invalid", "sends invalid data", "belongs to another cluster"},
		{`{"height": 7}`, nil, "unreachable", "cannot reach its follower", "--follow must name a leaf's"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			switch m, _ := follow.Decode(body); m := m.(type) {
			case *follow.Pull:
				_, _ = w.Write(follow.Encode(&follow.Blocks{ID: m.ID, Latest: c.latest}))
			case *follow.Peek:
				_, _ = w.Write(follow.Encode(&follow.Head{ID: m.ID}))
			default:
				if r.URL.Path == "/status" {
					fmt.Fprint(w, c.status)
				} else {
					httpserver.Forbidden.With("loopback only").Respond(w)
				}
			}
		}))
		t.Cleanup(server.Close)
		g := w.startPortal(1, envPortalFollow+"="+server.URL)
		g.awaitResponse("/v1/status", http.StatusOK, `"uplink": ?"`+c.uplink)
		require.Contains(t, g.submit(op, http.StatusServiceUnavailable), c.detail)
		require.Equal(t, "0", g.get("/v1/status")["applied"])
		g.Kill()
		require.Contains(t, g.log.String(), c.log)
	}
}
