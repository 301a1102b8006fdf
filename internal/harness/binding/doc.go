// SPDX-License-Identifier: Apache-2.0

// Package binding tests that MACs and signatures cover every field of the structs that carry them. It needs only the
// message table and a simulation, so it tests new message types automatically.
//
// # Statements
//
// A proof is a MAC or signature inside a message. A seal is the MAC or signature on the message's envelope. A statement
// is a struct, at any depth of a delivered message, that holds a proof. A list of signers and signatures counts as the
// proof of the enclosing struct. A whole message is also a statement if its seal does not cover all fields.
//
// A statement with its own proof must not rely on the seal, because the seal is lost when the statement is forwarded.
//
// # Trials
//
// A [Checker] first runs some simulations, and records the data that the correct nodes hash, sign and verify. It then
// tests each field of each statement type in trials. A trial repeats a run up to the statement's delivery, and tampers
// with the field. The trial flips the field's low or high bit, changes the length, or substitutes the value from
// another statement. The substitution replays the proof for another view, instance, epoch or request. Other trials
// deliver a whole message to another instance or epoch.
//
// All verifications are forced to succeed during that delivery. Otherwise an inner proof could fail first, and hide
// that the outer proof omits the field. A trial has one of three results:
//
//   - Bound: the receiver would detect the change. It verifies the proof against a different digest, signer or path.
//     Alternatively, it computes a different value for a digest in the statement, such as a batch digest.
//   - Accepted: the receiver verifies and computes the same values as before. The checker reports this as a finding.
//   - Dropped: the receiver does not verify the proof, for example because the tampered statement names another view. A
//     receiver in that view might accept the statement. The checker therefore requires that the field's full value
//     occurs in the hashed input of every recorded proof.
//
// The checker also reports message types, fields and kinds of proof that occurred in no run. reasons.go lists the
// exceptions.
//
// # Limits
//
// The checker does not test that a handler acts on a failed verification; mutation testing covers that. It does not
// decode statements inside byte strings. It cannot change the inputs of digests that receivers compute from their own
// state, such as history chains. It cannot check a boolean or always-zero field whose trials all end as Dropped. The
// file digests_test.go in each protocol's package therefore also tests the digest functions directly, with
// [fields.Unbound].
package binding
