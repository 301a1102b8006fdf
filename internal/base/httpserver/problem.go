// SPDX-License-Identifier: Apache-2.0

package httpserver

import (
	"encoding/json"
	"fmt"
	"net/http"
)

// Problem is an error response in the format of RFC 9457.
type Problem struct {
	Status int    `json:"status"`
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

// Problems that gateways and followers have in common.
var (
	BadRequest     = Problem{Status: http.StatusBadRequest, Code: "bad_request"}
	Forbidden      = Problem{Status: http.StatusForbidden, Code: "forbidden"}
	TooLarge       = Problem{Status: http.StatusRequestEntityTooLarge, Code: "too_large"}
	Unavailable    = Problem{Status: http.StatusServiceUnavailable, Code: "unavailable"}
	OutcomeUnknown = Problem{Status: http.StatusGatewayTimeout, Code: "outcome_unknown"}
)

func (p Problem) Error() string { return p.Detail }

// With returns a copy of the problem with the formatted text as its detail.
func (p Problem) With(format string, args ...any) Problem {
	p.Detail = fmt.Sprintf(format, args...)
	return p
}

// Respond writes the problem as the response.
func (p Problem) Respond(w http.ResponseWriter) {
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
