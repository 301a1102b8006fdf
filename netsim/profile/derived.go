// SPDX-License-Identifier: Apache-2.0

package profile

import "github.com/edgebft/edgebft/protocols"

// Ed25519 has the costs of verification with cached tables of the public keys, in picoseconds. Where a cost is 0, every
// signature costs its price in Profile.Ops.
type Ed25519 struct {
	// Single replaces the cost of protocols.OpVerify, whose keys are few and used often.
	Single int64
	// A batch of application signatures costs Batch, plus Batched for each signature.
	Batch, Batched int64
}

// Ledger has the additional costs of the marketplace, in picoseconds.
type Ledger struct {
	// Apply is charged for each byte of an executed operation. It covers the rules and the state tree.
	Apply int64
	// Client is charged to the load generator for each transaction.
	Client int64
}

// Costs in percent of one verification by crypto/ed25519, measured on amd64. Those of signatures were measured without
// assembly, because arm64 has none.
const (
	singlePercent, batchPercent, batchedPercent = 40, 65, 30
	ledgerPercentPerKB                          = 150 // without hashing
)

// ledgerHashedBytes is how many bytes the state tree hashes for each byte of a transaction.
const ledgerHashedBytes = 30

// Derived returns the profile that the simulator uses: a copy in which Ed25519 and Ledger, if they are zero, follow from
// the costs of verification and hashing. Only emulated profiles get Ed25519.Single; in others, protocol signatures may stand for
// another algorithm. A profile without an origin is returned unchanged.
func (p *Profile) Derived() *Profile {
	if p == nil || p.Origin == "" {
		return p
	}
	d, percent := *p, p.Ops[protocols.OpAppVerify].At(0)/100
	if d.Ed25519 == (Ed25519{}) {
		d.Ed25519 = Ed25519{Batch: batchPercent * percent, Batched: batchedPercent * percent}
		if p.Origin == "emulated" {
			d.Ed25519.Single = p.Ops[protocols.OpVerify].At(0) / 100 * singlePercent
		}
	}
	if d.Ledger == (Ledger{}) {
		d.Ledger.Apply = min((ledgerPercentPerKB*percent+ledgerHashedBytes*p.Ops[protocols.OpDigest].At(1000))/1000, maxPerByte)
	}
	return &d
}
