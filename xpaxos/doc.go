// SPDX-License-Identifier: Apache-2.0

// Package xpaxos implements XPaxos: Liu, Viotti, Cachin, Quéma, Vukolić, "XFT: Practical Fault
// Tolerance beyond Crashes", OSDI 2016 (and its long version, arXiv, November 2016). 2t+1
// replicas withstand any t faults that are crashes, Byzantine replicas or replicas cut off, in
// any mixture, and any number of crashes and cuts as long as nobody lies. What they do not
// withstand is anarchy: a Byzantine replica while no majority is correct and in time.
//
// # Steps
//
// Common case, t = 1 and t >= 2 (section 4.2 of the paper):
//
//	REPLICATE   the client signs a request                    client.Invoke, onReplicate
//	PREPARE, m0 the primary orders a batch                    propose, onPrepare
//	COMMIT, m1  followers vote; the only one executes first   vote, onCommit
//	REPLY       the primary with m1, or all active replicas   answer, client.onReply
//	RE-SEND     active replicas sign their replies            onReSend, sign, onSigned, deliver
//	PROBE, OFFER, WANT; not in the paper                      onProbe, offer, onOffer
//	lazy replication, PRECHK, CHKPT, LAZYCHK                  commit, onLazy, tally, onLazyCheckpoint
//	RECALL      after a lost disk; not in the paper           recall, onRecall, regain, rejoin
//
// View change (4.3), with what fault detection adds (4.4) in brackets:
//
//	SUSPECT     one active replica ends the view              suspect, onSuspect, follow
//	VIEW-CHANGE everybody shows its commit log [prepare log]  enterView, onViewChange
//	VC-FINAL    after all n, or 2Δ and n-t                    collect, onVCFinal
//	[VC-CONFIRM after looking for faults                      judge, confirm, onConfirm]
//	NEW-VIEW    what the logs select, committed again         choose, onNewView, adopt, resumedAll
//
// # Overload and thin links
//
// In the paper a request that is late ends the view. A long queue then causes retransmissions, each with its own
// signatures, and these make the queue longer. This implementation differs as follows.
//
//   - A client sends PROBE first, and no RE-SEND while t+1 replicas see requests served in order (package probe). The
//     body goes only to replicas that need it, and again only after they have answered a later PROBE. A primary whose
//     queue is full answers BUSY, and the client backs off.
//   - A follower names a re-sent request in an OFFER, and forwards it if the primary asks (WANT) or before it blames
//     the primary. Replies are signed only if RE-SEND finds the request executed; otherwise the usual REPLY is enough.
//   - timer_req ends the view if nothing was executed while it ran, or if a later request overtook the re-sent one.
//     After three times as long it also ends the view unless the primary works at a real pace, and after 48 times as
//     long in any case (onRequestTime). Time that the replica's own queues explain does not count, up to 8 timer_req.
//   - timer_req and timer_vc stay raised after a view change while progress is slow, and grow with the delay of the
//     replica's own link. A primary cannot raise them by being slow (backoff.Timeout, sampleLag).
//   - timer_req is at least eight measured round trips to t other replicas, and the period of STATUS two (probe.Meter).
//   - The primary keeps a batch to what its link carries in a quarter of timer_req. STATUS backs off, and its answer
//     leaves out whatever is still queued.
//
// These rules only decide when a view ends and when a message is repeated. Safety depends on neither: it needs the wait
// of 2Δ in a view change, which never adapts. Every wait has a bound, so a view that does not serve a correct client
// still ends. Replicas of an older release get no PROBE, OFFER or ECHO; with them RE-SEND and forwarding do the work.
//
// # Decisions
//
// Where the paper is silent, or its text and its pseudocode differ:
//
//   - Groups come in lexicographic order and their lowest member leads, so the lowest numbers
//     belong to the best sites; option primary lets others lead. With more than 2t+1 replicas
//     groups still have t+1 members: n-t VIEW-CHANGEs meet each of them.
//   - What a replica executes may be taken back down to the last stable checkpoint: a batch that
//     only some active replicas committed can be displaced. So no state is kept that cannot be undone, and
//     a change of the members takes effect at a stable checkpoint right behind it.
//   - A request that stands in two slots is executed once, by the client table, which is part of
//     the state.
//   - Where t = 1 COMMIT vouches for the replies to a whole batch by the root of a hash tree, whose
//     leaves bind client, timestamp, request and reply. A client gets the way from its leaf, and
//     checks that the leaf is about its own request. If the primary's own replies differ from
//     these, it does not answer, and suspects the view.
//   - A replica that gets a batch by lazy replication does not check the signatures of the clients. The digest that
//     t+1 active replicas have signed covers them, and one of these is correct and has checked them: if all were
//     faulty, that would be anarchy.
//   - A replica that is not active keeps up to 64 MiB of entries that lie beyond its log (type ahead). So it catches up under load,
//     if no more than that is committed while it fetches a state. A view change meanwhile may cost it another state.
//   - The clients of one process check the COMMIT of a batch once: their host remembers good signatures by signer and digest (auth.Known). Each
//     client still checks the way from its own reply to the signed root.
//   - Several slots are in flight (option pipeline). Each is signed and logged as if it were alone, and they are committed in order.
//   - Entries enter the commit log in the order of the slots, so that no log has holes; a slot
//     that no log of a view change has is filled with an empty batch all the same.
//   - A VIEW-CHANGE carries the proof of the sender's last stable checkpoint and the digests of
//     what came after it; batches are fetched by digest, states from anybody. Selection begins at
//     the highest proven checkpoint.
//   - The primary sends NEW-VIEW when it has all batches in it and has logged it: what it signs
//     there is in its prepare log, or an honest restart would look like a loss of state.
//   - Views are entered one by one, by a SUSPECT each. The chain of SUSPECTs is kept back to the
//     view of the last stable checkpoint; a replica that is further behind skips to that view by the
//     checkpoint's proof, which all active replicas of the view have signed. A replica that leaves a view
//     sends everybody the SUSPECT, and the whole chain to replicas that may be further behind: their
//     VIEW-CHANGEs have to arrive within 2Δ.
//   - A signature is held against its owner only for what it covers: anybody can put a batch that
//     nobody proposed beside the signature of a PREPARE.
//   - A replica that is not active executes an entry of a view only if it knows that what comes before it
//     was not displaced in that view.
//   - A view whose group has a member that says nothing ends as soon as n-t replicas are there: any active replica
//     may end its view for whatever reason, so safety does not need the time-outs. More than half of all groups have a
//     given member, and those of the lowest numbers come first: with seven replicas 19 groups would be tried in vain
//     one after the other. Type silence says which replicas count as silent, and why no good group is skipped for ever. A
//     liar that takes part in everything but NEW-VIEW, COMMIT or PREPARE still costs each of its groups a time-out.
//   - Time-outs double when all groups have had their turn without committing anything new, not
//     with each view: with t faulty replicas nearly all groups may fail.
//   - The paper has no sign of life. A replica that lacks something asks with STATUS, an active one
//     only when nothing comes by itself; passive ones ask now and then. A crashed active replica is
//     noticed when a client misses its answer.
//   - A replica that lost its disk counts as Byzantine in the model. It knows that it did, and signs nothing
//     until n-t others, in the view that it is in, have told it what their commit logs hold, and it has all
//     that. Then it is a full member again, with or without load, except in the views that an earlier life may
//     have been in: it ends one that it should be active in. See type lost for why no earlier life is
//     contradicted and nothing that it helped to commit is forgotten. If more than t replicas lose their disks
//     before the first is whole again, what only they had is gone, and the cluster goes on without.
//   - An active replica whose view cannot begin because one of n-t replicas there has nothing to say
//     in it ends the view after timer_vc.
//   - What a replica signed is durable before it is sent: PREPARE, the entries of the commit log,
//     VIEW-CHANGE, VC-FINAL, VC-CONFIRM and NEW-VIEW.
//   - Fault detection compares the prepare log of a replica with its signatures in the commit logs of
//     others, whether or not these were active in the view. It also accuses a replica that signs two
//     VIEW-CHANGEs for one view. The messages of accused replicas are left out of one view change;
//     nothing else happens to them. A replica that has confirmed a view keeps the messages that it begins
//     with, even if the view never begins, since its primary may pretend that it did. Batches that are only
//     proposed come with the VIEW-CHANGE: nobody else may have them.
//
// What it is not: a way to withstand anarchy, and no total-order protocol for a Backup of package
// abstract, which needs 3t+1 replicas. Package nines says how rare anarchy is.
package xpaxos
