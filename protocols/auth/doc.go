// SPDX-License-Identifier: Apache-2.0

// Package auth creates and verifies MACs, signatures and digests, holds their keys, and reports their cost.
//
// There are two implementations behind one interface, [Keys]:
//
//   - real: SHA-256; HMAC-SHA-256 over a digest, truncated to protocols.MACSize, or AES-CMAC; Ed25519, verified as in
//     crypto/ed25519 or by the ZIP-215 rule, which allows batch verification ([Signatures]);
//   - modelled: a 64-bit keyed mixing function that yields tokens of the same sizes in a few nanoseconds. It is not
//     cryptographically secure. It suffices for the simulator because simulated code has only its own node's [Keys], so
//     it can at best replay or guess other nodes' tokens.
//
// Whatever the implementation, every MAC and signature is bound to the cluster, the path of the protocol instance, the
// message type, the signer and its purpose ([Use]). A MAC is also bound to its receiver. This prevents replay in any
// other context.
//
// A [Ring] derives the keys of a whole cluster from one secret: only the simulator and tests do that. A real node holds
// a seed of its own and a [Directory] of public keys (see [NewKeys]).
//
// A seal is the MAC or signature of a whole message. Hosts create seals with [Seal] and verify them with [CheckSeal]; a
// protocol gets its protocols.Auth from [New]. All of these report every operation to a [Charge], which feeds the
// simulator's CPU model and operation counts.
//
// Aggregate signatures (protocols.Aggregator) are available with modelled keys, with the real keys of a Ring that was
// given a [SumScheme], and with the keys of a process that was given [Sums]. A share counts as one signature and
// verifying an aggregate as one verification; the additional cost is reported to a [Surcharge].
//
// Design decisions that the papers leave open:
//
//   - The seal of a message and the authenticator of a part (an item inside a message) have a different [Use], so
//     neither verifies as the other, even for the same type and digest. A peer may choose the content of a part that a
//     node authenticates. With a single Use, it could make that content decode as a whole message from the node.
//   - A MAC vector also has an entry for the signer itself, so that the signer can verify its own part when another
//     node sends that part back. The operation counts omit this entry, because the papers count n-1 MACs for a replica.
//   - A malformed proof (wrong length, index outside the group) is rejected
//     before any cryptography and costs nothing.
//   - The application chooses the rule for its own signatures (protocols.SigCheck), whichever rule a cluster uses for its
//     protocol messages.
//
// The package provides no transport security and handles no certificates; the TCP host implements TLS.
package auth
