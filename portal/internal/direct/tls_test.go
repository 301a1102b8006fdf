// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols/auth"
)

func TestHandshakeProvesBothKeys(t *testing.T) {
	public := func(n byte) Key { return auth.RealApp().Public([32]byte{n}) }
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key, _ := PeerKey(r.TLS)
		_ = json.NewEncoder(w).Encode(key)
	}))
	server.TLS, server.Config.ErrorLog = ServerTLS([32]byte{2}), slog.NewLogLogger(slog.DiscardHandler, 0)
	server.StartTLS()
	defer server.Close()
	var caller Key
	ask := func(device byte, edit func(*tls.Config)) error {
		l := NewLink(&[32]byte{1}, Peer{Key: public(device), Address: server.Listener.Addr().String()}, nil)
		edit(l.tls)
		return l.Ask(t.Context(), "/", nil, &caller)
	}
	require.NoError(t, ask(2, func(*tls.Config) {}))
	require.Equal(t, public(1), caller)
	require.ErrorIs(t, ask(3, func(*tls.Config) {}), ErrWrongKey)
	require.ErrorContains(t, ask(2, func(c *tls.Config) { c.MinVersion, c.MaxVersion = 0, tls.VersionTLS12 }), "version")
	require.Error(t, ask(2, func(c *tls.Config) { c.Certificates[0].PrivateKey = selfSignedCertificate([32]byte{3})[0].PrivateKey }))
}
