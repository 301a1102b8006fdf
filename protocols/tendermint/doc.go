// SPDX-License-Identifier: Apache-2.0

// Package tendermint implements Tendermint without gossip: Buchman, Kwon, Milosevic, "The latest gossip on BFT
// consensus", 2018. [Protocol] returns the registry entry. Requests, checkpoints, state transfer and retransmission are
// those of package kit: a height is one slot. A polka is a quorum of PREVOTEs for one value, or for nil, in one round.
//
// # The paper's steps
//
//	StartRound, PROPOSAL              Orderer.enterRound, propose, onProposal
//	PREVOTE, the rules for locks      Orderer.prevote
//	polka, valid value, PRECOMMIT     Orderer.precommit
//	the three timeouts                Orderer.updateTimers, onStepTimeout
//	fast skip (not in the paper)      Orderer.skipSilentProposer
//	decision in any round             Orderer.tryDecide, onDecision
//	f+1 in a later round              Orderer.notePeerRound
//	in place of gossip                Orderer.retransmit, sendPolka, onPolka (POLKA, DECISION)
//	restart, lost disk                Orderer.restoreVotes, tryFinishRecovery
//
// # Decisions
//
//  1. The paper's proof requires every message that a correct replica acted on to reach all others, including Byzantine
//     votes. This implementation sends whole certificates instead: a PROPOSAL of a valid value carries its polka, a
//     replica whose round has failed sends its polka to the next proposer, and a lagging replica receives DECISION.
//  2. Some timers start on a quorum of votes for any values. For these timers, a replica that is known to be in a later
//     round counts as a voter, because it may never have voted in the current round.
//  3. A polka for nil unlocks nothing, and a replica that is locked on another value sends PREVOTE for nil. These
//     rules must not be mixed with CometBFT's older rules.
//  4. A height begins when a request is pending, or when f+1 others have begun it. The option "pause" is CometBFT's
//     wait after a decision; its default is 0, not 1 s.
//  5. The proposal timeout grows by a sixth of round_timeout with each round, and the vote timeouts start at a third of
//     round_timeout and grow by the same amount. On a slow network the adaptive timeout of package kit takes the place
//     of round_timeout.
//  6. Votes are kept for the last four rounds, the next round, and the first two rounds of the next height. A replica
//     that needs other votes receives DECISION, or decides in a later round.
//  7. Requests are verified only in new values. A value with a polka has been verified by a correct replica.
//  8. A proposer that restarts does not propose again in that round.
//  9. A replica that lost its disk votes again two heights above its recovery horizon (see package kit), because its
//     previous incarnation was at most one height beyond that horizon.
//  10. Fast skip (option "leaders"): if the proposer missed an earlier turn and has sent no vote since, a replica sends
//     PREVOTE for nil at once, and leaves that round on a quorum of nil PRECOMMITs. Both shortcuts only end a timer
//     early, so safety is not affected. A crashed proposer costs two message delays per turn, and leads again after its
//     first vote.
package tendermint
