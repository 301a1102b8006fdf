// SPDX-License-Identifier: Apache-2.0

// Package direct is the protocol between a payer and a device: HTTP/1.1 over TLS 1.3, in which each side presents a
// self-signed certificate with its key from the ledger. The connection is either TCP to the address in the device's
// description, or a tunnel through a portal, which then sees only ciphertext.
//
// A payer calls Find and NewLink. A device serves ServerTLS. docs/reference/paid-calls.md specifies the messages.
package direct

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
	"unicode"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/workloads/market"
)

// Limits that both sides apply.
const (
	// MaxBody is the size of the largest request body.
	MaxBody = 8 << 20
	// MaxStored is the size of the largest response body that a retry can fetch again.
	MaxStored = 64 << 10
	// UpstreamTimeout is the time within which the upstream, the HTTP service that the device sells, must start to
	// respond.
	UpstreamTimeout = time.Minute
)

// Paths that the device serves itself.
const (
	ReservedPath = "/.edgebft/"
	TermsPath    = ReservedPath + "terms"
	ChannelsPath = ReservedPath + "channels/"
)

// HTTP headers of the protocol. When the device forwards a message, it removes every header whose name begins with
// HeaderPrefix.
const (
	HeaderPrefix = "Edgebft-"
	// PromiseHeader carries the wire encoding of a market.Promise in hexadecimal.
	PromiseHeader = HeaderPrefix + "Promise"
	// PriceHeader, in a request, is the price that the payer offers. In a response, it is the amount that the device
	// charges if it sends the whole body.
	PriceHeader = HeaderPrefix + "Price"
	// KeyHeader is the idempotency key, which distinguishes a call from the other calls of the same account.
	KeyHeader = "Idempotency-Key"
	// RetryHeader is the time in ms since the first attempt that may have reached the device.
	RetryHeader = HeaderPrefix + "Retry-Ms"
	// ReplayHeader marks the stored response of an earlier attempt.
	ReplayHeader = HeaderPrefix + "Replay"
	// RefusalHeader carries the code of a Problem. Its presence distinguishes the device's own errors from the
	// upstream's.
	RefusalHeader = HeaderPrefix + "Refusal"
	// AccountHeader and DeviceHeader identify the caller to the upstream.
	AccountHeader = HeaderPrefix + "Account"
	DeviceHeader  = HeaderPrefix + "Device"
)

// Problem is an error response from the device itself, not from its upstream. The call is not charged.
type Problem = httpserver.Problem

// The kinds of Problem that this protocol adds to those of package httpserver.
var (
	PaymentRequired = Problem{Status: http.StatusPaymentRequired, Code: "payment_required"}
	OtherKey        = Problem{Status: http.StatusForbidden, Code: "other_key"}
	UnknownChannel  = Problem{Status: http.StatusNotFound, Code: "unknown_channel"}
	NoRoute         = Problem{Status: http.StatusNotFound, Code: "no_route"}
	ChannelClosed   = Problem{Status: http.StatusConflict, Code: "channel_closed"}
	ResponseLost    = Problem{Status: http.StatusGone, Code: "response_lost"}
	KeyReused       = Problem{Status: http.StatusUnprocessableEntity, Code: "key_reused"}
	BadPeriod       = Problem{Status: http.StatusUnprocessableEntity, Code: "bad_period"}
	LedgerTooOld    = Problem{Status: http.StatusServiceUnavailable, Code: "ledger_too_old"}
	UpstreamDown    = Problem{Status: http.StatusBadGateway, Code: "upstream_down"}
)

// Is reports whether err is a Problem of the same kind as the parameter kind.
func Is(err error, kind Problem) bool {
	p, ok := errors.AsType[Problem](err)
	return ok && p.Code == kind.Code
}

// Terms is a device's price list.
type Terms struct {
	Device       ID     `json:"device"`
	Routes       Routes `json:"routes"`
	ReadingPrice uint64 `json:"readingPrice,string,omitempty"`
}

// Refusal is the body of a response with RefusalHeader. Price and Terms accompany PaymentRequired.
type Refusal struct {
	Problem
	Price uint64 `json:"price,string,omitempty"`
	Terms *Terms `json:"terms,omitempty"`
}

// Respond writes the refusal as the response.
func (r Refusal) Respond(w http.ResponseWriter) {
	w.Header().Set(RefusalHeader, r.Code)
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(r.Status)
	_ = json.NewEncoder(w).Encode(r) // fails only if the caller has disconnected
}

// Balance is a device's report on a payment channel. The device waits for any running call on the channel to end before
// it reports.
type Balance struct {
	// Promise is the largest payment promise that the device has accepted as payment, encoded as in PromiseHeader, or
	// empty.
	Promise string `json:"promise"`
	// Closed reports that the channel will accept no further promise.
	Closed bool `json:"closed"`
}

// FormatPromise returns the value of PromiseHeader.
func FormatPromise(p market.Promise) string { return hex.EncodeToString(p.Append(nil)) }

// ParsePromise reverses FormatPromise.
func ParsePromise(text string) (market.Promise, error) {
	b, err := hex.DecodeString(text)
	if err != nil {
		return market.Promise{}, err
	}
	return market.DecodePromise(b)
}

// Printable shortens a text that came from a peer, and removes the control characters in it.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return -1
	}, fmt.Sprintf("%.500s", text))
}

// SetBodyOnce sets a request's body such that http.Transport does not resend the request after a broken connection. By
// default, the transport does that for safe methods and for requests with an idempotency key.
func SetBodyOnce(r *http.Request, body []byte) {
	r.Body, r.GetBody, r.ContentLength = nil, nil, int64(len(body))
	if len(body) > 0 || r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions {
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.TransferEncoding = []string{"identity"} // otherwise the transport probes an empty body, and may chunk it
	}
	for _, name := range []string{KeyHeader, "X-" + KeyHeader} {
		if values, ok := r.Header[name]; ok { // the transport looks only for the canonical spelling
			r.Header[strings.ToLower(name)] = values
			delete(r.Header, name)
		}
	}
}
