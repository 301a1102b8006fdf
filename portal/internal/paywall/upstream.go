// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/edgebft/edgebft/portal/internal/direct"
)

// Upstream is the HTTP service that a device sells.
type Upstream struct {
	base      *url.URL
	transport *http.Transport
}

// ParseUpstream accepts an HTTP or HTTPS URL. The URL's path is prepended to the path of each call, and the URL's
// credentials are sent with basic authentication.
func ParseUpstream(text string) (*Upstream, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.RawQuery+u.Fragment != "" {
		return nil, fmt.Errorf("%q is not a valid upstream; expected a URL such as http://127.0.0.1:8000", text)
	}
	u.Path, u.RawPath = strings.TrimSuffix(u.Path, "/"), ""
	return &Upstream{u, &http.Transport{
		DialContext:        (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		DisableCompression: true, MaxIdleConnsPerHost: 16, MaxResponseHeaderBytes: 32 << 10,
		// This is shorter than the idle timeouts of common servers, so that the device closes the connection first. If the
		// server closed the connection just as a call was sent, that call could not safely be resent.
		IdleConnTimeout: time.Second,
	}}, nil
}

func (u *Upstream) forward(ctx context.Context, in *http.Request, body []byte, caller callerIdentity,
) (*http.Response, error) {
	out := (&http.Request{Method: in.Method, Header: in.Header.Clone(), URL: &url.URL{
		Scheme: u.base.Scheme, Host: u.base.Host, Path: u.base.Path + in.URL.Path, RawQuery: in.URL.RawQuery,
	}}).WithContext(ctx)
	stripHeaders(out.Header)
	if caller.Account != 0 {
		out.Header.Set(direct.AccountHeader, strconv.FormatUint(caller.Account, 10))
	}
	if caller.Device != (direct.ID{}) {
		out.Header.Set(direct.DeviceHeader, fmt.Sprintf("%x", caller.Device))
	}
	if password, _ := u.base.User.Password(); u.base.User != nil {
		out.SetBasicAuth(u.base.User.Username(), password)
	}
	direct.SetBodyOnce(out, body)
	response, err := u.transport.RoundTrip(out)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < http.StatusOK {
		return nil, errors.Join(fmt.Errorf("unexpected status %d", response.StatusCode), response.Body.Close())
	}
	stripHeaders(response.Header)
	if to, err := response.Location(); err == nil && to.Host == u.base.Host {
		if path, ok := strings.CutPrefix(to.Path, u.base.Path+"/"); ok {
			relative := url.URL{Path: "/" + strings.TrimLeft(path, "/"), RawQuery: to.RawQuery, Fragment: to.Fragment}
			response.Header.Set("Location", relative.String())
		}
	}
	return response, nil
}

// These headers are not forwarded: the headers of the payment protocol, hop-by-hop headers, and headers from which a
// server behind a proxy would take the caller's identity, the method or the path.
var (
	strippedHeaders = []string{
		"idempotency-key", "connection", "expect", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade",
		"forwarded", "x-real-ip", "x-method-override", "x-rewrite-url", "script-name", "x-script-name", "path-info",
		"remote-user",
	}
	strippedHeaderPrefixes = []string{"edgebft-", "proxy", "x-forwarded-", "x-http-method", "x-original-"}
)

func stripHeaders(h http.Header) {
	for _, list := range h["Connection"] {
		for name := range strings.SplitSeq(list, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for original := range h {
		name := strings.Map(func(r rune) rune { // CGI-style servers treat all punctuation alike
			if unicode.IsLetter(r) || unicode.IsDigit(r) {
				return unicode.ToLower(r)
			}
			return '-'
		}, original)
		if slices.Contains(strippedHeaders, name) ||
			slices.ContainsFunc(strippedHeaderPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			delete(h, original)
		}
	}
}
