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
//  2. 2f+1 matching COMMITs decide a slot also at a replica that has not prepared it
//     (it lacked a PREPARE, the PRE-PREPARE, or accepted another proposal of a lying
//     primary). At least f+1 of their senders are correct and have it in P, which is
//     what the view change rests on; whether the learner is one of them does not
//     matter. Such a replica sends no vote of its own.
//  3. A replica that waits for a NEW-VIEW still counts COMMITs of the view it left: a
//     decision stays a decision.
//  4. A backup whose entry of a client's authenticator is bad holds the proposal
//     until it has seen the request with a good one, or f+1 PREPAREs for the batch
//     show that a correct replica has. If neither comes, the view changes, and the
//     primary that proposed it asks those clients for signatures (package smr).
//  5. The batch digest covers the clients' authenticators, so that a lying primary
//     cannot give different replicas different ones under one digest.
//  6. Q remembers the digests with the highest views per slot: 8 in any case, up to 64
//     while their batches are small. P is never dropped. Losing an old entry of Q
//     breaks nothing, but if that many views in a row fail while the one replica that
//     has an older digest in P is cut off, no later view can begin until the replicas that
//     had it in Q are heard. The paper sets no bound.
//  7. A replica sends PREPARE for a slot fixed by NEW-VIEW once it holds the batch, so
//     f+1 correct replicas hold whatever is decided.
//  8. The timer for a NEW-VIEW starts when 2f+1 replicas are known, by VIEW-CHANGE or
//     STATUS, to be in that view or a later one. The paper counts VIEW-CHANGEs for
//     that view only. Then replicas that are in different views because messages were lost, or
//     that lost the proof of a view in a restart, can wait for ever.
//  9. f+1 replicas that claim, in STATUS, to take part in a view on the strength of a
//     NEW-VIEW with this digest are accepted in place of the VIEW-CHANGEs behind it:
//     one of them is correct and has checked them. Laggards get in this way.
//  10. Suspicion: nothing was delivered for the timeout while something waited, or one request waited Fairness times as
//     long. A long queue excuses the latter, for up to 16 times as long, if the primary serves it in order and at a real
//     pace (probe.Progress.Unfair). The timeout doubles with each view change that brings no progress, and stays raised
//     only while progress is slow; a primary cannot raise it (backoff.Timeout). A primary does not suspect itself
//     while its proposals are still queued. Requests that were executed before are no progress, and the time that a
//     request waited under earlier primaries is not held against the next. Safety depends on none of these timers.
//  11. A replica that lost its disk counts as faulty until its own stable checkpoint is a
//     full window above what any replica that it asked had executed. Until then it
//     follows and executes but sends no vote (type learner). It ignores answers that
//     contradict what f+1 replicas say in STATUS.
//     What the replica sent in its former life is void, since it may contradict that now.
//     So VIEW-CHANGE carries the life in which its sender last lost its disk, and NEW-VIEW
//     that of each VIEW-CHANGE that it rests on; a replica that knows of a later life
//     accepts neither (noteLife, outdated). 2f+1 others know of the loss, durably, before
//     the replica votes again. They accept one loss in MaxTimeout, or a liar could spoil
//     view after view; a replica that loses its disk again sooner has to wait. A view
//     that began with a VIEW-CHANGE from before the loss is accepted again when the
//     replica has said that it votes in that view or later ones only.
//     Recovery does not depend on load: the primary has null requests ordered for a
//     learner (fill). A learner that leads a view, or would lead the one that is being set
//     up, is left at once (leaveLearner). A null request takes the same three phases as any
//     other, so safety needs no new argument; it needs no client's authenticator, so every
//     backup may vote for it; and it does not count as progress for requests that wait. At
//     most four windows of null requests follow the loss of a disk.
//  12. With option log off, a restarted replica is treated as one without its disk.
//  13. The checkpoint that a NEW-VIEW begins with becomes stable by 2f+1 CHECKPOINTs,
//     like any other: of the f+1 that hold it only one may be correct, and if that one
//     dropped its log while nobody else saw the NEW-VIEW, no later view could begin.
//     Its state is handed out at once. The same holds for a state that was fetched on
//     the word of f+1 CHECKPOINTs: the state moves, h, P and Q do not, until 2f+1 have
//     sent that CHECKPOINT or f+1 say that theirs is not below (Orderer.prove).
//  14. NEW-VIEW is its sender's vote for all slots it chooses. A new primary whose
//     window does not reach them all catches up first, or Q would lack its vote.
//  15. The last NEW-VIEW of each sender is kept until it can be judged, whatever view
//     it is for.
//  16. NEW-VIEW leaves out the null requests behind the last slot chosen from P only. A
//     null request that somebody has prepared may be decided, and its slot is not given
//     to anything else.
//  17. VIEW-CHANGE is sent again on STATUS of a replica that lacks the view, after waits
//     that double. The bytes that a peer can request (batches, VIEW-CHANGEs, proposals on
//     STATUS) are bounded per resend period.
//  18. A replica that left one view too many counts the COMMITs of the lower view that
//     f+1 others take part in (decision 3). It does not vote there any more.
//  19. The log is compacted when the state at h, or a later one, is durable: at
//     snapshots, which the shell makes after so much ordered work, and after
//     maxViewRecords view changes, for which it makes one if need be. A log whose state
//     cannot be read counts as a lost disk.
//  20. After two views in a row without progress a primary puts signed requests forward
//     only: one unsigned request with an authenticator that is bad elsewhere keeps its
//     whole batch from preparing.
//  21. A client asks whether the cluster is only busy before it retransmits, and backups name a retransmission to the
//     primary before they relay it (package smr). Otherwise an overloaded cluster does nothing but verify signatures.
//  22. A replica that left a view alone is followed into the next one after a while: it could
//     not come back by itself (followLoner). The paper leaves it there until others leave, too.
//  23. A batch may wait to fill while none is in flight (option idle_delay), so that fewer are synced. The paper lets a primary propose when it
//     likes; the wait is half of the time-out at most, so that no backup suspects it for that.
//  24. An idle replica sends no STATUS. After a restart, a fetched state or lost messages it asks for a whole resend period (Orderer.ask), since the others
//     answer once in half a period. If all of these STATUS messages are lost, it stays behind until the next request.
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
//     repeat their PREPARE to the replicas whose COMMIT is missing. It is the same vote again, and the budget of the
//     asking replica bounds how often it is sent.
//
// What it is not: no read-only optimisation, no proactive key refreshment. Members and their keys change through package epoch.
package pbft
