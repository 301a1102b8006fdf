// SPDX-License-Identifier: Apache-2.0

// Package sethash implements the homomorphic multiset hash with which PAG verifies forwarding without revealing the
// updates ("PAG: Private and Accountable Gossip", ICDCS 2016), and the buffermap with which it avoids duplicates.
//
// Callers obtain a [Scheme] from [New], and a [Buffermap] for it from [NewBuffermap].
//
// # The algebra
//
// An update u is mapped to an element x(u) of a commutative group, a multiset to the
// product of its elements, and the hash of a set S under an exponent e is
//
//	H(S)_e = (product of x(u)^count(u) over S)^e
//
// so that hashes under one exponent multiply like their sets, and a hash can be
// lifted: (H(S)_a)^b = H(S)_ab. The empty set has the identity as its hash, under every
// exponent.
//
// A node B that expects k predecessors in a round draws k secrets p_1..p_k, one for
// each, and a key K (Scheme.Draw). Predecessor j attests H(S_j) under p_j. The cofactor
// c_j lifts that to H(S_j) under K, so the monitors of B, by combining all lifts, obtain the
// hash that every successor of B has to acknowledge under K in the next round:
//
//	product over j of (H(S_j)_(p_j))^(c_j)  =  H(union of all S_j)_K
//
// In a protocol the calls are:
//
//	B, start of round      keys := s.Draw(env.Rand(), k)
//	predecessor j          s.CheckSecret(p_j, share, key); s.Hash(s.Product(set), p_j)
//	designated monitor j   s.CheckCofactor(c_j, k, share, key); lift, err := s.Lift(hash, c_j)
//	every monitor          all, err := s.Combine(lifts...); all.Equal(acknowledged)
//	successor              s.CheckKey(K, k, key); s.Hash(s.Product(set), K)
//
// Transmitted values are byte slices in a canonical encoding, with the lengths that Sizes returns, so equal values have
// equal bytes. Received values are validated on use, and invalid bytes cause an error. An Element is never transmitted.
// It is expensive to compute, so cache it with its update.
//
// # The groups
//
//   - modexp-512, -1024, -2048: integers modulo an RSA Factoring Challenge number, with 512-bit primes as secrets, as
//     published. K is the product of the secrets. Security requires that the factors are unknown. The first modulus has
//     been factored and 1024 bits are within reach, so only modexp-2048 is for real use.
//   - ristretto255: a prime-order group, with scalars as secrets and an independent K. An attacker could choose weights
//     that cancel in this group, so commitments to the secrets and the key are mandatory, and the checks above verify
//     them.
//   - Modelled: 128-bit arithmetic that distinguishes different sets and has
//     the sizes of another scheme. It hides nothing and is for large simulations.
//
// The published scheme hides less than its paper claims; see package disclosure. Arithmetic is not constant time:
// secrets last one round, and this is a research framework.
package sethash
