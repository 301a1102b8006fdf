// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/internal/server/followhost"
)

// provedAgeHeader is the HTTP header that repeats the value of overview.ProvedAge in every response.
const provedAgeHeader = "Edgebft-Proved-Age-Ms"

// freshnessParams are the query parameters with which a client requires a recent state. Every route that reads the
// ledger state accepts them.
var freshnessParams = []*huma.Param{
	freshnessParam("maxAge",
		"Highest proved age of the state, such as 5s. With 0, the read sees every acknowledged write."),
	freshnessParam("minHeight", "Lowest value of applied, such as the one in the response to a transaction."),
	freshnessParam("wait", "How long to wait for such a state before status 503: 10s by default, at most 30s."),
}

func freshnessParam(name, description string) *huma.Param {
	return &huma.Param{Name: name, In: "query", Description: description, Schema: &huma.Schema{Type: huma.TypeString}}
}

// isStatePath reports whether a GET request for the path returns ledger data. The other routes, such as /v1/status,
// must respond even while the state is stale or unconfirmed.
func isStatePath(path string) bool {
	return strings.HasPrefix(path, "/v1/") && !slices.Contains([]string{"/v1/status", "/v1/genesis", "/v1/epochs"}, path)
}

// awaitFreshState delays a read until the state is as recent as the request's freshnessParams require. It returns the
// request with those parameters removed.
func (s *server) awaitFreshState(w http.ResponseWriter, r *http.Request) (*http.Request, *problem) {
	if s.options.Await == nil || r.Method != http.MethodGet && r.Method != http.MethodHead || !isStatePath(r.URL.Path) {
		return r, nil
	}
	d, params, err := followhost.ParseDemand(r.URL.RawQuery, "maxAge", "minHeight")
	if err != nil {
		return r, &problem{Status: http.StatusUnprocessableEntity, Detail: err.Error()}
	}
	if len(params) < len(r.URL.Query()) {
		r = r.Clone(r.Context())
		r.URL.RawQuery = params.Encode()
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(d.Wait + s.options.Slow))
	if err := s.options.Await(r.Context(), d); err != nil {
		return r, &problem{Status: http.StatusServiceUnavailable, Detail: err.Error(), retryAfter: time.Second}
	}
	return r, nil
}

// provedAgeMS returns the result of Options.ProvedAge in milliseconds, or nil if the age of the state is not proved.
func (s *server) provedAgeMS() *uint64 {
	if s.options.ProvedAge != nil {
		if age, ok := s.options.ProvedAge(); ok {
			return new(uint64(age.Milliseconds()))
		}
	}
	return nil
}
