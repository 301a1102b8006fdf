// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/contract/keyproof"
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/protocols"
)

const (
	// The maximum numbers of concurrent requests on each HTTP route. They bound the memory for request bodies and
	// results.
	maxQueries, maxInvocations, maxSubscribers = 64, 16, 64
	// maxWaitingQueries is the maximum number of queries that may be waiting for the state to become fresh enough.
	maxWaitingQueries = 48
	maxQueryBytes     = 64 << 10
	// resultTimeout bounds the wait for the follower, and transferTimeout the time to write its response.
	resultTimeout, transferTimeout = 45 * time.Second, time.Minute
	// firstSubscriberID is the start of the range of pseudo node ids that identify HTTP callers to the follower. No real
	// node has such an id.
	firstSubscriberID = enrol.FirstLeaf + enrol.LeafIDs

	proofPath, sessionPath = "/v1/proof", "/v1/session"
)

var (
	noQueries   = httpserver.Problem{Status: http.StatusNotImplemented, Code: "no_queries"}
	noProofs    = httpserver.Problem{Status: http.StatusNotImplemented, Code: "no_proofs"}
	staleState  = httpserver.Problem{Status: http.StatusServiceUnavailable, Code: "stale"}
	queryFailed = httpserver.Problem{Status: http.StatusInternalServerError, Code: "query_failed"}
)

// Follower is the part of follow.Follower that an API calls.
type Follower interface {
	Prover
	Submit(op []byte, done func(result []byte, err error))
	Serve(from protocols.NodeID, m protocols.WireMessage, reply func(protocols.WireMessage))
}

// API serves a follower's routes under /v1/.
type API struct {
	Follower Follower
	Machine  follow.Machine
	Lane     Lane
	// Loopback is true if the server listens only on the loopback interface.
	Loopback bool
	// Logger, if set, receives warnings about slow and skipped queries.
	Logger *slog.Logger

	queries *queryQueue
	waiters Waiters
}

// SkippedQueries returns the number of queries that were not run because their callers had gone or waited too long.
func (a *API) SkippedQueries() uint64 { return a.queries.skippedCount.Load() }

// Answer is the response of /v1/query, /v1/proof and /v1/session.
type Answer struct {
	Result []byte `json:"result"`
	// Proof is set by /v1/proof and /v1/session. Result is then the key's value, or nil if the key is absent.
	Proof *keyproof.Proof `json:"proof,omitempty"`
	// Certificate is the encoded smr.Certificate of the state that was read. Applied, Root and Epoch repeat its fields.
	Certificate []byte `json:"certificate"`
	Applied     uint64 `json:"applied"`
	Root        string `json:"root"`
	Epoch       uint64 `json:"epoch"`
	// LedgerTimeMS is nil if the application has no clock. The three fields after it have the same meanings as in
	// follow.Status.
	LedgerTimeMS *uint64 `json:"ledger_time_ms"`
	AgeMS        *int64  `json:"age_ms"`
	ContactAgeMS *int64  `json:"contact_age_ms"`
	ProvedAgeMS  *int64  `json:"proved_age_ms"`
}

// Register adds the routes to a server.
func (a *API) Register(mux *http.ServeMux) {
	a.queries = newQueryQueue(a.Logger)
	query := a.limitedHandler(maxQueries, "application/json", a.serveQuery)
	for _, path := range []string{"/v1/query", proofPath, sessionPath} {
		mux.Handle("GET "+path, query)
		mux.Handle("POST "+path, query)
	}
	mux.Handle("POST /v1/invoke", a.limitedHandler(maxInvocations, "application/octet-stream", a.serveInvoke))
	mux.Handle("POST /v1/follow", a.limitedHandler(maxSubscribers, "application/octet-stream", a.serveFollow))
}

// handler serves a request and returns the response body. The parameter slot is a small index that no other concurrent
// request on the same route has.
type handler func(w http.ResponseWriter, r *http.Request, slot int) ([]byte, error)

