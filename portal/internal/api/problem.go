// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// problem is an error response (RFC 9457), extended with the fields that a client needs to recover.
type problem struct {
	Type   string `doc:"Where the code is explained, or about:blank."`
	Title  string
	Status int
	Detail string `doc:"What happened, and what to do now."`
	// Code is the marketplace's result code if the ledger rejected the transaction.
	Code      market.Code  `json:"code,omitempty"`
	Txid      *market.Hash `json:"txid,omitempty"`
	Applied   uint64       `json:"applied,omitempty"`
	NonceUsed *bool        `json:"nonceUsed,omitempty" doc:"Whether the rejected transaction consumed its nonce."`
	NextNonce uint64       `json:"nextNonce,omitempty" doc:"The nonce of the sender's next transaction."`
	Errors    []fault      `json:"errors,omitempty"`
	Proof     *proof       `json:"proof,omitempty" doc:"Proof of absence, if a proof was requested."`

	retryAfter time.Duration // 0 if a retry does not help
}

// fault is one validation error of a request.
type fault struct {
	Location string
	Message  string
}

func (p *problem) Error() string { return p.Detail }

// GetStatus implements huma.StatusError.
func (p *problem) GetStatus() int { return p.Status }

// GetHeaders implements huma.HeadersError.
func (p *problem) GetHeaders() http.Header {
	if p.retryAfter <= 0 {
		return nil
	}
	return http.Header{"Retry-After": {retryAfterSeconds(p.retryAfter)}}
}

// retryAfterSeconds formats a duration for the Retry-After header.
func retryAfterSeconds(d time.Duration) string {
	return strconv.Itoa(max(1, int(math.Ceil(d.Seconds()))))
}

// ContentType implements huma.ContentTypeFilter.
func (p *problem) ContentType(string) string { return "application/problem+json" }

// setDefaults fills in Title and Type if they are empty.
func (p *problem) setDefaults() {
	if p.Title == "" {
		p.Title = http.StatusText(p.Status)
	}
	if p.Type == "" {
		p.Type = "about:blank"
	}
}

// toProblem converts the errors that huma generates into problems.
func (s *server) toProblem(c huma.Context, _ string, v any) (any, error) {
	switch e := v.(type) {
	case *problem:
		e.setDefaults()
	case *huma.ErrorModel:
		p := &problem{Status: e.Status, Detail: e.Detail}
		var all []string
		for _, x := range e.Errors {
			p.Errors = append(p.Errors, fault{x.Location, x.Message})
			all = append(all, strings.TrimPrefix(x.Location+": "+x.Message, ": "))
		}
		if e.Status == http.StatusInternalServerError { // hide internal details, on which a client cannot act anyway
			u := c.URL()
			s.options.Log.Error("internal error while serving a request", "method", c.Method(), "path", u.Path, "error", strings.Join(all, "; "))
			p.Detail, p.Errors = "internal error; see the portal's log", nil
		} else if len(all) > 0 {
			p.Detail = strings.Join(all, "; ")
		}
		p.setDefaults()
		return p, nil
	}
	return v, nil
}

// writeProblem writes an error response from a handler that does not use huma.
func writeProblem(w http.ResponseWriter, p *problem) {
	p.setDefaults()
	for name, values := range p.GetHeaders() {
		w.Header()[name] = values
	}
	w.Header().Set("Content-Type", p.ContentType(""))
	w.WriteHeader(p.Status)
	_, _ = w.Write(append(plain.Append(nil, p), '\n'))
}

func invalidRequest(format string, args ...any) error {
	return &problem{Status: http.StatusUnprocessableEntity, Detail: fmt.Sprintf(format, args...)}
}

// notFound returns the 404 problem for a missing record.
func notFound(name string, f recordMeta) error {
	return &problem{
		Status: http.StatusNotFound, Applied: f.Applied, Proof: f.Proof,
		Detail: fmt.Sprintf("there is no such %s at height %d; if it is new, its transaction may still be pending", name, f.Applied),
	}
}

// httpStatus returns the HTTP status for the code of a rejected transaction.
func httpStatus(c market.Code) int {
	switch c {
	case market.ErrEncoding, market.ErrVersion, market.ErrChain, market.ErrFee, market.ErrOverflow, market.ErrLimit:
		return http.StatusBadRequest
	case market.ErrSignature, market.ErrUnknownSigner, market.ErrRole, market.ErrCoSignature, market.ErrNotOwner, market.ErrOEMMismatch,
		market.ErrCustody:
		return http.StatusForbidden
	case market.ErrUnknownRecipient, market.ErrModel, market.ErrDeviceUnknown, market.ErrPeerUnknown:
		return http.StatusNotFound
	case market.ErrNonceReplay, market.ErrNonceGap, market.ErrStaleLink, market.ErrBusy, market.ErrAuctionLive, market.ErrPhase,
		market.ErrAlreadyAwarded, market.ErrChannelState, market.ErrEVSEBusy, market.ErrTariffChanged, market.ErrSessionState, market.ErrSlotExists,
		market.ErrGate, market.ErrCleared, market.ErrDuplicateEvent, market.ErrCoverState, market.ErrTermsChanged,
		market.ErrPeerFrozen, market.ErrPeerExists, market.ErrPeerBacklog, market.ErrStateFull, market.ErrShareFull:
		return http.StatusConflict
	case market.ErrExpired:
		return http.StatusGone
	}
	return http.StatusUnprocessableEntity
}

// codeTitle is the name of a code without its number.
func codeTitle(c market.Code) string {
	_, name, _ := strings.Cut(c.String(), " ")
	return name
}

// explanation is the document that a problem's Type URL refers to.
type explanation struct {
	Code   market.Code
	Title  string
	Status int
	Remedy string
	Nonce  bool `json:"nonceUsed" doc:"Whether a transaction rejected with this code consumes its nonce."`
}

func (s *server) addProblemRoutes() {
	huma.Register(s.api, huma.Operation{
		OperationID: "problem", Method: http.MethodGet, Path: "/problems/{code}", Summary: "Explain a marketplace result code",
	}, func(_ context.Context, in *struct {
		Code uint16 `path:"code"`
	},
	) (*bodyResponse[explanation], error) {
		c := market.Code(in.Code)
		remedy := remedies[c]
		if remedy == "" {
			return nil, &problem{Status: http.StatusNotFound, Detail: fmt.Sprintf("the marketplace has no code %d", in.Code)}
		}
		return &bodyResponse[explanation]{explanation{c, codeTitle(c), httpStatus(c), remedy, !c.Refused()}}, nil
	})
}
