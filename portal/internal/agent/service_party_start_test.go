// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

func TestPartyStartsDespiteARateLimitOnTheDescription(t *testing.T) {
	testenv.Slow(t)
	s := newDeviceFixture(t, 5)
	require.NoError(t, s.syncDevice(1, Device{}))
	target, err := url.Parse(s.url)
	require.NoError(t, err)
	var limited atomic.Bool
	portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/things/") && !limited.Swap(true) {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	defer portal.Close()
	_, err = newParty(t.Context(), portal.URL, seedOf(4), s.device, "provider", s.log.logger())
	require.NoError(t, err)
	require.True(t, limited.Load())
}
