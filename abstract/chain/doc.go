// SPDX-License-Identifier: Apache-2.0

// Package chain implements Chain, the instance of Abstract with the highest throughput: Guerraoui, Knežević, Quéma,
// Vukolić, "The Next 700 BFT Protocols", EuroSys 2010, section on Aliph. Pass [Kind] to abstract.Compose.
//
// Requests go from the head, replica 0, through all replicas to the tail, which answers. Each replica sends and
// receives one message per batch. Instead of comparing 3f+1 answers the client gets one with the MACs of the last f+1
// replicas, and chain authenticators make sure that correct replicas before them appended the same requests: each
// replica makes MACs for the next f+1 replicas and checks those of the previous f+1, one of which is correct.
//
//	Step                           Implemented by
//	REQ to the head                caller.Call
//	order, execute, CHAIN          instance.Request, Flush, forward
//	verify MACs, execute, forward  instance.Receive, check, authenticateReply, forward
//	RESP from the tail             instance.authenticateReply
//	commit on f+1 valid MACs       caller.Receive
//
// # Batches
//
// The chain authenticator has up to (f+1)(f+2)/2 MACs, whatever the size of the batch. On a long chain, the head
// therefore spaces small batches by an eighth of the time that a batch takes through the chain (pacing.go). It measures
// that time by receipts from the tail. A receipt is a CHAIN without requests, which is an addition to the paper.
//
// Receipts affect only timing, and without them the head does not wait. The measured time is capped at n times delta, so
// a Byzantine replica can cause a wait of less than an eighth of a client's timeout. It could delay CHAIN itself for
// longer. Early receipts and Byzantine clients can only shorten the wait.
//
// # The option edge
//
// CHAIN is sent in packed form, which omits the bytes that repeat from one request to the next. The receiver restores
// the CHAIN and checks it as usual; the chain authenticator covers the restored requests.
//
// RESP is sent as SHORT-RESP. It omits the instance and the timestamp, which the client knows and the MACs still cover,
// so a reply to another request does not verify. It also omits the history digest, which the client could only compare
// among the last f+1 replicas. These have already compared it: each verifies the MACs of its f+1 predecessors on the
// batch and the preceding history before it authenticates a reply. The attacks forged-chain and stale-reply aim at the
// two messages.
//
// # Decisions: safety
//
//   - The chain authenticator covers the digest of the history before the batch, which ties all replicas to one init
//     history and one order.
//   - Only the last f+1 replicas execute a batch before they forward it, because their MACs cover the results. The
//     others forward it once it is logged, and verify its signatures meanwhile. This is safe because a commit needs the
//     request in every correct replica's history, and a logged request is in the replica's ABORT (decision 15 of
//     package abstract).
//   - With n > 3f+1, the last f+1 replicas still authenticate the reply, and nothing else changes.
//
// # Decisions: liveness and tuning
//
//   - A message that does not extend the local history is dropped; the client's timeout ends the stall.
//   - The head sends a batch when it is full, or when the head has executed the previous ones and its wait is over. A
//     portal's bundle of 4 KiB or more also ends its batch.
//   - The head aborts for low load when it has served a single client for low_load, with at least two requests. The
//     other replicas sign that reason if they have observed the same.
package chain
