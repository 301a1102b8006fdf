// SPDX-License-Identifier: Apache-2.0

// Package hotstuff implements three chained protocols as one orderer:
//
//	hotstuff   commits the first of three certified blocks in a row. Yin, Malkhi, Reiter, Gueta, Abraham: "HotStuff: BFT Consensus with
//	           Linearity and Responsiveness", PODC 2019
//	jolteon    commits the first of two, and shows time-outs instead of keeping a lock. Gelashvili, Kokoris-Kogias, Sonnino, Spiegelman,
//	           Xiang: "Jolteon and Ditto", FC 2022
//	kauri      is HotStuff over a tree, with a root that stays and has several blocks in flight. Neiheiser, Matos, Rodrigues: "Kauri", SOSP 2021
//
// A caller takes [HotStuff], [Jolteon] or [Kauri] like any other entry. Requests, checkpoints, state transfer and retransmission are those
// of package slots: a committed block is one slot.
//
// # The papers' steps
//
//	PROPOSE                   Orderer.propose, onPropose
//	the rule for votes        Orderer.safe
//	VOTE, QC                  Orderer.voteAll, sendVote, onVote, count, onQC
//	the rule for commits      Orderer.commit
//	TIMEOUT, TC               Orderer.timeOut, onTimeout, countTimeouts, onTC
//	leader reputation         rules.elect, Orderer.leaderAfter, follow, collectors
//	catching up               Orderer.help, onSync (SYNC), fetch, onFetch, onBlocks
//	Kauri's tree, AGGREGATE   layoutOf, Orderer.forward, gather, onAggregate, onAdopt
//	restart, lost disk        Orderer.Start, graduate
//
// # Leader reputation
//
// With option leaders: reputation, HotStuff and Jolteon skip dead replicas as in Carousel (Cohen et al.: "Be Aware of
// Your Leaders", FC 2022). The id of a block then covers its [Credit]: its author and the signers of its QC, which
// replicas check before they vote. The last block of a turn gives the next turn to the first replica after its author
// that signed its QC and is not among the last f authors. The leader is chosen round-robin instead after a TC, after a
// block whose QC is not of the view before, and from the second gap in the chain's views until the next commit. Votes
// for a leader by round-robin then go to all replicas, so that a crash costs one or two timeouts, once. Unlike
// Carousel, the election reads the block that the next leader extends, not the last committed one. It is thus a
// function of that block's ancestry, which every voter has, whatever it has committed. The note of a checkpoint holds
// the state of the election.
//
// A view can have two leaders: one elected with the QC of the view before, and one by round-robin after a TC. That is
// safe, because neither the rule for votes nor the rule for commits asks who proposed, and a replica votes once per
// view. Byzantine replicas cannot keep the lead: f+1 turns in a row that reputation assigns have f+1 leaders, and
// without commits the rotation takes over. A replica that returns leads again once its vote is in a QC; one that is
// always among the f slowest leads only by round-robin.
//
// With leaders: round-robin the ids, messages, records and notes are those without credits. All replicas of a cluster
// need the same value, and it can change only with an epoch.
//
// # Decisions
//
//  1. All three have Jolteon's pacemaker, so that a comparison does not measure pacemakers. The time-out is
//     option round_timeout, or a multiple of the round trip that package slots measures if that is longer. It doubles
//     with each turn without a commit, after a grace of six views. A missing block is fetched when it has had a round
//     trip to arrive, and again with exponential backoff. These waits affect only liveness.
//  2. A leader has a turn of several views (option turn). TIMEOUT gives up the rest of the turn, so under round-robin a
//     dead leader costs one time-out, and that of the view before, whose votes went to it. With turns of one view
//     HotStuff commits nothing when one of four is down. With two, some correct leaders in a row always have the four
//     views that a commit takes.
//  3. Kauri's view is a turn of 2^32 views here, and its heights within a view are views. A replica votes only for a block that extends the last one
//     that it voted for in the turn, and whose QC is at most option pipeline views back. All blocks that are certified in one turn then lie
//     on one chain, so three that are linked by their QCs count as being in a row.
//  4. The lock is a view: a replica votes if the QC of a proposal is not older. A block that extends the locked one has such a QC.
//  5. TIMEOUT names the view of its sender's highest QC, and carries the QC to the next leader only. It counts where a QC as high is
//     known; a replica that lacks one asks. Every replica makes its own TC, so none is sent to the leader unasked.
//  6. A block names the QC of its ancestor by view and id. The signatures travel with PROPOSE and are not kept.
//  7. A replica votes when it has all ancestors, and logs those that it had not. Otherwise a power cut could lose a block that its child commits.
//  8. Leaders propose empty blocks until the last full one is committed everywhere, and then nothing.
//  9. Kauri's trees follow from the number of the turn: one for each group of fanout+1 replicas, then f+1 stars, and so on. An inner node that has
//     sent its sum sends it again with each late vote. A leaf that hears of QCs and gets no proposals asks another inner node (ADOPT). A root is
//     left, too, when one request has been the oldest for eight time-outs. An inner node does not wait for adopted
//     leaves, nor for a child that has missed option gather, until that child votes again and 16 times gather have
//     passed. Waiting only saves messages, since late votes are passed on.
//  10. A replica that lost its disk votes again when a block is committed whose view lies above all that it can have voted in.
//  11. Under HotStuff and Kauri a replica that has timed out with fewer than f+1 others votes again when a later QC of
//     the turn arrives, unless a request is being censored. Their safety rests on the lock and on one vote per view,
//     never on a TIMEOUT. Jolteon's does, so there a TIMEOUT is final.
//  12. Kauri gives up a star for the next tree if the measured timeout has doubled since the last tree failed. Otherwise
//     one early timeout on a thin link would cost the tree for good. This is an ordinary TIMEOUT, which is always safe.
//
// # Limits
//
// While nothing commits, a replica keeps up to two blocks for each view that it enters; with reputation, and while it
// lacks ancestors, one for each replica that claims to lead. Blocks hold the requests themselves. The published
// prototypes have names of 32 bytes there: requests of that size with option requests: unchecked come to the same.
package hotstuff
