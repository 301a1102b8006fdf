// SPDX-License-Identifier: Apache-2.0

package devicerelay

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// serveRelay starts a portal for one device, whose account is 2.
func serveRelay(t *testing.T, r *Relay, seed [32]byte) *httptest.Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		var refusal *Refusal
		switch last := path.Base(request.URL.Path); last {
		case "seller":
			r.Serve(w, request, market.ID{}, auth.RealApp().Public(seed), 2)
		case "tunnel":
			refusal = r.Tunnel(w, request, r.Seller(2), "")
		default:
			refusal = r.Join(w, request, last)
		}
		if refusal != nil {
			w.WriteHeader(refusal.Status)
			_ = json.NewEncoder(w).Encode(refusal)
		}
	}))
	t.Cleanup(server.Close)
	return server
}

func TestTunnelDeliversEverythingBeforeItCloses(t *testing.T) {
	var r Relay
	ctx, seed := t.Context(), [32]byte{2}
	server := serveRelay(t, &r, seed)
	data, online, tokens := bytes.Repeat([]byte("sunny"), 1<<20), make(chan struct{}), make(chan string, 1)
	var accepted atomic.Bool
	go func() {
		_ = Sell(ctx, server.URL, seed, Offer{Calls: true}, func() { close(online) }, func(_ context.Context, q *Request) Reply {
			if tokens <- q.Tunnel; accepted.Swap(true) {
				return Reply{}
			}
			if c, err := AcceptTunnel(ctx, server.URL, q.Tunnel); err == nil {
				go func() {
					defer c.Close()
					_, _ = c.Write(data)
				}()
			}
			return Reply{}
		})
	}()
	<-online
	c, err := DialTunnel(ctx, server.URL, market.ID{})
	require.NoError(t, err)
	got, err := io.ReadAll(c)
	require.NoError(t, err)
	require.True(t, bytes.Equal(data, got))

	used := <-tokens
	_, err = DialTunnel(ctx, server.URL, market.ID{})
	require.ErrorContains(t, err, "did not accept")
	for _, token := range []string{used, <-tokens} {
		_, err = AcceptTunnel(ctx, server.URL, token)
		require.ErrorContains(t, err, "no payer is waiting")
	}
	testenv.Eventually(t, "the end of both tunnels", func() bool { return r.Seller(2).tunnelCount.Load() == 0 })
	release, err := r.Seller(2).pendingTunnels.Acquire(ctx, "busy", maxPendingTunnelsPerAddress)
	require.NoError(t, err)
	defer release()
	gone, cancel := context.WithCancel(ctx)
	cancel()
	upgrade := httptest.NewRequestWithContext(gone, http.MethodGet, "/", nil)
	upgrade.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}
	require.ErrorContains(t, r.Tunnel(nil, upgrade, r.Seller(2), "busy"), "earlier tunnels")
	r.Seller(2).tunnelCount.Store(maxTunnelsPerDevice)
	_, err = DialTunnel(ctx, server.URL, market.ID{})
	require.ErrorContains(t, err, "already has")
}

func TestDeviceThatStopsReadingCannotKeepAPayersTunnel(t *testing.T) {
	testenv.Slow(t)
	var r Relay
	ctx, seed, online := t.Context(), [32]byte{2}, make(chan struct{})
	server := serveRelay(t, &r, seed)
	joinWithoutReading := func(_ context.Context, q *Request) Reply {
		if c, err := AcceptTunnel(ctx, server.URL, q.Tunnel); err == nil {
			context.AfterFunc(ctx, func() { _ = c.Close() })
		}
		return Reply{}
	}
	go func() {
		_ = Sell(ctx, server.URL, seed, Offer{Calls: true}, func() { close(online) }, joinWithoutReading)
	}()
	<-online
	c, err := DialTunnel(ctx, server.URL, market.ID{})
	require.NoError(t, err)
	for chunk := make([]byte, chunkSize); err == nil; { // fills all buffers on the way to the device
		require.NoError(t, c.SetWriteDeadline(time.Now().Add(probeInterval/4)))
		_, err = c.Write(chunk)
	}
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NoError(t, c.Close())
	testenv.Eventually(t, "the end of the tunnel", func() bool { return r.Seller(2).tunnelCount.Load() == 0 })
}
