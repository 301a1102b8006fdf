// SPDX-License-Identifier: Apache-2.0

package httpserver

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// IsLoopback reports whether a host, with or without a port, is on the loopback interface. It resolves no names.
func IsLoopback(host string) bool {
	if net.ParseIP(host) == nil {
		host = (&url.URL{Host: host}).Hostname()
	}
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// RejectPages returns a Problem if a browser sent the request on behalf of a web page. It is for servers that have no
// web pages of their own.
func RejectPages(r *http.Request) error {
	if site := r.Header.Get("Sec-Fetch-Site"); r.Header["Origin"] != nil || site != "" && site != "none" {
		return Forbidden.With("requests from web pages are not allowed; call this API from a server")
	}
	return nil
}

// RequireLoopbackHost returns a Problem unless the Host header names the loopback interface. A server without
// authentication needs this check, because DNS rebinding makes a page's requests look same-origin.
func RequireLoopbackHost(r *http.Request, remedy string) error {
	if !IsLoopback(r.Host) {
		return Forbidden.With("Host %q is not a loopback address; %s", r.Host, remedy)
	}
	return nil
}

// ReadBody returns a request's body of at most limit bytes, or a Problem. The parameter content is the noun for the
// body in error messages, such as "operation".
func ReadBody(w http.ResponseWriter, r *http.Request, content string, limit int64) ([]byte, error) {
	if encoding := r.Header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		return nil, BadRequest.With("Content-Encoding %q is not supported; send the %s uncompressed", encoding, content)
	}
	if r.ContentLength <= limit {
		body, err := readAll(w, r, limit)
		if err == nil {
			return body, nil
		}
		if !errors.As(err, new(*http.MaxBytesError)) {
			return nil, BadRequest.With("cannot read the body: %v", err)
		}
	}
	return nil, TooLarge.With("the body exceeds the limit of %d bytes; split the %s", limit, content)
}

// maxPreallocatedBytes is the largest buffer that is allocated from the Content-Length header alone, before the body
// arrives.
const maxPreallocatedBytes = 4 << 10

func readAll(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength <= 0 || r.ContentLength > maxPreallocatedBytes {
		return io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	}
	body := make([]byte, r.ContentLength)
	_, err := io.ReadFull(r.Body, body)
	return body, err
}
