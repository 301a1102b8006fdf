// SPDX-License-Identifier: Apache-2.0

// Package bullshark implements the partially synchronous Bullshark over Narwhal: Spiegelman, Giridharan, Sonnino,
// Kokoris-Kogias, "Bullshark: DAG BFT Protocols Made Practical", CCS 2022; Danezis et al., "Narwhal and Tusk", EuroSys
// 2022. All replicas build a DAG of certified headers in rounds; the order is derived from the DAG without further
// messages. [Protocol] returns the registry entry. Requests, checkpoints, state transfer and retransmission are those
// of package kit.
//
// # The papers' steps
//
//	BATCH                          Orderer.sendBatches, onBatch
//	HEADER, leaving a round        Orderer.tryCreateHeader, mayLeave, onHeader
//	ACK                            Orderer.acknowledge, onAck
//	CERT                           Orderer.certify, onCert
//	anchors, direct commit         Orderer.anchorOf, commit
//	earlier anchors, histories     Orderer.deliverAnchors, deliver
//	garbage collection             Orderer.cutoffRound, collectGarbage
//	catching up                    Orderer.fetch, onFetch, onVertex (FETCH, VERTEX), retransmit
//	restart, lost disk             protocol.Start, Orderer.tryFinishRecovery
//
// # Decisions
//
//  1. A header names its parents by their authors: an author has at most one certified header in a round. A replica
//     acknowledges a header only if it holds the parents' certificates.
//  2. Each delivered header is one slot, so that the size of a slot is bounded independently of n. The option
//     "checkpoint" is in units of n slots.
//  3. An anchor is committed directly by n-q+1 links, which is f+1 for n = 3f+1: any n-q+1 headers intersect any q
//     parents.
//  4. Once an anchor of round R is delivered, all replicas ignore headers below round R-depth (option "depth"). If an
//     undelivered header falls below that round, its author puts the requests into a new header; the client table drops
//     duplicates.
//  5. Weak links point to late headers with requests. They extend a causal history, but do not count towards committing
//     an anchor. A replica also stays in a round briefly to wait for such headers (option "linger"), but not for an
//     author whose last header outlasted that wait and is still not certified. So a Byzantine author whose batches
//     never arrive delays only one round per "depth" rounds.
//  6. A client sends to one replica. After a timeout it sends to all, and then switches to the next replica. A replica
//     postpones proposing a request that is in another replica's header, but only once per request.
//  7. Full batches are sent immediately, up to the limit per header (option "batches"). The remainder is sent with the
//     header, which does not wait for more requests. An author has at most one uncertified header with requests.
//  8. A replica creates headers while it has requests, while recent headers with requests are undelivered, and when
//     another replica has created a header in a later round. An idle cluster is therefore silent. A lagging replica
//     skips rounds, except a round that the others cannot complete without it.
//  9. Certificates are logged before the ACK that depends on them. Otherwise a power failure could leave a certified
//     header whose parent no replica can prove.
//  10. A replica that lost its disk makes and acknowledges headers only in rounds that are more than two above its
//     recovery horizon (see package kit), and only after it has delivered an anchor above the horizon.
//  11. Fast skip (option "leaders"): if an author failed to provide its last anchor and has sent no header since, a
//     replica does not wait for that author's next anchor. That only ends a timer early; the schedule of anchors, on
//     which safety rests, is unchanged. With plain round-robin, a crashed author costs a timeout every 2n rounds.
//
// # Limits
//
// While no anchor commits, the graph grows by n headers with each round. Workers on machines of their own are not modelled.
package bullshark
