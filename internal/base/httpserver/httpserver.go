// SPDX-License-Identifier: Apache-2.0

// Package httpserver creates HTTP servers that close the connections of slow and idle clients. It also provides the
// request checks and the error responses for the HTTP APIs through which callers submit operations.
package httpserver

import (
	"net/http"
	"time"
)

// ReadTimeout is the time in which a request must arrive.
const ReadTimeout = 15 * time.Second

// New returns a server that limits the time to read a request, including a body that the handler ignores. It does not
// limit the duration of a response, so long responses such as event streams and pprof profiles are not cut off.
func New(h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, MaxHeaderBytes: 16 << 10,
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: ReadTimeout, IdleTimeout: 2 * time.Minute,
	}
}
