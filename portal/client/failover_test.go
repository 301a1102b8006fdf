// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/workloads/market"
)

func serve(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// The first portal fails after it has submitted a transfer, while the client waits for the transfer's event.
func TestFailover(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, fail := range map[string]http.HandlerFunc{
		"crash":       func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"hang":        func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"proxy error": func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no upstream", http.StatusBadGateway) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var portal http.Handler
			second, cluster := startPortal(t, func(h http.Handler) http.Handler { portal = h; return h })
			var failed atomic.Bool
			streaming, events := make(chan bool, 1), make(chan Event, 1)
			c := New(serve(t, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.Method == http.MethodPost:
					portal.ServeHTTP(httptest.NewRecorder(), r)
					failed.Store(true)
					fail(w, r)
				case failed.Load():
					fail(w, r)
				case r.URL.Path == "/v1/events":
					w.(http.Flusher).Flush()
					streaming <- true
					<-r.Context().Done()
				default:
					portal.ServeHTTP(w, r)
				}
			}) + "/, " + second.URL())
			go func() {
				for e := range c.Events(t.Context(), "type=transferred", "0") {
					events <- e
					return
				}
			}()
			<-streaming

			a, err := c.Account(t.Context(), seedOf(1))
			require.NoError(t, err)
			_, err = a.Send(t.Context(), &market.Transfer{To: 2, Amount: 3})
			require.NoError(t, err)
			require.EqualValues(t, 3, (<-events).Amount)
			require.Equal(t, second.URL(), c.URL())
			nonce, _ := cluster.Ledger.Nonce(1)
			require.EqualValues(t, 1, nonce)
		})
	}
}

// The client must fail over from a hanging portal even if the caller's timeouts are shorter than a health check.
func TestFailoverOutlastsTheRequest(t *testing.T) {
	impatient, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	returned := make(chan struct{})
	first := serve(t, func(http.ResponseWriter, *http.Request) {
		giveUp()
		<-returned
	})
	second := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"chain":7}`) })
	c := New(first + "," + second)
	_, err := c.Status(impatient)
	close(returned)
	require.ErrorIs(t, err, context.Canceled)
	c.selector.healthCheckLock <- struct{}{} // blocks until the background health check has finished
	require.Equal(t, second, c.URL())
}

func TestFailoverFromLaggingPortal(t *testing.T) {
	portal := func(chain, applied, time int) string {
		return serve(t, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"chain":%d,"applied":"%d","time":"%d","behind":"%d"}`, chain, applied, time, 9000-time)
		})
	}
	for name, other := range map[string]struct {
		url    string
		chosen bool
	}{
		"up to date":          {portal(7, 20, 9000), true},
		"ledger is down":      {portal(7, 10, 1000), false},
		"misses transactions": {portal(7, 9, 9000), false},
		"other marketplace":   {portal(8, 20, 9000), false},
		"not a portal":        {serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }), false},
		"empty":               {"", false},
	} {
		c := New(portal(7, 10, 1000) + "," + other.url)
		_, err := c.Status(t.Context())
		require.NoError(t, err, name)
		require.Equal(t, other.chosen, c.URL() == other.url, name)
	}
}
