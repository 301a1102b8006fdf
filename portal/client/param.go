// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/edgebft/edgebft/workloads/market"
)

// approvalTime is how long administrators have to sign one change, by ledger time.
const approvalTime = 7 * 24 * time.Hour

// Approve signs the change of a parameter as an administrator. signed is what Approve gave the administrator before, and nil for the first one, who
// is the sender and sends nothing else meanwhile. Client.Post refuses the transaction with market.ErrCoSignature until enough have signed.
func (a *Account) Approve(ctx context.Context, change market.ParamSet, signed []byte) (op []byte, err error) {
	if signed == nil {
		if signed, err = a.Sign(ctx, &change); err != nil {
			return nil, err
		}
	}
	x, p, err := market.DecodeTx(signed)
	if err != nil {
		return nil, fmt.Errorf("this is no transaction: %w", err)
	}
	a.mu.Lock()
	w, now := a.wallet, a.time
	a.mu.Unlock()
	switch theirs, ok := p.(*market.ParamSet); {
	case !ok || x.Chain != w.Chain:
		return nil, errors.New("this is no change of a parameter of this marketplace")
	case *theirs != change:
		return nil, fmt.Errorf("the others have signed %s = %d from operation %d on", theirs.Key, theirs.Value, theirs.EffectiveAt)
	}
	others := slices.DeleteFunc(x.Signatures, func(g market.Signature) bool { return g.Signer == a.Number })
	if len(others) == 0 {
		x.ValidUntil = now + uint64(approvalTime.Milliseconds())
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
