// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// An address that exceeds the limit gets status 429, and other addresses are unaffected.
func TestLimited(t *testing.T) {
	served := 0
	h := Limited(1e-9, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ }))
	ask := func(address string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest("GET", "/", nil), httptest.NewRecorder()
		r.RemoteAddr = address
		h.ServeHTTP(w, r)
		return w
	}
	require.Equal(t, http.StatusOK, ask("192.0.2.1:1000").Code)
	again := ask("192.0.2.1:1001")
	require.Equal(t, http.StatusTooManyRequests, again.Code)
	require.NotEmpty(t, again.Header().Get("Retry-After"))
	require.Equal(t, http.StatusOK, ask("192.0.2.2:1000").Code)
	require.Equal(t, 2, served)
}
