// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/internal/service/followhost"
)

// provedAgeHeader carries overview.ProvedAge in every response.
const provedAgeHeader = "Edgebft-Proved-Age-Ms"

// demandParams are accepted by every read of the state.
var demandParams = []*huma.Param{
	demandParam("maxAge", "Highest proved age of the state, such as 5s. With 0, the read sees every acknowledged write."),
	demandParam("minHeight", "Lowest value of applied, such as the one in the response to a transaction."),
	demandParam("wait", "How long to wait for such a state before status 503: 10s by default, at most 30s."),
}

func demandParam(name, description string) *huma.Param {
	return &huma.Param{Name: name, In: "query", Description: description, Schema: &huma.Schema{Type: huma.TypeString}}
}

// readsState reports whether GET on a path returns ledger data. The other routes must work whatever the state.
func readsState(path string) bool {
	return strings.HasPrefix(path, "/v1/") && !slices.Contains([]string{"/v1/status", "/v1/genesis", "/v1/epochs"}, path)
}

// awaitDemand delays a read until the state satisfies its demandParams, and returns the request without them.
func (s *server) awaitDemand(w http.ResponseWriter, r *http.Request) (*http.Request, *problem) {
	if s.o.Await == nil || r.Method != http.MethodGet && r.Method != http.MethodHead || !readsState(r.URL.Path) {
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
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(d.Wait + s.o.Slow))
	if err := s.o.Await(r.Context(), d); err != nil {
		return r, &problem{Status: http.StatusServiceUnavailable, Detail: err.Error(), retryAfter: time.Second}
	}
	return r, nil
}

// provedAge returns the proved age in milliseconds, or nil.
func (s *server) provedAge() *uint64 {
	if s.o.ProvedAge != nil {
		if age, ok := s.o.ProvedAge(); ok {
			return new(uint64(age.Milliseconds()))
		}
	}
	return nil
}
