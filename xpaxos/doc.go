// SPDX-License-Identifier: Apache-2.0

// Package xpaxos implements XPaxos, a replication protocol for cross fault tolerance (XFT). Select it by the name
// "xpaxos" in a scenario or cluster file, or pass the entry from [Protocol] to a host. [Options] lists its settings.
// Set delta (Δ), the bound on message delay between correct replicas, to suit the network: with a Byzantine replica,
// safety depends on it.
//
// 2t+1 replicas tolerate any combination of t crashed, Byzantine or partitioned replicas, and remain safe under any
// number of crashes and partitions if no replica is Byzantine. They do not tolerate anarchy: a Byzantine replica while
// no majority is correct and synchronous. Package nines computes how rare anarchy is. XPaxos cannot serve as the Backup
// in package abstract, which needs 3t+1 replicas.
//
// The paper is Liu, Viotti, Cachin, Quéma, Vukolić, "XFT: Practical Fault Tolerance beyond Crashes", OSDI 2016, with
// its long version (arXiv, November 2016).
//
// # Steps
//
// Each view has a synchronous group of t+1 active replicas: a primary and t followers. The other replicas are passive.
// The normal case (section 4.2 of the paper; for t = 1 it calls PREPARE m0 and COMMIT m1):
//
//	Message    Purpose                                       Implemented by
//	REPLICATE  the client sends a signed request             client.Invoke, onReplicate
//	PREPARE    the primary orders a batch                    propose, onPrepare
//	COMMIT     followers vote; if t = 1, after executing     sendCommit, onCommit, commitAndExecute
//	REPLY      active replicas reply; if t = 1, the primary  sendReplies, client.onReply
//	RE-SEND    active replicas sign their replies            onReSend, signReply, onSigned
//	(lazy)     followers replicate to passive replicas       commit, onLazy
//	PRECHK     active replicas compare their states          announceCheckpoint, onPreCheck
//	CHKPT      active replicas sign the state                countCheckpointVotes, onCheckpoint
//	LAZYCHK    passive replicas get the proof                onLazyCheckpoint
//
// The view change (section 4.3), with the additions of fault detection (section 4.4) in brackets:
//
//	Message      Purpose                                      Implemented by
//	SUSPECT      one active replica ends the view             suspect, onSuspect, advanceView
//	VIEW-CHANGE  all send their commit log [and prepare log]  enterView, onViewChange
//	VC-FINAL     after n VIEW-CHANGEs, or after n-t and 2Δ    trySendVCFinal, onVCFinal
//	[VC-CONFIRM  active replicas agree on the accused         detectFaults, sendConfirm, onConfirm]
//	NEW-VIEW     the selected batches are committed again     selectLog, onNewView, adoptNewView
//
// The selected batches are called the view's initial log. These messages are not in the paper:
//
//	Message      Purpose                                      Implemented by
//	PROBE        a client checks whether the cluster is busy  onProbe
//	OFFER, WANT  a follower relays a re-sent request          sendOffers, onOffer
//	STATUS       a stalled replica requests retransmissions   onStatusTimeout, onStatus
//	FETCH        a replica requests batches by digest         fetchBatches, onFetch
//	FETCH-STATE  a replica requests a snapshot                fetchState, onFetchState, onState
//	RECALL       a replica recovers from disk loss            sendRecall, onRecall, rejoin
//
// The next sections list the decisions made where the paper is silent, or where its text and pseudocode differ.
//
// # Safety
//
//   - Signed messages are durable before they are sent: PREPARE, commit log entries, VIEW-CHANGE, VC-FINAL, VC-CONFIRM
//     and NEW-VIEW.
//   - Execution can be rolled back to the last stable checkpoint, because a batch that only some active replicas
//     committed can be replaced. All later state is therefore reversible, and a reconfiguration takes effect at a
//     stable checkpoint immediately after it.
//   - A request that appears in two slots is executed once. The client table, which is replicated state, detects the
//     duplicate.
//   - For t = 1, COMMIT authenticates all replies of a batch with a Merkle root, whose leaves bind client, timestamp,
//     request and reply. A client receives its Merkle path and checks that the leaf matches its request. If the primary
//     computes different replies, it sends none and suspects the view.
//   - A replica that gets a batch by lazy replication does not check the signatures of the clients. The digest that t+1
//     active replicas have signed covers them, and one of these is correct and has checked them: if all were faulty,
//     that would be anarchy.
//   - Entries enter the commit log in slot order, so logs have no holes. A view change nevertheless fills any slot that
//     is missing from all logs with an empty batch.
//   - A VIEW-CHANGE carries the proof of the sender's last stable checkpoint and the digests of later batches. Batches
//     are fetched by digest, and states from any replica. Selection starts at the highest proven checkpoint.
//   - The primary sends NEW-VIEW only after it has all listed batches and has logged the message. If its prepare log
//     lacked an entry that it signed, an ordinary restart would look like state loss.
//   - Views are entered in sequence, each by one SUSPECT. The chain of SUSPECTs is kept back to the view of the last
//     stable checkpoint. A replica that lags further skips to that view using the checkpoint's proof, which all active
//     replicas of the view signed. A replica that leaves a view broadcasts the SUSPECT, and sends the whole chain to
//     replicas that may lag, because their VIEW-CHANGEs must arrive within 2Δ.
//   - A signature is evidence only for the bytes that it covers: any node can attach a different batch to a signed
//     PREPARE.
//   - A passive replica executes an entry of a view only after establishing that the view did not replace the preceding
//     entries.
//   - A replica that lost its disk is Byzantine in the model. It detects the loss and signs nothing until n-t other
//     replicas in its view have reported their commit logs, the rest have had 2Δ to do so, and it has fetched the
//     contents. It is then a full member again, with or without load, but is barred from views that an earlier
//     incarnation may have entered: it ends those in which it is active. It still reports its log for each of them, in
//     a VIEW-CHANGE with the flag Forgot, because one false answer can extend the bar by n views. Type diskLoss
//     explains why it neither contradicts an earlier incarnation nor loses a commit. If more than t replicas lose their
//     disks before the first has recovered, the cluster continues without the data that only they held.
//   - A VIEW-CHANGE is accepted only from its signer, so that no replica can substitute one of an earlier incarnation.
//   - Fault detection compares a replica's prepare log with its signatures in the commit logs of other replicas, active
//     or passive. It also accuses a replica that signs two VIEW-CHANGEs for one view. The only penalty is that the
//     accused replica's messages are excluded from one view change. A replica that confirmed a view keeps the view's
//     VC-FINALs even if the view never starts, because the primary may claim that it did. Uncommitted batches are
//     included in the VIEW-CHANGE, because the sender may hold the only copy.
//   - Two VIEW-CHANGEs are no ground for an accusation if one has the flag Forgot, although releases up to 0.5 accuse
//     their signer. All releases exclude both. A view therefore ends if it would start without a commit that only an
//     excluded replica reports (selectedLog.dropsCommitOf).
//
// # Finality
//
// A replica signs a block or state (smr.Notary) only when its slots are final. A slot is final once all t+1 active
// replicas of a view have confirmed, with CONFIRM or CHKPT, that they hold its entry of that view durably. A client
// accepts a reply on the same evidence, so the paper's argument applies: outside anarchy, one of these replicas is
// correct and synchronous and reports the entry in the view change. An active replica that loses its disk ends the
// view. It counts as a fault until it has recovered, and reports its recovered log in every later view change.
//
// Passive replicas do not count for t >= 2. One that loses its disk, even after it has signed, recovers while the view
// continues. An earlier incarnation may already have sent the VIEW-CHANGE that counts for the next view. The copy would
// then be missing although the replica is no longer faulty. For t = 1, recovery needs the logs of all other replicas,
// so a single fault never bars it from the next view. A passive replica that is not barred from that view syncs its log
// and replaces one overdue CONFIRM, if the cluster has readers.
//
// An active replica ends the view if a block is not final after client_timeout_max (longer under congestion). A passive
// replica reports such a wait to the group, and an active replica then ends the view if it has lacked a certificate for
// as long. So either all correct replicas sign, or a correct active replica has the certificate, or the view ends.
// Releases up to 0.4 neither send nor act on this report.
//
// The Spin model testdata/finality.pml checks the safety of this rule for t <= 2, with false answers to a recovery.
// It refutes the weaker rules, among them a barred replica that stays silent.
//
// # Liveness
//
//   - A view whose group has an absent member ends as soon as n-t replicas have entered it. This is safe because any
//     active replica may end its view at any time. A given replica is in more than half of all groups, and groups with
//     low IDs come first, so with seven replicas 19 consecutive groups could otherwise time out. Type failureDetector
//     defines absent replicas and explains why no working group is skipped forever. A Byzantine replica that withholds
//     only NEW-VIEW, COMMIT or PREPARE still costs one timeout for each group that includes it.
//   - From nine replicas on, even skipping those groups takes too long. Such a cluster uses only some view numbers, so
//     that successive groups differ widely (type viewOrder), and VC-FINAL carries equal logs once (packedVCFinal).
//     The expected number of views still doubles, or more, with each crashed replica.
//   - If n-t replicas have entered a view, but it cannot start because one of them cannot contribute, an active replica
//     ends the view after timer_vc.
//   - Timeouts double after a full cycle of groups without a new commit, not after each view, because t faulty replicas
//     can make nearly all groups fail.
//   - The paper has no heartbeat. Replicas request missing data with STATUS: active replicas only when they stall,
//     passive replicas periodically. The crash of an active replica is detected when a client times out. A PROBE that
//     finds no progress makes each replica ping the others (pingState). If an active replica does not answer within
//     2Δ, timer_req counts from the last progress, and the groups that include it are skipped at once.
//   - A passive replica buffers up to 64 MiB of entries beyond the end of its log (type lazyBuffer). It catches up
//     under load if no more than that is committed during its state transfer. A concurrent view change may force
//     another transfer.
//
// # Tuning
//
//   - Synchronous groups are numbered lexicographically and the lowest ID is the primary, so the best sites should
//     have the lowest IDs; option primary rotates the role. With more than 2t+1 replicas, groups still have t+1
//     members, because any n-t VIEW-CHANGEs intersect every group.
//   - Several slots are in flight (option pipeline). Each is signed and logged separately, and they commit in order.
//   - Clients in one process verify a batch's COMMIT once, because the host caches valid signatures by signer and
//     digest (auth.Known). Each client still verifies its own Merkle path.
//   - A new view repeats REPLY only for its last slots and for re-sent requests.
//
// # Overload and slow links
//
// In the paper any late request ends the view. A long queue then causes retransmissions, whose signatures make the
// queue longer still. This implementation differs as follows.
//
//   - A client sends PROBE first, and no RE-SEND while t+1 replicas see requests served in order (package probe). The
//     body goes only to replicas that need it, and again only after they have answered a later PROBE. A primary whose
//     queue is full answers BUSY, and the client backs off.
//   - A follower sends the key of a re-sent request in an OFFER, and forwards the body if the primary asks (WANT) or
//     before it suspects the primary. Replies are signed only if RE-SEND finds the request executed; otherwise the
//     usual REPLY is enough.
//   - timer_req ends the view if nothing was executed while it ran, or if a later request overtook the re-sent one.
//     After three times as long it also ends the view if the primary is slow, and after 48 times as long in any case
//     (onRequestTimeout). Time that the replica's own queues explain does not count, up to 8 timer_req.
//   - timer_req and timer_vc stay raised after a view change while progress is slow, and grow with the delay of the
//     replica's own link. A primary cannot raise them by being slow (backoff.Timeout, sampleQueueDelay).
//   - timer_req is at least eight measured round trips to t other replicas, and the period of STATUS at least two
//     (probe.Meter).
//   - The primary limits a batch to the bytes that its link carries in a quarter of timer_req. STATUS backs off, and
//     its answer omits messages that are still queued.
//
// These rules only decide when a view ends and when a message is repeated. Safety depends on neither: it needs the wait
// of 2Δ in a view change, which never adapts. Every wait has a bound, so a view that does not serve a correct client
// still ends. Replicas of an older release get no PROBE, OFFER or ECHO, and rely on RE-SEND and forwarding instead.
//
// # The option edge
//
// The option saves airtime on a shared channel. Batches and replies have shorter encodings, and three rules change.
//
//   - The batch digest omits the clients' signatures, and only PREPARE carries them (committedForm). Every follower
//     verifies them before it first votes for a batch. Any t+1 signers include a replica that is not Byzantine, so by
//     induction over views a commit log entry proves that the clients issued its requests. Passive replicas and view
//     changes use only batches with such an entry. Fault detection also uses prepare logs, so it keeps the signatures.
//     Any node can now corrupt the signatures in a signed PREPARE, so a follower ignores such a PREPARE instead of
//     suspecting the primary. Signatures that arrive in other messages are discarded, and never proposed.
//   - For t = 1, the follower sends a MAC for each client with its COMMIT, and the primary forwards it in place of the
//     COMMIT and the Merkle path (sendReplyMACs, client.onMACReply). The MAC covers view, slot and Merkle leaf, so the
//     client still has the same statement from both active replicas; it never needs to prove it to a third party. If
//     the MACs are missing, or the client repeats its request because its MAC is invalid, the primary sends the usual
//     REPLY.
//   - For t >= 5, the primary proposes only full batches while two or more slots are in flight. A primary may choose
//     its batches, and each commit lets it propose again.
//
// Logged digests depend on the option, so it cannot change within an epoch. Clients do not read it.
package xpaxos
