// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/edgebft/edgebft/internal/clusterclient"
)

// problem is an error response in the format of RFC 9457.
type problem struct {
	Status int    `json:"status"`
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

var (
	badRequest       = problem{Status: http.StatusBadRequest, Code: "bad_request"}
	unauthorized     = problem{Status: http.StatusUnauthorized, Code: "unauthorized"}
	forbidden        = problem{Status: http.StatusForbidden, Code: "forbidden"}
	notFound         = problem{Status: http.StatusNotFound, Code: "not_found"}
	methodNotAllowed = problem{Status: http.StatusMethodNotAllowed, Code: "method_not_allowed"}
	resultLost       = problem{Status: http.StatusGone, Code: "result_lost"}
	tooLarge         = problem{Status: http.StatusRequestEntityTooLarge, Code: "too_large"}
	keyReused        = problem{Status: http.StatusUnprocessableEntity, Code: "key_reused"}
	unavailable      = problem{Status: http.StatusServiceUnavailable, Code: "unavailable"}
	outcomeUnknown   = problem{Status: http.StatusGatewayTimeout, Code: "outcome_unknown"}
	storeFull        = problem{Status: http.StatusInsufficientStorage, Code: "key_store_full"}
)

func (p problem) Error() string { return p.Detail }

func (p problem) with(format string, args ...any) problem {
	p.Detail = fmt.Sprintf(format, args...)
	return p
}

func writeProblem(w http.ResponseWriter, err error) {
	var p problem
	switch {
	case errors.As(err, &p):
	case errors.Is(err, clusterclient.ErrOutcomeUnknown):
		p = outcomeUnknown.with("%v; without an Idempotency-Key, a retry may execute it again", err)
	default:
		p = unavailable.with("the operation was not sent: %v", err)
	}
	switch p.Status {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", "Bearer")
	case http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", "1")
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // fails only if the caller has disconnected
}
