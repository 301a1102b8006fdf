// SPDX-License-Identifier: Apache-2.0

package auth

import "fmt"

// Signatures says which signatures under protocol messages are good. Everybody makes them alike (RFC 8032); the
// rules differ only for bytes that somebody crafted. All nodes of a cluster use one rule: a request that some replicas take
// and others refuse would make a correct primary look like a liar.
type Signatures string

// Rules for signatures.
const (
	// Single is the rule of crypto/ed25519, which checks one signature at a time.
	Single Signatures = "single"
	// Batch is the rule of ZIP-215: [8][S]B = [8]R + [8][k]A, with any encoding of the points R and A, and S below the order. It
	// gives one verdict whether a signature is checked alone or with others, and together they cost a third or less.
	Batch Signatures = "batch"
)

func (s Signatures) check() error {
	if s != Single && s != Batch {
		return fmt.Errorf("unknown signature verification rule %q; use %q or %q", s, Single, Batch)
	}
	return nil
}
