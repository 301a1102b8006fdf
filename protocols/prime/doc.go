// SPDX-License-Identifier: Apache-2.0

// Package prime implements Prime: Amir, Coan, Kirsch, Lane, "Prime: Byzantine Replication under Attack", TDSC 2011. Replicas spread and pre-order
// requests among themselves; the leader only orders summaries of that, so it can delay requests, and neither choose nor reorder them. How long it may
// delay follows from the round trips between the replicas. A caller takes [Protocol] like any other entry.
//
// # The paper's steps
//
//	PO-REQUEST, PO-ACK               Orderer.introduce, onPORequest, onPOAck, preorder
//	PO-SUMMARY                       Orderer.summarise, onSummary
//	PRE-PREPARE, PREPARE, COMMIT     Orderer.Make, Judge, and package phases
//	what is executed                 Orderer.eligible, expand, Apply
//	SUMMARY-MATRIX, turnaround       Orderer.challenge, covered, Period, onPing, onPong
//	a new leader                     Orderer.Act, and package phases (VIEW-CHANGE)
//	reconciliation                   Orderer.fetch, onFetch, onPreordered
//
// # Decisions
//
//  1. A PO-REQUEST has a batch. An originator sends one when its last one is pre-ordered or a batch is full, up to option window that are not executed.
//  2. One matrix is ordered at a time, and only when it has news: an idle cluster is silent. A matrix covers all that came meanwhile.
//  3. A replica votes for a matrix when it has the requests that this makes eligible, and the vote covers them. One slot takes 8,192 requests or 8 MiB and
//     then the rest of a batch, from all originators alike; what remains is the first of the next slot.
//  4. PRE-PREPARE is not forwarded: a replica that is left out gets DECISION. Missing requests are fetched whole, without erasure codes,
//     from f+1 replicas whose summaries cover them: one of these is correct, so a withheld batch costs one round trip.
//     A replica first waits up to two round trips for the original: see Orderer.fetchDelay.
//  5. A replica sends its matrix to the leader if no proposal covers it within a period, and measures the turnaround from there to the decision. It allows
//     tolerance times four round trips, and one period: the leader may have to finish a slot first. A round trip is that of a
//     PING or, if longer, the time in which an own batch has recently been pre-ordered, so that a burst of work or a full
//     link is not blamed on the leader. Turnarounds count for two periods of STATUS, round trips for four.
//  6. Pre-ordering has eras. A replica that lost its disk cannot know what it has acknowledged, so the others ask for a new era in their summaries. f+1 such
//     summaries in a matrix end the old one: all numbers begin again, and requests that were not executed are introduced anew. A replica can have that
//     done once in eight time-outs.
package prime
