// SPDX-License-Identifier: Apache-2.0

// Package chain implements Chain, the instance of Abstract with the highest throughput: Guerraoui, Knežević, Quéma,
// Vukolić, "The Next 700 BFT Protocols", EuroSys 2010, section on Aliph. Requests go from the head, replica 0, through
// all replicas to the tail, which answers. Each replica sends and receives one message per batch. Instead of comparing
// 3f+1 answers the client gets one with the MACs of the last f+1 replicas, and chain authenticators make sure that
// correct replicas before them did the same: each replica makes MACs for the next f+1 replicas and checks those of the
// previous f+1, one of which is correct.
//
//	REQ to the head               caller.Call
//	place, execute, CHAIN         instance.Request, Flush, forward
//	check all MACs, execute, pass instance.Receive, check, answer, forward
//	RESP of the tail              instance.answer
//	commit on f+1 valid MACs      caller.Receive
//
// # Decisions
//
//   - The chain authenticator covers the digest of the history before the batch, which ties
//     all replicas to one init history and one order.
//   - Only the last f+1 replicas execute a batch before they pass it on, because their MACs cover the results. The others
//     pass it on when they have logged it, and verify its signatures while it travels. This is safe because a commit
//     needs a request in every correct replica's history, and a logged request is in its ABORT (decision 15 of package
//     abstract).
//   - The head sends a batch when it is full, or when the head has executed the previous ones.
//   - With n > 3f+1 the last f+1 replicas answer, and nothing else changes.
//   - A message that does not match the local history is dropped; the client's timeout ends the stall.
//   - Low load: the head ends the instance when only one client has been served for low_load
//     and got at least two requests through; the others sign that reason if it holds for
//     them too.
package chain
