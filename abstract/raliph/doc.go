// SPDX-License-Identifier: Apache-2.0

// Package raliph implements R-Aliph, the robust Aliph of Aublin, Guerraoui, Knežević, Quéma, Vukolić, "The Next 700 BFT
// Protocols", TOCS 2015. Aliph leaves a fast instance only when a client loses patience, so a head of the chain that is slow,
// but not too slow, keeps it slow for ever. Here the Backup is Aardvark and serves for long. Clients tell all replicas
// how they fare, and a replica ends Quorum or Chain itself if that does worse than Aardvark did, or is unfair.
//
// Everything that safety rests on is package abstract's. This package only adds reasons to stop an instance, which is always safe.
//
// # The paper's steps
//
//	Quorum, Chain, Backup over Aardvark   kinds
//	the long quota of Backup              row, fast.Begin, caller.skip
//	Aardvark's throughput is required     row.note, row.rate
//	client feedback                       caller.Call, caller.Receive, replica.onFeedback
//	throughput monitor                    monitor.slow
//	no stable checkpoint                  monitor.stuck
//	starvation monitor                    monitor.sent, monitor.starves
//	fairness monitor                      monitor.unfair
//	PANIC of a replica                    replica.review, replica.onPanic
//
// # Decisions
//
//  1. The quota of 200,000 requests is served by a row of Backup instances of at most 2,048 each, between which Quorum and
//     Chain end as soon as they begin. One Backup keeps all that it executed, and a replica that has missed more than 4,096
//     requests of it is lost to it (package backup). Aardvark goes on through the row with its view and its expectation.
//     The price is three switches for each part. A Backup that follows low load commits one request and begins no row.
//  2. Required is 90 % (option required) of what Aardvark reached in the last row; with 100 % a steady offered load would miss it half
//     of the time. Each replica measures for itself and forgets in a restart. A head that is merely slow would see to it that Aardvark
//     never runs. So the first Chain that outlasts the grace ends for one Backup instance, as a trial, also when all is well.
//     Option expected gives a value in its place.
//  3. The throughput is judged over periods of at least a fifth of the grace, at a stable checkpoint, or after checkpoint_timeout
//     without one. A mean since the switch would let a head live on its past. A period that is below the bar, but not by more
//     than chance explains, goes on.
//  4. A replica cannot tell a lower load from a slower head. When the load falls, Aardvark serves for one quota and sets a lower bar. When
//     it rises, the bar stays too low until the next Backup, and a head can use that.
//  5. The time without a stable checkpoint counts from when one is due here. A light load may need longer to fill an interval.
//  6. A client has one request open, so the one that it tells of is never more than five ahead of its last executed one. It starves
//     if that request is not executed within option starvation and another client then gets more than five answers. A client
//     also tells of a request that it sends again, and of its first one in an instance. An answer that is withheld although the
//     request is executed is left to the client's own PANIC.
//  7. Fairness compares the clients that had a request open for three quarters of a period as long as the grace, and only if they
//     have told of ten answers on average. Others get less because they ask for less.
//  8. Monitors run on feedback and on checkpoints, and set no timer. After a pause as long as the grace they begin anew.
//  9. Feedback counts only for requests that are executed here, once for five, and for no more than the history has grown. A client
//     that lies can end a fast instance, as it can by PANIC.
//  10. During a Chain the replicas measure their round trip (probe.Meter). Above 20 ms the trial would take minutes to
//     hours, so it waits until Chain has served 16 times as many requests as a trial has, or serves less than one
//     request in n round trips. Until then only the clients' timeouts limit a slow head, as in Aliph. The options
//     checkpoint_timeout and starvation are at least 32 and 16 round trips.
//
// What it is not: replicas have no links of their own for switching, beyond the traffic classes of the host, and the Backup
// is as package aardvark says.
package raliph