func (a *API) limitedHandler(limit int, contentType string, h handler) http.HandlerFunc {
	busy := make([]atomic.Bool, limit)
	serve := func(w http.ResponseWriter, r *http.Request) error {
		if err := checkCaller(r, a.Loopback); err != nil {
			return err
		}
		slot := 0
		for !busy[slot].CompareAndSwap(false, true) {
			if slot++; slot == limit {
				return httpserver.Unavailable.With("the limit of %d concurrent requests is reached; retry", limit)
			}
		}
		defer busy[slot].Store(false)
		body, err := h(w, r, slot)
		if err == nil {
			w.Header().Set("Content-Type", contentType)
			_, _ = w.Write(body) // fails only if the caller has disconnected
		}
		return err
	}
	return func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(resultTimeout + transferTimeout))
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		if err := serve(w, r); err != nil {
			p := httpserver.Unavailable.With("%v", err)
			errors.As(err, &p)
			p.Respond(w)
		}
	}
}

// checkCaller rejects requests made by web pages. If the parameter local is true, it also rejects callers on other
// machines.
func checkCaller(r *http.Request, local bool) error {
	if err := httpserver.RejectPages(r); err != nil || !local {
		return err
	}
	if !httpserver.IsLoopback(r.RemoteAddr) {
		return httpserver.Forbidden.With("the caller %s is not on the loopback interface; "+
			"submit operations through a follower on the caller's machine, or through edgebft gateway", r.RemoteAddr)
	}
	return httpserver.RequireLoopbackHost(r, "use 127.0.0.1")
}

// runOnLaneAndWait runs start on the follower's event loop, and waits until start's callback receives a result. If no
// result arrives in time, runOnLaneAndWait returns the error in the parameter timeout.
func (a *API) runOnLaneAndWait(r *http.Request, timeout error, start func(done func([]byte, error))) ([]byte, error) {
	ctx, cancel := context.WithTimeout(r.Context(), resultTimeout)
	defer cancel()
	type outcome struct {
		body []byte
		err  error
	}
	finished := make(chan outcome, 1)
	if !a.Lane(func() {
		if ctx.Err() == nil {
			start(func(body []byte, err error) { finished <- outcome{body, err} })
		}
	}) {
		return nil, timeout
	}
	select {
	case o := <-finished:
		return o.body, o.err
	case <-ctx.Done():
		return nil, timeout
	}
}

func (a *API) serveQuery(w http.ResponseWriter, r *http.Request, _ int) ([]byte, error) {
	q, err := readQuery(w, r)
	if err != nil {
		return nil, err
	}
	demand, err := readDemand(r)
	if err != nil {
		return nil, httpserver.BadRequest.With("%v", err)
	}
	var body []byte
	var readErr, queueErr error
	check := demand.Checker(a.Follower)
	err = a.waiters.Await(r.Context(), maxWaitingQueries, demand.Wait, func() error {
		var unmet error
		if queueErr = a.queries.run(r.Context(), a.Lane, func() {
			if unmet = check(); unmet == nil {
				body, readErr = a.readState(q, r.URL.Path)
			}
		}); queueErr != nil {
			return nil
		}
		return unmet
	})
	switch {
	case queueErr != nil:
		return nil, queueErr
	case err != nil:
		return nil, staleState.With("%v", err)
	}
	return body, readErr
}

// misspeltDemandPattern matches likely misspellings of the URL parameters max_age and min_height, such as "maxage" or
// "height".
var misspeltDemandPattern = regexp.MustCompile(`(?i)^(max|min)([-_ .]|$)|^(max_?a|min_?h)|(^|[-_ .])age$|height$`)

// readDemand parses the freshness parameters of a request. It rejects likely misspellings, because ignoring them would
// let stale data pass as fresh. It ignores other unknown parameters, such as those that clients add to bypass caches.
func readDemand(r *http.Request) (Demand, error) {
	d, params, err := ParseDemand(r.URL.RawQuery, "max_age", "min_height")
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if misspeltDemandPattern.MatchString(name) {
			return d, fmt.Errorf("%.40q is not a valid parameter; use max_age or min_height", name)
		}
	}
	return d, err
}

func readQuery(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if r.Method == http.MethodPost {
		return httpserver.ReadBody(w, r, "query", maxQueryBytes)
	}
	text := r.URL.Query().Get("q")
	q, err := hex.DecodeString(text)
	if err != nil || text == "" {
		return nil, httpserver.BadRequest.With("q=%.40q is not a valid query; "+
			"give it in hexadecimal, or as the body of a POST", text)
	}
	return q, nil
}

