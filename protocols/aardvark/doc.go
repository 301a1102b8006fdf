// SPDX-License-Identifier: Apache-2.0

// Package aardvark implements Aardvark: Clement, Wong, Alvisi, Dahlin, Marchetti, "Making Byzantine
// Fault Tolerant Systems Tolerate Byzantine Faults", NSDI 2009. It is PBFT that gives up some of its
// best case for a better worst one. Requests are signed, so that a client cannot make replicas disagree on
// them. And a primary has to do more than avoid a time-out: it must propose without pauses, pass no client
// over, and be nearly as fast as the best of its predecessors. That bar rises until it is missed, so views
// change regularly, also when all is well.
//
// Ordering, view changes and recovery are those of package pbft; this package only adds reasons to leave a view.
//
// # The paper's steps
//
//	signed REQUEST             NewClient, Orderer.Submit, shell.Ready
//	PRE-PREPARE to REPLY       pbft.Orderer, smr.Replica
//	heartbeat                  Orderer.onTick, heartbeat
//	required throughput        shell.Deliver, expectation
//	fairness                   Orderer.onTick, onForward, shell.Deliver, suspect
//	vote for a view change     Orderer.complain, tally
//
// The constants (90 %, 1 % per checkpoint, 5 s) are those that Aublin, Ben Mokhtar and Quéma report in "RBFT",
// ICDCS 2013. So is the attack slow-primary.
//
// # Decisions
//
//  1. A replica whose monitor finds fault sends COMPLAINT and goes on voting. It joins f+1 complaints, and leaves the
//     view with 2f+1. Monitors of different replicas rarely agree to the millisecond, and one that
//     sent VIEW-CHANGE alone could not come back. A VIEW-CHANGE counts as a complaint.
//  2. PBFT's timers stay. Liveness rests on them, so complaints are not logged, and a restarted replica has no expectation.
//  3. Clients send to all replicas, so that backups know when something waits. The heartbeat runs only then:
//     an idle cluster sends nothing and sets no timer. A proposal and a decision are both beats.
//  4. Half a heartbeat before a backup blames the primary for a request it hands that over (FORWARD). Otherwise
//     a client that leaves out the primary could end every view. It does so only if the primary seems to lack the request:
//     another client was served twice meanwhile, or nothing is in flight for half a heartbeat. A request that waits in a
//     long queue is thus neither sent again nor held against the primary, and no primary is called unfair without FORWARD.
//  5. The heartbeat doubles whenever it runs out, up to view_change_timeout_max. It halves after a view of at least
//     one checkpoint interval in which a quarter would have been enough. So a wide-area cluster finds its own
//     value, for a few view changes at its beginning. A backup whose own timers run late, because a burst of requests
//     occupies its cores, extends the current heartbeat by as much. PBFT's timers bound that. The heartbeat is at least
//     four of the round trips that PBFT measures, which the primary cannot influence.
//  6. The throughput of a view is its mean since its first decision, judged at checkpoints once a whole interval
//     has passed. Single intervals vary by more than a tenth under a steady load. Requests that were executed
//     before do not count, nor do pauses that are longer than the grace.
//  7. The bar holds during the grace, too; it only does not rise. With no earlier view to compare with there is no bar in the
//     grace, and then it begins at 90 % of the view's own throughput.
//  8. A primary is unfair if, after a forwarded request should have reached it, it orders more than two requests
//     (option overtake) of one other client first. Only the oldest request is watched.
//  9. A replica cannot tell a lower load from a slower primary. When the load falls, up to n views are short. When it
//     rises, the bar is too low for a while: that is what slow-primary uses.
//
// What it is not: replicas have no network interface and queue for each peer beyond what the host gives to all protocols,
// requests have no MAC around their signature, and nobody is blacklisted. So floods cost what they cost PBFT with signed requests.
package aardvark
