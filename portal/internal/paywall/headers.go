// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"unicode"
)

// These headers are not forwarded: the headers of the payment protocol, hop-by-hop headers, and headers from which a
// server behind a proxy would take the caller's identity, the method or the path.
var (
	strippedHeaders = []string{
		"idempotency-key", "connection", "expect", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade",
		"http2-settings", "content-length", "host", "x-host", "forwarded", "x-forwarded", "x-real-ip", "client-ip",
		"x-client-ip", "true-client-ip", "cf-connecting-ip", "x-rewrite-url", "x-matched-path", "request-uri",
		"request-method", "script-name", "x-script-name", "path-info",
	}
	strippedHeaderPrefixes = []string{
		"edgebft-", "proxy", "sec-websocket-", "x-forwarded-", "x-http-method", "x-method", "x-original-", "x-envoy-",
		"x-middleware-", "x-invoke-", "remote-", "x-remote-", "x-auth-request-", "x-webauth-",
	}
)

func stripHeaders(h http.Header) {
	for _, list := range h["Connection"] {
		for name := range strings.SplitSeq(list, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for original := range h {
		if original != "Content-Length" && isStripped(original) { // net/http has checked only this spelling
			delete(h, original)
		}
	}
}

func isStripped(header string) bool {
	name := strings.Map(func(r rune) rune { // CGI-style servers treat all punctuation alike
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return '-'
	}, header)
	return slices.Contains(strippedHeaders, name) ||
		slices.ContainsFunc(strippedHeaderPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// forwardedFor returns the value of the header Forwarded (RFC 7239), by which an upstream can tell a caller from a
// local client.
func forwardedFor(address netip.Addr) string {
	switch address = address.Unmap().WithZone(""); {
	case address.Is4():
		return "for=" + address.String()
	case address.Is6():
		return `for="[` + address.String() + `]"`
	}
	return "for=unknown"
}
