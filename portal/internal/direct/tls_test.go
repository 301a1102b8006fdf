// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"crypto/ecdsa"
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
	require.ErrorIs(t, ask(2, func(c *tls.Config) { c.MinVersion, c.MaxVersion = 0, tls.VersionTLS12 }), ErrWrongKey)
	require.NoError(t, ask(2, func(c *tls.Config) {
		c.MinVersion, c.MaxVersion, c.VerifyConnection = 0, tls.VersionTLS12, nil
	}))
	require.Zero(t, caller, "a caller is anonymous below TLS 1.3")
	require.Error(t, ask(2, func(c *tls.Config) { c.Certificates[0].PrivateKey = selfSignedCertificate([32]byte{3})[0].PrivateKey }))
}

func TestClientWithoutEd25519GetsAStableCertificate(t *testing.T) {
	certificate := func(seed byte) tls.Certificate {
		config, err := ServerTLS([32]byte{seed}).GetConfigForClient(&tls.ClientHelloInfo{
			SupportedVersions: []uint16{tls.VersionTLS13}, SignatureSchemes: []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256},
		})
		require.NoError(t, err)
		require.Equal(t, tls.NoClientCert, config.ClientAuth)
		return config.Certificates[0]
	}
	require.IsType(t, new(ecdsa.PrivateKey), certificate(1).PrivateKey)
	require.Equal(t, certificate(1).Certificate, certificate(1).Certificate)
	require.NotEqual(t, certificate(1).Certificate, certificate(2).Certificate)
}
