// SPDX-License-Identifier: Apache-2.0

// Package bullshark implements the partially synchronous Bullshark over Narwhal: Spiegelman, Giridharan, Sonnino, Kokoris-Kogias, "Bullshark: DAG
// BFT Protocols Made Practical", CCS 2022; Danezis et al., "Narwhal and Tusk", EuroSys 2022. All replicas build a graph of certified headers in
// rounds; the order is read from the graph and costs no message. A caller takes [Protocol] like any other entry. Requests, checkpoints, state
// transfer and retransmission are those of package slots.
//
// # The papers' steps
//
//	BATCH                          Orderer.seal, onBatch
//	HEADER, leaving a round        Orderer.advance, mayLeave, onHeader
//	ACK                            Orderer.acknowledge, onAck
//	CERT                           Orderer.certify, onCert
//	anchors, direct commit         Orderer.anchorOf, commit
//	earlier anchors, histories     Orderer.order, deliver
//	garbage                        Orderer.cut, collect
//	catching up                    Orderer.fetch, onFetch, onVertex (FETCH, VERTEX), help
//	restart, lost disk             Orderer.Start, graduate
//
// # Decisions
//
//  1. A header names its parents by their authors: an author has at most one certified header in a round. Who acknowledges it has their certificates.
//  2. Each delivered header is one slot, so that a slot is bounded whatever n is. Option checkpoint counts n of them.
//  3. An anchor is committed directly by n-q+1 links, which is f+1 for n = 3f+1: so many meet any q parents.
//  4. When an anchor of round R is delivered, all replicas ignore headers below R - depth. An author puts its requests into another header when the
//     one that had them lies below that; the client table drops what is ordered twice.
//  5. Weak links lead to late headers with requests; they count for histories, and not for anchors. A round also waits a little for such headers
//     (option linger), but not for an author whose last header outlasted that wait and is still not certified. So a
//     Byzantine author whose batches never come delays one round in depth, and not every round.
//  6. A client sends to one replica, and to all when it waits for too long; then it moves on to the next. A replica leaves out requests that it sees in the header of another one, once.
//  7. Full batches leave at once, up to option batches for the next header. The rest leaves with the header, which does not wait for more. An author
//     has one header with requests at a time that is not certified.
//  8. A replica makes headers while it has requests, while recent headers with requests are not delivered, and when another one has made one of
//     a later round. So an idle cluster is silent. One that is late skips rounds, but not one that the others cannot leave.
//  9. Certificates are logged before the ACK that rests on them. Otherwise a power cut could leave a certified header whose parent nobody can prove.
//  10. A replica that lost its disk makes and acknowledges headers only in rounds that are more than two above the horizon.
//  11. Fast skip (option leaders): a replica does not wait for the anchor of an author that has sent no header since it
//     last missed its turn. That only ends a timer early; the schedule of anchors, on which safety rests, is unchanged.
//     With round-robin a dead author costs a timeout every 2n rounds.
//
// # Limits
//
// While no anchor commits, the graph grows by n headers with each round. Workers on machines of their own are not modelled.
package bullshark
