// SPDX-License-Identifier: Apache-2.0

// Package hostilehttp has a misbehaving HTTP server for the tests of clients.
package hostilehttp

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"testing"
	"time"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// SwitchingServer returns the URL of an HTTP server that answers every request with status 101, and then keeps the
// connection open without sending anything. The test fails if a client waits for more instead of disconnecting.
func SwitchingServer(t testing.TB) *url.URL {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(testenv.Hang))
		_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: other\r\n\r\n")
		if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
			t.Error("the client waits for the body of a protocol switch")
		}
	}))
	t.Cleanup(server.Close)
	return &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}
}
