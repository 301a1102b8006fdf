// SPDX-License-Identifier: Apache-2.0

// Package pbft implements Practical Byzantine Fault Tolerance. To run it standalone, register [Protocol]. To embed it
// in another protocol, build an [Orderer] with [Configure] and [NewOrderer], pass an [smr.Shell] to [Orderer.Begin],
// start it, and forward requests, messages and timers to it. The shell executes the ordered batches, replies to clients
// and transfers state.
//
// The view change is the MAC-based one of Castro and Liskov, "Practical Byzantine Fault Tolerance and Proactive
// Recovery", TOCS 2002; the normal case follows their OSDI 1999 paper. The read-only optimisation and proactive key
// refresh are not implemented. Package epoch reconfigures members and keys.
//
// # Terms
//
// A slot is a sequence number. As in the paper, h is the low watermark (the last stable checkpoint), L the size of the
// window of slots above h, and K the checkpoint interval. A VIEW-CHANGE reports its sender's checkpoints (set C),
// prepared batches (P) and pre-prepared batches (Q). A learner is a replica that has lost its disk and may not vote
// yet.
//
// Throughout, 2f+1 stands for ceil((n+f+1)/2) and 2f PREPAREs for one less, so that n > 3f+1 is safe
// (protocols.Quorum).
//
// # The paper's steps
//
//	REQUEST                     smr.Client.Invoke, smr.Replica.onRequest, Orderer.Submit
//	PRE-PREPARE                 Orderer.propose, sendPrePrepare, onPrePrepare, acceptProposal
//	PREPARE                     Orderer.sendPrepare, onPrepare
//	COMMIT                      Orderer.advance, onCommit
//	execution, REPLY            Orderer.deliver, smr.Replica.execute, smr.Client.onReply
//	CHECKPOINT, log pruning     Orderer.Checkpoint, onCheckpoint, makeStable, moveWindow
//	VIEW-CHANGE (sets C, P, Q)  Orderer.startViewChange, viewChangeMessage, onViewChange
//	VIEW-CHANGE-ACK             Orderer.onViewChange, onViewChangeAck
//	NEW-VIEW (sets V, X)        Orderer.tryNewView, decide, onNewView, tryAcceptNewView, adoptView
//	retransmission (STATUS)     Orderer.onResendTimeout, onStatus, resendVotes
//	fetching batches            Orderer.fetchBatch, onFetchBatch, onBatch
//	state transfer              Orderer.startStateTransfer, Jump, stabiliseFetchedState
//	restart                     Orderer.recover
//	QUERY-STABLE, REPLY-STABLE  Orderer.becomeLearner, onQueryStable, onReplyStable, tryRejoin
//
// # Safety decisions
//
// The numbered decisions cover the points where the paper is silent or this implementation departs from it.
//
//  1. Execution follows COMMIT; there is no tentative execution, so a request takes five one-way delays.
//  2. 2f+1 matching COMMITs decide a slot even at a replica that has not prepared it, because it missed a message or
//     accepted a conflicting proposal. At least f+1 of the senders are correct and have the batch in P, which is all
//     that the view change needs. Such a replica votes only if a lagging peer requests it, and never for a second
//     digest (voteLate).
//  3. A decision is final in every view. A replica that waits for a NEW-VIEW therefore still counts the COMMITs of the
//     view that it left, or of a lower view in which f+1 others are active (followLowerView). It does not vote there.
//     It keeps the batch of a late proposal to save a fetch, but delivers it only with 2f+1 COMMITs.
//  4. If a client's MAC is invalid at a backup, the backup holds the proposal until it receives the request with a
//     valid MAC, or until f+1 PREPAREs show that a correct replica has. Otherwise the view changes, and the old primary
//     requires signatures from the clients in that batch (package smr).
//  5. The batch digest covers the clients' authenticators, so that a Byzantine primary cannot send different
//     authenticators under one digest.
//  6. A backup sends PREPARE for a slot chosen by NEW-VIEW only once it holds the batch, so that f+1 correct replicas
//     hold every decided batch.
//  7. If f+1 replicas report in STATUS that they entered a view by a NEW-VIEW with the same digest, their reports
//     replace the VIEW-CHANGEs that justify it: one of them is correct and has verified those. Lagging replicas join a
//     view this way.
//  8. NEW-VIEW is its sender's vote for all slots it chooses. A new primary whose window does not reach them all
//     catches up first, or Q would lack its vote.
//  9. NEW-VIEW omits only the null requests after the last slot chosen from P. A null request that a replica has
//     prepared may have been decided, so its slot is not reused.
//  10. A replica that lost its disk counts as faulty until its stable checkpoint is a full window above the highest
//     slot executed by the replicas that it queried. Until then it executes decisions but does not vote (type learner).
//     With the option log off, every restart counts as a disk loss.
//  11. A disk loss voids the replica's earlier VIEW-CHANGEs, because it may now contradict them. VIEW-CHANGE carries
//     the incarnation of its sender's last disk loss, and NEW-VIEW repeats it for each of its VIEW-CHANGEs. A replica
//     that has recorded a later incarnation rejects both (noteIncarnation, usesVoidViewChange), and 2f+1 replicas
//     record the loss durably before the learner votes again. Such a NEW-VIEW becomes acceptable again once the replica
//     announces that it votes only in that view or later ones. This rule has a known liveness failure: replicas do not
//     relay a disk loss, so a Byzantine replica can void its VIEW-CHANGEs at one backup while the primaries count them.
//  12. The log is compacted only if the state at h, or a later one, is durable. That happens at the shell's periodic
//     snapshots, and after maxViewRecords view change records, which force a snapshot if necessary. A log whose
//     snapshot is unreadable counts as a lost disk.
//
// # Liveness decisions
//
//  13. A NEW-VIEW's starting checkpoint needs 2f+1 CHECKPOINTs to become stable, like any other, although its state is
//     served immediately. It may have only one correct holder; if that replica pruned its log and no other received the
//     NEW-VIEW, no later view could start. Likewise, fetching a state on f+1 CHECKPOINTs leaves h, P and Q unchanged
//     until 2f+1 replicas have sent that CHECKPOINT or f+1 report a stable checkpoint at least as high
//     (stabiliseFetchedState).
//  14. Q keeps the digests with the highest views per slot: at least 8, and up to 64 while their batches are small. P
//     is never dropped. Losing an old entry of Q is safe. However, if that many consecutive views fail while the only
//     replica with an older digest in P is partitioned, no later view can start until the replicas that had the digest
//     in Q are reachable. The paper sets no bound.
//  15. The timer for a NEW-VIEW starts when 2f+1 replicas are known, by VIEW-CHANGE or STATUS, to be in that view or a
//     later one. The paper counts VIEW-CHANGEs for that view only. With that rule, replicas that are in different views
//     because messages were lost, or that lost the proof of a view in a restart, can wait forever.
//  16. The last NEW-VIEW of each sender is kept until it can be validated, whatever view it is for.
//  17. A replica suspects the primary if nothing was delivered for one timeout while a request or proposal was pending,
//     or if one request waited Fairness times as long. The second limit is extended up to 16-fold while the primary
//     serves a long queue in order and fast enough (probe.Progress.Unfair and Starved).
//     Already executed requests do not count as
//     progress, and time spent under earlier primaries does not count against the current one. The timeout doubles with
//     each view change that brings no progress, and stays raised only while progress is slow; a primary cannot raise it
//     (backoff.Timeout).
//  18. After two consecutive views without progress, a primary proposes only signed requests, because one unsigned
//     request whose authenticator is invalid at the backups keeps its whole batch from preparing.
//  19. If one replica has left a view alone, the others follow it into the next view after a delay, because it cannot
//     return (followIsolatedPeer). In the paper it stays isolated until others leave too.
//  20. Recovery from a disk loss does not depend on load: the primary orders up to four windows of null requests for a
//     learner (proposeNullRequests). These pass through the usual three phases, need no client authenticator, and do
//     not count as progress for pending requests. If the learner is the primary of the current or pending view, the
//     others leave that view (suspectLearnerPrimary). The learner ignores replies that contradict the STATUS of f+1
//     replicas. Each replica may claim one disk loss per MaxTimeout, because a Byzantine replica could otherwise
//     invalidate every view; a replica that loses its disk again sooner must wait.
//  21. An idle replica sends no STATUS. After a restart, a fetched state or lost messages it sends STATUS throughout
//     one resend period (forceStatus), since the others answer once in half a period. If all of these STATUS messages
//     are lost, it stays behind until the next request.
//  22. A replica that executed a slot in an earlier view never asks for its PREPAREs in a new one, although a lagging
//     replica may need its COMMIT. So for the slots of NEW-VIEW, the sender of a STATUS and those that answer it repeat
//     their PREPARE to the replicas whose COMMIT is missing. It is the same vote again. The sender does so once per
//     resend period; the others send at most n-2 copies for each PREPARE that the sender's budget allows.
//
// # Tuning decisions
//
// Safety depends on none of these, nor on any timer.
//
//  23. A new primary that has not joined the view change gets a quarter of the timeout. So does a primary that has
//     sent nothing for a whole timeout and misses a ping that n-f replicas answer (progressDeadline); after a false
//     alarm in its view, it gets half. Any message of the primary restores the full timeout. A primary does not suspect
//     itself while its proposals are still in its send queue.
//  24. VIEW-CHANGE is retransmitted, with exponential backoff, in response to the STATUS of a replica that lacks the
//     view. The bytes that a peer can request (batches, VIEW-CHANGEs, proposals on STATUS) are bounded per resend
//     period.
//  25. A client asks whether the cluster is only busy before it retransmits, and backups announce a retransmission to
//     the primary before they relay it (package smr). Otherwise an overloaded cluster does nothing but verify
//     signatures.
//  26. A batch may wait to fill while none is in flight (option idle_delay), so that fewer are synced. The paper lets a
//     primary propose at any time; the wait is at most half the timeout, so that no backup suspects it for that.
//  27. The STATUS period follows the measured wait for progress and backs off (resendPeriod). It is capped at a
//     multiple of the round trip, because message loss also lengthens that wait (maxResendPeriod). Messages that are
//     probably still in transit are not retransmitted, nor is a proposal to a replica that has voted for it or left the
//     view. A peer that keeps sending STATUS gets the missing messages later.
//  28. A primary whose uplink is the bottleneck makes smaller batches (backoff.Pacer), so that the backups see progress
//     within their timeout. The paper lets a primary choose its batches.
//  29. A replica without progress measures the round trip to a quorum with ECHO (probe.Meter). The timeout is at least
//     eight round trips, even above view_change_timeout_max, and the period of STATUS at least two. Neither the primary
//     nor f replicas can lengthen that measurement, and it only delays suspicions and repetitions.
//
// # Followers' challenges
//
//  30. VOUCH waits for all slots up to LastPrepared, so a primary could delay it by proposing beyond a gap. A challenge
//     therefore sets a deadline that other deliveries do not extend (onChallenge). It applies to the slot one pipeline
//     below the highest in use, which a correct primary has already delivered, or else to the next slot; queue length
//     is thus irrelevant. After two timeouts the replica sends STATUS once per timeout, and suspects the primary if
//     2f+1 replicas still lack the slot. A replica that merely lags finds no such quorum. With ExternalTrigger the
//     orderer only reports the slot, and RBFT votes for an instance change. Without challenges no timer is set.
//
// # The option edge
//
// The option saves airtime on a shared channel, in standalone PBFT and in a Backup. Logged digests depend on it, so it
// cannot change within an epoch. Clients do not read it.
//
//  31. Each backup gets a packed PRE-PREPARE with only its own MAC of each request (proposalFor). It could verify no
//     other MAC anyway. Unlike in decision 5, the digest omits the authenticators, as in the paper. It still binds all
//     that is executed, and a backup still votes only under the conditions of decision 4. A Byzantine primary can give
//     chosen backups invalid MACs, as it can with whole authenticators.
//  32. The authenticators in a stored batch may thus be incomplete or forged. A fetched batch must respect the size
//     limits, and a request of an abandoned proposal returns to the queue only if it would be accepted as a REQUEST
//     (mayRequeue). Otherwise a correct primary could propose a batch that cannot prepare. Clients retransmit the rest.
//  33. The votes for a slot grow with the square of n, so batches hold n/4 (rounded down) times batch_max requests.
//     With ten or more replicas, the primary proposes only full batches while two or more slots are in flight. A
//     primary may choose its batches, and each delivery lets it propose again.
package pbft
