// SPDX-License-Identifier: Apache-2.0

package auth

import (
	"slices"

	"github.com/edgebft/edgebft/protocols"
)

var _ protocols.Aggregator = (*Auth)(nil)

// aggregateKeys are Keys that may support aggregate signatures.
type aggregateKeys interface {
	// canAggregate reports whether aggregate signatures are supported. If not, the other methods are never called.
	canAggregate() bool
	signShare(s Scope, d protocols.Digest) []byte
	add(shares [][]byte) []byte
	// verifyAggregate is called with at least one signer. The signers are distinct replicas.
	verifyAggregate(s Scope, signers protocols.Group, d protocols.Digest, sum []byte) bool
}

// Surcharge is a callback that accounts for additional CPU cost of the operation that was just reported to a [Charge].
// The cost is in percent of the operation's base cost. It does not affect operation counts.
type Surcharge func(op protocols.Op, percent int)

// Additional costs of BLS12-381 compared with Ed25519, in percent. Signing a share and verifying an aggregate each take
// twelve times as long. Each signer in an aggregate adds a fiftieth of the cost of an Ed25519 verification.
const (
	pairingSurchargePercent   = 1100
	perSignerSurchargePercent = 2
)

// Surcharging makes the Auth report the additional cost of aggregate signatures to s, and returns the Auth.
func (a *Auth) Surcharging(s Surcharge) *Auth {
	a.surcharge = s
	return a
}

func (a *Auth) chargeWithSurcharge(op protocols.Op, percent int) {
	a.charge.charge(op, 0)
	if a.surcharge != nil {
		a.surcharge(op, percent)
	}
}

// Aggregates implements protocols.Aggregator.
func (a *Auth) Aggregates() bool {
	k, ok := a.keys.(aggregateKeys)
	return ok && k.canAggregate()
}

// Share implements protocols.Aggregator. It returns nil if the keys do not support aggregation.
func (a *Auth) Share(t protocols.Tag, d protocols.Digest) []byte {
	if !a.Aggregates() {
		return nil
	}
	a.chargeWithSurcharge(protocols.OpSign, pairingSurchargePercent)
	return a.keys.(aggregateKeys).signShare(Scope{Use: PartUse, Path: a.path, Type: t}, d)
}

// Sum implements protocols.Aggregator. It returns nil if shares is empty. VerifySum, not Sum, accounts for the CPU cost
// of aggregation.
func (a *Auth) Sum(shares [][]byte) []byte {
	if !a.Aggregates() || len(shares) == 0 {
		return nil
	}
	return a.keys.(aggregateKeys).add(shares)
}

// VerifySum implements protocols.Aggregator. A malformed aggregate is charged the same CPU cost as a well-formed one.
// Real and modelled keys may disagree on which corrupt bytes are malformed, so different costs would make their traces
// differ.
func (a *Auth) VerifySum(t protocols.Tag, signers protocols.Group, d protocols.Digest, sum []byte) bool {
	if !a.Aggregates() || !areDistinctReplicas(signers) {
		return false
	}
	a.chargeWithSurcharge(protocols.OpVerify, pairingSurchargePercent+perSignerSurchargePercent*len(signers))
	return a.keys.(aggregateKeys).verifyAggregate(Scope{Use: PartUse, Path: a.path, Type: t}, signers, d, sum)
}

// areDistinctReplicas reports whether g is a non-empty list of replicas without duplicates. Duplicates are rejected
// because anyone can aggregate the same signature share twice, which must not count as two signers.
func areDistinctReplicas(g protocols.Group) bool {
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
