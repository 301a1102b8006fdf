// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/edgebft/edgebft/portal/internal/invite"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/workloads/market"
)

// Newcomer is a pending request to a registrar to open an account for a key. Invitation is the credential that the
// applicant submitted to the portal.
type Newcomer struct {
	Key        string
	Invitation string
}

// Newcomers returns the unanswered requests that carry an invitation from this account. If there are none, it waits a
// few seconds for one.
func (a *Account) Newcomers(ctx context.Context) ([]Newcomer, error) {
	var x struct{ Items []Newcomer }
	err := a.client.Get(ctx, fmt.Sprintf("/v1/enrolments?registrar=%d", a.Number), &x)
	return x.Items, err
}

// Admit accepts a request to open an account for a key. The parameter draft is the ID that [Account.Draft] returned for
// the opening transaction. The applicant must co-sign that transaction.
func (a *Account) Admit(ctx context.Context, key market.Key, draft market.Hash) error {
	return a.answerEnrolment(ctx, key, draft, "")
}

// Refuse rejects an enrolment, with a reason of at most 200 bytes.
func (a *Account) Refuse(ctx context.Context, key market.Key, why string) error {
	return a.answerEnrolment(ctx, key, market.Hash{}, why)
}

func (a *Account) answerEnrolment(ctx context.Context, key market.Key, draft market.Hash, refusal string) error {
	signature := auth.RealApp().Sign(a.wallet.Seed, invite.Verdict(a.wallet.Chain, key, draft, refusal))
	x := map[string]string{"registrar": fmt.Sprint(a.Number), "signature": hex.EncodeToString(signature[:])}
	if refusal == "" {
		x["draft"] = hex.EncodeToString(draft[:])
	} else {
		x["refusal"] = refusal
	}
	body, err := json.Marshal(x)
	if err != nil {
		return err
	}
	_, err = a.client.send(ctx, http.MethodPut, fmt.Sprintf("/v1/enrolments/%x", key), "application/json", body, new(struct{}))
	return err
}

// Draft signs a transaction that needs co-signatures and stores it at the portal for the other signers. While the draft
// is pending, the account should not send other transactions, which would consume the draft's nonce.
func (a *Account) Draft(ctx context.Context, p market.Payload) (id market.Hash, err error) {
	op, err := a.Sign(ctx, p)
	if err != nil {
		return id, err
	}
	x, _, err := market.DecodeTx(op)
	if err != nil {
		return id, err
	}
	id = x.ID()
	signature := x.Signatures[0].Sig
	// Strip the signature, its role and signer fields (9 bytes), and the preceding signature count (1 byte).
	unsigned := op[:len(op)-len(signature)-9-1]
	if _, err := a.client.do(ctx, http.MethodPost, "/v1/drafts", unsigned, new(struct{})); err != nil {
		return id, err
	}
	_, err = a.client.do(ctx, http.MethodPut, fmt.Sprintf("/v1/drafts/%x/signatures/sender-%d", id, a.Number), signature[:], new(struct{}))
	return id, err
}
