// SPDX-License-Identifier: Apache-2.0

package exchange

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
)

// serveBody starts a server that answers every request with status 200 and the given body.
func serveBody(t *testing.T, contentType, body string) *url.URL {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	return &url.URL{Scheme: "http", Host: server.Listener.Addr().String()}
}

func TestWebPageDoesNotPassForTheHub(t *testing.T) {
	page, report := strings.Repeat("<p>Top up your balance.</p>", 10), string(new(relayer.Response).Encode())
	for _, c := range []struct {
		contentType, body string
		isHub             bool
	}{
		{"text/html", page, false},
		{"application/octet-stream", page, false},
		{"application/octet-stream", "", false},
		{"image/gif", report, false},
		{"application/octet-stream", report, true},
	} {
		h := newHubPortal(serveBody(t, c.contentType, c.body), nil)
		state := h.lookUp(t.Context(), 1, []uint32{2}).State
		if c.isHub {
			require.Equal(t, fedapi.DestinationOpen, state)
			require.EqualValues(t, 1, h.confirmedHubChainID.Load())
			continue
		}
		require.Equal(t, fedapi.DestinationUnchecked, state, c)
		require.Zero(t, h.confirmedHubChainID.Load(), c)
		_, err := h.call(t.Context(), new(relayer.Request))
		require.ErrorContains(t, err, "not the response of a hub", c)
	}
}

func TestUplinkUsesAndNamesTheProxy(t *testing.T) {
	h := newHubPortal(&url.URL{Scheme: "http", Host: "hub.invalid"}, nil)
	require.NotNil(t, h.transport.Proxy) // net/http reads the environment only once, so the test cannot set it
	h.transport.Proxy = http.ProxyURL(serveBody(t, "application/octet-stream", string(new(relayer.Response).Encode())))
	_, err := h.call(t.Context(), new(relayer.Request))
	require.NoError(t, err)

	proxy := serveBody(t, "text/html", "This site is blocked.")
	proxy.User = url.UserPassword("user", "secret")
	h.transport.Proxy = http.ProxyURL(proxy)
	_, err = h.call(t.Context(), new(relayer.Request))
	require.ErrorContains(t, err, "through the proxy "+proxy.Host)
	require.ErrorContains(t, err, "This site is blocked.")
	require.NotContains(t, err.Error(), "secret")
}
