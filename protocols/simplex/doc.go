// SPDX-License-Identifier: Apache-2.0

// Package simplex implements two protocols with rotating leaders and all-to-all votes. Register the entries that
// [Simplex] and [Minimmit] return.
//
//   - Simplex (Chan and Pass, TCC 2023) needs 3f+1 replicas and commits in three message delays.
//   - Minimmit (Chou, Lewis-Pye and O'Grady, 2025) needs 5f+1 replicas and commits in two.
//
// This package holds only their rules; package blockchain supplies the rest and documents the limits.
//
// # The papers' steps
//
//	                                   Simplex           Minimmit
//	choose a parent, PROPOSE           propose           propose
//	check the parent, NOTARIZE         onPropose         onPropose
//	notarization: next view            onNotarization    onMNotarization
//	FINALIZE                           onNotarization
//	NULLIFY on a timeout               onTimeout         onProposalTimeout
//	NULLIFY on M conflicting votes                       onContradiction
//	nullification: next view           onNullification   onNullification
//	commit                             onFinalization    onLNotarization
//
// Both protocols are safe because a view whose block is committed has no nullification and no other notarization, so
// every later notarized block extends that block.
//
// # Decisions
//
//  1. Simplex follows Commonware's specification: NULLIFY replaces the vote for a dummy block, and a proposal names its
//     parent instead of carrying the chain. A proposal counts as its leader's NOTARIZE. Leaders rotate round-robin.
//  2. The leader extends the notarized block of the highest view; in Minimmit, the first of several in that view.
//  3. With D as the assumed bound on the message delay, the proposal timeout (2D) is the option "round_timeout", and
//     Simplex's view timeout (3D) is 1.5 times that option. Both adapt to the measured round trip, and double after
//     every f+1 timeouts without a commit.
//  4. A replica votes for a proposal, and stops the proposal timer, only when all ancestors of the proposed block are
//     present. A replica sends no NOTARIZE after NULLIFY.
//  5. A notarization of an earlier view still triggers FINALIZE in Simplex, and NOTARIZE in Minimmit, unless the
//     replica has sent NULLIFY for that view. Neither vote waits for the block, which f+1 correct replicas have logged.
//  6. Certificates are forwarded only to the next leader. If Byzantine voters withhold their votes from a replica, that
//     replica can therefore fall behind by more than one message delay: by up to twice the option "resend", plus a
//     round trip.
//  7. Fast skip (option "leaders"): a replica sends NULLIFY at once if the leader missed an earlier view and has sent
//     no vote since. Idleness therefore never looks like a crash. Skipped views count as view changes.
//  8. Minimmit keeps M = 2f+1 and L = n-f in clusters of more than 5f+1 replicas. Checkpoints and recovery from a lost
//     disk need n-f replicas too.
package simplex
