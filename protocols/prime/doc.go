// SPDX-License-Identifier: Apache-2.0

// Package prime implements Prime: Amir, Coan, Kirsch, Lane, "Prime: Byzantine Replication under Attack", TDSC 2011.
// Replicas disseminate and pre-order requests among themselves; the leader only orders summaries of the pre-ordering,
// so it can delay requests but can neither choose nor reorder them. The leader's allowed delay is derived from the
// round-trip times between the replicas. [Protocol] returns the registry entry.
//
// # The paper's steps
//
//	PO-REQUEST, PO-ACK               Orderer.sendPORequests, onPORequest, onPOAck, extendPreorderedPrefix
//	PO-SUMMARY                       Orderer.sendSummary, onSummary
//	PRE-PREPARE, PREPARE, COMMIT     Orderer.Make, Judge, and package phases
//	what is executed                 Orderer.computeEligibleSeqs, selectBatches, Apply
//	SUMMARY-MATRIX, turnaround       Orderer.startTurnaround, endTurnaroundIfCovered, Period, onPing, onPong
//	a new leader                     Orderer.Act, and package phases (VIEW-CHANGE)
//	reconciliation                   Orderer.fetch, onFetch, onPreordered
//
// # Decisions
//
//  1. A PO-REQUEST carries a batch. The batch's originator sends the PO-REQUEST once its previous batch is pre-ordered
//     or the new batch is full. The option "window" limits each originator's unexecuted batches.
//  2. One matrix (the latest PO-SUMMARY of each replica) is ordered at a time, and only if it covers new requests, so
//     an idle cluster is silent. A matrix covers everything that arrived since the previous matrix.
//  3. A replica votes for a matrix once it holds the requests that the matrix makes eligible, and the vote also covers
//     those requests. A slot takes 8,192 requests or 8 MiB, plus the rest of the last batch, evenly from all
//     originators; the remainder goes first in the next slot.
//  4. PRE-PREPARE is not forwarded: a replica that the leader omits receives DECISION instead. Missing requests are
//     fetched whole, without erasure codes, from f+1 replicas whose summaries cover them: one of these replicas is
//     correct, so a withheld batch costs one round trip. A replica first waits up to two round trips for the original:
//     see Orderer.fetchDelay.
//  5. A replica sends its matrix to the leader if no proposal covers the matrix within one period (option "period"),
//     and measures the turnaround from then until the decision. The allowed turnaround is four round trips times the
//     option "tolerance", plus one period, because the leader may have to finish a slot first. The round trip is
//     measured by PING. If pre-ordering one of the replica's own batches recently took longer, that time is used
//     instead, so that a burst of work or a saturated link is not blamed on the leader. Measured turnarounds are kept
//     for two STATUS periods, and pre-ordering times for four.
//  6. Pre-ordering is divided into eras. A replica that lost its disk has no record of its acknowledgements, so the
//     others request a new era in their summaries. f+1 such summaries in a matrix end the old era: sequence numbers
//     restart, and unexecuted requests are introduced again. A replica can force a new era at most once per eight round
//     timeouts.
package prime
