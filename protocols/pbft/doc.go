// SPDX-License-Identifier: Apache-2.0

// Package pbft implements Practical Byzantine Fault Tolerance with the MAC-based
// view change: Castro, Liskov, "Practical Byzantine Fault Tolerance and Proactive
// Recovery", TOCS 2002 (called TOCS below); the common case follows the paper of OSDI 1999. It is
// used alone ([Protocol]), and as an [Orderer] it is a part of other protocols.
//
// # The paper's steps
//
//	REQUEST                    smr.Client.Invoke, smr.Replica.onRequest, Orderer.Submit
//	PRE-PREPARE                Orderer.propose, Orderer.onPrePrepare, Orderer.accept
//	PREPARE                    Orderer.prepare, Orderer.onPrepare
//	COMMIT                     Orderer.advance, Orderer.onCommit
//	execution, REPLY           Orderer.deliver, smr.Replica.execute, smr.Client.onReply
//	CHECKPOINT, garbage        Orderer.Checkpoint, onCheckpoint, makeStable, moveWindow
//	VIEW-CHANGE (sets C, P, Q) Orderer.startViewChange, viewChangeMessage, onViewChange
//	VIEW-CHANGE-ACK            Orderer.onViewChange, onViewChangeAck
//	NEW-VIEW (sets V, X)       Orderer.tryNewView, decide, onNewView, tryAccept, adoptView
//	retransmission (STATUS)    Orderer.onResend, onStatus, resendVotes
//	fetching batches           Orderer.fetchBatch, onFetchBatch, onBatch
//	state transfer             Orderer.fallBehind, smr transfer, Orderer.Jump, prove
//	recovery, lost disk        recover, learner (QUERY-STABLE, REPLY-STABLE)
//
// Quorums follow n and f: 2f+1 stands for ceil((n+f+1)/2) and 2f PREPAREs for one
// less, so that n > 3f+1 is safe (protocols.Quorum).
//
// # Decisions
//
//  1. Execution follows COMMIT; there is no tentative execution, so a request takes
//     five one-way delays.
//  2. 2f+1 matching COMMITs decide a slot even at a replica that has not prepared it (it lacked a PREPARE, the
//     PRE-PREPARE, or accepted another proposal of a Byzantine primary). At least f+1 of their senders are correct and
//     have it in P, which is what the view change rests on; whether the learner is one of them does not matter. Such a
//     replica sends no vote of its own.
//  3. A replica that waits for a NEW-VIEW still counts COMMITs of the view it left: a
//     decision stays a decision.
//  4. A backup whose entry of a client's authenticator is invalid holds the proposal until it has seen the request with
//     a valid one, or f+1 PREPAREs for the batch show that a correct replica has. If neither comes, the view changes,
//     and the primary that proposed it asks those clients for signatures (package smr).
//  5. The batch digest covers the clients' authenticators, so that a Byzantine primary cannot give different replicas
//     different ones under one digest.
//  6. Q keeps the digests with the highest views per slot: at least 8, and up to 64 while their batches are small. P is
//     never dropped. Losing an old entry of Q is safe. However, if that many consecutive views fail while the only
//     replica with an older digest in P is partitioned, no later view can start until the replicas that had the digest
//     in Q are reachable. The paper sets no bound.
//  7. A replica sends PREPARE for a slot fixed by NEW-VIEW once it holds the batch, so
//     f+1 correct replicas hold whatever is decided.
//  8. The timer for a NEW-VIEW starts when 2f+1 replicas are known, by VIEW-CHANGE or STATUS, to be in that view or a
//     later one. The paper counts VIEW-CHANGEs for that view only. With that rule, replicas that are in different views
//     because messages were lost, or that lost the proof of a view in a restart, can wait forever.
//  9. If f+1 replicas report in STATUS that they entered a view by a NEW-VIEW with the same digest, their reports
//     replace the VIEW-CHANGEs that justify it: one of them is correct and has verified those. Lagging replicas join a
//     view this way.
//  10. A replica suspects the primary if nothing was delivered for one timeout while a request or proposal was pending,
//     or if one request waited Fairness times as long. A long queue excuses the latter, for up to 16 times as long, if
//     the primary serves it in order and at a real pace (probe.Progress.Unfair). The timeout doubles with each view
//     change that brings no progress, and stays raised only while progress is slow; a primary cannot raise it
//     (backoff.Timeout). A primary does not suspect itself while its proposals are still queued. Requests that were
//     executed before do not count as progress, and the time that a request waited under earlier primaries is not held
//     against the next. A new primary that has not joined the view change gets a quarter of the timeout. Safety depends
//     on none of these timers.
//  11. A replica that lost its disk counts as faulty until its stable checkpoint is a full window above the highest
//     slot executed by any replica that it queried. Until then it follows and executes but does not vote (type
//     learner). It ignores answers that contradict the STATUS of f+1 replicas. The messages of its previous incarnation
//     are void, since it may now contradict them. VIEW-CHANGE therefore carries the incarnation in which its sender
//     last lost its disk, and NEW-VIEW carries the incarnation of each of its VIEW-CHANGEs; a replica that has seen a
//     later incarnation accepts neither (noteLife, outdated). 2f+1 other replicas record the loss durably before the
//     replica votes again. They accept one loss per MaxTimeout, because otherwise a Byzantine replica could invalidate
//     view after view; a replica that loses its disk again sooner must wait. A view that started with a VIEW-CHANGE
//     from before the loss is accepted again once the replica has announced that it votes only in that view or later
//     ones. Recovery does not depend on load: the primary orders null requests for a learner (fill). If a learner is
//     the primary of the current or the pending view, the others leave that view immediately (leaveLearner). A null
//     request goes through the usual three phases, so safety needs no new argument. It needs no client authenticator,
//     so every backup may vote for it, and it does not count as progress for pending requests. At most four windows of
//     null requests follow a disk loss.
//  12. With option log off, a restarted replica is treated as having lost its disk.
//  13. The checkpoint that a NEW-VIEW begins with becomes stable by 2f+1 CHECKPOINTs, like any other: of the f+1 that
//     hold it only one may be correct, and if that one dropped its log while no other replica saw the NEW-VIEW, no
//     later view could begin. Its state is served immediately. The same holds for a state that was fetched on the basis
//     of f+1 CHECKPOINTs: the state advances, but h, P and Q do not until 2f+1 have sent that CHECKPOINT or f+1 report
//     a stable checkpoint at least as high (Orderer.prove).
//  14. NEW-VIEW is its sender's vote for all slots it chooses. A new primary whose
//     window does not reach them all catches up first, or Q would lack its vote.
//  15. The last NEW-VIEW of each sender is kept until it can be validated, whatever view it is for.
//  16. NEW-VIEW omits only the null requests after the last slot chosen from P. A null request that a replica has
//     prepared may have been decided, so its slot is not reused.
//  17. VIEW-CHANGE is retransmitted, with exponential backoff, in response to the STATUS of a replica that lacks the
//     view. The bytes that a peer can request (batches, VIEW-CHANGEs, proposals on STATUS) are bounded per resend
//     period.
//  18. A replica that has moved one view too far counts the COMMITs of the lower view that f+1 others take part in
//     (decision 3). It does not vote there any more.
//  19. The log is compacted when the state at h, or a later one, is durable: at snapshots, which the shell makes after
//     a set amount of ordered work, and after maxViewRecords view changes, for which it makes one if need be. A log
//     whose state cannot be read counts as a lost disk.
//  20. After two consecutive views without progress, a primary proposes only signed requests, because one unsigned
//     request whose authenticator is invalid at the backups keeps its whole batch from preparing.
//  21. A client asks whether the cluster is only busy before it retransmits, and backups announce a retransmission to
//     the primary before they relay it (package smr). Otherwise an overloaded cluster does nothing but verify
//     signatures.
//  22. If one replica has left a view alone, the others follow it into the next view after a delay, because it cannot
//     return (followLoner). In the paper it stays isolated until others leave too.
//  23. A batch may wait to fill while none is in flight (option idle_delay), so that fewer are synced. The paper lets a
//     primary propose at any time; the wait is at most half the timeout, so that no backup suspects it for that.
//  24. An idle replica sends no STATUS. After a restart, a fetched state or lost messages it sends STATUS throughout
//     one resend period (Orderer.ask), since the others answer once in half a period. If all of these STATUS messages
//     are lost, it stays behind until the next request.
//  25. The period of STATUS follows the measured wait for progress and backs off (resendPeriod), up to a multiple
//     of the round trip, because lost messages lengthen that wait too (maxResend). The messages of a slot
//     are not repeated while they are probably still under way, nor its proposal to a replica that has voted for it or
//     left the view. All of them are repeated later if the peer keeps asking, so this delays nothing for long.
//  26. A primary whose uplink is the bottleneck makes smaller batches (backoff.Pacer), so that the backups see progress
//     within their timeout. The paper lets a primary choose its batches.
//  27. A replica that has left a view keeps the batch of a late proposal, without voting for it, because it still counts
//     that view's COMMITs (decision 3) and would have to fetch the batch. Only 2f+1 COMMITs for its digest deliver it.
//  28. A replica without progress measures the round trip to a quorum with ECHO (probe.Meter). The timeout is at least
//     eight round trips, even above view_change_timeout_max, and the period of STATUS at least two. Neither the primary
//     nor f replicas can lengthen that measurement, and it only delays suspicions and repetitions.
//  29. A replica that executed a slot in an earlier view never asks for its PREPAREs in a new one, although a lagging
//     replica may need its COMMIT. So for the slots of NEW-VIEW, the sender of a STATUS and those that answer it
//     repeat their PREPARE to the replicas whose COMMIT is missing. It is the same vote again. The sender does so once
//     per resend period; the others send at most n-2 copies for each PREPARE that the sender's budget allows.
//
// Not implemented: the read-only optimisation and proactive key refresh. Package epoch provides reconfiguration of
// members and keys.
package pbft
