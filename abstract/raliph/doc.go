// SPDX-License-Identifier: Apache-2.0

// Package raliph implements R-Aliph, the robust Aliph of Aublin, Guerraoui, Knežević, Quéma, Vukolić, "The Next 700 BFT
// Protocols", TOCS 2015. [Protocol] returns its registry entry.
//
// Aliph leaves a fast instance only when a client times out, so a chain head that stays just within the timeout can
// slow it down indefinitely. Here the Backup is Aardvark and has a large quota. Clients send feedback to all replicas,
// and a replica aborts Quorum or Chain itself if the instance is unfair or slower than Aardvark was.
//
// Safety depends only on package abstract. This package only adds reasons to stop an instance, which is always safe.
//
// # The paper's steps
//
//	Step                                 Implemented by
//	Quorum, Chain, Backup over Aardvark  kinds
//	the long quota of Backup             backupSequence, monitoredInstance.Begin, caller.skipChain
//	measure the required throughput      backupSequence.measure, backupSequence.rate
//	client feedback                      caller.Call, caller.Receive, replica.onFeedback
//	throughput monitor                   monitor.detectSlowdown
//	checkpoint monitor                   monitor.checkpointOverdue
//	starvation monitor                   monitor.recordRequest, monitor.isStarving
//	fairness monitor                     monitor.detectUnfairness
//	PANIC of a replica                   replica.runMonitors, replica.onPanic
//
// # Decisions: monitoring
//
// These decisions define when replicas abort a fast instance. None affects safety.
//
//  1. The quota of 200,000 requests is served by a sequence of Backup instances of at most 2,048 each, between which
//     Quorum and Chain end as soon as they begin. One Backup keeps its whole history, and a replica that has missed
//     more than 4,096 requests of it cannot rejoin it (package backup). Aardvark keeps its view and its required
//     throughput throughout the sequence. The price is three switches for each Backup. A Backup that follows low load
//     commits one request and begins no sequence.
//  2. The required throughput is 90 % (option required) of Aardvark's in the last sequence; at 100 %, a steady offered
//     load would miss it half of the time. Each replica measures independently and loses the measurement on restart. A
//     head that is merely slow could prevent Aardvark from ever running, so the first Chain that outlasts the grace
//     period aborts for one trial Backup instance, even without faults. Option expected replaces the trial with a fixed
//     value.
//  3. Throughput is evaluated over periods of at least a fifth of the grace period, at a stable checkpoint or after
//     checkpoint_timeout without one. A mean since the switch would let earlier throughput mask a slowdown. A period is
//     extended if its shortfall is within random variation.
//  4. A replica cannot tell a lower load from a slower head. When the load falls, Aardvark serves for one quota and
//     lowers the required throughput. When it rises, the requirement stays too low until the next Backup, and a head
//     can exploit that.
//  5. The time without a stable checkpoint counts from when one is due at this replica. A light load may need longer to
//     fill an interval.
//  6. A client has one outstanding request, so the request in its feedback is never more than five ahead of its last
//     executed request. The client is starved if that request is not executed within option starvation and another
//     client then gets more than five replies. A client also sends feedback for a retransmission and for its first
//     request in an instance. If a request is executed but its reply is withheld, the client's own PANIC handles that.
//  7. Fairness compares the clients that had a request outstanding for three quarters of a period as long as the grace
//     period, and only if they have reported ten replies on average. Others get less because they ask for less.
//  8. Monitors run on feedback and on checkpoints, and set no timer. After a pause as long as the grace period they are
//     reset.
//  9. Feedback counts only for requests that this replica has executed, once per five requests, and for no more than
//     the history has grown. A Byzantine client can abort a fast instance, as it can by PANIC.
//
// # Decisions: tuning
//
// These decisions avoid needless aborts on slow or overloaded networks.
//
//  10. During a Chain the replicas measure their round trip (probe.Meter). Above 20 ms the trial would take minutes to
//     hours, so it waits until Chain has served 16 times as many requests as a trial has, or serves less than one
//     request in n round trips. Until then only the clients' timeouts limit a slow head, as in Aliph. The options
//     checkpoint_timeout and starvation are at least 32 and 16 round trips.
//  11. A needless abort of Chain costs a whole quota. It is most likely just after an overloaded Backup, while the link
//     of Aardvark's primary is still full. So if Chain executes requests in order and a checkpoint became stable within
//     two client timeouts, a replica defers a client's PANICs for up to four timeouts instead of Aliph's two. It also does
//     so in Chain's first four timeouts, if stale traffic shows that the previous instance was overloaded.
//
// Not implemented: dedicated links for switching, beyond the host's traffic classes. The limits of package aardvark
// apply to the Backup.
package raliph
