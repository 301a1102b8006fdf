// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/internal/app/federation"
	"github.com/edgebft/edgebft/internal/app/federation/fedapi"
	"github.com/edgebft/edgebft/internal/app/federation/relayer"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// exchangesPerSecond is the rate limit for each pair of client address and registered peer ledger. It applies per
	// peer so that many sites can share an address. Requests above this limit, and requests for unknown chain IDs, count
	// against the address's general rate limit (Options.Reads) instead. A request that advances the ledger counts against
	// neither limit.
	exchangesPerSecond = 4
	// One address may have at most maxLargeExchanges concurrent requests that are larger than largeExchangeBytes. Only a
	// federation UPDATE operation is that large.
	largeExchangeBytes, maxLargeExchanges = 64 << 10, 2
)

// exchangeLimitKey is the key of the rate limit for exchanges.
type exchangeLimitKey struct {
	address   string
	peerChain uint32
}

// addExchangeRoutes adds the federation exchange route to the OpenAPI document. The route has its own rate limit, so
// ServeHTTP calls serveExchange directly.
func (s *server) addExchangeRoutes() {
	s.exchangeLimits = newRateLimits[exchangeLimitKey](exchangesPerSecond)
	s.mux.HandleFunc("POST "+fedapi.ExchangePath, s.serveExchange) // other methods get status 405
	content := map[string]*huma.MediaType{octetStream: {}}
	s.api.OpenAPI().AddOperation(&huma.Operation{
		OperationID: "exchange", Method: http.MethodPost, Path: fedapi.ExchangePath,
		Summary:     "Exchange proofs of payments with another ledger's portal",
		RequestBody: &huma.RequestBody{Required: true, Content: content},
		Responses:   map[string]*huma.Response{"200": {Description: "The status and the next operation.", Content: content}},
	})
}

func (s *server) serveExchange(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(s.options.Slow + relayer.Timeout + s.options.Slow))
	response, err := s.answerExchange(r)
	if err != nil {
		writeProblem(w, exchangeProblem(err))
		return
	}
	body := response.Encode()
	w.Header().Set("Content-Type", octetStream)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body)
}

func (s *server) answerExchange(r *http.Request) (*relayer.Response, error) {
	var body bytes.Buffer
	readUpTo := func(size int) (*relayer.Request, error) {
		_, failure := body.ReadFrom(io.LimitReader(r.Body, int64(size-body.Len())))
		request, err := relayer.DecodeRequest(body.Bytes())
		return request, errors.Join(failure, err)
	}
	head, _ := readUpTo(binary.Size(relayer.Query{})) // a malformed request is rate-limited too, and fails below
	client := exchangeLimitKey{s.options.Address(r), head.Peer}
	refund, wait := s.chargeExchangeLimits(client)
	if wait > 0 {
		return nil, &problem{Status: http.StatusTooManyRequests, retryAfter: wait, Detail: "too many requests from your address"}
	}
	request, err := readUpTo(largeExchangeBytes)
	if body.Len() == largeExchangeBytes {
		if !s.largeExchangeLimits.tryAcquire(client.address, maxLargeExchanges) {
			return nil, &problem{Status: http.StatusTooManyRequests, retryAfter: pollInterval, Detail: fmt.Sprintf(
				"%d requests above %d bytes from your address are in progress", maxLargeExchanges, largeExchangeBytes)}
		}
		defer s.largeExchangeLimits.release(client.address)
		request, err = readUpTo(relayer.MaxMessage + 1)
	}
	if err != nil {
		return nil, err
	}
	response, advanced, err := s.options.Federation.Serve(r.Context(), request)
	if advanced {
		refund()
	}
	return response, err
}

// chargeExchangeLimits counts a request against the client's rate limits, and returns a function that undoes this. If
// the client has exceeded its limits, the second result is the time until the client may retry.
func (s *server) chargeExchangeLimits(client exchangeLimitKey) (refund func(), wait time.Duration) {
	if s.options.Federation.HasPeer(client.peerChain) && s.exchangeLimits.take(client, s.options.Now()) == 0 {
		return func() { s.exchangeLimits.refund(client, s.options.Now()) }, 0
	}
	return func() { s.readLimits.refund(client.address, s.options.Now()) },
		s.readLimits.take(client.address, s.options.Now())
}

func exchangeProblem(err error) *problem {
	p := &problem{Status: http.StatusBadRequest, Detail: err.Error()}
	switch {
	case errors.As(err, &p):
	case errors.Is(err, exchange.ErrUnavailable):
		p.Status, p.retryAfter = http.StatusServiceUnavailable, pollInterval
	case errors.Is(err, exchange.ErrOtherChain), errors.Is(err, federation.ErrTerms):
		p.Status = http.StatusConflict
	case errors.Is(err, federation.ErrUnknownPeer):
		p.Status, p.Code = http.StatusNotFound, market.ErrPeerUnknown
	case errors.Is(err, federation.ErrProof):
		p.Status = http.StatusForbidden
	}
	return p
}
