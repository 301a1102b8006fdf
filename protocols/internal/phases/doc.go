// SPDX-License-Identifier: Apache-2.0

// Package phases decides one slot after the other with PBFT's three phases, for protocols that choose their primaries and values in ways of
// their own. Such a protocol embeds an [Engine] and implements [Rules].
//
//	PRE-PREPARE              Engine.propose, onPrePrepare, complete
//	PREPARE, COMMIT          Engine.prepare, commit, onVote, tryDecide
//	MERGE                    Engine.Leave, onMerge, justification
//	catching up              Engine.help, onDecision (DECISION)
//	restart, lost disk       Engine.Begun, resume, graduate
//
// # Decisions
//
//  1. Votes are signed. A MERGE has to show what was prepared, which MACs cannot prove to a third replica; with them a liar could have a decided
//     batch replaced. Signed COMMITs let one replica bring all others up to date.
//  2. Rounds count from 0 in each slot. A value says in which round it was new, so all replicas agree on which primaries have failed, although they
//     may decide in different rounds.
//  3. MERGE names the round of what its sender has prepared, and carries that to the next primary only. PRE-PREPARE of a later round shows the signed
//     rounds of a quorum, and a value that was prepared in the highest of them or later.
//  4. The timer of a later round starts when a quorum is there, and doubles with each round. A replica that left alone decides by the COMMITs of the others.
//     Its first value is the adaptive timeout of package slots, which a slow primary cannot raise.
//  5. A replica that lost its disk votes again two slots above the horizon: its earlier life was at most one ahead of that.
package phases
