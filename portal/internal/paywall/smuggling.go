// SPDX-License-Identifier: Apache-2.0

package paywall

import (
	"bytes"
	"encoding/hex"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/portal/internal/direct"
)

// rejectSmuggling returns a Problem if an upstream could take the body or the query for another request than the
// checked one.
func (c *call) rejectSmuggling() error {
	switch method := c.r.Method; {
	case len(c.body) > 0 && (method == http.MethodGet || method == http.MethodHead):
		return httpserver.BadRequest.With("a %s request cannot have a body; use POST", method)
	case beginsWithRequestLine(c.body):
		return httpserver.BadRequest.With("the body begins with an HTTP request line, which the upstream could execute; " +
			"encode the body, for example as JSON")
	case c.routeDependsOnMethod() && (hasMethodParameter([]byte(c.r.URL.RawQuery)) || hasMethodParameter(c.body)):
		return httpserver.BadRequest.With("the parameter _method could select another route of %s; "+
			"remove it, and send the request with that method", c.route.Path)
	}
	return nil
}

// maxRequestLineBytes is the longest request line that common servers accept.
const maxRequestLineBytes = 64 << 10

// requestLinePattern matches a request line of HTTP/1 or HTTP/0.9. Lenient parsers split it at various control
// characters and non-ASCII spaces.
var requestLinePattern = regexp.MustCompile(`^(?:[A-Z_-]{3,}[^!-~]+[^ ]+[^!-~]+HTTP/|GET[^!-~]+(?:[!-~]*:)?/)`)

// twoWordGetPattern matches a line such as "GET temperature". On its own, that is a plausible body. But Python's
// http.server takes it for a request of HTTP/0.9, and the lines after it for headers and further requests.
var twoWordGetPattern = regexp.MustCompile(`^GET[^!-~]+[^ ]*[^!-~]*$`)

// beginsWithRequestLine protects an upstream that leaves a body unread and also ignores "Connection: close". Python's
// http.server does that if a handler sends "Connection: keep-alive". So does a proxy that reuses its own connections to
// such a server.
func beginsWithRequestLine(body []byte) bool {
	body = skipSeparators(body)
	line, _, _ := bytes.Cut(body[:min(len(body), maxRequestLineBytes)], []byte{'\n'})
	return requestLinePattern.Match(line) || twoWordGetPattern.Match(line) && len(skipSeparators(body[len(line):])) > 0
}

func skipSeparators(text []byte) []byte {
	return bytes.TrimLeftFunc(text, func(r rune) bool { return r < '!' || r > '~' })
}

func (c *call) routeDependsOnMethod() bool {
	return slices.ContainsFunc(c.Terms.Routes, func(r direct.Route) bool {
		return r.Path == c.route.Path && r.Method != ""
	})
}

// hasMethodParameter reports whether a query, a form or a JSON text has the parameter "_method", with which Rails,
// Laravel and Express can override the request's method. PHP also reads ".method" as that name, and qs and Rack 2 read
// "[_method]". The parsers differ, so this function looks for the name between any of their delimiters.
func hasMethodParameter(text []byte) bool {
	const before, after = "&;=\"' +[]", "=;[]\"'\r\n\x00"
	window := uint64('&') // the last eight characters
	for len(text) > 0 {
		c, size := unescapeFirst(text)
		name := window << 8 >> 8
		if (name == underscoreMethod || name == dotMethod) &&
			strings.IndexByte(before, byte(window>>56)) >= 0 && strings.IndexByte(after, c) >= 0 {
			return true
		}
		window, text = window<<8|uint64(c), text[size:]
	}
	return false
}

const (
	methodLetters    = 'm'<<40 | 'e'<<32 | 't'<<24 | 'h'<<16 | 'o'<<8 | 'd'
	underscoreMethod = '_'<<48 | methodLetters
	dotMethod        = '.'<<48 | methodLetters
)

// unescapeFirst returns the first byte of a text, and the length of its spelling: itself, "%XX" or "\u00XX".
func unescapeFirst(text []byte) (c byte, size int) {
	switch {
	case text[0] == '%':
		size = len(`%XX`)
	case text[0] == '\\' && bytes.HasPrefix(text, []byte(`\u00`)):
		size = len(`\u00XX`)
	}
	if size > 0 && size <= len(text) {
		var decoded [1]byte
		if _, err := hex.Decode(decoded[:], text[size-2:size]); err == nil {
			return decoded[0], size
		}
	}
	return text[0], 1
}
