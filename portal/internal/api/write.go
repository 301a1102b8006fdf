// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/order"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// maxInFlight limits the transactions that wait for their results at the same time.
	maxInFlight = 4096
	// submissionTimeout limits the wait for one result while the state is not trusted. The submission queue (package
	// order) has its own, shorter timeout.
	submissionTimeout = 2 * time.Minute
	// pollInterval is how long a client should wait before it polls a pending transaction.
	pollInterval = time.Second
)

// writeResponse is the response for a successful or pending transaction.
type writeResponse struct {
	Status   int
	Location string `header:"Location"`
	Retry    string `header:"Retry-After"`
	Body     *outcome
}

func (s *server) addWriteRoutes() {
	huma.Register(s.api, huma.Operation{
		OperationID: "send", Method: http.MethodPost, Path: "/v1/transactions", Summary: "Send a signed transaction",
		Description:  "Returns once the transaction is in a certified block, or 202 if it is still pending. The request is idempotent: the same bytes can be resent at any time and get the same result.",
		MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow,
		Responses: map[string]*huma.Response{"202": {Description: "Pending. Poll the URL in Location."}},
	}, func(ctx context.Context, in *struct {
		Prefer  string `header:"Prefer" doc:"respond-async: do not wait for the result."`
		RawBody []byte `doc:"Signed transaction."`
	},
	) (*writeResponse, error) {
		writes := s.submit([][]byte{in.RawBody})
		if !strings.Contains(in.Prefer, "respond-async") {
			s.awaitResults(ctx, writes)
		}
		return writes[0].response, writes[0].err
	})
	huma.Register(s.api, huma.Operation{
		OperationID: "transaction", Method: http.MethodGet, Path: "/v1/transactions/{txid}", Summary: "Get the result of a transaction",
		RejectUnknownQueryParameters: true,
		Responses:                    map[string]*huma.Response{"202": {Description: "Pending. Poll again."}},
	}, func(ctx context.Context, in *struct {
		Txid digest `path:"txid"`
	},
	) (*writeResponse, error) {
		id := market.Hash(in.Txid)
		var r ledger.Receipt
		var known bool
		if err := s.whenTrusted(ctx, func() { r, known = s.ledger.Receipt(id) }); err != nil {
			return nil, err
		}
		if !known || r.Code.Refused() { // the transaction may have been resent
			if again, pending, ok := s.outcomes.lookUp(id); pending {
				return pendingResponse(&again), nil
			} else if ok && !known {
				r, known = again, true
			}
		}
		if known {
			return s.receiptResponse(&r)
		}
		return nil, &problem{
			Status: http.StatusNotFound, Txid: &id, Applied: s.ledger.Applied(),
			Detail: "the transaction is unknown to this portal, or its result was evicted: send the same bytes again; they never execute twice",
		}
	})
}

func pendingResponse(r *ledger.Receipt) *writeResponse {
	x := outcomeOf(r)
	return &writeResponse{Status: http.StatusAccepted, Location: "/v1/transactions/" + hexOf(r.ID[:]), Retry: retryAfterSeconds(pollInterval), Body: x}
}

// txRequest is one transaction of a request.
type txRequest struct {
	op      []byte
	tx      *market.Tx
	payload market.Payload
	id      market.Hash
	// chargedToAccount is true if the transaction counted against its sender's rate limit, in this or an earlier request.
	chargedToAccount bool
	submission       *submission // nil if it was not submitted

	// response and err are the result to return to the client, as far as it is known yet.
	response *writeResponse
	err      error
}

// submit starts a submission for each transaction that is well-formed, new and within the rate limits.
func (s *server) submit(ops [][]byte) []txRequest {
	writes := make([]txRequest, len(ops))
	var unknown [][]byte
	for i, op := range ops {
		w := &writes[i]
		if w.op = op; s.answerLocally(w) {
			continue
		}
		unknown = append(unknown, op)
	}
	s.ledger.VerifyRequest(unknown)
	group := new(order.Group)
	defer order.Leave(group.Join(context.Background()))
	for i := range writes {
		if w := &writes[i]; w.response == nil && w.err == nil {
			w.response, w.err = s.startSubmission(w, group)
		}
	}
	return writes
}

// answerLocally decodes a transaction, and reports whether it could be answered without a submission. That is the case
// if the transaction is malformed or already has a receipt; w then holds the response or the error.
func (s *server) answerLocally(w *txRequest) bool {
	var err error
	if w.tx, w.payload, err = market.DecodeTx(w.op); err != nil {
		const code = market.ErrEncoding
		w.err = &problem{
			Status: httpStatus(code), Type: problemType(code), Title: codeTitle(code), Code: code,
			Detail: fmt.Sprintf("%v. %s", err, remedies[code]), NonceUsed: new(bool),
		}
		return true
	}
	w.id = w.tx.ID()
	var r ledger.Receipt
	var ok bool
	trusted := s.ledger.IfTrusted(func() {
		if r, ok = s.ledger.Receipt(w.id); !ok {
			r, ok = s.ledger.Remembered(w.tx)
		}
	})
	if !trusted || !ok || r.Code.Refused() {
		return false
	}
	w.response, w.err = s.receiptResponse(&r)
	// An error response is larger than the transaction that caused it. A transaction that yields an error therefore
	// counts against the rate limit of the client's address.
	w.chargedToAccount = w.err == nil
	return true
}

