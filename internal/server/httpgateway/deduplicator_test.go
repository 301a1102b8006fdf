// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"bytes"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/internal/server/keystore"
)

func TestCorruptKeyStopsTheGateway(t *testing.T) {
	const key = "order-110"
	config := keystore.Config{Path: filepath.Join(t.TempDir(), "keys"), MaxBytes: 1 << 20}
	s, err := keystore.Open(config)
	require.NoError(t, err)
	request := keystore.Request{Count: 1, Keys: []keystore.Key{{Name: key}}}
	require.NoError(t, s.Begin(request))
	require.NoError(t, s.Finish(request.ID, make([]keystore.Outcome, 1), time.Now()))
	require.NoError(t, s.Close())
	s, err = keystore.Open(config) // moves the key from the journal to the blocks, which are read on demand
	require.NoError(t, err)
	defer s.Close()
	data, err := os.ReadFile(config.Path)
	require.NoError(t, err)
	data[bytes.LastIndex(data, []byte(key))]++
	require.NoError(t, os.WriteFile(config.Path, data, 0o600))

	o := &Options{MaxRequests: 1, Timeout: testenv.Hang, Logger: slog.Default(), OnReady: func(string) {}}
	h := newHandler(new(accessPolicy), newLink(s, o), 0)
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://localhost"+invokePath, nil)
	r.Header.Set("Idempotency-Key", key)
	h.ServeHTTP(w, r)
	require.Equal(t, http.StatusGatewayTimeout, w.Code)
	require.Len(t, h.link.keyStoreFailure, 1)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.ErrorContains(t, serveHTTP(t.Context(), listener, o, h), config.Path+" failed: the file is corrupt")
}
