// SPDX-License-Identifier: Apache-2.0

// Package phases decides slots in sequence with PBFT's three phases, for protocols that have their own rules for
// choosing primaries and values. Such a protocol embeds an [Engine] and implements [Rules].
//
//	PRE-PREPARE              Engine.propose, onPrePrepare, validateProposal
//	PREPARE, COMMIT          Engine.prepare, commit, onVote, tryDecide
//	MERGE                    Engine.Leave, onMerge, justification
//	catching up              Engine.retransmit, onDecision (DECISION)
//	restart, lost disk       Engine.start, restoreVotes, tryFinishRecovery
//	checks in simulations    Observers, Audit
//
// # Decisions
//
//  1. Votes are signed. A MERGE (the equivalent of PBFT's VIEW-CHANGE) has to show what was prepared, which MACs cannot
//     prove to a third replica; with MACs a Byzantine replica could overturn a decided batch. Signed COMMITs let
//     one replica bring all others up to date.
//  2. Rounds count from 0 in each slot. A value records the round in which it was first proposed, so all replicas agree
//     on which primaries have failed, although they may decide in different rounds.
//  3. MERGE reports the round in which its sender last prepared a value, and carries the value only to the next
//     primary. The PRE-PREPARE of a later round includes the signed rounds of a quorum, and a value prepared in the
//     highest of those rounds or later.
//  4. The timer of a later round starts when a quorum has entered it, and doubles with each round. If a replica is the
//     only one to leave a round, it still decides when it receives the COMMITs of the others. The timer's initial value
//     is the adaptive timeout of package slots, which a slow primary cannot raise.
//  5. A replica that lost its disk votes again two slots above its recovery horizon (see package slots), because its
//     previous incarnation was at most one slot beyond that horizon.
package phases
