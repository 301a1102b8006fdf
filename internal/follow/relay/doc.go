// SPDX-License-Identifier: Apache-2.0

// Package relay carries certified blocks from validators to relays by accountable gossip (package pag). Run [NewSource]
// beside each replica and [New] on each relay, with one [Config] and the types of [MessageTypes]. Both contain a
// follow.Follower, which verifies every block and pulls those that gossip does not bring. A failure of anything in this
// package therefore costs upload, but never a follower's state or progress.
//
// # Vocabulary
//
//   - A relay is an enrolled follower that passes blocks on. A leaf is a follower that pulls blocks from relays.
//   - An agent, or source agent, is the [Source] next to a replica.
//   - A record is the epoch record, which holds the cluster's membership and settings.
//   - A roster lists the relays that gossip during one term. These relays are its members.
//   - A member's monitors are the members that audit it. A verdict is evidence that a member has misbehaved.
//   - A suspended relay is excluded from rosters for a limited time, and a barred relay until it is enrolled again.
//
// # Rosters
//
// The epoch record enrols the relays. The subset that gossips is a roster, which the source agents sign for each term
// of [TermRounds] rounds. It is not kept in the application, as in package roster, because that would change the state
// root of existing clusters, and with it their proofs and backups. A term may have no roster, so the protocol needs
// uniqueness but no consensus. During the preceding term:
//
//	RELAY-PING       every second round, a relay tells each agent whether it is ready     pingAgents, onPing
//	ROSTER-VIEW      in round 3, each agent signs the relays that it would admit          sendView, onView
//	ROSTER-ECHO      from round 4, each agent passes on the views that it has, f times    endStep, accept
//	ROSTER-VOTE      in round 5, each agent signs the roster that follows from its views  merge, onVote
//	RELAY-PONG       returns the agent's clock and a roster that the relay lacks          onAgentPong
//
// A roster names its predecessor by digest if f+1 views hold one, and the members' duties then carry over. Otherwise
// all members start afresh. Each agent verifies verdicts itself, and sends a CONVICTION to agents whose views lack it.
//
// # Faulty agents cannot prevent a roster
//
// Views and echoes form a Dolev-Strong broadcast, which needs timely links but no two-thirds majority. Assume that at
// most f agents are faulty, down or late. All others then hold the same views and vote for the same roster. They are a
// quorum, so each obtains the certificate and serves it to the relays, and no other roster can be certified. Their
// f+1 or more views decide: faulty agents cannot leave out a relay that all correct agents admit, admit one that they
// all exclude, or discard a predecessor that they all hold. They can withhold the blocks that they should inject.
//
// This holds under XPaxos too, where the assumption is XFT's own. A Byzantine agent there can still withhold its vote,
// which reduces bars to suspensions. In anarchy it can also keep correct relays out or have them suspended.
//
// Agents of release 0.3 send no echoes and vote on a ROSTER-PROPOSAL, which the first agent in rotation therefore
// sends. Without faults both kinds of agent sign the same roster.
//
// # Round length
//
// The record gives the shortest round. With Config.MaxRound it is doubled as often as the links need (rounds.go):
//
//   - A relay demands 25 times its one-way delay to a majority of the agents. If its pings to most monitors meet a
//     queue late in the round, it demands twice the current round, which halves the rate of PAG's fixed traffic.
//   - An agent claims the shortest round that suits more than three quarters of the relays, and at least
//     [Config.MinMembers]. It lowers its claim only after 16 terms.
//   - Agents use the longest round that f+1 agents claim, and relays the longest that f+1 agents use.
//
// A record and a round length form a tier. A change of length is handled like a new record: gossip stops, and begins
// afresh within about two terms. Safety does not depend on agreement about the length, because each tier has its own
// terms and signatures. Faulty agents can only choose among the claims of correct agents, and no coalition can exceed
// Config.MaxRound. If a faulty relay has the deciding demand and tells the agents different values, a faulty agent that
// colludes with it can keep the correct agents in different tiers. The relays then pull, until the round is fixed.
//
// # No correct relay is barred
//
// Assume that at most f agents of the current record are faulty, and count as faulty an agent whose clock goes back
// into an earlier term across a restart. Delays, crashes, the relays' clocks and all other relays are arbitrary.
//
// A roster bars a relay only if f+1 views do, so a correct agent has verified a proof of cheating. PAG guarantees that
// no such proof exists against a node that ran once, without losing its memory, under the epochs and keys with which
// the proof is verified. These conditions hold:
//
//  1. A term of a tier has one roster, however late the broadcast is. An agent votes once per term, in ascending order,
//     and not during the term in which it started, so it needs no disk (maySign). Any two Byzantine quorums share a
//     correct agent. Two majorities under XPaxos need not, so there a proof bars only if its rosters have enough
//     further votes (uniqueQuorum; all 2f+1).
//  2. Signatures do not carry over between tiers: the PAG epoch number contains the record's epoch and the round length
//     (tier.id), and all parties verify with that record's keys and one signature rule (recordAuth).
//  3. Retired keys cannot forge a second roster for a past term: an agent accepts a conviction under an earlier record
//     only from its own disk or from f+1 current agents (onProof).
//  4. A relay runs each term at most once. After a restart or a change of tier it waits until a majority of the agents
//     confirm its clock, and skips every term whose roster can exist by then (onAgentPong).
//  5. A relay starts an empty PAG node only in a term whose roster lists it as joined (prepareNextTerm), and no proof
//     may span such a start (verify). It is thus never asked for updates that an earlier node received.
//
// Two offences can be provoked, and only suspend: refusal, which a slow link or a faulty majority of the monitors
// can cause, and bad-box, because faulty predecessors can make a correct SERVE too large to decode. A member withdraws
// when its clock steps or its monitors answer slowly, so that these faults normally look like a crash.
//
// # Free riders
//
// A conviction belongs to an enrolment. It outlasts restarts, new records and changes of readiness, and a verdict
// counts even if the accused has left since. Members pass every verdict that they accept on to the agents.
//
// A relay cannot rejoin in each term to avoid its forwarding duties: a member of the previous roster is never listed as
// joined. It can leave, and then its last two rounds go unchecked; or fall silent, and be removed as unresponsive
// within two terms. Both look like a crash, so neither convicts. Instead each departure doubles the wait before the
// next admission, from 1 to 16 terms, and only eight consecutive terms of membership undo one doubling
// (countDepartures). The agents keep these counts in memory, per tier.
//
// A relay that never joins a roster gets the same service as a leaf: it pulls every block from a member, one hop later,
// and forwards nothing. It is never convicted, because it cannot be told from a relay with a slow link, and a barred
// relay may pull too. Neither can harm gossip, since no member depends on it, and both appear in the [Report] as
// non-members. Accountability thus ensures that the members do their share; it does not force a relay to become one.
// That is left to the administrators, who can revoke it.
package relay
