// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/edgebft/edgebft/internal/base/httpserver"
)

const minTokenLength, maxTokenLength = 16, 1024

// accessPolicy decides where the gateway listens and which callers it serves.
type accessPolicy struct {
	address     string
	tls         *tls.Config
	tokenDigest []byte // SHA-256 of the token, or nil
	// devicesOnly restricts the gateway to signed device requests. It is set if other machines can connect, and no token
	// is configured for unsigned operations.
	devicesOnly bool
}

func newAccessPolicy(o *Options) (*accessPolicy, error) {
	host, port, err := net.SplitHostPort(o.Listen)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
		return nil, fmt.Errorf("--listen %q is not a valid address; write host:port, such as 127.0.0.1:8470", o.Listen)
	}
	if !httpserver.IsLoopback(host) && o.CertificateFile == "" {
		return nil, fmt.Errorf("--listen %q is not a loopback address; "+
			"to serve other machines, set --tls-certificate and --tls-key, and for unsigned operations --token-file", o.Listen)
	}
	if strings.EqualFold(host, "localhost") { // listen on loopback, whatever the DNS resolver returns for this name
		host = "127.0.0.1"
	}
	a := &accessPolicy{address: net.JoinHostPort(host, port), devicesOnly: !httpserver.IsLoopback(host) && o.TokenFile == ""}
	if o.CertificateFile != "" {
		pair, err := httpserver.LoadKeyPair(o.CertificateFile, o.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("cannot load the PEM files %s and %s: %w", o.CertificateFile, o.KeyFile, err)
		}
		a.tls = &tls.Config{Certificates: []tls.Certificate{pair}}
	}
	if o.TokenFile != "" {
		if a.tokenDigest, err = readTokenDigest(o.TokenFile); err != nil {
			return nil, fmt.Errorf("--token-file: %w", err)
		}
	}
	return a, nil
}

func readTokenDigest(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, 2*maxTokenLength))
	if err != nil {
		return nil, err
	}
	token := strings.TrimSpace(strings.TrimPrefix(string(data), "\ufeff"))
	if len(token) < minTokenLength || len(token) > maxTokenLength || !isPrintable(token) {
		return nil, fmt.Errorf("%s must contain one line of %d to %d printable ASCII characters (not UTF-16); "+
			"generate a token with: openssl rand -hex 32", path, minTokenLength, maxTokenLength)
	}
	digest := sha256.Sum256([]byte(token))
	return digest[:], nil
}

func isPrintable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// check returns an error if an unsigned operation lacks the required bearer token, or if a request was made by a web
// page.
func (a *accessPolicy) check(r *http.Request) error {
	if err := httpserver.RejectPages(r); err != nil {
		return err
	}
	switch {
	case a.tokenDigest == nil && !a.devicesOnly && r.URL.Path != devicePath:
		return httpserver.RequireLoopbackHost(r, "use 127.0.0.1, or set --token-file")
	case r.URL.Path == devicePath || r.URL.Path == readyPath || r.URL.Path == metricsPath:
		return nil
	case a.devicesOnly:
		return unauthorized.With("this gateway has no --token-file, and accepts only signed requests at POST %s", devicePath)
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	digest := sha256.Sum256([]byte(token))
	if strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare(digest[:], a.tokenDigest) == 1 {
		return nil
	}
	return unauthorized.With("the token is missing or wrong; send the header Authorization: Bearer TOKEN")
}
