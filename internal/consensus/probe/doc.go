// SPDX-License-Identifier: Apache-2.0

// Package probe lets clients and replicas distinguish a long queue from a failure without retransmitting requests.
//
// Before it retransmits, a client sends a probe: a small message that asks about its open request. The client embeds a
// [Retry], which owns its retransmission timer. The timeout doubles with each round of waiting, up to Config.Max. A
// replica answers probes from its [Progress]. It also has a [Meter], which measures the round trip that the replica's
// own timeouts must allow for.
//
//	PROBE   halfway to its timeout, a client asks all replicas about its open request    Retry.OnTimeout
//	BUSY    a replica reports whether it sees requests being executed in order           Progress.OnProbe, Retry.OnBusy
//	OFFER   a backup sends the primary the keys of retransmitted requests                package smr
//	WANT    the primary asks for the requests that it lacks, in an OFFER with a flag     package smr
//	ECHO    while it waits for progress, a replica measures the round trip to its peers  Meter.Measure, Meter.OnEcho
//
// If f+1 replicas answer BUSY, the client doubles its timeout instead of retransmitting. Otherwise it retransmits when
// the timeout expires, as in the protocol's paper, so a crashed leader is noticed no later than without probes. A
// replica whose queue is full sends BUSY at once, and the client backs off.
//
// If a replica is known to answer probes, a late answer alone does not make the client retransmit to it.
//
// # The backstop
//
// Liveness rests on one rule. Every four times Config.Max, raised for a slow network (see [Bound]), an open request is
// retransmitted to all replicas (Retry.fireBackstop). No answer, redirection or other request postpones that, and the
// Retry never sets a timer beyond it. Only a replica whose copy is still in the local send queue is skipped. A replica
// that has the request suspects the leader after a fixed number of its own timeouts (Progress.Unfair).
//
// All other rules of this package only choose an earlier time for the retransmission. Several depend on latencies or
// completions that a faulty leader controls. If a fault in them lets a leader gain time, do not add another rule: the
// backstop already bounds that gain.
//
// # The budget of a host
//
// The clients of one process share a [Host], which limits their probes. Before OnTimeout, a client calls
// Retry.Postpone. Until the backstop expires, that call delays the probe and the retransmission, except in three cases:
//
//   - The request has a turn, which is a temporary permission to probe. The host gives out turns once none of its
//     requests has completed for half a timeout. Turns begin at least a quarter of Config.Max apart, and last for twice
//     Config.Max. During an outage, eight requests per host are therefore probing.
//   - A later request of the same host has overtaken the request, which shows that it was lost or ignored.
//   - The request has been chosen as a sample; one request in every eight is chosen. Samples show the replicas how long
//     the queue is. A sample may probe after waiting for half of Config.Max, unless the last probe found an outage.
//
// When a request completes in a new view, the postponed requests are sent to the new leader, oldest first and without a
// probe.
//
// # The budget of the cluster
//
// A few retransmissions are enough to replace a crashed leader. A backup's [Budget] therefore lets only 128 clients
// retransmit to it until it executes its next request. It tells the other clients not to retransmit. A new leader later
// asks those clients to resend, two clients for each request that it executes. Likewise, a replica sends at most 128
// "queue full" replies between two executions.
//
// Faulty clients can use up the budget. To bound the resulting delay, the budget applies only to a request's first two
// rounds, and for at most Config.Max. Replicas answer every probe even when the budget is used up. If correct replicas
// were silent, a faulty replica could complete the quorum of answers late, and so control the round trip that the
// client measures.
//
// # Why it is safe and live
//
// These messages only delay or cause retransmissions, which every protocol has to tolerate anyway. One of f+1 replicas
// is correct, so a faulty leader alone cannot keep a client waiting. A correct replica reports a request as stalled in
// two cases:
//
//   - Another client was served twice during the second half of the request's wait. That cannot happen in a queue that
//     is served in order.
//   - The request has waited for Config.Max, and long waits are rare (Progress.Starved). They are rare if fewer than
//     one in 16 of the last 128 served requests waited at least a quarter as long. The client probes after Config.Max,
//     whatever its usual latency.
//
// A leader that wants to ignore a request without being noticed must therefore delay many other requests.
// Alternatively, faulty clients must issue one in 16 of the requests. Even then, a request that may probe is
// retransmitted after twice Config.Max (Retry.deferralLimit), and any other by the backstop.
//
// Peers of an older release never get these messages. Their silence leads to plain retransmissions.
//
// Batch sizes cannot replace probes as evidence of overload. A leader can fill batches by waiting, and an overloaded
// leader sends small batches if its backlog is in the network.
//
// With Config.Reports, a client also waits for a replica to work through its inbox before the client retransmits to
// that replica. This wait ends with the backstop. A faulty replica can thereby delay only the
// retransmissions to itself, because the correct replicas are enough to answer a probe.
//
// # Measured round trips
//
// A client measures the time from a probe until Config.Need replicas have answered. It waits at least eight such round
// trips before it retransmits, and raises Config.Max to 64 round trips if that is longer. A replica measures the time
// from an ECHO until n-f-1 other replicas have replied. The ECHO is padded to the size of a request. Correct replicas
// alone can supply the answers that either measurement needs, so no faulty replica, not even the leader, can lengthen a
// measurement. A leader whose link is busy does not measure, and adopts the round trip that f+1 replicas report.
//
// An outage inflates one measurement. The replica then measures again at once, and caps its estimate at eight times the
// latest measurement. It also rechecks a raised estimate every 128 decisions. Estimates are bounded. They only lengthen
// timers, so they cannot affect safety. Peers of an older release get no ECHO. Without a quorum of replies, the
// configured timeouts apply.
package probe
