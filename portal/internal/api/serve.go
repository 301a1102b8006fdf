// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
)

// ServeHTTP applies the middleware to a request, and then routes it.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.options.Federation != nil && r.Method == http.MethodPost && r.URL.Path == fedapi.ExchangePath {
		s.serveExchange(w, r)
		return
	}
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", "*") // safe: the API has no cookies or logins for another site to abuse
	h.Set("Access-Control-Expose-Headers", "Location, Retry-After")
	h.Set("X-Content-Type-Options", "nosniff")
	if r.Method == http.MethodOptions {
		h.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, PUT")
		h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, Prefer, Last-Event-ID")
		h.Set("Access-Control-Max-Age", "600")
		w.WriteHeader(http.StatusNoContent)
		return
	}
	client := s.options.Address(r)
	if wait := s.readLimits.take(client, s.options.Now()); wait > 0 {
		writeProblem(w, &problem{
			Status: http.StatusTooManyRequests, retryAfter: wait,
			Detail: fmt.Sprintf("more than %v requests a second came from your address, counting the rejected transactions of batches: wait, ask for more rows at once (limit=500), or follow /v1/events instead of polling", s.options.Reads),
		})
		return
	}
	r, unmet := s.awaitFreshState(w, r)
	if age := s.provedAgeMS(); age != nil {
		h.Add("Access-Control-Expose-Headers", provedAgeHeader)
		h.Set(provedAgeHeader, formatDecimal(*age))
	}
	if unmet != nil {
		writeProblem(w, unmet)
		return
	}
	if s.options.Uplink != nil {
		h.Add("Access-Control-Expose-Headers", ageHeader)
		h.Set(ageHeader, formatDecimal(s.stateAgeMS()))
	}
	// Drop slow clients. The deadline covers reading the request, waiting for the result and writing the response. The
	// error is ignored because httptest.ResponseRecorder does not support deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(s.options.Slow + s.options.Wait + s.options.Slow))
	if found, pattern := s.mux.Handler(r); pattern == "" {
		s.serveNoRoute(w, r, found)
		return
	}
	s.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), addressKey{}, client)))
}

type addressKey struct{}

// clientAddress returns the client address that ServeHTTP stored in a request's context.
func clientAddress(ctx context.Context) string {
	client, _ := ctx.Value(addressKey{}).(string)
	return client
}

// serveNoRoute answers a request that matches no route. It runs the mux's fallback handler to distinguish an unknown
// path from a wrong method.
func (s *server) serveNoRoute(w http.ResponseWriter, r *http.Request, found http.Handler) {
	recorder := &statusRecorder{header: make(http.Header), status: http.StatusNotFound}
	found.ServeHTTP(recorder, r)
	p := &problem{Status: recorder.status, Detail: fmt.Sprintf("there is no %s: /openapi.json lists all routes", r.URL.Path)}
	if allow := recorder.header.Get("Allow"); allow != "" {
		w.Header().Set("Allow", allow)
		p.Detail = fmt.Sprintf("%s does not allow %s, only %s", r.URL.Path, r.Method, strings.ReplaceAll(allow, ", ", " and "))
	}
	writeProblem(w, p)
}

// statusRecorder records the status and headers of a response, and discards its body.
type statusRecorder struct {
	header http.Header
	status int
}

func (o *statusRecorder) Header() http.Header         { return o.header }
func (o *statusRecorder) WriteHeader(status int)      { o.status = status }
func (o *statusRecorder) Write(b []byte) (int, error) { return len(b), nil }
