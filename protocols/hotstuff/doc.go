// SPDX-License-Identifier: Apache-2.0

// Package hotstuff implements three chained protocols as one orderer:
//
//	hotstuff   commits the first of three certified blocks in a row. Yin, Malkhi, Reiter, Gueta, Abraham: "HotStuff: BFT Consensus with
//	           Linearity and Responsiveness", PODC 2019
//	jolteon    commits the first of two, and uses timeout certificates instead of a lock. Gelashvili, Kokoris-Kogias, Sonnino, Spiegelman,
//	           Xiang: "Jolteon and Ditto", FC 2022
//	kauri      is HotStuff over a tree, with a stable root and several blocks in flight. Neiheiser, Matos, Rodrigues: "Kauri", SOSP 2021
//
// [HotStuff], [Jolteon] and [Kauri] return the registry entries. Requests, checkpoints, state transfer and
// retransmission are those of package kit: a committed block is one slot.
//
// # The papers' steps
//
//	PROPOSE                   Orderer.propose, onPropose
//	the rule for votes        Orderer.isSafeToVote
//	VOTE, QC                  Orderer.tryVote, sendVote, onVote, countVotes, onQC
//	the rule for commits      Orderer.commit
//	TIMEOUT, TC               Orderer.abandonTurn, onTimeout, countTimeouts, onTC
//	leader reputation         rules.elect, Orderer.leaderAfter, updateLeader, collectors
//	catching up               Orderer.retransmit, onSync (SYNC), fetch, onFetch, onBlocks
//	Kauri's tree, AGGREGATE   layoutOf, Orderer.forward, sendAggregateOrWait, onAggregate, onAdopt
//	restart, lost disk        protocol.Start, Orderer.tryFinishRecovery
//
// # Leader reputation
//
// If the option "leaders" is "reputation", HotStuff and Jolteon skip crashed replicas as in Carousel (Cohen et al.: "Be
// Aware of Your Leaders", FC 2022). The id of a block then covers its [Credit]: its author and the signers of its QC,
// which replicas check before they vote. A turn is a run of views with the same leader, and the last block of a turn
// determines the next leader. That leader is the first replica, in ID order after the block's author, that signed the
// block's QC and is not among the last f authors. Round-robin is used instead in three cases: after a TC, after a block
// whose QC is not from the previous view, and from the second time that the chain skips views until the next commit. If
// the next leader is chosen by round-robin, votes go to all replicas, so that a crash costs only one or two timeouts in
// total. Unlike Carousel, the election depends on the block that the next leader extends, not on the last committed
// block. The result is thus a function of that block's ancestry, which every voter has, regardless of how far the voter
// has committed. Checkpoints include the state of the election.
//
// A view can have two leaders: one elected with the QC of the previous view, and one chosen by round-robin after a TC.
// That is safe, because neither the voting rule nor the commit rule depends on the proposer, and a replica votes once
// per view. Byzantine replicas cannot keep the lead: any f+1 consecutive turns that are assigned by reputation have f+1
// distinct leaders, and without commits round-robin takes over. A replica that has recovered from a crash can lead
// again once its vote is in a QC. A replica that is always among the f slowest leads only by round-robin.
//
// If the option "leaders" is "round-robin", block IDs, messages, log records and checkpoints contain no [Credit]. The
// option must be the same at all replicas of a cluster, and can change only with an epoch.
//
// # Decisions
//
//  1. All three have Jolteon's pacemaker, so that a comparison does not measure pacemakers. The timeout is the option
//     "round_timeout", or a multiple of the round trip that package kit measures if that is longer. It doubles with
//     each turn without a commit, after a grace period of six views. A missing block is fetched when it has had a round
//     trip to arrive, and again with exponential backoff. These waits affect only liveness.
//  2. A leader's turn lasts several views (option "turn"). TIMEOUT abandons the rest of the turn, so under round-robin
//     a crashed leader costs one timeout, plus the timeout of the previous view, whose votes were sent to the crashed
//     leader. With one view per turn, HotStuff commits nothing when one replica of four is down. With two views per
//     turn, some run of correct leaders always has the four consecutive views that a commit needs.
//  3. A view of the Kauri paper is a turn of 2^32 views here, with one view per block. A replica votes only for a block
//     that extends the last block that it voted for in the turn, and whose QC is at most the pipeline depth (option
//     "pipeline") behind, in views. All blocks that are certified in one turn then lie on one chain, so three blocks
//     that are linked by their QCs count as consecutive.
//  4. The lock is stored as a view number: a replica votes only if the proposal's QC is from that view or a later view.
//     Every block that extends the locked block has such a QC.
//  5. TIMEOUT names the view of its sender's highest QC, and carries the QC to the next leader only. A replica counts a
//     TIMEOUT only if it holds a QC at least as high, and otherwise requests that QC. Every replica builds its own TC,
//     so a TC is sent to the leader only on request.
//  6. A block names the QC of its ancestor by view and id. The signatures travel with PROPOSE and are not kept.
//  7. A replica votes when it has all ancestors, and logs any that it has not logged yet. Otherwise a power failure
//     could lose a block that a vote for its child helps to commit.
//  8. Leaders propose empty blocks until the last non-empty block is committed everywhere, and then stop.
//  9. The turn number determines Kauri's topology, in a repeating cycle: one tree for each group of fanout+1 replicas,
//     then f+1 stars. An inner node that has sent its aggregate resends it with each late vote. A leaf that sees QCs
//     but receives no proposals asks another inner node to become its parent (ADOPT). A root is also replaced when one
//     request has been the oldest for eight timeouts. An inner node never waits for adopted leaves. If a child misses
//     the vote deadline (option "gather"), the node stops waiting for it until the child has voted again and 16 times
//     that deadline has passed. Waiting only saves messages, since late votes are passed on.
//  10. A replica that lost its disk votes again when a block is committed whose view is higher than any in which it may
//     have voted.
//  11. Under HotStuff and Kauri a replica that has timed out votes again when a later QC of the turn arrives, unless
//     f+1 others have also timed out or a request is being censored. The safety of these two protocols rests on the
//     lock and on one vote per view, never on a TIMEOUT. Jolteon's safety does depend on TIMEOUTs, so there a TIMEOUT
//     is final.
//  12. Kauri switches from a star to the next tree if the measured timeout has doubled since the last tree failed.
//     Otherwise one early timeout on a low-bandwidth link would disable the tree permanently. The switch uses an
//     ordinary TIMEOUT, which is always safe.
//
// # Limits
//
// While nothing commits, a replica keeps up to two blocks for each view that it enters; with leader reputation, a
// replica that lacks ancestors keeps one block for each replica that claims to lead. Blocks hold the requests
// themselves. The published prototypes carry 32-byte identifiers instead; to model that, use 32-byte requests and set
// the option "requests" to "unchecked".
package hotstuff
