// SPDX-License-Identifier: Apache-2.0

// Package edverify verifies Ed25519 signatures, singly and in batches, with cached tables for each public key.
//
// Call [Verify] for one signature or [VerifyAll] for many. Both give the same verdict. Each signature is described by a
// [Claim], which selects one of two verification rules:
//
//   - The rule of crypto/ed25519: the encoding of [S]B - [k]A equals the bytes of R. It cannot be batched.
//   - The cofactored rule of ZIP-215: [8]([S]B - [k]A - R) is the identity, and R may have any encoding.
//
// Under both, A may have any encoding and S must be below the group order. The rules differ only for signatures that
// were crafted with points of small order.
//
// A batch is valid if a randomly weighted sum of its equations holds. The sum needs one series of doublings for all
// signatures, 24 point additions for each R (see the type weight) and about 36 for each distinct key. If the summed
// equation does not hold, bisection finds the invalid signatures. It evaluates one further sum for each split, so even
// a batch of forgeries needs no more sums than it has signatures.
//
// All inputs are public, and nothing here runs in constant time. Field and scalar arithmetic come from libraries.
package edverify
