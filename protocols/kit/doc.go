// SPDX-License-Identifier: Apache-2.0

// Package kit turns the rules of a BFT protocol with signed votes into a complete replica. Implement [Protocol],
// describe it in a [Spec], and pass Spec.Entry to edgebft.Main. The protocol then runs in the simulator and over TCP,
// with every application, attack and suite. "edgebft new protocol NAME --byzantine" writes a working module. For a
// protocol that builds a chain of blocks, start with [github.com/edgebft/edgebft/protocols/kit/blockchain], which
// implements Protocol and needs only the voting and commit rules.
//
// The protocol agrees on a batch of requests for slots 1, 2, 3, ... and calls [Replica.Decide] for each, in order.
// Clients, execution, replies, checkpoints, state transfer and membership changes are the kit's job.
//
//	to                         call on Replica                              and implement
//	propose                    HasWork, NextBatch, InWindow, Broadcast      Step
//	validate a proposal        WellFormed, Authentic                        Receive
//	vote                       Persist, Sign, Broadcast                     Start
//	count votes                Verify, VerifyCertificate; see Votes         Receive
//	commit                     Decide                                       NewDecision, Replay, Checkpoint, Restore
//	replace a leader           NewTimer, RoundTimeout, ReportViewChange     View
//	repair message loss        SendDecisions, Resend, CatchUp               Busy, Position, Retransmit
//	survive a lost disk        Recovering, RecoveryHorizon, FinishRecovery  Position
//
// # Obligations of a protocol
//
//   - Call Persist before sending a proposal or vote, and honour the records that Start receives.
//   - Neither propose nor vote while Recovering, or outside the window (InWindow).
//   - Bound every table that peers can fill. Drop messages that are far ahead, and call CatchUp.
//   - Retransmit only in Protocol.Retransmit. A replica that has work but makes no progress for one period (option
//     "resend", with exponential backoff) exchanges a [Status] with its peers, which triggers that method on both
//     sides.
//
// # Messages and codecs
//
// Put the message structs into one file, give each a Tag method, and run "go generate" to write their codecs:
//
//	//go:generate go run github.com/edgebft/edgebft/cmd/codecgen
//
//	type Vote struct {
//		View      uint64
//		Block     protocols.Digest
//		Signature []byte
//	}
//
//	func (*Vote) Tag() protocols.Tag { return 0xF001 }
//
// Then declare each type in Spec.Messages with [Message] or [Record]. The documentation of command codecgen lists the
// field types and their limits.
//
// # Membership changes
//
// A membership change replaces the Protocol with a new instance from Spec.New, which has the new N and F and starts at
// slot 1. The protocol needs no code for it.
package kit