// readState executes a query and returns the encoded Answer. It must run on the follower's event loop, so that the
// result and the certificate belong to the same state.
func (a *API) readState(q []byte, path string) (body []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = queryFailed.With("the application's method Query panicked: %v", p)
		}
	}()
	app, c, status := a.Machine.Application(), a.Machine.Certificate(), a.Follower.Status()
	prove := path == proofPath || path == sessionPath
	if _, canProve := wrapper.Innermost(app).(keyproof.Prover); prove && !canProve {
		return nil, noProofs.With("only applications over an edgebft.Store have a proof per key; use /v1/query")
	}
	if x, ok := wrapper.Innermost(app).(interface{ AnswersQueries() bool }); ok && !x.AnswersQueries() {
		return nil, noQueries.With("the application has no method Query(q []byte) []byte; " +
			"add it, or order the read through /v1/invoke")
	}
	if c.Applied == 0 {
		return nil, errors.New("this follower has no certified state yet; retry after the cluster's next block")
	}
	answer := Answer{
		Applied: c.Applied, Root: hex.EncodeToString(c.Root[:]), Epoch: c.Epoch,
		AgeMS: status.AgeMS, ContactAgeMS: status.ContactAgeMS, ProvedAgeMS: status.ProvedAgeMS,
	}
	switch path {
	case proofPath:
		answer.Result, answer.Proof = keyproof.Prove(app, keyproof.Table, string(q))
	case sessionPath:
		answer.Result, answer.Proof = keyproof.Prove(app, keyproof.DeviceTable, string(q))
	default:
		answer.Result = app.Query(q)
	}
	if ledger, ok := app.(interface{ Now() uint64 }); ok {
		now := ledger.Now()
		answer.LedgerTimeMS = &now
	}
	if answer.Certificate, err = c.MarshalMsg(nil); err != nil {
		return nil, err
	}
	body, err = json.Marshal(answer)
	return append(body, '\n'), err
}

func (a *API) serveInvoke(w http.ResponseWriter, r *http.Request, _ int) ([]byte, error) {
	if err := checkCaller(r, true); err != nil {
		return nil, err
	}
	if r.Header["Idempotency-Key"] != nil { // ignoring this header would make retries look safe
		return nil, httpserver.BadRequest.With("followers do not support Idempotency-Key; omit it, or use edgebft gateway")
	}
	op, err := httpserver.ReadBody(w, r, "operation", protocols.MaxOperation)
	if err != nil {
		return nil, err
	}
	if err := follow.CheckOperation(op); err != nil {
		return nil, httpserver.BadRequest.With("%v", err)
	}
	result, err := a.runOnLaneAndWait(r, follow.ErrOutcomeUnknown, func(done func([]byte, error)) {
		a.Follower.Submit(op, func(result []byte, err error) { done(bytes.Clone(result), err) })
	})
	if errors.Is(err, follow.ErrOutcomeUnknown) {
		err = httpserver.OutcomeUnknown.With("%v", err)
	}
	return result, err
}

func (a *API) serveFollow(w http.ResponseWriter, r *http.Request, slot int) ([]byte, error) {
	body, err := httpserver.ReadBody(w, r, "message", follow.MaxMessage)
	if err != nil {
		return nil, err
	}
	m, err := follow.Decode(body)
	if err != nil {
		return nil, httpserver.BadRequest.With("the body is not a valid message: %v", err)
	}
	timeout := ErrStopped
	if _, submits := m.(*follow.Submit); submits {
		if err := checkCaller(r, true); err != nil {
			return nil, err
		}
		timeout = httpserver.OutcomeUnknown.With("%v", follow.ErrOutcomeUnknown)
	}
	return a.runOnLaneAndWait(r, timeout, func(done func([]byte, error)) {
		from := firstSubscriberID + protocols.NodeID(slot)
		a.Follower.Serve(from, m, func(reply protocols.WireMessage) { done(follow.Encode(reply), nil) })
	})
}
