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

	"github.com/edgebft/edgebft/internal/federation"
	"github.com/edgebft/edgebft/internal/federation/relay"
	"github.com/edgebft/edgebft/internal/service/fedapi"
	"github.com/edgebft/edgebft/portal/internal/exchange"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// exchangesPerSecond is the allowance of an address for each opened peer, so that many sites can share an address.
	// Further requests, and those for other chain ids, count as reads. Requests that advance the ledger are free.
	exchangesPerSecond = 4
	// An address may have maxLargeExchanges requests above largeExchange bytes in progress. Only an UPDATE is that large.
	largeExchange, maxLargeExchanges = 64 << 10, 2
)

// relayer is the key of the rate limit for exchanges.
type relayer struct {
	address string
	peer    uint32
}

// addExchange documents the route. ServeHTTP calls its handler directly, because it has its own rate limit.
func (s *server) addExchange() {
	s.exchanges = newRateLimits[relayer](exchangesPerSecond)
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
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(s.o.Slow + relay.Timeout + s.o.Slow))
	response, err := s.exchange(r)
	if err != nil {
		writeProblem(w, exchangeProblem(err))
		return
	}
	body := response.Encode()
	w.Header().Set("Content-Type", octetStream)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body)
}

func (s *server) exchange(r *http.Request) (*relay.Response, error) {
	var body bytes.Buffer
	readUpTo := func(size int) (*relay.Request, error) {
		_, failure := body.ReadFrom(io.LimitReader(r.Body, int64(size-body.Len())))
		request, err := relay.DecodeRequest(body.Bytes())
		return request, errors.Join(failure, err)
	}
	head, _ := readUpTo(binary.Size(relay.Query{})) // a malformed request counts too, and fails below
	client := relayer{s.o.Address(r), head.Peer}
	refund, wait := s.countExchange(client)
	if wait > 0 {
		return nil, &problem{Status: http.StatusTooManyRequests, retryAfter: wait, Detail: "too many requests from your address"}
	}
	request, err := readUpTo(largeExchange)
	if body.Len() == largeExchange {
		if !s.largeExchanges.open(client.address, maxLargeExchanges) {
			return nil, &problem{Status: http.StatusTooManyRequests, retryAfter: pollInterval, Detail: fmt.Sprintf(
				"%d requests above %d bytes from your address are in progress", maxLargeExchanges, largeExchange)}
		}
		defer s.largeExchanges.close(client.address)
		request, err = readUpTo(relay.MaxMessage + 1)
	}
	if err != nil {
		return nil, err
	}
	response, advanced, err := s.o.Federation.Serve(r.Context(), request)
	if advanced {
		refund()
	}
	return response, err
}

// countExchange counts a request, or returns how long it has to wait.
func (s *server) countExchange(client relayer) (refund func(), wait time.Duration) {
	if s.o.Federation.HasPeer(client.peer) && s.exchanges.take(client, s.o.Now()) == 0 {
		return func() { s.exchanges.refund(client, s.o.Now()) }, 0
	}
	return func() { s.reads.refund(client.address, s.o.Now()) }, s.reads.take(client.address, s.o.Now())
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
