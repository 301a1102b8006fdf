// SPDX-License-Identifier: Apache-2.0

package node

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProfile(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/{name}", serveProfile)
	for path, want := range map[string]struct {
		code int
		text string
	}{
		"/debug/pprof/heap":              {http.StatusOK, "\x1f\x8b"}, // compressed, as go tool pprof reads it
		"/debug/pprof/profile?seconds=0": {http.StatusOK, "\x1f\x8b"},
		"/debug/pprof/goroutine?debug=1": {http.StatusOK, "goroutine profile: total"},
		"/debug/pprof/heat":              {http.StatusNotFound, "there is no profile \"heat\"; there are: profile, "},
	} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		require.Equal(t, want.code, w.Code, path)
		require.Contains(t, w.Body.String(), want.text, path)
	}
}
