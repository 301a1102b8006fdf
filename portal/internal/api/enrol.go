// SPDX-License-Identifier: Apache-2.0

package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/invite"
	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// Limits on the number of stored enrolments.
	maxEnrolments           = 1024
	maxEnrolmentsPerAddress = 32
	// maxRefusalBytes limits the length of a registrar's reason for a rejection.
	maxRefusalBytes = 200
)

// enrolments holds the account requests that wait for a registrar. The portal has no registrar key, so it forwards each
// invitation to a registrar's process. That process creates a draft transaction, which the portal returns to the
// applicant.
type enrolments struct {
	mu    sync.Mutex
	byKey map[market.Key]*enrolment
	// changed is closed and replaced whenever an enrolment is requested or answered.
	changed chan struct{}
}

type enrolment struct {
	invitation    string
	clientAddress string
	requestedAt   time.Time
	answered      bool
	draftID       market.Hash
	refusal       string
}

// notify wakes all goroutines that wait for a change. The caller holds mu.
func (e *enrolments) notify() {
	close(e.changed)
	e.changed = make(chan struct{})
}

// put stores an enrolment request. If the same request already has a stale answer, put discards the answer so that a
// registrar answers again. Keys that already have an account do not count against the limits on stored enrolments.
func (e *enrolments) put(key market.Key, invitation, from string, now time.Time, stale func(*enrolment) bool, hasAccount func(market.Key) bool) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	fromSameAddress := 0
	for k, x := range e.byKey {
		switch {
		case now.Sub(x.requestedAt) >= draftTTL || hasAccount(k):
			delete(e.byKey, k)
		case x.clientAddress == from && k != key:
			fromSameAddress++
		}
	}
	x := e.byKey[key]
	if x != nil && x.invitation == invitation && !(x.answered && stale(x)) {
		x.requestedAt = now
		if !x.answered { // awaitEnrolments may have skipped the request as abandoned
			e.notify()
		}
		return nil
	}
	// The keys of pending enrolments are public. Without this check, an attacker could get a key rejected by submitting
	// it with another invitation.
	if x != nil && x.clientAddress != from && !(x.answered && stale(x)) {
		return &problem{Status: http.StatusConflict, Detail: fmt.Sprintf("this key has a pending enrolment with another invitation from another address: continue there, or retry in %v", draftTTL)}
	}
	if x == nil && (len(e.byKey) >= maxEnrolments || fromSameAddress >= maxEnrolmentsPerAddress) {
		return &problem{
			Status: http.StatusTooManyRequests, retryAfter: time.Minute,
			Detail: fmt.Sprintf("too many pending enrolments; the limit is %d per address: retry later", maxEnrolmentsPerAddress),
		}
	}
	e.byKey[key] = &enrolment{invitation: invitation, clientAddress: from, requestedAt: now}
	e.notify()
	return nil
}

// withLock calls f with the lock held, and returns a channel that is closed at the next change.
func (e *enrolments) withLock(f func(map[market.Key]*enrolment)) <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	f(e.byKey)
	return e.changed
}

// newcomer is an applicant's request for an account.
type newcomer struct {
	Key        market.Key
	Invitation string `minLength:"1" maxLength:"256" doc:"Proof of invitation, derived from the invitation and the key: see docs/reference/http-api.md."`
}

// admitted is the response to an enrolment request.
type admitted struct {
	Key   market.Key
	Draft *market.Hash `doc:"The draft that opens the account: sign it as newKey-0, and send it. Absent as long as no registrar has answered."`
}

// waiting lists the enrolment requests that no registrar has answered.
type waiting struct{ Items []newcomer }

// verdict is a registrar's decision on an enrolment request.
type verdict struct {
	Registrar uint64       `doc:"Account that signs this."`
	Draft     *market.Hash `json:"draft,omitempty" doc:"Draft that opens the account, if the request is accepted."`
	Refusal   string       `json:"refusal,omitempty" maxLength:"200" doc:"Human-readable reason for rejecting the request."`
	Signature plain.Hex    `doc:"The registrar's signature over BFTMKT/enrol/v1, chain u32, the applicant's key, the draft's id (zeros if there is none) and the refusal."`
}

