// SPDX-License-Identifier: Apache-2.0

// Package binding tests that MACs and signatures bind every field of the statements that carry them. It needs only the
// message table and a simulation, so a new message type is tested without any declaration.
//
// # Statements
//
// A [Checker] taps the correct nodes of some runs and records what they hash, sign and verify. A statement is a struct,
// at any depth of a delivered message, that holds a MAC or a signature. A list of signers and signatures belongs to the
// struct around it. A message that its seal does not cover completely is also a statement. The seal never counts for a
// statement with a proof of its own, because the seal is lost when the statement is forwarded.
//
// # Trials
//
// For each field of each type of statement, the checker repeats a run up to the delivery and falsifies the field: it
// flips the low bit, flips the high bit, changes the length, or substitutes the value of another statement, which
// replays the proof under another view, instance, epoch or request. It also delivers whole messages on the path of
// another instance or epoch. All verifications succeed during that step, so that an inner proof cannot hide a gap in
// an outer one. A trial has one of three results:
//
//   - Bound: the receiver verifies the statement's proof against another digest, signer or path, or it computes another
//     value for a digest that the statement carries, such as a batch digest.
//   - Accepted: it verifies and computes the same values as before. This is a finding.
//   - Dropped: it does not verify the proof, for example because it is in another view. A receiver in that view might
//     accept the statement, so the field must occur at full width in the hashed input of every recorded proof.
//
// Message types, fields and kinds of proof that no run showed are findings too. reasons.go lists the exceptions.
//
// # Limits
//
// The checker does not test that a handler acts on a failed verification; mutation testing does. It does not decode
// statements inside byte strings, and cannot change the inputs of digests that receivers compute from their own state,
// such as history chains. If all changes of a field are dropped, it cannot check a boolean or a value that is always
// zero. The digests_test.go of each package therefore also tests the digest functions directly, with [fields.Unbound].
package binding
