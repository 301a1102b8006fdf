// SPDX-License-Identifier: Apache-2.0

package api

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/edgebft/edgebft/portal/internal/ledger"
	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

const (
	// draftTTL is the time that the signers have to sign a draft.
	draftTTL = 10 * time.Minute
	// Limits on the number of stored drafts.
	maxDrafts           = 1024
	maxDraftsPerAddress = 32
)

// drafts holds the transactions whose signatures are being collected.
type drafts struct {
	mu   sync.Mutex
	byID map[market.Hash]*draft
}

type draft struct {
	unsignedTx    []byte
	sender        uint64
	nonce         uint64
	clientAddress string
	expiresAt     time.Time
	signatures    []market.Signature // sorted by role and signer
}

// pruneExpired deletes the expired drafts.
func (d *drafts) pruneExpired(now time.Time) {
	for id, x := range d.byID {
		if !now.Before(x.expiresAt) {
			delete(d.byID, id)
		}
	}
}

// put stores a draft unless it is already stored, and returns false if there are too many drafts. It first deletes the
// drafts whose nonce has been used, because they can never execute.
func (d *drafts) put(x *market.Tx, b []byte, from string, now time.Time, nonceUsed func(*draft) bool) bool {
	id := x.ID()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pruneExpired(now)
	if d.byID[id] != nil {
		return true
	}
	fromSameAddress := 0
	for id, x := range d.byID {
		switch {
		case nonceUsed(x):
			delete(d.byID, id)
		case x.clientAddress == from:
			fromSameAddress++
		}
	}
	if len(d.byID) >= maxDrafts || fromSameAddress >= maxDraftsPerAddress {
		return false
	}
	if d.byID == nil {
		d.byID = make(map[market.Hash]*draft)
	}
	d.byID[id] = &draft{unsignedTx: slices.Clone(b), sender: x.Sender, nonce: x.Nonce, clientAddress: from, expiresAt: now.Add(draftTTL)}
	return true
}

// encode returns the transaction with the signatures collected so far.
func (x *draft) encode() []byte {
	b := append(slices.Clone(x.unsignedTx), byte(len(x.signatures)))
	for i := range x.signatures {
		g := &x.signatures[i]
		b = binary.BigEndian.AppendUint64(append(b, byte(g.Role)), g.Signer)
		b = append(b, g.Sig[:]...)
	}
	return b
}

// addSignature adds a signature, which replaces any earlier signature of the same role. Only the administrator role can
// have several signers.
func (d *drafts) addSignature(id market.Hash, g market.Signature, now time.Time) (op []byte, end time.Time, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pruneExpired(now)
	x := d.byID[id]
	if x == nil {
		return nil, end, false
	}
	x.signatures = append(slices.DeleteFunc(x.signatures, func(old market.Signature) bool {
		return old.Role == g.Role && (g.Role != market.RoleAdmin || old.Signer == g.Signer)
	}), g)
	slices.SortFunc(x.signatures, func(a, b market.Signature) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Signer, b.Signer))
	})
	return x.encode(), x.expiresAt, true
}

func (d *drafts) get(id market.Hash, now time.Time) (op []byte, end time.Time, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pruneExpired(now)
	x := d.byID[id]
	if x == nil {
		return nil, end, false
	}
	return x.encode(), x.expiresAt, true
}

// gathering is the JSON form of a draft.
type gathering struct {
	transaction
	Expires string `doc:"Expiry time of the draft, by the portal's clock."`
}

func (s *server) describeDraft(op []byte, end time.Time) (gathering, error) {
	x, p, err := market.DecodeTx(op)
	if err != nil {
		return gathering{}, err
	}
	t := s.describeTx(x, p)
	t.Missing = s.awaitedSigners(x, p)
	return gathering{t, end.UTC().Format(time.RFC3339)}, nil
}

// awaitedSigners returns the signers that a partly signed transaction (a draft) is waiting for. It includes a
// counterparty whose signature is optional, such as the driver in a transaction that stops a charging session. The
// sender is assumed to want that signature, because the transaction could otherwise have been submitted directly.
func (s *server) awaitedSigners(x *market.Tx, p market.Payload) []signer {
	list, partner := s.missingSigners(x, p), signer{market.RoleCounterparty, s.counterparty(x, p)}
	signed := slices.ContainsFunc(x.Signatures, func(g market.Signature) bool { return g.Role == partner.Role })
	if partner.Account != 0 && !signed && !slices.Contains(list, partner) {
		list = append(list, partner)
	}
	return list
}

func draftNotFound(id market.Hash) error {
	return &problem{
		Status: http.StatusNotFound, Txid: &id,
		Detail: fmt.Sprintf("there is no such draft; drafts expire after %v: store it again with POST /v1/drafts", draftTTL),
	}
}

