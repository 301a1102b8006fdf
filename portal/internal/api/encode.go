// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// minute is how long a transaction is valid unless its maker says otherwise, in ms of the ledger's time: what somebody holds
// back dies soon.
const minute = 60_000

// transaction is one in words.
type transaction struct {
	Txid market.Hash
	market.Envelope
	Payload    market.Payload
	Signatures []signature
	Missing    []signer `doc:"Signers whose signatures are missing."`
	// Now is there if nobody is missing.
	Now *forecast `json:"now,omitempty" doc:"Predicted result if the transaction were executed next."`
}

type signer struct {
	Role    market.Role
	Account uint64 `json:"account,omitempty" doc:"Absent if the key is in the payload, or if any account may sign."`
}

type signature struct {
	signer
	Good bool `doc:"Whether the signature is valid for the signer's key."`
}

type forecast struct {
	Code   market.Code
	Title  string
	Remedy string `json:"remedy,omitempty"`
}

// describe decodes a transaction for people. Signatures may be missing.
func (s *server) describe(x *market.Tx, p market.Payload) transaction {
	t := transaction{Txid: x.ID(), Envelope: x.Envelope, Payload: p}
	for i := range x.Signatures {
		g := &x.Signatures[i]
		t.Signatures = append(t.Signatures, signature{signer{g.Role, g.Signer}, s.ledger.Signed(x, p, g)})
	}
	t.Missing = s.missing(x, p)
	return t
}

// missing are those who have to sign yet.
func (s *server) missing(x *market.Tx, p market.Payload) []signer {
	has := func(role market.Role, account uint64) bool {
		return slices.ContainsFunc(x.Signatures, func(g market.Signature) bool {
			return g.Role == role && (account == 0 || g.Signer == account)
		})
	}
	var list []signer
	for _, role := range x.Type.Roles() {
		var account uint64
		switch role {
		case market.RoleSender, market.RoleAdmin:
			account = x.Sender
		case market.RoleCounterparty:
			if t, ok := p.(*market.OwnershipTransfer); ok {
				account = t.To
			}
		}
		if !has(role, account) {
			list = append(list, signer{role, account})
		}
	}
	if _, must := market.Partner(p); must && !has(market.RoleCounterparty, 0) {
		list = append(list, signer{market.RoleCounterparty, s.partner(x, p)})
	}
	if slices.Contains(x.Type.Roles(), market.RoleAdmin) {
		quorum := 0
		s.ledger.View(func(v *ledger.View) { quorum = v.AdminQuorum() })
		for range quorum - len(x.Signatures) - len(list) {
			list = append(list, signer{Role: market.RoleAdmin})
		}
	}
	return list
}

// unsigned decodes envelope and payload, without the number of signatures that would follow.
func unsigned(b []byte) (*market.Tx, market.Payload, error) {
	return market.DecodeTx(append(slices.Clip(b), 0))
}

// wish is a transaction that somebody wants to sign.
type wish struct {
	Type       market.Type
	Sender     uint64
	Nonce      uint64          `json:"nonce,omitempty" doc:"Defaults to the sender's next nonce."`
	ValidUntil uint64          `json:"validUntil,omitempty" doc:"Defaults to one minute from now."`
	Fee        uint32          `json:"fee,omitempty" doc:"Defaults to the minimum fee."`
	Payload    json.RawMessage `doc:"The fields of the transaction."`
}

// file answers with bytes.
type file struct {
	ContentType string `header:"Content-Type"`
	Body        []byte
}

const octets = "application/octet-stream"

func (s *server) addEncodings() {
	registerTrusted(s, huma.Operation{
		OperationID: "preview", Method: http.MethodPost, Path: "/v1/preview", Summary: "Decode and preview a transaction",
		Description:  "Accepts a signed or unsigned transaction and does not submit it. If you do not trust this portal, decode the transaction yourself before signing.",
		MaxBodyBytes: s.o.Body, BodyReadTimeout: s.o.Slow, RejectUnknownQueryParameters: true,
	}, func(_ context.Context, in *struct {
		RawBody []byte
	},
	) (*answer[transaction], error) {
		x, p, err := market.DecodeTx(in.RawBody)
		if err != nil {
			var bare error
			if x, p, bare = unsigned(in.RawBody); bare != nil {
				return nil, invalid("%v", err)
			}
		}
		t := s.describe(x, p)
		if len(t.Missing) == 0 {
			c := s.ledger.Try(in.RawBody)
			t.Now = &forecast{Code: c, Title: title(c)}
			s.ledger.View(func(v *ledger.View) { _, t.Now.Remedy = explain(v, x.Type, c) })
		}
		return &answer[transaction]{t}, nil
	})
	registerTrusted(s, huma.Operation{
		OperationID: "encode", Method: http.MethodPost, Path: "/v1/encode", Summary: "Encode a transaction for signing",
		Description: "Returns the envelope and payload. Each signature covers the ASCII text BFTMKT/tx/v1 and these " +
			"bytes. If you do not trust this portal, encode the transaction yourself, as " +
			"docs/reference/transactions.md describes.",
		MaxBodyBytes: s.o.Body, BodyReadTimeout: s.o.Slow, RejectUnknownQueryParameters: true, SkipValidateBody: true,
		Responses: map[string]*huma.Response{"200": {Description: "Envelope and payload.", Content: map[string]*huma.MediaType{octets: {}}}},
	}, func(_ context.Context, in *struct{ Body wish }) (*file, error) {
		b, err := s.encode(&in.Body)
		if err != nil {
			return nil, err
		}
		return &file{octets, b}, nil
	})
}

func (s *server) encode(w *wish) ([]byte, error) {
	if w.Payload == nil {
		w.Payload = json.RawMessage("{}")
	}
	if w.Type == 0 {
		return nil, invalid("the type is missing: it must be one of %s", strings.Join(plain.Names[market.Type](), ", "))
	}
	p, err := plain.Payload(w.Type, w.Payload)
	if err != nil {
		return nil, invalid("%v", err)
	}
	e := market.Envelope{Sender: w.Sender, Nonce: w.Nonce, ValidUntil: w.ValidUntil, Fee: w.Fee}
	known := false
	s.ledger.View(func(v *ledger.View) {
		var a market.Account
		a, known = v.Account(w.Sender)
		e.Chain = v.Chain()
		or(&e.Nonce, a.Nonce+1)
		or(&e.ValidUntil, v.Now()+minute)
		or(&e.Fee, uint32(v.Param(market.MinimumFee)))
	})
	if !known {
		return nil, &problem{Status: http.StatusNotFound, Detail: fmt.Sprintf("the sender account %d does not exist", w.Sender)}
	}
	op, err := market.Sign(nil, e, p)
	if err != nil {
		return nil, invalid("%v", err)
	}
	if _, _, err := market.DecodeTx(op); err != nil {
		return nil, invalid("invalid transaction: %v", err)
	}
	return op[:len(op)-1], nil // without the number of signatures, 0
}