func (s *server) addEnrolmentRoutes() {
	s.enrolments.byKey, s.enrolments.changed = make(map[market.Key]*enrolment), make(chan struct{})
	type enrolResponse struct {
		Status int
		Retry  string `header:"Retry-After"`
		Body   admitted
	}
	registerTrusted(s, huma.Operation{
		OperationID: "enrol", Method: http.MethodPost, Path: "/v1/enrolments", Summary: "Request an account with an invitation",
		Description:  "Returns the draft that a registrar created. On 202, no registrar has answered yet: repeat the request. On 403, the request was rejected.",
		MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow, RejectUnknownQueryParameters: true,
		SkipValidateBody: true,
		Responses:        map[string]*huma.Response{"202": {Description: "No registrar has answered yet. Repeat the request."}},
	}, func(ctx context.Context, in *struct{ Body newcomer }) (*enrolResponse, error) {
		a, err := s.enrol(ctx, &in.Body)
		if err != nil {
			return nil, err
		}
		x := &enrolResponse{Status: http.StatusOK, Body: a}
		if a.Draft == nil {
			x.Status, x.Retry = http.StatusAccepted, retryAfterSeconds(pollInterval)
		}
		return x, nil
	})
	huma.Register(s.api, huma.Operation{
		OperationID: "newcomers", Method: http.MethodGet, Path: "/v1/enrolments", Summary: "List pending enrolments",
		Description:                  "Long poll for registrars. Returns as soon as an enrolment is pending, or an empty list after a few seconds. The contents cannot be used to open an account for another key.",
		RejectUnknownQueryParameters: true,
	}, func(ctx context.Context, in *struct {
		Registrar number `query:"registrar" doc:"Only applicants invited by this account, and applicants whose credential is not an invitation."`
	},
	) (*bodyResponse[waiting], error) {
		return &bodyResponse[waiting]{s.awaitEnrolments(ctx, in.Registrar)}, nil
	})
	registerTrusted(s, huma.Operation{
		OperationID: "admit", Method: http.MethodPut, Path: "/v1/enrolments/{key}", Summary: "Accept or reject an enrolment, as a registrar",
		MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow, RejectUnknownQueryParameters: true,
		SkipValidateBody: true,
	}, func(_ context.Context, in *struct {
		Key  digest `path:"key" doc:"The applicant's public key."`
		Body verdict
	},
	) (*bodyResponse[admitted], error) {
		return s.answerEnrolment(market.Key(in.Key), &in.Body)
	})
}

func (s *server) enrol(ctx context.Context, n *newcomer) (a admitted, err error) {
	if n.Key == (market.Key{}) || n.Invitation == "" || len(n.Invitation) > 256 {
		return a, invalidRequest("an enrolment needs a key and an invitation of at most 256 characters")
	}
	a.Key = n.Key
	if s.hasAccount(n.Key) {
		return a, &problem{Status: http.StatusConflict, Detail: "this key already has an account: find it with GET /v1/accounts?key="}
	}
	if v, _, err := invite.Read(n.Invitation); err == nil && !s.isRegistrar(v.Registrar) {
		return a, &problem{Status: http.StatusForbidden, Detail: fmt.Sprintf("this invitation is from account %d, which is not a registrar of this marketplace", v.Registrar)}
	}
	if err := s.enrolments.put(n.Key, n.Invitation, clientAddress(ctx), s.options.Now(), s.answerIsStale, s.hasAccount); err != nil {
		return a, err
	}
	end := s.options.After(s.options.Wait)
	for {
		var x enrolment
		changed := s.enrolments.withLock(func(all map[market.Key]*enrolment) {
			if e := all[n.Key]; e != nil {
				x = *e
			}
		})
		switch {
		case x.refusal != "":
			return a, &problem{Status: http.StatusForbidden, Detail: x.refusal}
		case x.answered:
			a.Draft = &x.draftID
			return a, nil
		}
		select {
		case <-changed:
		case <-end:
			return a, nil
		case <-ctx.Done():
			return a, nil
		}
	}
}

