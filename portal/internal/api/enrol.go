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
	// enrolmentsMost bounds the newcomers that are remembered, enrolmentsEach those from one address.
	enrolmentsMost = 1024
	enrolmentsEach = 32
	// refusalMost is the longest reason that a registrar gives, in bytes.
	refusalMost = 200
)

// enrolments are newcomers who wait for a registrar. The portal has no key of a registrar: it hands invitations on to a process that
// has, and drafts back.
type enrolments struct {
	mu    sync.Mutex
	byKey map[market.Key]*enrolment
	// changed is closed, and made anew, whenever somebody comes or is answered.
	changed chan struct{}
}

type enrolment struct {
	invitation string
	from       string
	come       time.Time
	answered   bool
	draft      market.Hash
	refusal    string
}

// tell wakes all who wait for a change. The caller holds mu.
func (e *enrolments) tell() {
	close(e.changed)
	e.changed = make(chan struct{})
}

// put remembers a newcomer. An answer that is of no use any more, as stale says, is asked for again; who is in does not count.
func (e *enrolments) put(key market.Key, invitation, from string, now time.Time, stale func(*enrolment) bool, in func(market.Key) bool) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	same := 0
	for k, x := range e.byKey {
		switch {
		case now.Sub(x.come) >= draftLife || in(k):
			delete(e.byKey, k)
		case x.from == from && k != key:
			same++
		}
	}
	x := e.byKey[key]
	if x != nil && x.invitation == invitation && !(x.answered && stale(x)) {
		x.come = now
		if !x.answered { // it may have been taken for somebody who left
			e.tell()
		}
		return nil
	}
	// Everybody can see the keys of those who wait, and could have them refused by coming with something else.
	if x != nil && x.from != from && !(x.answered && stale(x)) {
		return &problem{Status: http.StatusConflict, Detail: fmt.Sprintf("this key has a pending enrolment with another invitation from another address: continue there, or retry in %v", draftLife)}
	}
	if x == nil && (len(e.byKey) >= enrolmentsMost || same >= enrolmentsEach) {
		return &problem{
			Status: http.StatusTooManyRequests, wait: time.Minute,
			Detail: fmt.Sprintf("too many pending enrolments; the limit is %d per address: retry later", enrolmentsEach),
		}
	}
	e.byKey[key] = &enrolment{invitation: invitation, from: from, come: now}
	e.tell()
	return nil
}

// look returns what f finds, and what is closed when that may have changed.
func (e *enrolments) look(f func(map[market.Key]*enrolment)) <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	f(e.byKey)
	return e.changed
}

// newcomer is somebody with a new key.
type newcomer struct {
	Key        market.Key
	Invitation string `minLength:"1" maxLength:"256" doc:"Proof of invitation, derived from the invitation and the key: see docs/reference/http-api.md."`
}

// admitted answers a newcomer.
type admitted struct {
	Key   market.Key
	Draft *market.Hash `doc:"The draft that opens the account: sign it as newKey-0, and send it. Absent as long as no registrar has answered."`
}

// waiting are all newcomers whom no registrar has answered.
type waiting struct{ Items []newcomer }

// verdict is what a registrar says of a newcomer.
type verdict struct {
	Registrar uint64       `doc:"Account that signs this."`
	Draft     *market.Hash `json:"draft,omitempty" doc:"Draft that opens the account, if the request is accepted."`
	Refusal   string       `json:"refusal,omitempty" maxLength:"200" doc:"Human-readable reason for rejecting the request."`
	Signature plain.Hex    `doc:"The registrar's signature over BFTMKT/enrol/v1, chain u32, the applicant's key, the draft's id (zeros if there is none) and the refusal."`
}

