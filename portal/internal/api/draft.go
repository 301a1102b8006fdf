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
	// draftLife is how long several signers have.
	draftLife = 10 * time.Minute
	// draftsMost bounds all drafts, draftsEach those from one address.
	draftsMost = 1024
	draftsEach = 32
)

// drafts are transactions whose signatures are being gathered.
type drafts struct {
	mu   sync.Mutex
	byID map[market.Hash]*draft
}

type draft struct {
	unsigned   []byte
	sender     uint64
	nonce      uint64
	from       string
	end        time.Time
	signatures []market.Signature // by role and signer
}

// sweep forgets what is over.
func (d *drafts) sweep(now time.Time) {
	for id, x := range d.byID {
		if !now.Before(x.end) {
			delete(d.byID, id)
		}
	}
}

// put stores a draft, or finds it there. What is over does not count: of a draft whose nonce was used, nothing will come any more.
func (d *drafts) put(x *market.Tx, b []byte, from string, now time.Time, over func(*draft) bool) bool {
	id := x.ID()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sweep(now)
	if d.byID[id] != nil {
		return true
	}
	same := 0
	for id, x := range d.byID {
		switch {
		case over(x):
			delete(d.byID, id)
		case x.from == from:
			same++
		}
	}
	if len(d.byID) >= draftsMost || same >= draftsEach {
		return false
	}
	if d.byID == nil {
		d.byID = make(map[market.Hash]*draft)
	}
	d.byID[id] = &draft{unsigned: slices.Clone(b), sender: x.Sender, nonce: x.Nonce, from: from, end: now.Add(draftLife)}
	return true
}

// op is the transaction as it stands.
func (x *draft) op() []byte {
	b := append(slices.Clone(x.unsigned), byte(len(x.signatures)))
	for i := range x.signatures {
		g := &x.signatures[i]
		b = binary.BigEndian.AppendUint64(append(b, byte(g.Role)), g.Signer)
		b = append(b, g.Sig[:]...)
	}
	return b
}

// sign adds a signature. Of each role there is one, the last that came, but for administrators.
func (d *drafts) sign(id market.Hash, g market.Signature, now time.Time) (op []byte, end time.Time, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sweep(now)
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
	return x.op(), x.end, true
}

func (d *drafts) get(id market.Hash, now time.Time) (op []byte, end time.Time, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sweep(now)
	x := d.byID[id]
	if x == nil {
		return nil, end, false
	}
	return x.op(), x.end, true
}

// gathering is a draft in words.
type gathering struct {
	transaction
	Expires string `doc:"Expiry time of the draft, by the portal's clock."`
}

func (s *server) gathering(op []byte, end time.Time) (gathering, error) {
	x, p, err := market.DecodeTx(op)
	if err != nil {
		return gathering{}, err
	}
	t := s.describe(x, p)
	t.Missing = s.awaited(x, p)
	return gathering{t, end.UTC().Format(time.RFC3339)}, nil
}

// awaited are those whose signatures a draft waits for. A stop is valid without the driver's, but then it needs no draft.
func (s *server) awaited(x *market.Tx, p market.Payload) []signer {
	list, partner := s.missing(x, p), signer{market.RoleCounterparty, s.partner(x, p)}
	signed := slices.ContainsFunc(x.Signatures, func(g market.Signature) bool { return g.Role == partner.Role })
	if partner.Account != 0 && !signed && !slices.Contains(list, partner) {
		list = append(list, partner)
	}
	return list
}

func noDraft(id market.Hash) error {
	return &problem{
		Status: http.StatusNotFound, Txid: &id,
		Detail: fmt.Sprintf("there is no such draft; drafts expire after %v: store it again with POST /v1/drafts", draftLife),
	}
}