// hasAccount reports whether a key has an account.
func (s *server) hasAccount(key market.Key) (ok bool) {
	s.ledger.View(func(v *ledger.View) { _, ok = v.Index.AccountOf(key) })
	return ok
}

// isRegistrar reports whether an account may open other accounts.
func (s *server) isRegistrar(account uint64) (may bool) {
	s.ledger.View(func(v *ledger.View) {
		a, _ := v.Account(account)
		may = a.Has(market.Registrar)
	})
	return may
}

// answerIsStale reports whether a registrar has to answer again: the request was rejected, the draft has expired, or
// another transaction has used the draft's nonce.
func (s *server) answerIsStale(x *enrolment) bool {
	if x.refusal != "" {
		return true
	}
	op, _, ok := s.drafts.get(x.draftID, s.options.Now())
	if !ok {
		return true
	}
	t, _, err := market.DecodeTx(op)
	if err != nil {
		return true
	}
	old := false
	s.ledger.View(func(v *ledger.View) {
		a, _ := v.Account(t.Sender)
		old = t.Nonce <= a.Nonce || t.ValidUntil <= v.Now()
	})
	return old
}

// awaitEnrolments returns the pending requests as soon as there are any, or an empty list after Options.Wait. It omits
// the requests whose invitation names another registrar, because the given registrar would reject them. If no registrar
// is given, it omits nothing.
func (s *server) awaitEnrolments(ctx context.Context, registrar number) (w waiting) {
	fromOtherRegistrar := func(invitation string) bool {
		v, _, err := invite.Read(invitation)
		return err == nil && registrar.Given && v.Registrar != registrar.Value
	}
	end := s.options.After(s.options.Wait)
	for {
		requestedAt := make(map[market.Key]time.Time)
		changed := s.enrolments.withLock(func(all map[market.Key]*enrolment) {
			for key, x := range all {
				// A request counts as abandoned if the applicant has not repeated it within twice Options.Wait.
				if !x.answered && s.options.Now().Sub(x.requestedAt) < 2*s.options.Wait && !fromOtherRegistrar(x.invitation) {
					w.Items = append(w.Items, newcomer{key, x.invitation})
					requestedAt[key] = x.requestedAt
				}
			}
		})
		if len(w.Items) > 0 {
			slices.SortFunc(w.Items, func(a, b newcomer) int {
				return cmp.Or(requestedAt[a.Key].Compare(requestedAt[b.Key]), slices.Compare(a.Key[:], b.Key[:]))
			})
			return w
		}
		select {
		case <-changed:
		case <-end:
			return w
		case <-ctx.Done():
			return w
		}
	}
}

func (s *server) answerEnrolment(key market.Key, x *verdict) (*bodyResponse[admitted], error) {
	if (x.Draft == nil) == (x.Refusal == "") || len(x.Refusal) > maxRefusalBytes {
		return nil, invalidRequest("an answer needs either a draft or a refusal, of at most %d bytes", maxRefusalBytes)
	}
	var draft market.Hash
	if x.Draft != nil {
		draft = *x.Draft
	}
	var chain uint32
	s.ledger.View(func(v *ledger.View) { chain = v.Chain() })
	if !s.isRegistrar(x.Registrar) || !s.ledger.SignedBy(x.Registrar, invite.Verdict(chain, key, draft, x.Refusal), x.Signature) {
		return nil, &problem{Status: http.StatusForbidden, Detail: "an answer to an enrolment must be signed by a registrar"}
	}
	found := false
	s.enrolments.withLock(func(all map[market.Key]*enrolment) {
		if e := all[key]; e != nil {
			e.answered, e.draftID, e.refusal, found = true, draft, x.Refusal, true
			s.enrolments.notify()
		}
	})
	if !found {
		return nil, &problem{Status: http.StatusNotFound, Detail: "no enrolment is pending for this key"}
	}
	return &bodyResponse[admitted]{admitted{key, x.Draft}}, nil
}
