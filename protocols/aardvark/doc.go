// SPDX-License-Identifier: Apache-2.0

// Package aardvark implements Aardvark: Clement, Wong, Alvisi, Dahlin, Marchetti, "Making Byzantine Fault Tolerant
// Systems Tolerate Byzantine Faults", NSDI 2009. It is a variant of PBFT that trades best-case for worst-case
// performance. Requests are signed, so a client cannot make replicas disagree on their validity. A primary must do more
// than avoid a timeout: it must propose without pauses, treat clients fairly, and be nearly as fast as the best of its
// predecessors. The required throughput rises until the primary misses it, so views change regularly even without
// faults.
//
// Ordering, view changes and recovery are those of package pbft; this package only adds reasons to leave a view.
//
// # The paper's steps
//
//	signed REQUEST             NewClient, Orderer.Submit, monitoringShell.Ready
//	PRE-PREPARE to REPLY       pbft.Orderer, smr.Replica
//	heartbeat                  Orderer.onTick, heartbeat
//	required throughput        monitoringShell.Deliver, throughputMonitor
//	fairness                   Orderer.onTick, onForward, monitoringShell.Deliver, fairnessMonitor
//	vote for a view change     Orderer.complain, countComplaints
//
// The constants (90 %, 1 % per checkpoint, 5 s) are those that Aublin, Ben Mokhtar and Quéma report in "RBFT",
// ICDCS 2013. The attack slow-primary is also from that paper.
//
// # Decisions
//
//  1. A replica whose monitor suspects the primary sends COMPLAINT and keeps voting. A replica also complains once it
//     has f+1 complaints, and leaves the view once it has 2f+1. Monitors of different replicas rarely agree to the
//     millisecond, and a replica that sent VIEW-CHANGE alone could not return to the view. A VIEW-CHANGE counts as a
//     complaint.
//  2. PBFT's timers are kept, and they alone ensure liveness. So complaints are not logged, and a restarted replica has
//     no required throughput.
//  3. Clients send to all replicas, so that backups know when a request is pending. The heartbeat timer runs only then:
//     an idle cluster sends nothing and sets no timer. Both proposals and decisions count as heartbeats.
//  4. A backup forwards a request to the primary (FORWARD) half a heartbeat timeout before it blames the primary for
//     that request. Otherwise a client that leaves out the primary could end every view. The backup forwards only if
//     the primary seems to lack the request: another client was served twice meanwhile, or no proposal is in flight for
//     half a heartbeat timeout. A request that waits in a long queue is thus neither sent again nor held against the
//     primary, and no primary is accused of unfairness without FORWARD.
//  5. The heartbeat timeout doubles whenever it expires, up to view_change_timeout_max. It halves after a view of at
//     least one checkpoint interval in which a quarter of the timeout would have been enough. So a wide-area cluster
//     finds its own value, at the cost of a few initial view changes. A backup whose own timers run late, because a
//     burst of requests occupies its cores, extends the current timeout accordingly. PBFT's timers bound this
//     extension. The heartbeat timeout is at least four times the round-trip time that PBFT measures, which the primary
//     cannot influence.
//  6. The throughput of a view is its mean since its first decision, evaluated at checkpoints once a whole interval has
//     passed. Single intervals vary by more than a tenth under a steady load. Requests that were executed before do not
//     count, nor do pauses that are longer than the grace period.
//  7. The required throughput also applies during the grace period, but does not rise. If there is no earlier view to
//     compare with, nothing is required during the grace period, and the requirement then starts at 90 % of the view's
//     own throughput.
//  8. A primary is unfair if, after a forwarded request should have reached it, it orders more than two requests
//     (option overtake) of one other client first. Only the oldest request is watched.
//  9. A replica cannot tell a lower load from a slower primary. When the load falls, up to n primaries miss the
//     required throughput, so their views end early. When the load rises, the required throughput is temporarily too
//     low, which slow-primary exploits.
//
// Not implemented: per-peer network interfaces and queues beyond those that the host provides for all protocols, the
// MAC around a request's signature, and blacklisting. Floods therefore cost as much as in PBFT with signed requests.
package aardvark
