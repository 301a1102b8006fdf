// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"crypto/ed25519"
	"errors"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/nickname"
	"github.com/edgebft/edgebft/workloads/market"
)

type displayName struct {
	Name     string `doc:"Untrusted text; empty if the account has chosen no name."`
	Revision uint32
}

type nameChange struct {
	Name      string     `doc:"Up to 40 characters, without brackets. An empty name removes the current one."`
	Revision  uint32     `doc:"The current revision plus one."`
	Signature market.Sig `doc:"The account's signature of edgebft/name/v1, chain u32, account u64, revision u32 and name."`
}

type nameRequest struct {
	Account number `path:"account"`
	Body    nameChange
}

func (s *server) addNameRoutes() {
	if s.options.Names == nil {
		return
	}
	const path = "/v1/accounts/{account}/name"
	registerGet(s, "name", path, "Get the display name that an account chose at this portal", func(in *struct {
		Account number `path:"account"`
	},
	) (displayName, error) {
		return displayName(s.options.Names.Get(in.Account.Value)), nil
	})
	registerTrusted(s, huma.Operation{
		OperationID: "setName", Method: http.MethodPut, Path: path, Summary: "Choose a display name at this portal",
		MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow, RejectUnknownQueryParameters: true,
	}, s.setDisplayName)
}

func (s *server) setDisplayName(_ context.Context, in *nameRequest) (*bodyResponse[displayName], error) {
	account, e := in.Account.Value, nickname.Entry{Name: in.Body.Name, Revision: in.Body.Revision}
	if err := e.Check(); err != nil {
		return nil, invalidRequest("%v", err)
	}
	var a market.Account
	var exists bool
	var chain uint32
	s.ledger.View(func(v *ledger.View) {
		chain = v.Chain()
		a, exists = v.Account(account)
	})
	if !exists {
		return nil, notFound("account", recordMeta{Applied: s.ledger.Applied()})
	}
	if !ed25519.Verify(a.Key[:], e.Message(chain, account), in.Body.Signature[:]) {
		return nil, &problem{Status: http.StatusForbidden, Detail: "the name is not signed with the account's current key"}
	}
	if e.Revision > s.options.Names.Get(account).Revision { // a replay must not count against the rate limit
		if wait := s.writeLimits.take(account, s.options.Now()); wait > 0 {
			return nil, &problem{Status: http.StatusTooManyRequests, retryAfter: wait, Detail: "too many changes; retry later"}
		}
	}
	err := s.options.Names.Put(account, e)
	if errors.Is(err, nickname.ErrRevision) {
		return nil, &problem{Status: http.StatusConflict, Detail: err.Error()}
	}
	return &bodyResponse[displayName]{displayName(e)}, err
}
