// SPDX-License-Identifier: Apache-2.0

// Package relay carries certified blocks from validators to relays by accountable gossip (package pag). Run [NewSource]
// beside each replica and [New] on each relay, with one [Config] and the types of [MessageTypes]. Both kinds of node
// contain a follow.Follower, which verifies every block and pulls the blocks that gossip does not deliver. A failure of
// anything in this package therefore costs upload bandwidth, but never corrupts a follower's state or stops its
// progress.
//
// # Vocabulary
//
//   - A relay is an enrolled follower that passes blocks on. A leaf is a follower that pulls blocks from relays.
//   - An agent, or source agent, is the [Source] next to a replica.
//   - A record is the epoch record, which holds the cluster's membership and settings.
//   - Gossip runs in rounds of equal length. A term consists of [TermRounds] rounds.
//   - A roster lists the relays that gossip during one term. These relays are its members.
//   - An agent's view is its signed list of the relays that it would admit to the next roster.
//   - A member's monitors are the members that audit it. A verdict is evidence that a member has misbehaved.
//   - A suspended relay is excluded from rosters for a limited time, and a barred relay until it is enrolled again.
//
// # Rosters
//
// The epoch record lists the enrolled relays. For each term, the agents select some of these relays and sign the
// roster. A term may have no roster, but must never have two, so the protocol needs uniqueness but no consensus.
//
// Unlike package roster, this package does not store rosters in the application. Storing them there would change the
// state root of existing clusters, and thus their proofs and backups.
//
// A roster is prepared during the preceding term:
//
//	RELAY-PING       every second round, a relay tells each agent whether it is ready     pingAgents, onPing
//	ROSTER-VIEW      in round 3, each agent signs the relays that it would admit          sendView, onView
//	ROSTER-ECHO      from round 4, each agent passes on the views that it has, f times    endStep, acceptView
//	ROSTER-VOTE      in round 5, each agent signs the roster that follows from its views  merge, onVote
//	RELAY-PONG       returns the agent's clock and a roster that the relay lacks          onAgentPong
//
// If f+1 views state that their agents hold the previous roster, the new roster names that predecessor by its digest.
// The members' duties then carry over into the new term. Otherwise all members start afresh. Each agent verifies
// verdicts itself. If an agent finds that another agent's view lacks a conviction, it sends that agent a CONVICTION.
//
// # Faulty agents cannot prevent a roster
//
// Views and echoes form a Dolev-Strong broadcast, which needs timely links but no two-thirds majority. Assume that at
// most f agents are faulty, down or late. The correct agents then hold the same views and vote for the same roster.
// They form a quorum, so no other roster can be certified. Each of them obtains the certificate and serves it to the
// relays.
//
// The correct agents contribute at least f+1 views, which is enough to decide. Faulty agents therefore cannot
//
//   - leave out a relay that all correct agents admit,
//   - admit a relay that all correct agents exclude, or
//   - discard a predecessor that all correct agents hold.
//
// Faulty agents can still withhold the blocks that they should inject into the gossip.
//
// The argument also holds under XPaxos, whose fault model (XFT) makes the same assumption. There, a Byzantine agent can
// withhold its vote, so that cheating relays are only suspended instead of barred. If the assumption fails, which XFT
// calls anarchy, that agent can also keep correct relays out or have them suspended.
//
// Agents of release 0.3 send no echoes, and vote on a ROSTER-PROPOSAL instead. To support them, one agent, chosen in
// rotation, still sends that message in each term. Without faults, old and new agents sign the same roster.
//
// # Round length
//
// The record sets the minimum round length. If Config.MaxRound is set, the length is doubled as often as the links need
// (rounds.go). Each relay sends the agents the length that it needs, called its demand. Each agent then announces a
// length to the other agents.
//
//   - A relay demands a round that is 25 times as long as its one-way delay to a majority of the agents. It also pings
//     its monitors late in each round. If queueing delays most of those pings, it demands twice the current length.
//     That halves the rate of PAG's fixed traffic.
//   - An agent announces the shortest length that suits more than three quarters of the relays, and at least
//     [Config.MinMembers] relays. It announces a shorter length only after 16 terms.
//   - Agents use the longest round that f+1 agents announce. Relays use the longest round that f+1 agents use.
//
// A tier is the combination of a record and a round length. When either changes, gossip stops, and begins afresh within
// about two terms. Safety does not depend on agreement about the length, because each tier has its own terms and
// signatures.
//
// Faulty agents can only choose among the lengths that correct agents announce, and no coalition can raise the length
// above Config.MaxRound. However, a faulty relay whose demand decides the announced length can send different demands
// to different agents. With the help of a faulty agent, it can then keep the correct agents in different tiers. The
// relays pull their blocks in that case, until the round length is configured as a constant.
//
// # No correct relay is barred
//
// Assume that at most f agents of the current record are faulty. An agent also counts as faulty if a restart sets its
// clock back into an earlier term. Delays, crashes, the relays' clocks and all other relays are arbitrary.
//
// A roster bars a relay only if f+1 views list that relay as barred, so a correct agent has verified a proof of
// cheating. PAG guarantees that no such proof exists against a correct node, on two conditions. The node must have run
// only once, without losing its memory. The proof must be verified with the PAG epochs and keys under which the node
// ran. These rules ensure both:
//
//  1. Each term of a tier has at most one roster, however late the broadcast's messages arrive. An agent votes once per
//     term, in ascending order of term. It does not vote during the term in which it started, so it need not store its
//     votes on disk (maySign). Any two Byzantine quorums share a correct agent. Under XPaxos, quorums are majorities
//     and may share none. There, a proof bars a relay only if all 2f+1 agents voted for the proof's rosters
//     (uniqueQuorum).
//  2. Signatures do not carry over between tiers: the PAG epoch number contains the record's epoch and the round length
//     (tier.id), and all parties verify with that record's keys and one signature rule (recordAuth).
//  3. Retired keys cannot forge a second roster for a past term: an agent accepts a conviction under an earlier record
//     only from its own disk or from f+1 current agents (onProof).
//  4. A relay takes part in each term at most once. After a restart or a change of tier it waits until a majority of
//     the agents confirm its clock, and skips every term whose roster can exist by then (onAgentPong).
//  5. A relay starts a PAG node with empty state only in a term whose roster lists the relay as newly joined
//     (prepareNextTerm). No proof may span such a start (verify). The relay is thus never asked for updates that its
//     earlier PAG node received.
//
// A correct relay can be made to appear guilty of two offences, so these lead only to suspension:
//
//   - The offence pag.Refusal means that a live relay did not answer a majority of its monitors. It can be caused by a
//     slow link, or by a faulty majority of the monitors.
//   - The offence pag.BadBox means that a ciphertext holds no valid SERVE, the message that forwards updates. By
//     sending updates to a correct relay, faulty members can make that relay's own SERVE too large to decode.
//
// A member stops gossiping when its clock jumps or its monitors answer slowly, so that these faults normally look like
// a crash.
//
// # Free riders
//
// A conviction is tied to the relay's current enrolment. It remains in force across restarts, new epoch records and
// changes in the relay's readiness. A verdict counts even if the accused relay has since left. Members forward every
// verdict that they accept to the agents.
//
// A relay cannot avoid its forwarding duties by rejoining in each term, because a member of the previous roster is
// never listed as newly joined. A relay can leave the roster, and then its last two rounds go unchecked. It can also
// fall silent, and is then removed as unresponsive within two terms. Both cases look like a crash, so neither leads to
// a conviction. Instead, each departure doubles the wait before the next admission, from 1 up to 16 terms. It takes
// eight consecutive terms of membership to undo one doubling (penalizeDepartures). The agents keep these counts in
// memory, per tier.
//
// A relay that never joins a roster gets the same service as a leaf: it pulls every block from a member, one hop later,
// and forwards nothing. It is never convicted, because it looks just like a relay with a slow link. A barred relay may
// pull too. Neither kind of relay can harm gossip, since no member depends on them. Both appear in the [Report] as
// non-members. Accountability thus makes members do their share, but does not force a relay to become a member.
// Enforcing membership is left to the administrators, who can revoke a relay's enrolment.
package relay
