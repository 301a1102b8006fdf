// SPDX-License-Identifier: Apache-2.0

package auth

import "fmt"

// Signatures is the verification rule for signatures on protocol messages. Signing is the same under both rules (RFC
// 8032); they differ only for crafted signatures. All nodes of a cluster must use the same rule, because a request that
// some replicas accept and others reject would make a correct primary appear Byzantine.
type Signatures string

// Rules for signatures.
const (
	// Single is the rule of crypto/ed25519, which checks one signature at a time.
	Single Signatures = "single"
	// Batch is the rule of ZIP-215: [8][S]B = [8]R + [8][k]A, with any encoding of the points R and A, and S below the
	// group order. Single and batch verification give the same result, and batching reduces the cost to a third or less.
	Batch Signatures = "batch"
)

func (s Signatures) check() error {
	if s != Single && s != Batch {
		return fmt.Errorf("unknown signature verification rule %q; use %q or %q", s, Single, Batch)
	}
	return nil
}
