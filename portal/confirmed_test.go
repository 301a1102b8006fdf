// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

func TestIfConfirmedWithholdsPages(t *testing.T) {
	for status, err := range map[int]error{http.StatusOK: nil, http.StatusServiceUnavailable: errors.New("retired keys")} {
		w, served := httptest.NewRecorder(), false
		pages := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served = true })
		serveIfStateConfirmed(func() error { return err }, pages)(w, httptest.NewRequest(http.MethodGet, "/", nil))
		require.Equal(t, status, w.Code)
		require.Equal(t, err == nil, served)
	}
}

func TestReadyReportsUnprovedAgeInHeader(t *testing.T) {
	for proved, header := range map[bool]string{true: "", false: "unproved"} {
		w := httptest.NewRecorder()
		writeReadyResponse(w, proved)
		require.Equal(t, "ok\n", w.Body.String())
		require.Equal(t, header, w.Header().Get("Edgebft-Age"))
	}
}

func TestIdleLedgerIsConfirmedAfterValidatorsAreReplaced(t *testing.T) {
	testenv.Campaign(t)
	skipIfShort(t)
	w := newTestMarket(t, nil, "protocol=pbft")
	g := w.startPortal(0, envPortalNoClock+"=yes") // no clock ticks
	alice, bob := w.wallet("alice"), w.wallet("bob")
	for id := range 3 {
		w.replaceValidator(id, bob.Account)
		g.awaitResponse("/v1/totals?maxAge=0", http.StatusOK, "supply")
		op, err := alice.Tx(&market.Transfer{To: bob.Account, Amount: 1})
		require.NoError(t, err)
		g.submit(op, http.StatusOK)
	}
}
