// SPDX-License-Identifier: Apache-2.0

package thing

import (
	"crypto/sha256"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPeersRejectInvalidResponses(t *testing.T) {
	var requests atomic.Int32
	small, large := []byte("{}"), make([]byte, MaxSize+1)
	serve := func(handle http.HandlerFunc) *url.URL {
		s := httptest.NewServer(handle)
		t.Cleanup(s.Close)
		return &url.URL{Scheme: "http", Host: s.Listener.Addr().String()}
	}
	sends := func(b []byte) *url.URL {
		return serve(func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			_, _ = w.Write(b)
		})
	}
	good, wrong, log := sends(small), sends(large), slog.New(slog.DiscardHandler)
	redirect := serve(http.RedirectHandler(good.String(), http.StatusFound).ServeHTTP)
	store := func([]byte) error { return nil }
	p := NewPeers([]*url.URL{wrong, redirect}, log)
	defer p.Close()
	for _, b := range [][]byte{small, large, small} {
		_, err := p.Fetch(t.Context(), sha256.Sum256(b), store)
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
	require.EqualValues(t, 2, requests.Load(), "no redirect is followed, and no miss is repeated")

	stalled := serve(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	p = NewPeers([]*url.URL{stalled, wrong, good}, log)
	defer p.Close()
	b, err := p.Fetch(t.Context(), sha256.Sum256(small), store)
	require.NoError(t, err)
	require.Equal(t, small, b)
}
