// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/edgebft/edgebft/internal/service/fedapi"
)

// ServeHTTP is what every request passes first.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if s.o.Federation != nil && r.Method == http.MethodPost && r.URL.Path == fedapi.ExchangePath {
		s.serveExchange(w, r)
		return
	}
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", "*") // there are no cookies and no logins that another site could abuse
	h.Set("Access-Control-Expose-Headers", "Location, Retry-After")
	h.Set("X-Content-Type-Options", "nosniff")
	if r.Method == http.MethodOptions {
		h.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, PUT")
		h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, Prefer, Last-Event-ID")
		h.Set("Access-Control-Max-Age", "600")
		w.WriteHeader(http.StatusNoContent)
		return
	}
	who := s.o.Address(r)
	if wait := s.reads.take(who, s.o.Now()); wait > 0 {
		writeProblem(w, &problem{
			Status: http.StatusTooManyRequests, wait: wait,
			Detail: fmt.Sprintf("more than %v requests a second came from your address, counting the rejected transactions of batches: wait, ask for more rows at once (limit=500), or follow /v1/events instead of polling", s.o.Reads),
		})
		return
	}
	r, unmet := s.awaitDemand(w, r)
	if age := s.provedAge(); age != nil {
		h.Add("Access-Control-Expose-Headers", provedAgeHeader)
		h.Set(provedAgeHeader, decimal(*age))
	}
	if unmet != nil {
		writeProblem(w, unmet)
		return
	}
	if s.o.Uplink != nil {
		h.Add("Access-Control-Expose-Headers", ageHeader)
		h.Set(ageHeader, decimal(s.age()))
	}
	// Whoever takes the answer too slowly loses it: sending and taking each have their time. A test's recorder knows no deadlines.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(s.o.Slow + s.o.Wait + s.o.Slow))
	if found, pattern := s.mux.Handler(r); pattern == "" {
		s.nowhere(w, r, found)
		return
	}
	s.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), addressKey{}, who)))
}

type addressKey struct{}

// address is that of the client whose request ctx belongs to.
func address(ctx context.Context) string {
	who, _ := ctx.Value(addressKey{}).(string)
	return who
}

// nowhere answers a request that no operation is for. The mux knows whether it was the method.
func (s *server) nowhere(w http.ResponseWriter, r *http.Request, found http.Handler) {
	heard := &onlyStatus{header: make(http.Header), status: http.StatusNotFound}
	found.ServeHTTP(heard, r)
	p := &problem{Status: heard.status, Detail: fmt.Sprintf("there is no %s: /openapi.json lists all routes", r.URL.Path)}
	if allow := heard.header.Get("Allow"); allow != "" {
		w.Header().Set("Allow", allow)
		p.Detail = fmt.Sprintf("%s does not allow %s, only %s", r.URL.Path, r.Method, strings.ReplaceAll(allow, ", ", " and "))
	}
	writeProblem(w, p)
}

// onlyStatus hears what an answer would be, and drops its text.
type onlyStatus struct {
	header http.Header
	status int
}

func (o *onlyStatus) Header() http.Header         { return o.header }
func (o *onlyStatus) WriteHeader(status int)      { o.status = status }
func (o *onlyStatus) Write(b []byte) (int, error) { return len(b), nil }