func (s *server) addEnrolments() {
	s.enrolments.byKey, s.enrolments.changed = make(map[market.Key]*enrolment), make(chan struct{})
	type come struct {
		Status int
		Retry  string `header:"Retry-After"`
		Body   admitted
	}
	registerTrusted(s, huma.Operation{
		OperationID: "enrol", Method: http.MethodPost, Path: "/v1/enrolments", Summary: "Request an account with an invitation",
		Description:  "Returns the draft that a registrar created. On 202, no registrar has answered yet: repeat the request. On 403, the request was rejected.",
		MaxBodyBytes: s.o.Body, BodyReadTimeout: s.o.Slow, RejectUnknownQueryParameters: true, SkipValidateBody: true,
		Responses: map[string]*huma.Response{"202": {Description: "No registrar has answered yet. Repeat the request."}},
	}, func(ctx context.Context, in *struct{ Body newcomer }) (*come, error) {
		a, err := s.enrol(ctx, &in.Body)
		if err != nil {
			return nil, err
		}
		x := &come{Status: http.StatusOK, Body: a}
		if a.Draft == nil {
			x.Status, x.Retry = http.StatusAccepted, seconds(askAgain)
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
	) (*answer[waiting], error) {
		return &answer[waiting]{s.waiting(ctx, in.Registrar)}, nil
	})
	registerTrusted(s, huma.Operation{
		OperationID: "admit", Method: http.MethodPut, Path: "/v1/enrolments/{key}", Summary: "Accept or reject an enrolment, as a registrar",
		MaxBodyBytes: s.o.Body, BodyReadTimeout: s.o.Slow, RejectUnknownQueryParameters: true, SkipValidateBody: true,
	}, func(_ context.Context, in *struct {
		Key  digest `path:"key" doc:"The applicant's public key."`
		Body verdict
	},
	) (*answer[admitted], error) {
		return s.admit(market.Key(in.Key), &in.Body)
	})
}

func (s *server) enrol(ctx context.Context, n *newcomer) (a admitted, err error) {
	if n.Key == (market.Key{}) || n.Invitation == "" || len(n.Invitation) > 256 {
		return a, invalid("an enrolment needs a key and an invitation of at most 256 characters")
	}
	a.Key = n.Key
	if s.known(n.Key) {
		return a, &problem{Status: http.StatusConflict, Detail: "this key already has an account: find it with GET /v1/accounts?key="}
	}
	if v, _, err := invite.Read(n.Invitation); err == nil && !s.registrar(v.Registrar) {
		return a, &problem{Status: http.StatusForbidden, Detail: fmt.Sprintf("this invitation is from account %d, which is not a registrar of this marketplace", v.Registrar)}
	}
	if err := s.enrolments.put(n.Key, n.Invitation, address(ctx), s.o.Now(), s.stale, s.known); err != nil {
		return a, err
	}
	end := s.o.After(s.o.Wait)
	for {
		var x enrolment
		changed := s.enrolments.look(func(all map[market.Key]*enrolment) {
			if e := all[n.Key]; e != nil {
				x = *e
			}
		})
		switch {
		case x.refusal != "":
			return a, &problem{Status: http.StatusForbidden, Detail: x.refusal}
		case x.answered:
			a.Draft = &x.draft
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

// known says whether a key has an account.
func (s *server) known(key market.Key) (ok bool) {
	s.ledger.View(func(v *ledger.View) { _, ok = v.Index.AccountOf(key) })
	return ok
}

// registrar says whether an account may open others.
func (s *server) registrar(account uint64) (may bool) {
	s.ledger.View(func(v *ledger.View) {
		a, _ := v.Account(account)
		may = a.Has(market.Registrar)
	})
	return may
}

// stale says whether a registrar has to answer once more: the draft is over, or its nonce was used for something else.
func (s *server) stale(x *enrolment) bool {
	if x.refusal != "" {
		return true
	}
	op, _, ok := s.drafts.get(x.draft, s.o.Now())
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

// waiting returns when somebody waits, or after some time. Registrars answer only those whom they invited: others they would refuse.
func (s *server) waiting(ctx context.Context, registrar number) (w waiting) {
	others := func(invitation string) bool {
		v, _, err := invite.Read(invitation)
		return err == nil && registrar.Given && v.Registrar != registrar.Value
	}
	end := s.o.After(s.o.Wait)
	for {
		come := make(map[market.Key]time.Time)
		changed := s.enrolments.look(func(all map[market.Key]*enrolment) {
			for key, x := range all {
				if !x.answered && s.o.Now().Sub(x.come) < 2*s.o.Wait && !others(x.invitation) { // who came earlier has left
					w.Items = append(w.Items, newcomer{key, x.invitation})
					come[key] = x.come
				}
			}
		})
		if len(w.Items) > 0 {
			slices.SortFunc(w.Items, func(a, b newcomer) int {
				return cmp.Or(come[a.Key].Compare(come[b.Key]), slices.Compare(a.Key[:], b.Key[:]))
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

func (s *server) admit(key market.Key, x *verdict) (*answer[admitted], error) {
	if (x.Draft == nil) == (x.Refusal == "") || len(x.Refusal) > refusalMost {
		return nil, invalid("an answer needs either a draft or a refusal, of at most %d bytes", refusalMost)
	}
	var draft market.Hash
	if x.Draft != nil {
		draft = *x.Draft
	}
	var chain uint32
	s.ledger.View(func(v *ledger.View) { chain = v.Chain() })
	if !s.registrar(x.Registrar) || !s.ledger.SignedBy(x.Registrar, invite.Verdict(chain, key, draft, x.Refusal), x.Signature) {
		return nil, &problem{Status: http.StatusForbidden, Detail: "an answer to an enrolment must be signed by a registrar"}
	}
	found := false
	s.enrolments.look(func(all map[market.Key]*enrolment) {
		if e := all[key]; e != nil {
			e.answered, e.draft, e.refusal, found = true, draft, x.Refusal, true
			s.enrolments.tell()
		}
	})
	if !found {
		return nil, &problem{Status: http.StatusNotFound, Detail: "no enrolment is pending for this key"}
	}
	return &answer[admitted]{admitted{key, x.Draft}}, nil
}
