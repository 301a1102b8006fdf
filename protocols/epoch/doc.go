// SPDX-License-Identifier: Apache-2.0

// Package epoch lets the replicas of a cluster change: who they are, their keys and addresses, how many of them may fail, the options of
// the protocol and the version of the language. [Of] takes a protocol whose members are fixed and returns one whose members are not; what it
// returns is used like any other protocol, in the simulator and over TCP.
//
// An epoch has one [Record] of all that. One ordered request, a [Change], ends it and begins the next:
//
//	DRAFT, HAIL, READY   Operator.propose, Replica.onDraft, onHail, sayReady: the members of the next record hear each other
//	REQUEST              Operator.order, Record.judge: the change is ordered like any operation; all replicas judge it alike
//	HANDOVER             Replica.handOver, onHandover, join: each member signs the state there; a quorum of them makes a Link
//	LINKS, ASK           Replica.follow, bring, Client.learn: the links are a chain that anybody can check from the first record on
//	FETCH-STATE, STATE   Replica.begin, smr.Missing: new members take part, and meanwhile get the state that the epoch begins with, or a later one
//
// Behind the change nothing is executed in the old epoch, even if it was decided. Those requests wait: their clients hear of the next epoch at once and
// send them again with the same timestamps, so that each is executed once.
//
// # How a protocol sees it
//
// A member has a number for ever, which nobody gets after it. A protocol knows replicas 0 to n-1. So every epoch has a replica of its own at
// each node, at a path of its own (e1, e2, ...), and an Env in between translates ranks into numbers (place). Authenticators are bound to the
// path: votes of one epoch mean nothing in another. The first epoch has the path "", as a cluster without epochs.
//
// A replica may have several lanes. The first one executes, so it is the one that sees an epoch end, and has the links. It makes all lanes of the next
// replica and hands them to the others (sideLane) once the link is durable. A node starts with as many lanes as its largest epoch can need.
//
// Readers of certified blocks are clients ([Read]); edge nodes of a gossip keep a [Trail]. A certificate names its epoch, and counts for no request behind the end of that one.
//
// # Why it is safe
//
// One slot has one decision, so all correct members stop behind the same request with the same state. A link has signatures of a quorum, and
// so of correct members: there is one for each epoch. A member votes in the new epoch when its log has the link: it has promised nothing there.
// Who has no state yet votes on the order only. Before a member says that the epoch has ended, what led there is durable: all may crash when the others go on.
//
// # Decisions
//
//   - The change names the digest of the record that it replaces. Of two at a time one takes effect, and the answer to the other says so.
//   - Enough members stay in each change that one of them is correct and has the state, whoever signed the end and whoever lies ([Stay]): the ones that leave
//     can be switched off at once. That f+1 stay is not enough. Random schedules found that: the one correct member of these had been
//     cut off, and nobody who stayed had the state. With 3f+1 members f can be replaced at a time. Where members only crash, and in XPaxos, a majority of 2f+1 signs, and somebody has to
//     join before another one leaves.
//   - A change needs no stable checkpoint of its epoch, except where executed requests can be taken back (XPaxos). That it was ordered there shows that a quorum has the state.
//   - The state says which record its epoch has, and whether it is the last one there: a replica may get the end of an epoch from others, as a state.
//   - f+1 signatures would prove the end of an epoch just as well. The quorum is for the day when old keys were stolen.
//   - A draft is permission to connect, not a part of the state: it is signed by administrators, and forgotten with the process.
//   - The operator names who leads first; otherwise whoever led first before does.
//   - A node that lost its disk begins every epoch as one that has to learn, until it has recovered in one: it may have voted in an epoch that
//     it hears of only now. Nobody makes progress in an epoch that is over, so whoever recovers in an epoch lost its disk before the next began.
//   - A change that raises f needs so many who stay that f of the new epoch can fail at once, and one who has the state is left ([Stay]).
//   - Replicas answer that they refuse a change, not why: answers are a part of the state, and the next release may word or judge it otherwise. The operator
//     judges it again by itself.
//   - A replica whose key was replaced cannot prove itself any more. LINKS carries no seal, because it proves itself, and that is how it hears.
//   - A member that has signed the end and starts again takes no link before its log has led it to that end once more, for about a minute at most.
//     With the link it would forget the log, and the state that the others count on. Without a log there is nothing to wait for.
//   - A message that passed admission before its epoch was known is dropped: nobody could check its parts.
//   - Votes for the last blocks of an epoch come too late. The members who stay sign those blocks again in the next one.
//   - Version 2 changes no state before its first epoch has begun: programs that do not speak it still sign the end of the one before.
//   - Clients of one process check each link once, and have one copy of it.
//   - Signatures of this package are checked with the keys in the record of their epoch, whatever the host knows. Those under the end of an epoch go
//     by the cluster's rule for signatures, so that long chains are checked in batches.
//
// # Limits
//
// It is for protocols whose replicas can follow smr.Changes: PBFT, RBFT, etcd-raft, XPaxos, and compositions of package abstract that have a Backup.
package epoch
