// SPDX-License-Identifier: Apache-2.0

// Package probe lets clients and replicas distinguish a long queue from a failure without retransmitting requests.
//
// A client embeds a [Retry], which owns its retransmission timer. A replica keeps a [Progress] and answers with it. With a
// [Meter] it measures the round trip that its own timeouts have to allow for.
//
//	PROBE   after half of its timeout a client names its open request to all replicas    Retry.OnTimeout
//	BUSY    a replica that sees requests executed in order reports it                    Progress.OnProbe, Retry.OnBusy
//	OFFER   a backup names retransmitted requests to the primary                         package smr
//	WANT    the primary asks for those that it lacks, by an OFFER with a flag            package smr
//	ECHO    a replica that waits for progress times the replies of the others            Meter.Measure, Meter.OnEcho
//
// With BUSY from f+1 replicas the client doubles its timeout instead of retransmitting. Without them it retransmits
// when the timeout expires, as in the protocol's paper, so a crashed leader is noticed no later than without probes. A
// replica whose queue is full sends BUSY at once, and the client backs off.
//
// A replica that is known to answer probes gets no second copy merely because its answer is late.
//
// # The budget of a host
//
// The clients of one process share a [Host]. Before OnTimeout, a client calls Retry.Postpone, which holds back a probe,
// and with it the retransmission, unless the request
//
//   - has a turn. A turn is given when no request of the host has completed for half a timeout, and then at most every
//     quarter of Config.Max. It lasts for twice Config.Max, so an outage keeps eight requests active per host.
//   - was overtaken by a request of the same host, which shows that it was lost or ignored.
//   - is one of every eight and has waited for half of Config.Max, and the last probe found no outage. These samples
//     show the replicas how long the queue is.
//
// When a request completes in a new view, the postponed ones are sent to its leader without a probe, oldest first.
//
// # The budget of the cluster
//
// A few retransmissions are enough to replace a crashed leader. Between two executions, a backup's [Budget] therefore
// lets 128 clients retransmit to it, and tells the others that it needs no copy. A new leader invites their requests,
// two per executed request. A replica also sends at most 128 refusals between two executions.
//
// The budget applies only to the first two rounds of a request, and not beyond Config.Max, which bounds the delay that
// faulty clients can cause by using it up. Every probe is still answered: if correct replicas were silent, a faulty one
// could complete the quorum late and so choose the client's round trip.
//
// # Why it is safe and live
//
// These messages only delay or cause retransmissions, which every protocol has to tolerate anyway. One of f+1 replicas
// is correct, so a faulty leader alone cannot keep a client waiting. A correct replica reports a stall when another
// client has been served twice during the second half of the wait, because a queue that is served in order does not
// allow that. It also reports a stall once the request has waited for Config.Max, unless one in 16 of the last 128 served
// requests waited at least a quarter as long (Progress.Starved). The client probes at that age, whatever its usual
// latency. To hide an ignored request, a leader thus has to delay many others, or needs faulty clients that issue that
// share of the requests. The client then still retransmits after at most twice Config.Max, or eight times in a fast
// instance (Retry.deferralLimit). Peers of an older release never get these messages; their silence leads to plain
// retransmissions.
//
// The size of a batch proves nothing: a leader can fill batches by waiting, and an overloaded leader sends small ones
// if its backlog is in the network.
//
// With Config.Reports a client also waits for a replica to get through its inbox, for at most 64 times Config.Max. A
// faulty replica can thereby put off only its own copies, because the correct ones are enough to answer a probe.
//
// # Measured round trips
//
// A client times its probes until Config.Need replicas have answered. It does not retransmit within eight such round
// trips, and raises Config.Max to 64 of them. A replica times an ECHO, padded to the size of a request, until n-f-1
// others have replied. Both quorums can be formed without any faulty replica, the leader included, so faulty replicas
// cannot lengthen a measurement. A leader whose link is busy does not measure, and adopts what f+1 replicas report.
//
// An outage inflates one sample. The replica then measures again at once, and the estimate is at most eight times the
// latest sample. A raised estimate is also checked every 128 decisions. Estimates are bounded, and only lengthen timers,
// on which safety does not depend. Peers of an older release get no ECHO; without a quorum of replies the configured
// timeouts apply.
package probe
