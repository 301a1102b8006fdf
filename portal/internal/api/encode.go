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

// defaultValidityMS is the default validity period of a transaction, in ms of ledger time. It is short so that a
// withheld transaction expires soon.
const defaultValidityMS = 60_000

// transaction is the JSON form of a decoded transaction.
type transaction struct {
	Txid market.Hash
	market.Envelope
	Payload    market.Payload
	Signatures []signature
	Missing    []signer `doc:"Signers whose signatures are missing."`
	// Now is set only if no signature is missing.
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

// forecast is the predicted result of a transaction, if it were executed now.
type forecast struct {
	Code   market.Code
	Title  string
	Remedy string `json:"remedy,omitempty"`
}

// describeTx returns the JSON form of a transaction, which may lack signatures.
func (s *server) describeTx(x *market.Tx, p market.Payload) transaction {
	t := transaction{Txid: x.ID(), Envelope: x.Envelope, Payload: p}
	for i := range x.Signatures {
		g := &x.Signatures[i]
		t.Signatures = append(t.Signatures, signature{signer{g.Role, g.Signer}, s.ledger.Signed(x, p, g)})
	}
	t.Missing = s.missingSigners(x, p)
	return t
}

// missingSigners returns the required signers that have not signed yet.
func (s *server) missingSigners(x *market.Tx, p market.Payload) []signer {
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
		list = append(list, signer{market.RoleCounterparty, s.counterparty(x, p)})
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

// decodeUnsigned decodes an envelope and a payload that are not followed by a signature count.
func decodeUnsigned(b []byte) (*market.Tx, market.Payload, error) {
	return market.DecodeTx(append(slices.Clip(b), 0))
}

// wish is the body of POST /v1/encode: a transaction to encode for signing.
type wish struct {
	Type       market.Type
	Sender     uint64
	Nonce      uint64          `json:"nonce,omitempty" doc:"Defaults to the sender's next nonce."`
	ValidUntil uint64          `json:"validUntil,omitempty" doc:"Defaults to one minute from now."`
	Fee        uint32          `json:"fee,omitempty" doc:"Defaults to the minimum fee."`
	Payload    json.RawMessage `doc:"The fields of the transaction."`
}

// rawResponse is a response whose body is sent unchanged.
type rawResponse struct {
	ContentType string `header:"Content-Type"`
	Body        []byte
}

const octetStream = "application/octet-stream"

func (s *server) addEncodingRoutes() {
	registerTrusted(s, huma.Operation{
		OperationID: "preview", Method: http.MethodPost, Path: "/v1/preview", Summary: "Decode and preview a transaction",
		Description:  "Accepts a signed or unsigned transaction and does not submit it. If you do not trust this portal, decode the transaction yourself before signing.",
		MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow, RejectUnknownQueryParameters: true,
	}, func(_ context.Context, in *struct {
		RawBody []byte
	},
	) (*bodyResponse[transaction], error) {
		x, p, err := market.DecodeTx(in.RawBody)
		if err != nil {
			var unsignedErr error
			if x, p, unsignedErr = decodeUnsigned(in.RawBody); unsignedErr != nil {
				return nil, invalidRequest("%v", err)
			}
		}
		t := s.describeTx(x, p)
		if len(t.Missing) == 0 {
			c := s.ledger.Try(in.RawBody)
			t.Now = &forecast{Code: c, Title: codeTitle(c)}
			s.ledger.View(func(v *ledger.View) { _, t.Now.Remedy = explainRejection(v, x.Type, c) })
		}
		return &bodyResponse[transaction]{t}, nil
	})
	registerTrusted(s, huma.Operation{
		OperationID: "encode", Method: http.MethodPost, Path: "/v1/encode", Summary: "Encode a transaction for signing",
		Description: "Returns the envelope and payload. Each signature covers the ASCII text BFTMKT/tx/v1 and these " +
			"bytes. If you do not trust this portal, encode the transaction yourself, as " +
			"docs/reference/transactions.md describes.",
		MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow, RejectUnknownQueryParameters: true,
		SkipValidateBody: true,
		Responses:        map[string]*huma.Response{"200": {Description: "Envelope and payload.", Content: map[string]*huma.MediaType{octetStream: {}}}},
	}, func(_ context.Context, in *struct{ Body wish }) (*rawResponse, error) {
		b, err := s.encodeTx(&in.Body)
		if err != nil {
			return nil, err
		}
		return &rawResponse{octetStream, b}, nil
	})
}

func (s *server) encodeTx(w *wish) ([]byte, error) {
	if w.Payload == nil {
		w.Payload = json.RawMessage("{}")
	}
	if w.Type == 0 {
		return nil, invalidRequest("the type is missing: it must be one of %s",
			strings.Join(plain.Names[market.Type](), ", "))
	}
	p, err := plain.Payload(w.Type, w.Payload)
	if err != nil {
		return nil, invalidRequest("%v", err)
	}
	e := market.Envelope{Sender: w.Sender, Nonce: w.Nonce, ValidUntil: w.ValidUntil, Fee: w.Fee}
	known := false
	s.ledger.View(func(v *ledger.View) {
		var a market.Account
		a, known = v.Account(w.Sender)
		e.Chain = v.Chain()
		setDefault(&e.Nonce, a.Nonce+1)
		setDefault(&e.ValidUntil, v.Now()+defaultValidityMS)
		setDefault(&e.Fee, uint32(v.Param(market.MinimumFee)))
	})
	if !known {
		return nil, &problem{Status: http.StatusNotFound, Detail: fmt.Sprintf("the sender account %d does not exist", w.Sender)}
	}
	op, err := market.Sign(nil, e, p)
	if err != nil {
		return nil, invalidRequest("%v", err)
	}
	if _, _, err := market.DecodeTx(op); err != nil {
		return nil, invalidRequest("invalid transaction: %v", err)
	}
	return op[:len(op)-1], nil // drop the signature count, which is 0
}