func (s *server) addDrafts() {
	registerTrusted(s, huma.Operation{
		OperationID: "draft", Method: http.MethodPost, Path: "/v1/drafts", Summary: "Store a transaction that needs several signatures",
		Description:  "Takes envelope and payload, without signatures. Each signer decodes them before signing. The draft contains the sender's nonce, so the sender must not submit another transaction meanwhile.",
		MaxBodyBytes: s.o.Body, BodyReadTimeout: s.o.Slow, RejectUnknownQueryParameters: true, DefaultStatus: http.StatusCreated,
	}, func(ctx context.Context, in *struct {
		RawBody []byte
	},
	) (*struct {
		Location string `header:"Location"`
		Body     gathering
	}, error,
	) {
		x, _, err := unsigned(in.RawBody)
		if err != nil {
			return nil, invalid("a draft is envelope and payload, without the number of signatures: %v", err)
		}
		id, now := x.ID(), s.o.Now()
		if !s.drafts.put(x, in.RawBody, address(ctx), now, s.over) {
			return nil, &problem{
				Status: http.StatusTooManyRequests, wait: time.Minute,
				Detail: fmt.Sprintf("too many drafts: they expire after %v, and the limit is %d per address", draftLife, draftsEach),
			}
		}
		op, end, _ := s.drafts.get(id, now)
		out := new(struct {
			Location string `header:"Location"`
			Body     gathering
		})
		out.Location = "/v1/drafts/" + hexOf(id[:])
		out.Body, err = s.gathering(op, end)
		return out, err
	})
	type One struct {
		Txid digest `path:"txid"`
	}
	get(s, "draftOf", "/v1/drafts/{txid}", "Get a draft and its missing signers", func(in *One) (gathering, error) {
		op, end, ok := s.drafts.get(market.Hash(in.Txid), s.o.Now())
		if !ok {
			return gathering{}, noDraft(market.Hash(in.Txid))
		}
		return s.gathering(op, end)
	})
	huma.Register(s.api, huma.Operation{
		OperationID: "signedDraft", Method: http.MethodGet, Path: "/v1/drafts/{txid}/transaction", Summary: "Get the fully signed transaction",
		RejectUnknownQueryParameters: true,
		Responses:                    map[string]*huma.Response{"200": {Description: "For POST /v1/transactions.", Content: map[string]*huma.MediaType{octets: {}}}},
	}, func(_ context.Context, in *One) (*file, error) {
		op, end, ok := s.drafts.get(market.Hash(in.Txid), s.o.Now())
		if !ok {
			return nil, noDraft(market.Hash(in.Txid))
		}
		g, err := s.gathering(op, end)
		if err != nil {
			return nil, err
		}
		if len(g.Missing) > 0 {
			return nil, &problem{Status: http.StatusConflict, Txid: &g.Txid, Detail: "signatures are missing: " + names(g.Missing)}
		}
		return &file{octets, op}, nil
	})
	registerTrusted(s, huma.Operation{
		OperationID: "sign", Method: http.MethodPut, Path: "/v1/drafts/{txid}/signatures/{signer}", Summary: "Add a signature to a draft",
		Description:  "The body is the 64 bytes of an Ed25519 signature over BFTMKT/tx/v1 and the draft.",
		MaxBodyBytes: s.o.Body, BodyReadTimeout: s.o.Slow, RejectUnknownQueryParameters: true,
	}, func(_ context.Context, in *struct {
		One
		Signer  string `path:"signer" pattern:"^[a-zA-Z]+-[0-9]+$" example:"owner-1004" doc:"Role and account; 0 for newKey and device."`
		RawBody []byte
	},
	) (*answer[gathering], error) {
		return s.sign(market.Hash(in.Txid), in.Signer, in.RawBody)
	})
}

// over says whether the nonce of a draft was used.
func (s *server) over(x *draft) bool {
	nonce, _ := s.ledger.Nonce(x.sender)
	return nonce >= x.nonce
}

func (s *server) sign(id market.Hash, who string, body []byte) (*answer[gathering], error) {
	role, account, _ := strings.Cut(who, "-")
	g := market.Signature{}
	var err error
	if g.Role, err = plain.Named[market.Role](role); err != nil {
		return nil, invalid("role %v", err)
	}
	if g.Signer, err = strconv.ParseUint(account, 10, 64); err != nil {
		return nil, invalid("%q is not a valid account", account)
	}
	if len(body) != len(g.Sig) {
		return nil, invalid("a signature has %d bytes, this has %d", len(g.Sig), len(body))
	}
	g.Sig = market.Sig(body)
	now := s.o.Now()
	op, _, ok := s.drafts.get(id, now)
	if !ok {
		return nil, noDraft(id)
	}
	x, p, err := market.DecodeTx(op)
	if err != nil {
		return nil, err
	}
	may := slices.Contains(x.Type.Roles(), g.Role) && (g.Role != market.RoleSender || g.Signer == x.Sender)
	if g.Role == market.RoleCounterparty && !may { // a stranger's good signature would push out the partner's
		may = g.Signer != 0 && g.Signer == s.partner(x, p)
	}
	if g.Role == market.RoleAdmin {
		s.ledger.View(func(v *ledger.View) {
			a, _ := v.Account(g.Signer)
			may = may && a.Has(market.Admin)
		})
	}
	if !may {
		return nil, &problem{Status: http.StatusForbidden, Txid: &id, Detail: fmt.Sprintf("%s is not a signer of this draft; missing signers: %s", who, names(s.awaited(x, p)))}
	}
	if !s.ledger.Signed(x, p, &g) {
		return nil, &problem{
			Status: http.StatusForbidden, Txid: &id, Code: market.ErrSignature, Type: problemType(market.ErrSignature),
			Title: title(market.ErrSignature), Detail: remedies[market.ErrSignature],
		}
	}
	op, end, ok := s.drafts.sign(id, g, now)
	if !ok {
		return nil, noDraft(id)
	}
	d, err := s.gathering(op, end)
	return &answer[gathering]{d}, err
}

func names(list []signer) string {
	text := make([]string, len(list))
	for i, x := range list {
		text[i] = fmt.Sprintf("%s-%d", plain.Name(x.Role), x.Account)
	}
	return strings.Join(text, ", ")
}
