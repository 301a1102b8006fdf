// SPDX-License-Identifier: Apache-2.0

// Package tendermint implements Tendermint without gossip: Buchman, Kwon, Milosevic, "The latest gossip on BFT consensus", 2018. A caller takes
// [Protocol] like any other entry. Requests, checkpoints, state transfer and retransmission are those of package slots: a height is one slot.
//
// # The paper's steps
//
//	StartRound, PROPOSAL              Orderer.enter, propose, onProposal
//	PREVOTE, the rules for locks      Orderer.prevote
//	polka, valid value, PRECOMMIT     Orderer.precommit
//	the three time-outs               Orderer.wait, Timeout
//	fast skip (not in the paper)      Orderer.skip
//	decision in any round             Orderer.tryDecide, onDecision
//	f+1 in a later round              Orderer.hear
//	in place of gossip                Orderer.help, tellProposer, onPolka (POLKA, DECISION)
//	restart, lost disk                Orderer.resume, graduate
//
// # Decisions
//
//  1. The proof needs what one correct replica acted on to reach all others, votes of liars included. Here whole certificates travel: a PROPOSAL of
//     a valid value has its polka, a replica whose round has failed sends its polka to the next proposer, and one that is behind gets DECISION.
//  2. A replica that is known to be in a later round counts as a vote of any kind where a quorum of these starts a timer. It may never have voted in this one.
//  3. A polka for nil unlocks nothing, and a replica that is locked on another value sends PREVOTE for nil. CometBFT's older rules must not be mixed in.
//  4. A height begins when a request waits, or when f+1 others have begun it. Option pause is CometBFT's wait after a decision; its default is 0, not 1 s.
//  5. The wait for a proposal grows by a sixth of round_timeout with each round, and those for votes are a third of it and grow as much.
//     On a slow network the adaptive timeout of package slots takes the place of round_timeout.
//  6. Votes are kept for the last four rounds, the next one, and the first two rounds of the next height. Who needs others gets DECISION, or decides in a later round.
//  7. Requests are checked where a value is new. One with a polka was checked by a correct replica.
//  8. A proposer that restarts does not propose again in that round.
//  9. A replica that lost its disk votes again two heights above the horizon: its earlier life was at most one ahead of that.
//  10. Fast skip (option leaders): a replica sends PREVOTE for nil at once if the proposer has sent no vote since it last
//     missed a turn, and leaves that round on a quorum of nil PRECOMMITs. Both only end a timer early, so safety is not
//     affected. A dead proposer costs two message delays per turn, and leads again after its first vote.
package tendermint
