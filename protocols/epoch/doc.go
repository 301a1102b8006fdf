// SPDX-License-Identifier: Apache-2.0

// Package epoch implements reconfiguration: changing a cluster's members, their keys and addresses, the fault threshold
// f, the protocol options and the cluster version. [Of] wraps a protocol with fixed membership and returns a
// reconfigurable protocol, which is used like any other, in the simulator and over TCP.
//
// A [Record] holds the configuration of one epoch. An ordered request, a [Change], ends the epoch and starts the next:
//
//	DRAFT, HAIL, READY   Operator.propose, Replica.onDraft, onHail, maybeSendReady: the next members test connectivity
//	REQUEST              Operator.maybeSubmitChange, Record.validateChange: the change is ordered, then validated
//	HANDOVER             Replica.handOver, onHandover, maybeFormLink: a quorum signs the final state, forming a Link
//	LINKS, ASK           Replica.followLinks, sendLinks, Client.learnLinks: links form a verifiable chain of records
//	FETCH-STATE, STATE   Replica.beginEpoch, smr.Missing: new members vote while fetching the initial or a later state
//
// Requests ordered after the change are not executed in the old epoch, even if they were decided. Their clients are
// notified of the next epoch immediately and resend them with the same timestamps, so each is executed exactly once.
//
// # The wrapped protocol's view
//
// Member IDs are permanent and never reused, whereas a protocol expects replicas 0 to n-1. Each node therefore runs a
// separate replica per epoch, under its own path (e1, e2, ...), and a wrapping Env (rankEnv) translates ranks into
// member IDs. Authenticators are bound to the path, so votes from one epoch are invalid in another. The first epoch has
// the path "", like a cluster without epochs.
//
// A replica may have several lanes (event loops). The first lane executes requests, so it detects the end of an epoch
// and holds the links. It creates all lanes of the next replica and passes them to the other lanes (sideLane) once the
// link is durable. A node starts with as many lanes as its largest epoch can need.
//
// Readers of certified blocks are clients ([Read]); gossip edge nodes keep a [Trail]. A certificate names its epoch and
// is not valid for requests after the end of that epoch.
//
// # Why it is safe
//
// Each slot has one decision, so all correct members stop after the same request with the same state. A link is signed
// by a quorum, which includes correct members, so each epoch has a unique link. A member votes in the new epoch once it
// has logged the link; it has no earlier votes in that epoch to contradict. A new member votes during its state
// transfer, but executes nothing until that is complete. A member announces the end of an epoch only after everything
// that led to it is durable, because all members may crash once the others have moved on.
//
// # Decisions
//
//   - A change names the digest of the record that it replaces. Of two concurrent changes, one takes effect and the
//     other is rejected.
//   - Each change retains enough members that one of them is correct and has the state, regardless of which members
//     signed the end and which are Byzantine ([Stay]). Removed members can therefore be shut down immediately.
//     Retaining f+1 is not enough: the only correct one may have been partitioned, so that no remaining member has the
//     state. With 3f+1 members, f can be replaced at a time. Under crash faults and in XPaxos, a majority of 2f+1
//     signs, and a new member must join before an old one leaves.
//   - Under cross faults, one member may change its key and still count as retained: it keeps its state, and if its old
//     key was stolen, it is one of the f faulty members anyway. Otherwise 2f+1 members could never rotate a key.
//   - A change needs no stable checkpoint of its epoch, except where executed requests can be rolled back (XPaxos).
//     Ordering the change in that epoch shows that a quorum has the state.
//   - The state includes the epoch's record and whether the epoch has ended, because a replica may reach the end of an
//     epoch by state transfer.
//   - f+1 signatures would suffice to prove the end of an epoch. Requiring a quorum adds protection against stolen old
//     keys.
//   - A draft grants permission to connect and is not part of the state. It is signed by administrators and kept only
//     in memory.
//   - A member with a large state sends READY once it has written a snapshot in the background. That snapshot and the
//     later requests form the next epoch's initial state in the log, and the running application continues.
//   - READY does not test the new key or address of a member that stays, so the operator waits for a quorum without such
//     members, unless [Plan.Force] is set. The addresses that the first change adds to the founding record are trusted.
//   - Rules that earlier releases lack, such as distinct member keys, apply only to drafts, so that all releases agree
//     on an ordered change.
//   - The operator may name the initial leader of an epoch; the default is the initial leader of the previous epoch, if
//     it remains a member.
//   - A node that lost its disk starts every epoch as a non-voting learner until it has recovered in one, because it
//     may have voted in an epoch of which it has no record. Recovery needs a quorum, and members that have ended the
//     epoch do not take part. So a node that recovers in an epoch lost its disk before the next epoch began.
//   - A change that raises f must retain enough members that one with the state remains if the new f fail immediately
//     ([Stay]).
//   - Replicas reject a change without giving the reason, because replies are part of the state and a later release may
//     word or determine the reason differently. The operator repeats the validation locally.
//   - A replica whose key was replaced can no longer authenticate. It learns of the change from LINKS, which is
//     self-certifying and carries no seal.
//   - A member that restarts after signing the end of an epoch accepts no link until replaying its log has reached that
//     end again, or about a minute has passed. Accepting the link would discard the log, and with it the state that the
//     others rely on. A member without a log does not wait.
//   - A message that passed admission before its epoch was known is dropped, because its parts could not be verified.
//   - Certificate votes for the last blocks of an epoch arrive too late. The remaining members sign those blocks again
//     in the next epoch.
//   - Cluster version 2 changes no state before its first epoch begins, so releases that do not support it can still
//     sign the end of the previous epoch.
//   - Clients in one process verify each link once and share one copy of it.
//   - This package verifies signatures with the keys in their epoch's record, not with the host's keys. Signatures on
//     the end of an epoch follow the cluster's verification rule, so long chains can be verified in batches.
//
// # Limits
//
// Reconfiguration requires replicas that support smr.Changes: PBFT, RBFT, etcd-raft, XPaxos, and compositions of
// package abstract that have a Backup. A cluster can be reconfigured 16,384 times.
package epoch