// startSubmission passes a transaction to s.sender in the background, and returns a "pending" response.
func (s *server) startSubmission(w *txRequest, group *order.Group) (*writeResponse, error) {
	x, senderSigned := w.tx, false
	fresh := ledger.Receipt{ID: w.id, Type: x.Type, Sender: x.Sender, Nonce: x.Nonce}
	// If the transaction is already pending, skip the rate limits. A rate-limit error would wrongly report that the
	// transaction was not submitted.
	if w.submission = s.outcomes.pendingSubmission(w.id, w.op); w.submission != nil {
		w.chargedToAccount = true
		return pendingResponse(&fresh), nil
	}
	// A transaction counts against its sender's rate limit only if it carries a valid signature of that sender.
	for i := range x.Signatures {
		if g := &x.Signatures[i]; g.Signer == x.Sender && x.Sender != 0 && s.ledger.Signed(x, w.payload, g) {
			senderSigned = true
		}
	}
	if senderSigned {
		if wait := s.writeLimits.take(x.Sender, s.options.Now()); wait > 0 {
			return nil, &problem{
				Status: http.StatusTooManyRequests, Txid: &w.id, NonceUsed: new(bool), retryAfter: wait,
				Detail: fmt.Sprintf("the account sent more than %v transactions a second: this one was not submitted; retry shortly", s.options.Writes),
			}
		}
	}
	f := s.outcomes.begin(fresh, bytes.Clone(w.op), senderSigned) // the request's buffer is reused
	if w.submission, w.chargedToAccount = f, senderSigned; f == nil {
		return nil, &problem{
			Status: http.StatusServiceUnavailable, Txid: &w.id, NonceUsed: new(bool), retryAfter: pollInterval,
			Detail: "too many pending transactions: this one was not submitted; retry shortly",
		}
	}
	member := group.Join(context.Background())
	go func() {
		defer order.Leave(member)
		r, err := s.sendTrusted(member, f.op)
		s.outcomes.end(f, r, err)
	}()
	return pendingResponse(&fresh), nil
}

// awaitResults waits for at most Options.Wait, and updates the responses of the transactions that have ended.
func (s *server) awaitResults(ctx context.Context, writes []txRequest) {
	var timeout <-chan time.Time
	waiting := true
	for i := 0; i < len(writes) && waiting; i++ {
		f := writes[i].submission
		if f == nil {
			continue
		}
		if timeout == nil {
			timeout = s.options.After(s.options.Wait)
		}
		select {
		case <-f.done:
		case <-timeout:
			waiting = false
		case <-ctx.Done():
			waiting = false
		}
	}
	for i := range writes {
		if w := &writes[i]; w.submission != nil && w.submission.hasEnded() {
			s.setFinalResponse(w)
		}
	}
}

// setFinalResponse sets the response of a transaction whose submission has ended.
func (s *server) setFinalResponse(w *txRequest) {
	switch f := w.submission; {
	case f.err == nil:
		w.response, w.err = s.receiptResponse(&f.receipt)
	case errors.Is(f.err, order.ErrPending), errors.Is(f.err, context.DeadlineExceeded):
	case errors.Is(f.err, order.ErrNoQuorum), errors.Is(f.err, order.ErrNotSent):
		w.response, w.err = nil, &problem{
			Status: http.StatusServiceUnavailable, Txid: &w.id, NonceUsed: new(bool), retryAfter: 5 * time.Second,
			Detail: f.err.Error() + ". Send the same bytes again later.",
		}
	default:
		w.response, w.err = nil, f.err
	}
}

// sendTrusted submits a transaction, and returns a receipt that comes from a trusted state. If the state is distrusted
// in the meantime, sendTrusted calls s.sender.Send a second time. That call finds the receipt if the state was
// confirmed after all, and resubmits the transaction if the state was forged.
func (s *server) sendTrusted(ctx context.Context, op []byte) (r ledger.Receipt, err error) {
	send := func() { r, err = s.sender.Send(ctx, op) }
	if s.ledger.IfTrusted(send) { // s.sender has its own timeout, so the usual case needs no timer
		return r, err
	}
	ctx, cancel := context.WithTimeout(ctx, submissionTimeout)
	defer cancel()
	if s.ledger.WhenTrusted(ctx, send) != nil {
		return ledger.Receipt{}, order.ErrPending
	}
	return r, err
}

func problemType(c market.Code) string { return fmt.Sprintf("/problems/%d", uint16(c)) }

// receiptResponse converts a receipt into a response. A rejected transaction always yields a problem.
func (s *server) receiptResponse(r *ledger.Receipt) (*writeResponse, error) {
	if r.Code == market.OK {
		x := outcomeOf(r)
		x.Certified = true
		return &writeResponse{Status: http.StatusOK, Body: x}, nil
	}
	used := !r.Code.Refused()
	p := &problem{
		Type: problemType(r.Code), Title: codeTitle(r.Code), Code: r.Code, Txid: &r.ID, Applied: r.Applied, NonceUsed: &used,
	}
	s.ledger.View(func(v *ledger.View) {
		p.Status, p.Detail = explainRejection(v, r.Type, r.Code)
		a, ok := v.Account(r.Sender)
		if ok {
			p.NextNonce = a.Nonce + 1
		}
		switch r.Code {
		case market.ErrNonceGap, market.ErrNonceReplay:
			p.Detail = fmt.Sprintf("The transaction has nonce %d, the account's next one is %d. %s", r.Nonce, p.NextNonce, p.Detail)
		case market.ErrExpired:
			p.Detail = fmt.Sprintf("The ledger's time is %d. %s", v.Now(), p.Detail)
		case market.ErrChain:
			p.Detail = fmt.Sprintf("This marketplace is chain %d. %s", v.Chain(), p.Detail)
		case market.ErrFunds:
			p.Detail = fmt.Sprintf("The sender's balance is %d. %s", a.Balance, p.Detail)
		}
	})
	return nil, p
}
