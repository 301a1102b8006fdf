// SPDX-License-Identifier: Apache-2.0

// Package abstract builds Byzantine fault tolerant protocols from instances that may abort. Pass a list of kinds of
// instance to [Compose] to get a protocol that cycles through them; [Replica] and [Client] are its nodes. A [Kind]
// implements only the common case (see packages quorum, chain, zlight and backup), and this package implements the
// rest.
//
// The framework is from Guerraoui, Knežević, Quéma, Vukolić, "The Next 700 BFT Protocols" (EuroSys 2010, extended in
// TOCS 2015). An instance commits requests while its progress condition holds: no contention in Quorum, no failure in
// Chain and ZLight. Otherwise, the client asks all replicas to stop the instance, builds an abort history from 2f+1
// replies, and passes it to the next instance as its init history. A Backup instance wraps a complete BFT protocol and
// always commits some requests before it ends, which makes the composition live.
//
// # Terms
//
//	Term            Meaning
//	fast instance   any instance other than a Backup; it executes speculatively and needs all replicas
//	leader          the replica that orders a fast instance's requests: Chain's head or ZLight's primary
//	inner protocol  the BFT protocol that a Backup wraps
//	proof           2f+1 signed ABORTs of one instance, which start the next instance
//	carrier         a client that passes a proof to the next instance
//	quota           the number of new requests that a Backup commits, k in the paper
//	streak          the number of consecutive Backups between which no fast instance made progress
//	stale request   a request that arrives after its instance has stopped
//	delta           the option that gives the maximum expected one-way delay
//
// # Writing a kind
//
// The replica side is an [Instance]. It receives authenticated client requests and messages of its own types, orders
// the requests, logs and executes them with Replica.Append, and replies with Replica.Respond or its own message. The
// client side is a [Caller], which sends a request and reports when the replies commit it. An instance that cannot make
// progress does nothing; the client's timeout aborts it. Every kind must maintain one invariant: a request commits only
// if all 3f+1 replicas have appended it, and all requests before it, in the same order.
//
// # The paper's steps
//
//	Step                      Implemented by
//	Invoke, Commit            Client.Invoke, sendRequest, commit
//	PANIC                     Client.sendPanic, Replica.onPanic, stopOnPanic
//	stop, ABORT               Replica.Stop, recordStop, sendAbort
//	abort history from 2f+1   Client.onAbort, Extract
//	Invoke with init history  Client.switchTo, sendRequest
//	init                      Replica.initInstance, adoptInitHistory, installHistory, startInstance
//	missing requests          Replica.tryAdopt, onFetch, onFetched
//	lightweight checkpoint    Replica.sendCheckpoint, onCheckpoint, advanceStableCheckpoint
//	Backup                    Replica.Ordered
//	execution                 Replica.Append, submitSignatureChecks, executeVerified, drainPipeline
//
// # Adaptive switching
//
// In the paper, clients carry the abort history to the next instance, and a Backup ends after a quota of requests that
// doubles. The option switching=doubling selects that. The default, adaptive, follows one rule instead: a fast instance
// needs all replicas, so it starts only when all replicas have signed for it. Clients only report failures, with PANIC,
// and follow HERE.
//
//	Step                       Implemented by
//	PING                       Replica.detectCrash
//	STAND-BY, HERE             Replica.redirectClient, sendHere, Client.onStandBy
//	ABORT to all replicas      Replica.handOver, onPeerAbort
//	start or skip an instance  Replica.handOver, skipInstance
//	READY, END                 Replica.voteToEndBackup, onReady, onEndCommand
//	SYNC, SYNC-POINT           Replica.onSyncTimer, onSyncCommand, onSyncPoint, joinBackup
//
// Detection. If a client probes a fast instance that makes no progress, the replica pings its peers, and stops the
// instance if one stays silent while n-f reply quickly, unless all probing clients have since sent their next request.
// Clients of a stopped instance get STAND-BY and then stay silent, because their probes and PANICs would delay the
// switch. The other clients of their process withhold new requests, and follow when one of them has committed in a
// later instance (Client.followHost).
//
// Handover. A replica that stops an instance sends its ABORT to the others, which stop as well. If a Backup follows, a
// replica with 2f+1 ABORTs submits them to its total order (BEGIN). If a fast instance follows, replica 0 waits for the
// ABORTs of all replicas and distributes one proof. A replica that gets none in time skips that instance (decision 4),
// or after a Backup, whose proofs are equivalent, uses its own. Proofs and their extraction are the paper's, so timing
// cannot affect safety.
//
// End of a Backup. While a Backup executes requests, each replica periodically signs READY with its position. It starts
// after a hold time of 8 delta, which doubles with each Backup up to three times client_timeout_max, and is reset by a
// fast instance that lasts that long. If no fast instance tolerates contention, overlapping requests restart the hold
// time. A replica does not vote while the request of a recent PANIC is unserved, so the Backup has time to replace a
// primary that ignores it.
//
// With current votes of all replicas, replica 0 submits END, and every replica stops where END is ordered. Each
// correct replica has a veto, so Byzantine nodes can force at most one return per hold time. A Byzantine replica can
// keep the cluster in the Backup, just as it can block every fast instance.
//
// Joining a Backup. A Backup has no maximum length, so replicas prune its history. A replica that has missed more than
// the order retains submits SYNC. The others describe their history at that position and keep its state. The replica
// adopts the history that f+1 describe, and then executes the requests ordered meanwhile. Until then it votes in the
// inner protocol but cannot reply to clients or serve a state, so for liveness it counts among the f faulty replicas.
//
// # Blocks
//
// With block=1 and adaptive switching, a batch is certified as one block, with one state root (see package smr). All
// correct replicas must sign the same blocks, so batch boundaries are part of the history: each [Entry] records whether
// it continues the batch of the preceding entry, and history digests and ABORTs cover that bit. A batch ends before an
// entry without the bit, and at the end of the local history, so an idle ledger waits for nothing.
//
//	Instance       A batch is
//	Chain, ZLight  the requests of one CHAIN or ORDER (Kind.SharesBatches)
//	Backup         consecutive fresh requests of one batch of the inner protocol, whose state includes its boundaries
//	Quorum         one request, because no node orders requests and so none can choose boundaries
//
// A block per request costs more than the request itself. In a cluster with block readers, a replica therefore stops
// Quorum once many clients overlap, even if their requests arrive in the same order (Replica.stopIfBlocksNeedBatches).
//
// Blocks are thus a function of the history, whether a replica executed it first-hand, adopted it or replayed it. A
// Byzantine leader that sends different batches causes different histories, which neither commit nor become final. What
// remains to be shown is that no later history extends a final batch. A new batch never begins with the bit, so a later
// history has it only where a correct replica's ABORT has it, or where it was appended together with the preceding
// request. A history becomes final in three ways:
//
//   - At a checkpoint. No correct replica sets the bit after a checkpoint's position. State transfers and log summaries
//     therefore also start at a boundary.
//   - By CONFIRMs of all replicas. A correct replica confirms only the end of one of its batches, so no correct ABORT
//     of that instance has the bit at the next position.
//   - In a Backup. All correct replicas have the same init history and batches. Each batch is one log record, so a
//     crash cannot divide it.
//
// A batch that is not final may still change: with a Byzantine ABORT, an init history can end inside a batch. The
// replica then recomputes the last block, which it has not signed (Replica.reopenLastBatch). Releases without adaptive
// switching do not know the bit, so with switching=doubling each request is its own batch.
//
// # Fewer checkpoints with the option edge
//
// Each checkpoint costs n² messages, and a saturated Chain has dozens in flight. With the option edge, instances with a
// leader still take every checkpoint but announce fewer. Replica 0 keeps about four announcements in flight, and the
// others announce the positions that it has announced (Replica.shouldAnnounce, announceLate). At light load every
// checkpoint is announced, so abort histories stay as short as without the option.
//
// An omitted CHECKPOINT is like a lost one, so safety is unaffected: a checkpoint is still stable only when all
// replicas have announced it or a later one of the same history. A Byzantine replica 0 that announces nothing, or
// different positions to different peers, can only fill the history, after which the instance aborts (decision 12). Any
// replica can do that without the option. A replica announces a position at most once.
//
// # Decisions: safety
//
// The numbered decisions cover points on which the paper is silent or this implementation differs. The numbers are
// stable identifiers that other comments cite. These decisions ensure that no committed request is lost or reordered.
//
//  1. The init history consists of the requests that f+1 of the 2f+1 ABORTs vouch for, without the client's own request
//     appended. So f+1 replicas have signed everything in it, all nodes compute the same history from the same ABORTs,
//     and any node may forward the proof, including replicas. The client's request is executed in the next instance
//     like any other.
//  2. The history of a stopped instance never changes, so a replica signs it once, for all clients; the signature does
//     not name the client that panicked. A thousand clients cost one signature per replica, and a flood of PANICs costs
//     no further signatures.
//  3. An ABORT lists its replica's stable checkpoints, and all requests after the first of them. Checkpoints are stable
//     when all replicas have sent the same one (the variant without signatures), and requests are pruned only below a
//     checkpoint that all replicas report as stable. So any f+1 correct replicas have a stable checkpoint in common and
//     list all requests after it. The abort history begins at the lowest checkpoint that f+1 of the 2f+1 ABORTs report
//     as stable, and replicas that adopt the history start from that checkpoint. If the history began at a state that
//     only f+1 replicas had reached, the replicas of the next instance might later have no checkpoint in common, and no
//     abort history could be extracted.
//  4. An uninitialised replica that gets a PANIC with a proof signs the init history without executing it; if it has no
//     proof, it does not reply.
//  5. All instances of Backup share one inner protocol, and are sections of its total order: a Backup begins with the
//     first ordered request that carries a valid proof. Its execution is final. A replica that did not execute a Backup
//     to its end signs the history that f+1 others have signed: the inner protocol may leave a correct replica behind
//     while there is nothing to order, and its signature may be needed.
//  11. Executed requests are durable before a replica replies, and so are its stops and stable checkpoints. A replica
//     that lost its disk has no record of its replies in earlier instances. It abstains from every instance that it may
//     have started, which it determines from the proofs of 2f+1 others, and counts among the f faulty replicas until it
//     has recovered (decision 23). It takes part in a Backup immediately.
//  14. Reconfiguration happens only in a Backup, because only a Backup's execution is final. A client that requests a
//     change panics until it reaches a Backup.
//  15. The signatures inside operations are verified ahead of execution, on all cores (Env.Check). Replica.Append fixes
//     a request's position in the local history and logs it at once; the request is executed, in order, when its
//     verdicts have arrived. This is safe because nothing that others rely on is deferred. The record is durable before
//     any message about the request leaves. A replica executes all appended requests before it stops an instance, so
//     they are in its ABORT, and a summary of the log includes them. A verdict is a function of key, message and
//     signature, and a check without a verdict is made during execution, so results do not depend on timing. A Backup
//     gets its verdicts from its inner protocol.
//  22. Replicas certify only final requests (smr.Notary): those of a Backup, and those that all 3f+1 replicas have
//     confirmed in one instance, with CHECKPOINT or CONFIRM. Every correct ABORT of that instance contains them, and so
//     does every abort history. If a block waits for client_timeout_max, the replica stops the instance. Its blocks are
//     certified in a later instance, which with switching=doubling starts only when another request arrives.
//
// # Decisions: liveness
//
// These decisions ensure that every request eventually commits, with bounded memory. Adaptive switching does not need 6
// and 10, nor the limit on carriers in 8.
//
//  6. The quota of a Backup grows with each consecutive Backup. Such a sequence (a streak, in the code) ends when
//     another instance makes progress: all replicas have agreed on a checkpoint in it, a client has sent its next
//     request and so must have had a reply, and no client that panicked is still waiting for a position in the history.
//     A checkpoint alone does not show that clients get replies, because a replica that sends wrong replies can still
//     take part in it. Replicas report the length of the streak in their ABORTs; the highest value that f+1 of them
//     reach is used.
//  7. A client retransmits a request after half its timeout, before it panics, so one lost message need not abort an
//     instance. It panics immediately on an ABORT, or on replies that can never match. The panic timeout doubles with
//     every cycle through the composition without a commit. The retransmission timeout does not: if the first replica
//     is down, only the retransmission shows the others that an instance has started. Where one replica orders all
//     requests, a PANIC may come from a client that is merely queued behind thousands of others. So while checkpoints
//     become stable, replicas do not stop the instance for the first PANICs of a request, and at the start of an
//     instance they allow time for the messages of many clients (Replica.shouldDeferPanic). That adds at most two
//     timeouts. A request that replicas find starved after client_timeout_max (package probe) causes a PANIC that is not
//     deferred, and keeps its age in later instances. If only some replicas have stopped, the others stop at the next
//     PANIC.
//  8. The cost of a switch must not grow with the number of clients. If every client sent the histories to all
//     replicas, low-bandwidth links would stay saturated beyond the clients' timeouts, and the clients would panic
//     again. So only a few clients carry the proof of an instance: those that ask first and some that appear in the
//     history; a longer history is handed out more slowly. The others wait (abortThrottle) for a HERE message without a
//     proof, which announces that a replica is in a later instance. A client moves to the instance that f+1 replicas
//     report, skipping any number of instances: one of these replicas is correct, has verified the proof, and serves it
//     to other replicas on request. This is as safe as if the client held 2f+1 ABORTs, because only replicas start
//     instances, they always require a proof, and a request already in the history is not executed again. With fewer
//     than f+1 reports the client retries the current instance, and all replicas answer its second PANIC with their
//     ABORTs.
//  10. A replica keeps the histories of 8 stopped instances. A client that needs an older one gets the proof of the
//     current instance (HERE) and checks it.
//  12. At most history_max requests are executed above the last stable checkpoint; further ones wait (requestQueue),
//     one per client, and a client that waits too long panics. Bundles are also limited in bytes (bundle_limits.go).
//  13. A request in the history of a Backup is committed, even if its client comes too late for that instance: all
//     correct replicas keep it permanently, and report it as committed in every later instance. f+1 matching replies
//     are then enough. Without this rule a client might never get its answer: while a replica sends wrong replies,
//     other instances execute the request and cannot commit it, and a short Backup may have ended each time before the
//     client reaches it.
//  23. A replica reports its recovery from a disk loss when its inner protocol votes again, it holds the history of the
//     current instance durably, and it is barred from no later instance. This needs no clients: the replica sends PANIC
//     for the instances that it is barred from, and starts the next one with their ABORTs. With doubling only a client
//     can start a Backup, so there the replica just adopts the init history, and hands out the proof in place of an
//     ABORT. Replicas of older releases ignore this PANIC; among them, recovery needs client requests.
//  24. A device that slept may send its request to the crashed head of an old instance. Replicas therefore answer the
//     PROBE of a client that the current Backup has not served with HERE. In a fast instance, the head is up and
//     answers the request itself, so HERE is sent only if the request is in the init history. BUSY reports a request as
//     held only if it is queued or in the history. Chain cannot repeat a reply, so its head and tail report no progress
//     for an executed request that the client must retransmit (Replica.needsRetransmission).
//  25. A request that has waited eight times client_timeout_max (probe.Bound), in all instances together, sends an
//     urgent PANIC, and repeats it once per client_timeout_max. Nothing postpones this backstop, so decisions 7, 19 and
//     20 cannot keep a request in a fast instance. With adaptive switching, the repeated PANIC also keeps correct
//     replicas from voting to end a Backup, whichever instance it names. The inner client has the backstop of package
//     probe, so that Backup orders the request.
//
// # Decisions: tuning
//
// These decisions affect only timing and cost. Adaptive switching does not need 9, 16 and 21, nor the limit on carriers
// in 17.
//
//  9. The first PANIC carries no proof, because nearly always all replicas have seen the instance start. A replica that
//     missed the start requests the proof from the client (WHERE), and a repeated PANIC always carries it. A proof
//     includes identical histories only once.
//  16. If Quorum stops with the requests of c > 1 clients and a Backup follows, a replica claims a streak of at least 2
//     log2(c) Backups, so the default quota is about c² at once. The claim is signed in the ABORT, and the quota
//     remains a function of the proof that the Backup orders first: all correct replicas use the same one.
//  17. The number of clients that carry a proof (decision 8) falls with n², and a client's first timeout grows with the
//     size of its operation. Both rules affect only when an instance ends, not its abort history.
//  18. A replica stops a Quorum when another replica's checkpoint differs from its own, because no request can commit
//     after the histories have diverged. Stopping is always safe, and a Byzantine replica can end Quorum by silence as
//     well.
//  19. A client derives its timeout from measurements. The timeout is four times the largest of three values: the
//     client's usual latency in this kind of instance, the latency of the Backup's inner protocol, and an estimate from
//     the round-trip time of its probes. It is capped at eight times client_timeout_max, which itself grows with that
//     round-trip time (probe.Bound). In a fast instance, each latency sample is capped at the time that the round trip
//     and the requests served meanwhile account for, so a slow replica cannot inflate the timeout
//     (Client.plausibleLatency). The inner protocol's latency excludes requests that the inner client has
//     retransmitted, unless the network is so slow that client_timeout_max has grown. Before retransmitting a request,
//     the client sends PROBE (package probe), which every replica answers. The client doubles its timeout instead of
//     retransmitting if the instance serves requests in order, if its previous transmission is still queued, or (for a
//     while) if fewer than f+1 replicas answer. Outside a Backup, all replicas except the ordering replica must report
//     progress, so a crash is detected as early as without probes. A correct replica stops reporting progress when
//     later requests overtake the probed request. This only delays PANICs, and by a bounded time.
//  20. A request names its instance, so requests in flight during a switch become stale. Clients of earlier instances
//     therefore wait in an admission queue, and replicas send them HERE in groups, oldest first. In a Backup, the group
//     size is the quota, up to 1,024. In other instances, it starts small and doubles with each stable checkpoint. A
//     timer admits more clients when the cluster runs out of work, and at the latest after 32 times the resend
//     interval. If a history must queue for the link, only two clients carry it at first. Waiting clients are taken in
//     an order that spreads them over their hosts (compareClientRank). While stale requests may still saturate its
//     link, but for at most 66 times delta, a replica admits no further group to a fast instance and answers probes as
//     if the instance were making progress. All this only delays HERE, ABORT and PANIC. An instance that tolerates no
//     contention stops as it begins if more than 1,024 clients await admission; stopping is always safe.
//  21. While a replica is down, only Backups commit. A client that has not received a message from some replica during
//     the last Backup sends a conditional PANIC, which has no timestamp, as it enters the next instance. A replica
//     obeys it only if it also finds some replica silent. So the instances between two Backups cost no timeout, and
//     normal operation resumes with the first message from the missing replica. Stopping is always safe; a replica of
//     an older release obeys without the condition.
//
// Not implemented: throughput monitoring by replicas (see package raliph) and read-only requests. Requests are executed
// on the lane that orders them.
package abstract
