// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"errors"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

// The Mosquitto password is sent to another machine only over TLS.
func TestRemoteMosquittoRequiresTLS(t *testing.T) {
	at := func(address string) *url.URL {
		u, err := url.Parse(address)
		require.NoError(t, err)
		return u
	}
	for address, clear := range map[string]bool{
		"mqtt://admin@192.0.2.1:1884":         true,
		"mqtt://admin@localhost.example:1884": true,
		"mqtt://admin@[2001:db8::1]:1884":     true,
		"mqtts://admin@192.0.2.1:8883":        false,
		"mqtt://admin@127.0.0.1:1884":         false,
		"mqtt://admin@[::1]:1884":             false,
		"mqtt://admin@localhost:1884":         false,
		"mqtt://admin@:1884":                  false,
	} {
		require.Equal(t, clear, errors.Is(requireSecureMosquitto(at(address)), ErrInClear), address)
	}
	// The portal refuses to start.
	require.ErrorIs(t, Serve(t.Context(), Options{Dir: t.TempDir(), Mosquitto: at("mqtt://admin@0.0.0.0:1884")}), ErrInClear)
}

// A client sends transfers through a portal that is killed three times, and then resends them all. Each transfer
// executes once, and each retry returns the original result.
func TestTransfersExecuteOnceAcrossPortalCrashes(t *testing.T) {
	testenv.Campaign(t)
	w := newTestMarket(t, nil)
	g := w.startPortal(0)
	alice, bob := w.wallet("alice"), w.wallet("bob")
	const transfers = 200
	ops := make([][]byte, transfers)
	for i := range ops {
		op, err := alice.Tx(&market.Transfer{To: bob.Account, Amount: 1})
		require.NoError(t, err)
		ops[i] = op
	}
	first := make([]map[string]any, transfers)
	for i, op := range ops {
		if i%60 == 30 {
			g.Kill()
			g.Start()
		}
		status, x, err := g.do(http.MethodPost, "/v1/transactions", op)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, status, x)
		first[i] = x
	}
	g.Kill()
	g.Start()
	for i, op := range ops {
		status, x, err := g.do(http.MethodPost, "/v1/transactions", op)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, status, x)
		require.Equal(t, first[i]["txid"], x["txid"])
		require.Equal(t, first[i]["applied"], x["applied"], "transaction %d", i)
	}
	require.Equal(t, "50200", g.get("/v1/accounts/13")["balance"])
	totals := g.get("/v1/totals")
	require.Equal(t, "1000000", totals["supply"])
}
