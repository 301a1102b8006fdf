// SPDX-License-Identifier: Apache-2.0

// Package abstract is the framework of Guerraoui, Knežević, Quéma, Vukolić, "The Next 700
// BFT Protocols" (EuroSys 2010, extended in TOCS 2015): Byzantine fault tolerant protocols
// composed of instances that may abort. An instance commits requests while its own
// condition holds: no contention in Quorum, no failure in Chain and ZLight. When it does
// not, the client asks all replicas to stop it, learns from 2f+1 of them what was executed,
// and takes that to the next instance. A Backup over a complete protocol always commits some
// requests before it ends, so that the whole is live.
//
// A [Kind] holds only its common case: see packages quorum, chain, zlight and backup. This
// package owns the rest once: [Compose] makes a registered protocol of kinds, which follow
// each other in turn; [Replica] and [Client] are its nodes.
//
// # Writing a kind
//
// A replica's part is an [Instance]: it gets the authentic requests of clients and the
// messages of its own types, orders requests, has them logged and executed by Replica.Append and answers by
// Replica.Respond or by a message of its own. A client's part is a [Caller]: it sends a
// request and says when the answers commit it. An instance that cannot go on does nothing;
// the client's timer ends it. It must keep one promise: a request is committed only if all
// 3f+1 replicas have appended it, and everything before it, in one order.
//
// # The paper's steps
//
//	Invoke, Commit             Client.Invoke, call, commit
//	PANIC                      Client.giveUp, Replica.onPanic, stopFor
//	stop, ABORT                Replica.Stop, leave, sendAbort
//	abort history from 2f+1    Client.onAbort, Extract
//	Invoke with init history   Client.goTo, call
//	init                       Replica.begin, adopt, take, begins
//	missing requests           Replica.tryAdopt, onFetch, onFetched
//	lightweight checkpoint     Replica.checkpoint, onCheckpoint, agreed
//	Backup                     Replica.Ordered
//	execution                  Replica.Append, verifyAhead, advance, drain
//
// # Decisions
//
//  1. The init history is what f+1 of the 2f+1 ABORTs vouch for, without the client's own
//     request behind it. So f+1 replicas have signed everything in it, all nodes compute the same
//     history from the same ABORTs, and any node may pass the proof on, replicas too. The
//     client's request is executed in the next instance like any other.
//  2. The history of a stopped instance never changes, so a replica signs it once, for all
//     clients; the signature does not name the client that panicked. A thousand clients cost
//     one signature per replica, and a flood of PANICs none.
//  3. An ABORT lists the checkpoints that its replica knows to be stable, and all requests
//     after the first of them. Checkpoints are stable when all replicas have sent the same
//     one (the variant without signatures), and requests are forgotten only below what all
//     replicas call stable. So any f+1 correct replicas have a stable checkpoint in common
//     and show everything after it. The abort history begins at the lowest one that f+1 of
//     the 2f+1 call stable, and so do the replicas that adopt it. If it began at a state that
//     only f+1 replicas have been in, the replicas of the next instance might later have no
//     checkpoint in common, and nothing could be extracted.
//  4. An uninitialised replica that gets a PANIC with a proof signs the init history without
//     executing it; one without a proof stays silent.
//  5. All instances of Backup share one inner protocol, and are sections of its total order:
//     a Backup begins with the first ordered request that brings a valid proof. What it
//     executes is final. A replica that did not execute a Backup to its end signs the history that f+1
//     others have signed: the inner protocol may leave a correct replica behind while there is
//     nothing to order, and its signature may be needed.
//  6. The number of requests of a Backup grows with each one in a row. The row ends when another
//     instance serves: all replicas have agreed on a checkpoint there, a client has sent its next
//     request, so that it had an answer, and no client that panicked still waits for a place in
//     the history. A checkpoint alone does not show that clients get answers: a replica that lies to
//     them can take part in it. Replicas carry the length of the row in their ABORTs; the value that f+1
//     reach counts.
//  7. A client sends a request once more after half its time, before it panics: one lost
//     message need not end an instance. An ABORT, or answers that can never agree, make it
//     panic at once. The time until it panics doubles with every round through the composition
//     without a commit. The time until it sends the request again does not: if the first replica is
//     down, the others learn only from that second message that an instance has begun. Where one replica orders the
//     requests of all clients, a PANIC may come from one that only waits behind thousands: as long as checkpoints
//     become stable, replicas do not stop the instance for the first PANICs of a request, and at its beginning they
//     allow for the time that the messages of a crowd take (queues). That costs a client whom a liar ignores
//     two waits more, once per instance. Where only some replicas have stopped, the others do at its next PANIC.
//  8. The cost of a switch must not grow with the number of clients. If each of them brought the
//     histories to all replicas, thin links would be full for longer than clients wait, and the
//     clients would panic again. So only a few clients carry the proof of an instance: those that
//     ask first and some that are named in the history; a longer history spreads more slowly. The others wait (crowd) until HERE,
//     without a proof, tells them that a replica is in a later instance. A client goes where f+1 replicas
//     are, over any number of instances: a correct one among them has checked the proof and
//     gives it to each replica that asks. That is as safe as 2f+1 ABORTs in the client's own
//     hands: only replicas begin instances, with proofs only, and its request, if it is in the
//     history already, is not executed again. If fewer than f+1 replicas say so, the client asks the
//     present instance once more; all replicas answer its second PANIC with their ABORTs.
//  9. A PANIC has no proof at first: nearly always all replicas have seen the instance begin. One
//     that has not asks the client (WHERE), and a repeated PANIC has it anyway. A proof shows
//     equal histories once.
//  10. A replica keeps the histories of 8 stopped instances. A client that needs an older one
//     gets the proof of the present instance (HERE) and checks it.
//  11. What a replica executed is durable before it answers, and so are its stops and its
//     stable checkpoints. A replica that lost its disk does not know what it answered in earlier
//     instances. It stays out of all that it may have begun, which it learns from 2f+1 others
//     with proofs, and counts among the f faulty until a later one begins. In a Backup it takes
//     part at once; but the inner protocol counts it as faulty until its own order is far
//     enough, which may take long while other instances serve.
//  12. At most history_max requests are executed above the last stable checkpoint; further
//     ones wait (queue), one of each client, and a client that waits too long panics.
//  13. A request in the history of a Backup is committed, also if its client comes too late for
//     that instance: all correct replicas have it there for good, and answer so in every later
//     instance. f+1 equal answers are enough then. Without this rule a client might never get its
//     answer: while a replica lies, other instances execute the request and cannot commit it, and
//     a short Backup may have ended each time before the client reaches it.
//  14. Members change in a Backup only, because only what it executes is final. A client that wants a change panics until
//     it comes to one.
//  15. The signatures inside operations are verified ahead of execution, on all cores (Env.Check). Replica.Append fixes a
//     request's place in the local history and logs it at once; the request is executed, in order, when its verdicts have
//     arrived. This is safe because nothing that others rely on is deferred. The record is durable before any message
//     about the request leaves. A replica executes all appended requests before it stops an instance, so they are in its
//     ABORT, and a summary of the log includes them. A verdict is a function of key, message and signature, and a check
//     without a verdict is made during execution, so results do not depend on timing. A Backup gets its verdicts from
//     its inner protocol.
//  16. If Quorum stops with the requests of c > 1 clients and a Backup follows, a replica claims a row of at least
//     2 log2(c) Backups, so the default quota is about c² at once. The claim is signed in the ABORT, and the quota remains a
//     function of the proof that the Backup orders first: all correct replicas use the same one.
//  17. The number of clients that carry a proof (decision 8) falls with n², and a client's first timeout grows with the
//     size of its operation. Both affect only when an instance ends, not with which history.
//  18. A replica stops a Quorum when another replica's checkpoint differs from its own, because no request can commit
//     after the histories have diverged. Stopping is always safe, and a Byzantine replica can end Quorum by silence as well.
//  19. A client measures its timeouts. It waits four times the longest of: its usual latency in this kind of instance, the
//     latency of the Backup's inner protocol, and what the round trip of its probes implies; at most eight times
//     client_timeout_max, which itself grows with that round trip (probe.Bound). In a fast instance a latency counts only as
//     far as the round trip and the requests served meanwhile explain it, so a slow replica cannot raise it (explained).
//     Before it sends a request again it sends PROBE (package probe), which every replica answers. It
//     doubles its wait instead of repeating the request if the instance serves requests in order, if its own copy is still
//     queued, or, twice, if fewer than f+1 replicas answer. Outside a Backup all replicas but the one that orders
//     must report progress, so a crash is noticed as early as without probes, and a correct replica stops reporting it
//     when later requests overtake this one. This only delays PANICs, and by a bounded time.
//  20. A request names its instance, so those in flight at a switch are wasted. Clients of earlier instances therefore wait
//     in a lobby, and replicas tell them of the current instance in groups, oldest first: as many as a Backup's quota
//     but at most 1,024, and in other instances a few, twice as many with each stable checkpoint. A timer admits more if
//     the cluster runs out of work, and after 32 times the option resend in any case. Where a history has to wait for the
//     link, only two clients carry it at first. Waiting clients are taken in an order that spreads them over their hosts
//     (scattered). While wasted requests may still fill a replica's link, it admits no further group to a fast instance and
//     answers probes as if the instance made progress; for at most 66 times delta. All this only delays HERE, ABORT and PANIC.
//  21. While a replica is down, only Backups commit. A client that has not heard from some replica during the last Backup
//     sends a conditional PANIC, which has no timestamp, as it enters the next instance. A replica obeys it only if it
//     has not heard from some replica either. So the instances between two Backups cost no timeout, and the first message
//     of the missing replica ends this. Stopping is always safe; a replica of an older release obeys without the condition.
//
// What it is not: its replicas do not watch the throughput (those of package raliph do), and it has no
// read-only requests. Requests are executed on the lane that orders them.
package abstract
