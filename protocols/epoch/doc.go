// SPDX-License-Identifier: Apache-2.0

// Package epoch implements reconfiguration: changing a cluster's members, their keys and addresses, the fault threshold
// f, the protocol options and the cluster version. [Of] wraps a protocol with fixed membership and returns a
// reconfigurable protocol, which is used like any other, in the simulator and over TCP.
//
// An epoch is a period with one configuration, which a [Record] holds. An ordered request, a [Change], ends the epoch
// and starts the next. The [Operator] is the client that submits the change, after announcing it as a draft. A [Link]
// is the signed proof that one epoch ended and which record follows it. The steps are:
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
// # What the wrapped protocol sees
//
// Member IDs are permanent and never reused, whereas a protocol expects its replicas to be numbered 0 to n-1. These
// numbers are called ranks. Each node therefore runs a separate replica per epoch, and a wrapping Env (rankEnv)
// translates ranks into member IDs. Each epoch has its own path (e1, e2, ...), the name of its protocol instance.
// Authenticators are bound to the path, so votes from one epoch are invalid in another. The first epoch has the path
// "", like a cluster without epochs.
//
// A replica may have several lanes (event loops). The first lane executes requests, so it detects the end of an epoch
// and holds the links. It also creates all lanes of the next epoch's replica. Once the link is durable, it hands each
// new lane to the event loop that will run it (sideLane). A node starts with as many lanes as its largest epoch can
// need.
//
// Readers of certified blocks are clients ([Read]); gossip edge nodes keep a [Trail]. A certificate names its epoch and
// is not valid for requests after the end of that epoch.
//
// # Why it is safe
//
// Each slot has one decision, so all correct members stop after the same request with the same state. A link is signed
// by a quorum, which includes correct members, so each epoch has a unique link.
//
// A member votes in the new epoch once it has logged the link. It has no earlier votes in that epoch that it could
// contradict. A new member votes during its state transfer, but executes nothing until the transfer is complete.
//
// A member announces the end of an epoch only after everything that led to that end is durable. The reason is that all
// members may crash once the others have left the epoch.
//
// # Decisions
//
//   - A change names the digest of the record that it replaces. Of two concurrent changes, one takes effect and the
//     other is rejected.
//   - After each change, at least one retained member must be correct and have the state. [Stay] returns how many
//     members must be retained for that, regardless of which members signed the end of the epoch and which are
//     Byzantine. Removed members can therefore be shut down immediately. Retaining f+1 members is not enough: the only
//     correct member among them may have been partitioned, and so lack the state. With 3f+1 members, f can be replaced
//     at a time. Crash-fault protocols and XPaxos have 2f+1 members, of which a majority signs. In these, a new
//     member must join before an old member leaves.
//   - Under cross fault tolerance (XPaxos), one member may change its key and still count as retained. Otherwise a
//     cluster of 2f+1 members could never rotate a key. This is safe because the member keeps its state. If its old key
//     was stolen, it is one of the f faulty members anyway.
//   - A change needs no stable checkpoint of its epoch, except where executed requests can be rolled back (XPaxos).
//     Ordering the change in that epoch shows that a quorum has the state.
//   - The state includes the epoch's record and whether the epoch has ended, because a replica may reach the end of an
//     epoch by state transfer.
//   - f+1 signatures would suffice to prove the end of an epoch. Requiring a quorum adds protection against stolen old
//     keys.
//   - A draft permits the proposed members to connect, and is not part of the replicated state. It is signed by
//     administrators and kept only in memory.
//   - A member with a large state first writes a snapshot in the background, and then sends READY. In its log, the next
//     epoch's initial state consists of that snapshot and the later requests. The application keeps running.
//   - A retained member may get a new key or address, which READY does not test. The operator therefore waits for a
//     quorum that does not count such members, unless [Plan.Force] is set. The first change may add addresses that the
//     first record lacks; these are trusted.
//   - All releases must agree on whether an ordered change is valid. Rules that earlier releases lack, such as distinct
//     member keys, therefore apply only to drafts.
//   - The operator may name the initial leader of an epoch; the default is the initial leader of the previous epoch, if
//     it remains a member.
//   - A node that lost its disk may have voted in epochs that it no longer knows of. It therefore starts every epoch as
//     a non-voting learner, until it has recovered in an epoch that has not ended. A single such recovery is enough:
//     it learns the state of a quorum, so the disk was lost before the next epoch began.
//   - If a change raises f, that larger number of members may fail immediately. The change must retain enough members
//     that a correct member with the state remains even then ([Stay]).
//   - Replicas reject a change without giving the reason, because replies are part of the state and a later release may
//     word or determine the reason differently. The operator repeats the validation locally.
//   - A replica whose key was replaced can no longer authenticate. It learns of the change from LINKS. That message
//     carries no authenticator, because the signatures in the links prove its content.
//   - Accepting a link discards the log, and with it the state that the other members rely on. A member that restarts
//     after signing the end of an epoch therefore first replays its log up to that end. It accepts no link until the
//     replay is done or about a minute has passed. A member without a log does not wait.
//   - A message is dropped if its epoch was still unknown during admission (the checks on arrival), because the
//     signatures and MACs inside it could not be verified then.
//   - The votes that would certify an epoch's last blocks arrive after the epoch has ended. The remaining members
//     therefore sign those blocks again in the next epoch.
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
