// SPDX-License-Identifier: Apache-2.0

package portalload

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func TestPostDecodesResults(t *testing.T) {
	for _, c := range []struct {
		count, status int
		body          string
		want          [][]byte // nil for ErrResponse
	}{
		{1, 200, `{"certified":true}`, [][]byte{{0, 0}}},
		{1, 200, `{"result":{"auction":"0a0b"},"certified":true}`, [][]byte{{0, 0, 10, 11}}},
		{1, 200, `{"result":{"account":"7"},"certified":true}`, [][]byte{{0, 0, 0, 0, 0, 0, 0, 0, 0, 7}}},
		{1, 200, `{"result":{"devices":[{"code":0},{"code":3}]},"certified":true}`, [][]byte{{0, 0, 0, 0, 0, 3}}},
		{1, 409, `{"status":409,"code":107}`, [][]byte{{0, 107}}},
		{1, 202, `{"certified":false}`, [][]byte{nil}},
		{1, 200, `{"certified":false}`, nil},
		{1, 500, `{"status":500}`, nil},
		{3, 200, `{"results":[{"status":200},{"status":429},{"status":409,"problem":{"code":9}}]}`, [][]byte{{0, 0}, nil, {0, 9}}},
		{2, 503, `{"status":503}`, [][]byte{nil, nil}},
		{2, 200, `{"results":[{"status":200}]}`, nil},
		{2, 404, `not found`, nil},
	} {
		server := httptest.NewServer(respond(c.status, c.body))
		client := NewClient(t.Context(), Config{Address: server.Listener.Addr().String()})
		results, err := client.Post(c.count > 1, make([][]byte, c.count))
		server.Close()
		if require.Equal(t, c.want, results, c.body); c.want == nil {
			require.ErrorIs(t, err, ErrResponse)
		} else {
			require.NoError(t, err)
		}
	}
}

func TestClientPinsTheKeyShapesAndReconnects(t *testing.T) {
	const host, portal = protocols.FirstClient, protocols.FirstClient + 9
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	der, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), public, private)
	require.NoError(t, err)
	shaped := make(chan protocols.NodeID, 8)
	shape := func(c net.Conn, to protocols.NodeID) net.Conn {
		shaped <- to
		return c
	}
	server := httptest.NewUnstartedServer(respond(200, "ok"))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Listener = Listener(server.Listener, tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, shape)
	server.Start()
	defer server.Close()
	config := Config{Address: server.Listener.Addr().String(), Key: (*[32]byte)(public), Host: host, Portal: portal, Shape: shape}
	client := NewClient(t.Context(), config)
	for range 2 {
		for range 3 {
			_, body, err := client.Do(http.MethodGet, "/", nil)
			require.NoError(t, err)
			require.Equal(t, "ok", string(body))
		}
		require.Equal(t, []protocols.NodeID{portal, host}, []protocols.NodeID{<-shaped, <-shaped})
		require.Empty(t, shaped, "the requests share a connection")
		server.CloseClientConnections()
	}
	require.EqualValues(t, 6, client.Responses.Load())
	config.Key = new([32]byte)
	require.ErrorIs(t, NewClient(t.Context(), config).Connect(), errWrongKey)
}

func TestConnectLeavesAnIdleConnection(t *testing.T) {
	server := httptest.NewServer(respond(200, "ok"))
	defer server.Close()
	client := NewClient(t.Context(), Config{Address: server.Listener.Addr().String()})
	require.NoError(t, client.Connect())
	require.EqualValues(t, 1, client.Responses.Load(), "otherwise the server's timeout for the first header applies")
	require.Len(t, client.idleConns, 1)
}
