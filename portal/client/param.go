// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/edgebft/edgebft/portal/internal/plain"
	"github.com/edgebft/edgebft/workloads/market"
)

// approvalWindow is the period, in ledger time, within which the administrators must sign a parameter change.
const approvalWindow = 7 * 24 * time.Hour

// Approve signs a parameter change as an administrator. The last argument is the partly signed transaction from the
// previous administrator's call, or nil for the first administrator. The first administrator is the transaction's
// sender, and must not send other transactions meanwhile. Client.Post fails with market.ErrCoSignature until a quorum
// has signed.
func (a *Account) Approve(ctx context.Context, change market.ParamSet, signed []byte) (op []byte, err error) {
	return a.CoSign(ctx, &change, signed)
}

// CoSign is like [Account.Approve], but accepts any transaction that administrators sign, such as a market.SiteOpen.
func (a *Account) CoSign(ctx context.Context, change market.Payload, signed []byte) (op []byte, err error) {
	if signed == nil {
		if signed, err = a.Sign(ctx, change); err != nil {
			return nil, err
		}
	}
	x, p, err := market.DecodeTx(signed)
	if err != nil {
		return nil, fmt.Errorf("invalid transaction: %w", err)
	}
	a.mu.Lock()
	w, now := a.wallet, a.ledgerTimeMS
	a.mu.Unlock()
	switch theirs, isParam := p.(*market.ParamSet); {
	case x.Type != change.Type() || x.Chain != w.Chain:
		return nil, fmt.Errorf("the transaction is not a %v for this marketplace", change.Type())
	case reflect.DeepEqual(p, change):
	case !isParam:
		return nil, fmt.Errorf("the existing signatures are for %s", plain.Append(nil, p))
	default:
		return nil, fmt.Errorf("the existing signatures are for %s = %d, effective from operation %d", theirs.Key, theirs.Value, theirs.EffectiveAt)
	}
	if x.Sender == a.Number && !hasSigned(&w, x) {
		return nil, fmt.Errorf("the transaction names your account %d as the sender, which pays the fee and any backing, "+
			"but you did not sign it first", a.Number)
	}
	others := slices.DeleteFunc(x.Signatures, func(g market.Signature) bool { return g.Signer == a.Number })
	if len(others) == 0 {
		x.ValidUntil = now + uint64(approvalWindow.Milliseconds())
	}
	if op, err = market.Sign(w.Scheme, x.Envelope, p, w.Signer(market.RoleAdmin)); err != nil {
		return nil, err
	}
	all := append(others, market.Signature{Role: market.RoleAdmin, Signer: a.Number, Sig: market.Sig(op[len(op)-len(market.Sig{}):])})
	slices.SortFunc(all, func(g, h market.Signature) int { return cmp.Compare(g.Signer, h.Signer) })
	op = append(op[:len(op)-market.SignatureSize-1], byte(len(all)))
	for _, g := range all {
		op = append(binary.BigEndian.AppendUint64(append(op, byte(g.Role)), g.Signer), g.Sig[:]...)
	}
	return op, nil
}

// hasSigned reports whether a transaction has a valid signature by the wallet's key.
func hasSigned(w *market.Wallet, x *market.Tx) bool {
	return slices.ContainsFunc(x.Signatures, func(g market.Signature) bool {
		return g.Signer == w.Account && w.Scheme.Verify(w.Scheme.Public(w.Seed), x.Message(), g.Sig[:])
	})
}
