// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

var _ protocols.Aggregator = (*Auth)(nil)

// sumKeys are Keys whose signatures add up.
type sumKeys interface {
	// adds reports whether they do; the other methods are not called otherwise.
	adds() bool
	share(s Scope, d protocols.Digest) []byte
	add(shares [][]byte) []byte
	// checkSum is given one or more replicas, each once.
	checkSum(s Scope, signers protocols.Group, d protocols.Digest, sum []byte) bool
}

// Surcharge is told what the operation that was just charged costs on top, in percent of its price. It counts nothing.
type Surcharge func(op protocols.Op, percent int)

// Prices of BLS12-381 above those of Ed25519, in percent. A share and the check of a sum take twelve times as long, and adding one
// signer takes a fiftieth of a check.
const (
	pairingPercent = 1100
	signerPercent  = 2
)

// Surcharging has the Auth tell s what sums cost more than plain signatures, and returns it.
func (a *Auth) Surcharging(s Surcharge) *Auth {
	a.surcharge = s
	return a
}

func (a *Auth) chargeMore(op protocols.Op, percent int) {
	a.charge.charge(op, 0)
	if a.surcharge != nil {
		a.surcharge(op, percent)
	}
}

// Aggregates implements protocols.Aggregator.
func (a *Auth) Aggregates() bool {
	k, ok := a.keys.(sumKeys)
	return ok && k.adds()
}

// Share implements protocols.Aggregator. It is nil without keys for it.
func (a *Auth) Share(t protocols.Tag, d protocols.Digest) []byte {
	if !a.Aggregates() {
		return nil
	}
	a.chargeMore(protocols.OpSign, pairingPercent)
	return a.keys.(sumKeys).share(Scope{Use: PartUse, Path: a.path, Type: t}, d)
}

// Sum implements protocols.Aggregator. It is nil for no shares. The additions are paid for with the check.
func (a *Auth) Sum(shares [][]byte) []byte {
	if !a.Aggregates() || len(shares) == 0 {
		return nil
	}
	return a.keys.(sumKeys).add(shares)
}

// VerifySum implements protocols.Aggregator. A malformed sum costs what any other does: real and modelled keys need not agree on which
// spoilt bytes are malformed, and must give one trace.
func (a *Auth) VerifySum(t protocols.Tag, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	if !a.Aggregates() || !distinctReplicas(signers) {
		return false
	}
	a.chargeMore(protocols.OpVerify, pairingPercent+signerPercent*len(signers))
	return a.keys.(sumKeys).checkSum(Scope{Use: PartUse, Path: a.path, Type: t}, signers, d, sum)
}

// distinctReplicas keeps one signer, whose share anybody can double, from counting as two.
func distinctReplicas(g protocols.Group) bool {
	if !slices.IsSorted(g) {
		g = slices.Sorted(slices.Values(g))
	}
	for i, id := range g {
		if !id.IsReplica() || i > 0 && id == g[i-1] {
			return false
		}
	}
	return len(g) > 0
}
