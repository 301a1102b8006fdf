// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

// connectTimeout bounds both the TCP and the TLS handshake with the upstream.
const connectTimeout = 10 * time.Second

// Upstream is the HTTP service that a device sells.
type Upstream struct {
	base      *url.URL
	basePath  string // percent-encoded, without a trailing slash
	transport *http.Transport
}

// ParseUpstream accepts an HTTP or HTTPS URL. The URL's path is prepended to the path of each call, and the URL's
// credentials are sent with basic authentication.
func ParseUpstream(text string) (*Upstream, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.RawQuery+u.Fragment != "" {
		return nil, fmt.Errorf("%q is not a valid upstream; expected a URL such as http://127.0.0.1:8000", text)
	}
	return &Upstream{u, strings.TrimSuffix(u.EscapedPath(), "/"), &http.Transport{
		DialContext: dialUpstream, TLSHandshakeTimeout: connectTimeout,
		DisableCompression: true, MaxIdleConnsPerHost: 16, MaxResponseHeaderBytes: 32 << 10,
		// This is shorter than the idle timeouts of common servers, so that the device closes the connection first. If the
		// server closed the connection just as a call was sent, that call could not safely be resent.
		IdleConnTimeout: time.Second,
	}}, nil
}

func dialUpstream(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return upstreamConn{c}, nil
}

// upstreamConn hides write errors. A server that rejects an upload responds and disconnects without reading the body,
// and http.Transport would report the failed write instead of that response. Without a response, the next read fails.
type upstreamConn struct{ net.Conn }

// Write implements net.Conn.
func (c upstreamConn) Write(p []byte) (int, error) {
	_, _ = c.Conn.Write(p)
	return len(p), nil
}

// upstreamRequest builds the request for the upstream, and hands the body over to it.
func (c *call) upstreamRequest() *http.Request {
	in, u := c.r, c.Upstream
	out := &http.Request{
		Method: in.Method, Header: in.Header.Clone(), URL: u.urlFor(c.route, in.URL),
		// The upstream may leave a body unread, or send a body in response to HEAD. On a reused connection, those bytes
		// would become part of another call.
		Close: len(c.body) > 0 || in.Method == http.MethodHead,
	}
	stripHeaders(out.Header)
	out.Header.Set("Forwarded", forwardedFor(connectionOf(in).address))
	if c.caller.Account != 0 {
		out.Header.Set(direct.AccountHeader, strconv.FormatUint(c.caller.Account, 10))
	}
	if c.caller.Device != (direct.ID{}) {
		out.Header.Set(direct.DeviceHeader, fmt.Sprintf("%x", c.caller.Device))
	}
	if password, _ := u.base.User.Password(); u.base.User != nil {
		out.SetBasicAuth(u.base.User.Username(), password)
	}
	direct.SetBodyOnce(out, c.body)
	if c.reservation != nil {
		out.Body = reservedBody{bytes.NewReader(c.body), c.reservation.release}
	}
	c.body = nil
	return out
}

// urlFor returns the upstream's URL for a request that matches the route. Below the route, the path keeps the caller's
// percent-encoding. The route itself always has the same spelling, because some servers route before they decode: in
// Express, /%66ree does not match /free, but does match /:id.
func (u *Upstream) urlFor(route direct.Route, in *url.URL) *url.URL {
	prefix := strings.TrimSuffix(route.Path, "/")
	escaped := u.basePath + (&url.URL{Path: prefix}).EscapedPath()
	depth := strings.Count(prefix, "/") + 1
	if parts := strings.SplitN(in.EscapedPath(), "/", depth+1); len(parts) > depth {
		escaped += "/" + parts[depth]
	}
	out := &url.URL{Scheme: u.base.Scheme, Host: u.base.Host, RawQuery: in.RawQuery}
	setEscapedPath(out, escaped)
	return out
}

// setEscapedPath sets a path that consists of results of url.URL.EscapedPath, and is therefore valid.
func setEscapedPath(u *url.URL, escaped string) {
	u.Path, _ = url.PathUnescape(escaped)
	u.RawPath = escaped
}

// The upstream cannot have executed a request that failed with one of these errors.
var (
	errNoConnection = errors.New("the device cannot reach its upstream")
	errHandshake    = errors.New("the device's TLS handshake with its upstream failed")
)

// send sends a request once, and prepares the response's header for the caller.
func (u *Upstream) send(ctx context.Context, r *http.Request) (*http.Response, error) {
	var sent, handshakeFailed atomic.Bool
	response, err := u.transport.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) { handshakeFailed.Store(err != nil) },
		WroteHeaderField: func(string, []string) { sent.Store(true) },
	})))
	switch {
	case err != nil && sent.Load():
		return nil, err
	case err != nil && handshakeFailed.Load():
		return nil, fmt.Errorf("%w: %w", errHandshake, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errNoConnection, err)
	case response.StatusCode < http.StatusOK:
		return nil, errors.Join(fmt.Errorf("unexpected status %d", response.StatusCode), response.Body.Close())
	}
	stripHeaders(response.Header)
	if to, err := response.Location(); err == nil && to.Host == u.base.Host {
		if path, ok := strings.CutPrefix(to.EscapedPath(), u.basePath+"/"); ok {
			relative := &url.URL{RawQuery: to.RawQuery, Fragment: to.Fragment}
			setEscapedPath(relative, "/"+strings.TrimLeft(path, "/"))
			response.Header.Set("Location", relative.String())
		}
	}
	return response, nil
}
