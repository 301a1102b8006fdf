// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
)

// The handler has no cluster, so a request that passed all checks would panic.
func TestHandlerRejectsBadRequests(t *testing.T) {
	h := newHandler(new(accessPolicy), newLink(nil, &Options{MaxRequests: 1, Timeout: testenv.Hang}), 0)
	set := func(name string, values ...string) func(*http.Request) {
		return func(r *http.Request) { r.Header[name] = values }
	}
	body := strings.Repeat("x", protocols.MaxOperation+1)
	for _, c := range []struct {
		name   string
		change func(*http.Request)
		want   httpserver.Problem
	}{
		{"cross-site form", set("Origin", "https://site.example"), httpserver.Forbidden},
		{"sandboxed page", set("Origin", "null"), httpserver.Forbidden},
		{"page on another port", set("Sec-Fetch-Site", "same-site"), httpserver.Forbidden},
		{"DNS rebinding", func(r *http.Request) { r.Host = "localhost.site.example:8470" }, httpserver.Forbidden},
		{"GET", func(r *http.Request) { r.Method = http.MethodGet }, methodNotAllowed},
		{"path", func(r *http.Request) { r.URL.Path = "/invoke" }, notFound},
		{"empty key", set("Idempotency-Key", `""`), httpserver.BadRequest},
		{"two keys", set("Idempotency-Key", "a", "b"), httpserver.BadRequest},
		{"long key", set("Idempotency-Key", body[:maxIdempotencyKeyLength+1]), httpserver.BadRequest},
		{"non-ASCII key", set("Idempotency-Key", "é"), httpserver.BadRequest},
		{"compressed", set("Content-Encoding", "gzip"), httpserver.BadRequest},
		{"large", func(r *http.Request) { r.Host = "[::1]:8470" }, httpserver.TooLarge},
		{"large and chunked", func(r *http.Request) { r.ContentLength = -1 }, httpserver.TooLarge},
		{"device without headers", func(r *http.Request) { r.URL.Path = devicePath }, httpserver.BadRequest},
		{"busy", func(*http.Request) { h.limits.requestSlots <- struct{}{} }, httpserver.Unavailable},
	} {
		r := httptest.NewRequest(http.MethodPost, "http://localhost:8470"+invokePath, strings.NewReader(body))
		c.change(r)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		require.Equal(t, c.want.Status, w.Code, c.name)
		require.Contains(t, w.Body.String(), c.want.Code, c.name)
	}
}

func TestTimeoutBeginsAfterTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const upload, timeout = 3 * time.Second, 2 * time.Second
		// the link never opens
		h := newHandler(new(accessPolicy), newLink(nil, &Options{MaxRequests: 1, Timeout: timeout}), 0)
		body, sender := io.Pipe()
		time.AfterFunc(upload, func() { sender.Close() })
		start := time.Now() // synctest's simulated clock
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "http://localhost"+invokePath, body))
		require.Equal(t, upload+timeout, time.Since(start))
	})
}

func TestRemoteAccessNeedsTLSAndToken(t *testing.T) {
	file := func(content []byte) string {
		path := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(path, content, 0o600))
		return path
	}
	donor := httptest.NewTLSServer(nil) // provides a certificate, and a client that trusts it
	defer donor.Close()
	der, err := x509.MarshalPKCS8PrivateKey(donor.TLS.Certificates[0].PrivateKey)
	require.NoError(t, err)
	key := file(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	cert := file(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: donor.Certificate().Raw}))
	const secret = "0123456789abcdef"
	token := file([]byte("\ufeff" + secret + "\r\n"))
	for _, c := range []struct {
		options Options
		want    string
	}{
		{Options{Listen: ":8470"}, "not a loopback"},
		{Options{Listen: "0.0.0.0:8470", TokenFile: token}, "not a loopback"},
		{Options{Listen: "8470"}, "host:port"},
		{Options{Listen: "localhost:8470", TokenFile: file(nil)}, "16 to 1024"},
		{Options{Listen: "localhost:8470", CertificateFile: key, KeyFile: cert}, "cannot load"},
	} {
		_, err := newAccessPolicy(&c.options)
		require.ErrorContains(t, err, c.want)
	}

	tokenless, err := newAccessPolicy(&Options{Listen: "[::]:8470", CertificateFile: cert, KeyFile: key})
	require.NoError(t, err)
	for path, allowed := range map[string]bool{invokePath: false, devicePath: true, readyPath: true} {
		err := tokenless.check(httptest.NewRequest(http.MethodPost, "https://localhost"+path, nil))
		require.Equal(t, allowed, err == nil, path)
	}

	o := &Options{Listen: ":8470", CertificateFile: cert, KeyFile: key, TokenFile: token, Logger: slog.Default()}
	a, err := newAccessPolicy(o)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	o.OnReady = func(url string) {
		defer stop()
		for header, want := range map[string]int{"": 401, "Bearer x": 401, "Basic " + secret: 401, "Bearer " + secret: 405} {
			r, _ := http.NewRequest(http.MethodGet, url+invokePath, nil)
			r.Header.Set("Authorization", header)
			r.Close = true // a spare connection of the client's pool would delay the shutdown
			res, err := donor.Client().Do(r)
			require.NoError(t, err)
			require.NoError(t, res.Body.Close())
			require.NotNil(t, res.TLS)
			require.Equal(t, want, res.StatusCode, header)
		}
	}
	require.NoError(t, serveHTTP(ctx, listener, o, newHandler(a, newLink(nil, o), 0)))
}
