// SPDX-License-Identifier: Apache-2.0

// Package rbft implements RBFT: Aublin, Ben Mokhtar, Quéma, "RBFT: Redundant Byzantine Fault Tolerance", ICDCS 2013.
//
// Select it as protocol "rbft" in a scenario or cluster, or pass [Protocol] to a host. [Options] lists its settings,
// and [Attacks] returns the attacks of the paper.
//
// Each node runs f+1 PBFT instances that order the same requests concurrently. Only the master instance's order is
// executed. The backup instances are a performance reference: when the master is slower than the best backup, all
// instances change their primaries together. If the master's primary is faulty, at least one backup has a correct
// primary, so a faulty primary can slow the service only within the tolerance of the monitoring.
//
// Each instance is a [pbft.Orderer]. This package supplies request identifiers instead of requests, a primary rotation
// in which no node leads two instances, and the trigger for view changes.
//
// # The paper's steps
//
//	Step                      Implemented by
//	1 REQUEST                 client.Invoke, verification.onRequest
//	2 PROPAGATE               propagation.onRequest, onPropagate, onHave, countPropagate
//	3 PRE-PREPARE             monitor.onReady, instance.onDispatched, pbft.Orderer
//	4 PREPARE                 instance.Ready delays it until f+1 nodes have propagated the request
//	5 COMMIT                  pbft.Orderer, instance.Deliver
//	6 REPLY                   execution, smr.Replica, client.onReply
//	monitoring (Δ, Λ, Ω)      monitor.onOrdered, endPeriod, recordLatency, checkRequestAges
//	INSTANCE_CHANGE           monitor.vote, onInstanceChange, changeView
//	blacklisting              verification.blacklist
//
// Each module runs in its own lane, on its own core if available. The lanes are execution, verification, propagation,
// dispatch with monitoring, and one per instance.
//
// # Decisions
//
// The paper is silent or contradicts itself on the following points.
//
// Safety of requests and state:
//
//  1. A request is ready once f+1 nodes, including the local node, have verified its body and sent PROPAGATE. These
//     messages are matched by client, timestamp and the digest of the request without its signature. Two bodies with
//     one timestamp are two requests, and both may be ordered. The first in the master's order is executed; the client
//     table discards the second at execution time. After that a node accepts no further body for the timestamp, and
//     prunes the others as soon as it is full.
//  2. An invalid signature inside PROPAGATE is attributed to the sending node. A blacklisted client's messages are
//     ignored, but its requests are still accepted from other nodes, which may have received a valid signature.
//     Blacklisting expires (option blacklist).
//  3. A PRE-PREPARE is held until all its requests are ready locally, and the node fetches the missing ones. Unlike in
//     plain PBFT, PREPAREs from other nodes are no substitute (pbft.OrdererConfig.StrictReady).
//  4. A batch is invalid if it repeats a request ordered in the same view. Repeats across views are allowed, because
//     the new primary may have missed the first. The request is counted and executed once.
//  5. The master's checkpoints cover the service state. A backup's checkpoint is the digest of its order, and a lagging
//     backup skips to it. A backup keeps a request in memory for at most two more stable checkpoints.
//  6. With n > 3f+1, quorum sizes are computed from n and f as in package pbft.
//  7. Reconfiguration uses package epoch and follows the master's order: all instances stop, and f+1 empty instances
//     start. Requests that only a backup had ordered are ordered again. A new member votes in all instances
//     immediately, and executes after its state transfer.
//  8. A node verifies a client's signature once for both verification and propagation, because the host caches valid
//     signatures by signer and digest (auth.Known). A different body has a different digest, and invalid signatures are
//     never cached. A signature inside the operation does not replace the client's: it covers neither the client nor
//     the timestamp, so a Byzantine node could use it to consume another client's timestamps.
//
// Liveness: instance changes and recovery:
//
//  9. The view number is also the instance change counter, and is shared by a node's instances. Votes are counted
//     separately for each of the next 8 views. A node that lags further follows 2f+1 nodes whose latest votes match, or
//     an instance that has accepted a NEW-VIEW.
//  10. The grace period after an instance change suspends comparisons, but not the progress timeout, which doubles with
//     each failed view. Once a backup has begun the view, the master must begin it within half of that timeout, or four
//     times the backup's time if longer (viewStartTimeout).
//  11. If f+1 nodes keep voting for the length of that timeout, the others join them. Without this addition to the
//     paper, a faulty primary that serves only f+1 correct nodes would never be replaced: no quorum suspects it, and
//     its accomplices may stop answering clients. The rule lets f Byzantine nodes and one correct node that wrongly
//     suspects the master force instance changes, but each change doubles the timeout. A node that no longer suspects
//     the master withdraws its vote, unless another node has already left the view: that node may have counted the vote
//     and cannot return. Votes to leave a later view count among the f+1, because such a node repeats no other.
//  12. A node prunes the body of an executed request after two stable checkpoints. A node that needs a body which all
//     others have pruned fetches the recently executed batches, or else a snapshot.
//  13. Disk loss affects all instances: the execution lane logs the loss, then each instance resumes as a PBFT learner.
//     A learner proposes nothing and recovers only while others propose. If it leads an instance, all nodes therefore
//     vote for a view in which it leads none. A node can cause one such change before it leads again.
//  14. PROPAGATE carries a request body once. Its retransmission carries only the identifier (HAVE-REQUESTS). A
//     missing body is requested from f+1 nodes at a time.
//
// Tuning of the monitoring:
//
//  15. The master is compared with the best backup, not with the average, because f-1 backups may have colluding
//     primaries.
//  16. A request counts when it is ordered, regardless of its execution result. A backup gets no credit for requests
//     that the master ordered in an earlier period: after a stall the backup would look faster than it is.
//  17. Throughput is compared only if the best backup ordered at least 72 requests in the period. For small samples, Δ
//     is relaxed by three standard deviations of the ratio and by one batch at the period's boundary
//     (minThroughputRatio). At 20,000 requests the limit equals option delta.
//  18. Λ applies only to requests that a backup has ordered, and is checked both while they wait and when the master
//     orders them. Ω compares a client's mean latency in the master and in the best backup, after 20 requests. Option
//     omega_ratio, also in the published prototype, compares latencies per client and overall: with closed-loop clients
//     the master paces all instances, so their throughputs do not differ. A master with twice the backup's latency in
//     two consecutive windows is replaced. The second window counts only requests that were dispatched after the first
//     had ended. If the backups have too few samples, it stays open until the master has ordered 20 requests. A master
//     that is fast in every second window is bounded only by Δ, Ω and Λ. A new master has at least 8Λ for the requests
//     that it inherits.
//  19. Instances are not throttled individually. While execution lags, nodes accept no new client requests, so the
//     backpressure slows all instances equally.
//
// # Tuning for overload and slow links
//
// These rules only decide when a node or client sends or votes, so safety does not depend on them. Every wait is
// bounded.
//
//   - The options lambda, omega and period are lower bounds (pace.go). Λ is at least twice a backup's latency for the
//     request, plus four of that backup's usual intervals between decisions; Ω is at least the backup's latency; a
//     period lasts at least 32 such intervals. The master's own latency raises none of them, and one backup has a
//     correct primary while the master's is faulty. So censorship and a slow master are detected at any load, and long
//     queues cause no vote.
//   - A master that misses Δ by less than the requests of one resend period gets two such periods to catch up
//     (masterMayCatchUp). It still has to reach Δ over the whole time, so a slow master is only replaced that much
//     later.
//   - If no instance orders anything, the cause is the network rather than f primaries. A node then waits four usual
//     decision intervals, and longer while PROPAGATEs keep arriving or its send queues are long, up to 64 times
//     new_view_timeout.
//   - Proposals and votes wait behind propagated requests. So that wait is also at least four times the delay of the
//     node's own link. And while that link has a backlog and the open requests fill an instance's pipeline twice, a
//     node parks the requests of clients (linkBusy). Only a backlog to more than f peers counts, which a slow master
//     cannot cause, so the backups still get the requests with which they outrun it.
//   - Under load, PROPAGATE collects requests for a 32nd of their latency, at most an eighth of a resend period
//     (batchDelay). The wait precedes all instances, so a slow master passes at most that share of its delay on to a
//     backup.
//   - A missing body is first queried by identifier (QUERY-REQUESTS). The answer is queued after the peer's PROPAGATE,
//     so a node fetches only bodies that are not in flight (fetch.go). Peers of an older release get FETCH-REQUESTS
//     from the fourth attempt on. Queries and votes are repeated at the measured pace, and never while the previous
//     copy is queued.
//   - A client probes instead of retransmitting (package probe). A node that holds a request gets it ordered or votes
//     against the master, so only nodes that lack it get the body again, until the client's backstop expires. A node
//     that holds pending_max requests or 256 MiB refuses more with BUSY (intake.go).
//   - A client with several requests to make starts with one open request, and adapts that limit (type client). While
//     no node answers its probes, it probes only for its oldest request.
//
// # The option edge
//
// The option saves airtime on a shared channel. Quorums, signatures, logs and the monitor's tests are unchanged.
//
// ANNOUNCE replaces PROPAGATE (announce.go). It lists clients and timestamps, with one digest over the requests'
// digests. The receiver counts it as a PROPAGATE only if the bodies that it has verified itself give that digest. So
// decision 1 still holds: a ready request is stored locally, and f other nodes have vouched for exactly that body.
//
//   - A node that lacks an announced body waits for the client's copy, for an eighth of the fastest instance's latency
//     (bodyWait). It then sends WANT-BODIES to each of the first f+1 announcers. One of these is correct, so a request
//     that one correct node holds reaches all, and withholding gains nothing. Lost messages are recovered as in
//     decision 14.
//   - If the digests differ, the nodes compare full identifiers. A client that has signed two bodies for one timestamp
//     gets PROPAGATE from then on, so it cannot keep spoiling the groups of other clients.
//   - A peer can make a node hold 64 announcements of 256 keys, and send it each body and identifier once.
//
// A faulty client that omits a node delays the whole group there, by bodyWait and a round trip. If that node is a
// primary, only its instance is delayed. Two rules keep this out of the comparison of the instances.
//
//   - A delayed backup would shield a slow master. So a peer that fetches more than once in 16 groups gets PROPAGATE
//     (takeFullGroup), unless its link is congested. Neither this rule nor bodyWait depends on the master's latency.
//     The backup's mean latency grows by about bodyWait and a 16th of a round trip. For a single client, or on a
//     congested link, it may grow by the whole round trip.
//   - A delayed master would be replaced. So once the master fails a comparison (Δ, Ω or omega_ratio), a node uses
//     PROPAGATE to all peers, as published. It votes only if the master fails again on samples that were all taken in
//     that time (announce_control.go). A client that pauses only postpones the decision. A master that is slow only
//     between suspensions gains one period in 65 against Δ, and a third of the windows against Ω. Λ and the progress
//     timeout are deadlines, and apply at once. With f > 1, up to f-1 nodes that a client omits together with the
//     primary may still vote, which matters only if Byzantine nodes join them (decision 11).
//
// Each copy of REQUEST has only its receiver's MAC. No node checks or forwards another node's MAC, so nothing is lost.
// Nodes accept both forms, with and without the option.
//
// A client omits the nodes whose send queues lag by more than an eighth of its latency (firstRecipients). They would
// fetch the body anyway, and their queues would keep growing. At least f+1 nodes get a copy, so a correct node announces
// it, and retransmissions omit no node. To the nodes this is the attack few-nodes, which they must tolerate in any case.
//
// All instances multiply batch_max and divide pipeline by f, at most by 4. PBFT is safe with any values.
//
// # Limitations
//
// Not implemented: separate network interfaces (hosts give each peer its own queue and budget instead), and changing
// which instance is the master.
package rbft
