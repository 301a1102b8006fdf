// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// A buyer fetches the device's description after it has paid, so a restart of the portal must not end the purchase.
func TestBuyerRetriesDescriptionOnlyAfterOutage(t *testing.T) {
	t.Parallel()
	device := market.ID{1}
	description, err := describe(1, device, label{}, brokerInfo{address: "mqtt://127.0.0.1:1883"})
	require.NoError(t, err)
	respondWith := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
	}
	for name, c := range map[string]struct {
		firstResponse http.HandlerFunc
		wantError     string
	}{
		"connection closed": {firstResponse: func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }},
		"response cut short": {firstResponse: func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "100")
		}},
		"unavailable":       {firstResponse: respondWith(http.StatusServiceUnavailable)},
		"rate limit":        {firstResponse: respondWith(http.StatusTooManyRequests)},
		"not found":         {respondWith(http.StatusNotFound), "404"},
		"wrong description": {respondWith(http.StatusOK), "does not match"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var failed atomic.Bool
			portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Connection", "close") // net/http itself retries a request that fails on a reused connection
				switch {
				case strings.HasPrefix(r.URL.Path, "/v1/devices/"):
					fmt.Fprintf(w, `{"tdHash":"%x"}`, sha256.Sum256(description))
				case !failed.Swap(true):
					c.firstResponse(w, r)
				default:
					_, _ = w.Write(description)
				}
			}))
			defer portal.Close()
			_, broker, err := locateDevice(t.Context(), client.New(portal.URL), device)
			if c.wantError != "" {
				require.ErrorContains(t, err, c.wantError)
				return
			}
			require.NoError(t, err)
			require.Equal(t, "mqtt://127.0.0.1:1883", broker.address)
		})
	}
}

func TestDescriptionDownloadGivesUpWithTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := fetchDescription(t.Context(), client.New("unreachable://portal"), hash{})
		require.ErrorContains(t, err, "unsupported protocol")
		require.Equal(t, (maxDescriptionAttempts-1)*time.Second, time.Since(began))
	})
}
