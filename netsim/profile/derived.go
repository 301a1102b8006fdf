// SPDX-License-Identifier: Apache-2.0

package profile

import "github.com/edgebft/edgebft/protocols"

// Ed25519 holds the costs of verification with precomputed public key tables, in picoseconds. If a field is 0, the
// per-signature cost in Profile.Ops applies instead.
type Ed25519 struct {
	// Single is the cost of verifying one protocol signature, and replaces the cost of protocols.OpVerify. Protocol
	// keys are few and used often, so their tables can be cached.
	Single int64
	// A batch of application signatures costs Batch, plus Batched for each signature.
	Batch, Batched int64
}

// Ledger holds the additional CPU costs of running the marketplace ledger application, in picoseconds.
type Ledger struct {
	// Apply is charged for each byte of an executed operation. It covers the rules and the state tree.
	Apply int64
	// Client is charged to the load generator for each transaction.
	Client int64
}

// Costs, as percentages of the time of one verification by crypto/ed25519. They were measured on amd64; for the
// signature costs, assembly code was disabled because arm64 has none.
const (
	singleVerifyPercent, batchOverheadPercent, batchedVerifyPercent = 40, 65, 30

	ledgerKBCostPercent = 150 // cost of applying 1 kB of transactions, excluding hashing
)

// hashedBytesPerTxByte is how many bytes the state tree hashes for each byte of a transaction.
const hashedBytesPerTxByte = 30

// Derived returns the profile that the simulator uses: a copy in which unset Ed25519 and Ledger costs are estimated
// from the costs of verification and hashing. Ed25519.Single is estimated only if Origin is "emulated", because other
// profiles may model a different signature algorithm. If Origin is empty, the profile is returned unchanged.
func (p *Profile) Derived() *Profile {
	if p == nil || p.Origin == "" {
		return p
	}
	d, percent := *p, p.Ops[protocols.OpAppVerify].At(0)/100
	if d.Ed25519 == (Ed25519{}) {
		d.Ed25519 = Ed25519{Batch: batchOverheadPercent * percent, Batched: batchedVerifyPercent * percent}
		if p.Origin == "emulated" {
			d.Ed25519.Single = p.Ops[protocols.OpVerify].At(0) / 100 * singleVerifyPercent
		}
	}
	if d.Ledger == (Ledger{}) {
		d.Ledger.Apply = min((ledgerKBCostPercent*percent+hashedBytesPerTxByte*p.Ops[protocols.OpDigest].At(1000))/1000,
			maxCostPerByte)
	}
	return &d
}
