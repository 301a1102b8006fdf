// SPDX-License-Identifier: Apache-2.0

// Package mutation derives false messages from true ones, without any declaration by the protocol.
//
// An adversary creates one [Mutator] for each lane of its node. It routes the node's cryptography through
// [Mutator.Watch], and shows it the node's traffic with [Mutator.Sample]. [Mutator.Mutate] then returns a copy of a
// message in which one field has changed, and in which the digests, MACs and signatures match that change.
//
// # Changes
//
// Reflection finds the fields, at any depth (fields.go). A number becomes a neighbouring or an extreme value, a list
// loses, repeats or gains entries, and any field can take a value from another message of the run (edit.go). A byte
// string is changed as an encoded structure if it is valid MessagePack, and otherwise as a vector of MACs or
// signatures, as big-endian integers, or as bits (bytes.go).
//
// # Renewal
//
// A mutant that fails authentication tests nothing behind that check. Three sources tell which digests cover the
// changed field (renew.go):
//
//   - the message table, for the parts that the host verifies, also in nested messages;
//   - methods of the form Digest(protocols.Hasher) protocols.Digest;
//   - the inputs that the node has recently hashed (history.go). The change is applied to such an input where the
//     old encodings of the field and its neighbours match best (patch.go).
//
// The first two sources are exact. The third is a heuristic, which fails if the protocol transforms a field before
// hashing it. Each authenticator over a changed digest is then recomputed if its signer is the node or one of the
// [Accomplices]. Aggregate signatures are not renewed.
//
// The package only ever computes authenticators with keys that the adversary holds. A wrong guess therefore yields a
// message that its receiver rejects, never a message that a real adversary could not send.
package mutation
