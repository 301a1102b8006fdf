// SPDX-License-Identifier: Apache-2.0

// Package rbft implements RBFT: Aublin, Ben Mokhtar, Quéma, "RBFT: Redundant Byzantine Fault
// Tolerance", ICDCS 2013. Each node takes part in f+1 instances of PBFT that order the same
// requests at the same time. Only what the master instance orders is executed. The backup instances
// are the yardstick: nodes measure all instances, and when the master is slower than the best
// backup, all instances change their primaries together. Whenever the master's primary is faulty, a
// backup has a correct one. So a faulty primary can slow the service down only by as much as the
// measurements leave room for.
//
// The instances are [pbft.Orderer], which this package gives identifiers instead of requests,
// a rotation of primaries in which no node leads two instances, and its own trigger.
//
// # The paper's steps
//
//	1 REQUEST                 client.Invoke, verification.onRequest
//	2 PROPAGATE               propagation.onAccepted, onPropagate, onHave, copy
//	3 PRE-PREPARE             monitor.onReady, instance.onDispatched, pbft.Orderer
//	4 PREPARE                 instance.Ready holds it back until f+1 copies are here
//	5 COMMIT                  pbft.Orderer, instance.Deliver
//	6 REPLY                   execution, smr.Replica, client.onReply
//	monitoring (Δ, Λ, Ω)      monitor.onOrdered, endPeriod, timeRequest, checkAges
//	INSTANCE_CHANGE           monitor.vote, onInstanceChange, change, votes
//	blacklisting              verification.blacklist
//
// The modules of a node are its lanes, each a core if there are enough: execution,
// verification, propagation, dispatch and monitoring in one, and one for each instance.
//
// # Decisions
//
// Where the paper is silent or contradicts itself:
//
//  1. The master is compared with the best backup, not with the average: f-1 of the
//     backups may be led by accomplices.
//  2. A request is ready with f+1 copies, the node's own among them: it has checked the body
//     and sent PROPAGATE itself. Copies are counted by client, timestamp and digest of the
//     request without its signature. Two bodies for one timestamp are two requests, both of
//     which may be ordered; the first in the master's order is executed, and the client table takes the
//     other one for a duplicate. That is decided at execution alone.
//  3. A bad signature inside PROPAGATE is the fault of the node that sent it. Messages of a
//     blacklisted client are ignored, but requests that other nodes hand on for it are not: its
//     signature may have been good there. Blacklisting ends by itself (option blacklist).
//  4. A PRE-PREPARE with a request that is not ready here waits as a whole, and the node asks
//     the others for the missing requests. PREPAREs of other nodes do not replace them, as they do in
//     PBFT alone (pbft.OrdererConfig.StrictReady).
//  5. A request that was ordered before in this view makes a batch invalid; in another view a
//     primary may not have known of it. It counts and is executed once.
//  6. A request counts when it is ordered, whatever its execution results in. A backup gets no
//     credit for requests that the master ordered in an earlier period: after a stall the backup
//     would look faster than it is.
//  7. A period says something about throughput if the best backup has ordered 72 requests. With
//     few requests Δ is relaxed by three standard deviations of the ratio, and by one batch at the
//     edge of the period: monitor.limit. At 20,000 requests the limit is option delta.
//  8. Λ blames the master only for a request that a backup has ordered, while it waits as
//     well as when it is ordered. Ω compares a client's average with that of the best backup,
//     after 20 requests. Option omega_ratio, which the published prototype has, too, compares the latencies
//     of each client and of all together: where clients wait for their answers the master sets the
//     pace of all instances, and throughput shows nothing. A master that takes twice as long as the
//     backup in two windows in a row is replaced.
//  9. View and change counter are one number, the same for all instances of a node. Votes are
//     counted per value, for the next 8. A node that is further behind follows 2f+1 nodes whose
//     last votes are equal, or an instance that has accepted a NEW-VIEW.
//  10. The grace period after a change shields the new master from comparisons, not from the
//     question whether it orders anything. The wait for that doubles with each view that fails.
//  11. If f+1 nodes repeat their votes for that long, the others join them. The paper does not say
//     so; but then a faulty primary that serves f+1 correct nodes and not the f others would never be
//     replaced: no quorum sees a reason, and its accomplices may stop answering clients. Random
//     schedules found that. f liars and one unlucky node can cause changes in this way;
//     each makes the next wait twice as long.
//     A node that is content with the master again withdraws its vote, unless another one has
//     left the view already: that one may have counted it, and cannot come back.
//  12. Nothing throttles an instance. While the execution is behind, nodes take no new requests
//     of clients, so that all instances slow down alike.
//  13. The master's checkpoints are those of the service. A backup's is the digest of its order,
//     and a backup that lags jumps there: it keeps a request in memory until the second stable state
//     after it at the latest.
//  14. A node keeps the bodies of executed requests until a second stable checkpoint is past
//     them. A node that lacks a body which no other node has any more fetches the state.
//  15. A lost disk is lost for all instances: the execution logs the loss before any instance goes
//     on, and each goes on as a learner of PBFT. A learner proposes nothing, and recovers only
//     while others propose. So if it leads an instance, all nodes vote for a view in which it
//     leads none. Each node can cause one change in this way before it leads again.
//  16. PROPAGATE carries a request once. Copies that are missing are asked for and counted by
//     name, HAVE-REQUESTS, and f+1 nodes at a time are asked for a missing body.
//  17. With n > 3f+1 quorums follow n and f as in package pbft.
//  18. Members change by package epoch. The master's order decides: all instances end with the change, and f+1
//     new ones begin empty. What only a backup had ordered is ordered again. A new member votes in all
//     instances at once, and executes when it has a state.
//  19. A node checks a client's signature once, though verification and propagation both ask: its host remembers good signatures by signer
//     and digest (auth.Known). A request with another body has another digest, and a bad signature is never remembered.
//
// # Overload and thin links
//
// These rules only decide when a node or client sends or votes, so safety does not depend on them. Every wait has a bound.
//
//   - The options lambda, omega and period are lower bounds (pace.go). Λ is at least twice what a backup took for the
//     request, plus four of that backup's usual pauses between decisions; Ω is at least the backup's latency; a period
//     lasts at least 32 pauses. The master's own latency raises none of them, and one backup has a correct primary while
//     the master's is faulty. So censorship and a slow master are detected at any load, and a long queue is not.
//   - A master that misses Δ by less than the requests of one resend period gets two such periods to catch up
//     (mayCatchUp). It still has to reach Δ over the whole time, so a slow master is only replaced that much later.
//   - If no instance orders anything, the cause is the network rather than f primaries. A node then waits four usual
//     pauses, and longer while copies keep arriving or its send queues are long, up to 64 times new_view_timeout.
//   - Proposals and votes wait behind propagated requests. So that wait is also at least four times the delay of the
//     node's own link. And while that link has a backlog and the open requests fill an instance's pipeline twice, a node
//     parks the requests of clients (linkBusy). Only a backlog to more than f peers counts, which a slow master cannot
//     cause, so the backups still get the requests with which they outrun it.
//   - A missing body is asked for by name first, QUERY-REQUESTS. The answer travels behind the peer's PROPAGATE, so a node
//     fetches only what is not under way (inquire.go). Peers of an older release get FETCH-REQUESTS from the fourth
//     attempt on. Questions and votes are repeated at the measured pace, and not while the last one is queued.
//   - A client probes instead of retransmitting (package probe). A node that holds a request gets it ordered or votes
//     against the master, so only nodes that lack it get the body again. A node that holds pending_max requests or
//     256 MiB refuses more with BUSY (intake.go).
//   - A client with several requests to make starts with two open ones, and adapts that limit (type client).
//
// What it is not: there are no separate network interfaces (hosts give each peer a queue and
// a budget of its own), and no change of the master instance.
package rbft