func (s *server) addDraftRoutes() {
	registerTrusted(s, huma.Operation{
		OperationID: "draft", Method: http.MethodPost, Path: "/v1/drafts", Summary: "Store a transaction that needs several signatures",
		Description:  "Takes envelope and payload, without signatures. Each signer decodes them before signing. The draft contains the sender's nonce, so the sender must not submit another transaction meanwhile.",
		MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow, RejectUnknownQueryParameters: true, DefaultStatus: http.StatusCreated,
	}, func(ctx context.Context, in *struct {
		RawBody []byte
	},
	) (*struct {
		Location string `header:"Location"`
		Body     gathering
	}, error,
	) {
		x, _, err := decodeUnsigned(in.RawBody)
		if err != nil {
			return nil, invalidRequest("a draft is envelope and payload, without the number of signatures: %v", err)
		}
		id, now := x.ID(), s.options.Now()
		if !s.drafts.put(x, in.RawBody, clientAddress(ctx), now, s.draftNonceUsed) {
			return nil, &problem{
				Status: http.StatusTooManyRequests, retryAfter: time.Minute,
				Detail: fmt.Sprintf("too many drafts: they expire after %v, and the limit is %d per address", draftTTL, maxDraftsPerAddress),
			}
		}
		op, end, _ := s.drafts.get(id, now)
		out := new(struct {
			Location string `header:"Location"`
			Body     gathering
		})
		out.Location = "/v1/drafts/" + hexOf(id[:])
		out.Body, err = s.describeDraft(op, end)
		return out, err
	})
	type One struct {
		Txid digest `path:"txid"`
	}
	registerGet(s, "draftOf", "/v1/drafts/{txid}", "Get a draft and its missing signers", func(in *One) (gathering, error) {
		op, end, ok := s.drafts.get(market.Hash(in.Txid), s.options.Now())
		if !ok {
			return gathering{}, draftNotFound(market.Hash(in.Txid))
		}
		return s.describeDraft(op, end)
	})
	huma.Register(s.api, huma.Operation{
		OperationID: "signedDraft", Method: http.MethodGet, Path: "/v1/drafts/{txid}/transaction", Summary: "Get the fully signed transaction",
		RejectUnknownQueryParameters: true,
		Responses:                    map[string]*huma.Response{"200": {Description: "For POST /v1/transactions.", Content: map[string]*huma.MediaType{octetStream: {}}}},
	}, func(_ context.Context, in *One) (*rawResponse, error) {
		op, end, ok := s.drafts.get(market.Hash(in.Txid), s.options.Now())
		if !ok {
			return nil, draftNotFound(market.Hash(in.Txid))
		}
		g, err := s.describeDraft(op, end)
		if err != nil {
			return nil, err
		}
		if len(g.Missing) > 0 {
			return nil, &problem{Status: http.StatusConflict, Txid: &g.Txid, Detail: "signatures are missing: " + formatSigners(g.Missing)}
		}
		return &rawResponse{octetStream, op}, nil
	})
	registerTrusted(s, huma.Operation{
		OperationID: "sign", Method: http.MethodPut, Path: "/v1/drafts/{txid}/signatures/{signer}", Summary: "Add a signature to a draft",
		Description:  "The body is the 64 bytes of an Ed25519 signature over BFTMKT/tx/v1 and the draft.",
		MaxBodyBytes: s.options.Body, BodyReadTimeout: s.options.Slow, RejectUnknownQueryParameters: true,
	}, func(_ context.Context, in *struct {
		One
		Signer  string `path:"signer" pattern:"^[a-zA-Z]+-[0-9]+$" example:"owner-1004" doc:"Role and account; 0 for newKey and device."`
		RawBody []byte
	},
	) (*bodyResponse[gathering], error) {
		return s.addDraftSignature(market.Hash(in.Txid), in.Signer, in.RawBody)
	})
}

// draftNonceUsed reports whether the sender has already used the draft's nonce.
func (s *server) draftNonceUsed(x *draft) bool {
	nonce, _ := s.ledger.Nonce(x.sender)
	return nonce >= x.nonce
}

func (s *server) addDraftSignature(id market.Hash, signerName string, body []byte) (*bodyResponse[gathering], error) {
	role, account, _ := strings.Cut(signerName, "-")
	g := market.Signature{}
	var err error
	if g.Role, err = plain.Named[market.Role](role); err != nil {
		return nil, invalidRequest("role %v", err)
	}
	if g.Signer, err = strconv.ParseUint(account, 10, 64); err != nil {
		return nil, invalidRequest("%q is not a valid account", account)
	}
	if len(body) != len(g.Sig) {
		return nil, invalidRequest("a signature has %d bytes, this has %d", len(g.Sig), len(body))
	}
	g.Sig = market.Sig(body)
	now := s.options.Now()
	op, _, ok := s.drafts.get(id, now)
	if !ok {
		return nil, draftNotFound(id)
	}
	x, p, err := market.DecodeTx(op)
	if err != nil {
		return nil, err
	}
	allowed := slices.Contains(x.Type.Roles(), g.Role) && (g.Role != market.RoleSender || g.Signer == x.Sender)
	// Accept only the counterparty that the ledger expects. Otherwise any account could replace the counterparty's
	// signature.
	if g.Role == market.RoleCounterparty && !allowed {
		allowed = g.Signer != 0 && g.Signer == s.counterparty(x, p)
	}
	if g.Role == market.RoleAdmin {
		s.ledger.View(func(v *ledger.View) {
			a, _ := v.Account(g.Signer)
			allowed = allowed && a.Has(market.Admin)
		})
	}
	if !allowed {
		return nil, &problem{Status: http.StatusForbidden, Txid: &id, Detail: fmt.Sprintf("%s is not a signer of this draft; missing signers: %s", signerName, formatSigners(s.awaitedSigners(x, p)))}
	}
	if !s.ledger.Signed(x, p, &g) {
		return nil, &problem{
			Status: http.StatusForbidden, Txid: &id, Code: market.ErrSignature, Type: problemType(market.ErrSignature),
			Title: codeTitle(market.ErrSignature), Detail: remedies[market.ErrSignature],
		}
	}
	op, end, ok := s.drafts.addSignature(id, g, now)
	if !ok {
		return nil, draftNotFound(id)
	}
	d, err := s.describeDraft(op, end)
	return &bodyResponse[gathering]{d}, err
}

func formatSigners(list []signer) string {
	text := make([]string, len(list))
	for i, x := range list {
		text[i] = fmt.Sprintf("%s-%d", plain.Name(x.Role), x.Account)
	}
	return strings.Join(text, ", ")
}
