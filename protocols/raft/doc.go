// SPDX-License-Identifier: Apache-2.0

// Package raft holds the crash-fault baselines. etcd-raft ([EtcdProtocol]) is Raft
// (Ongaro, Ousterhout, USENIX ATC 2014) by the library go.etcd.io/raft, made a node like
// any other: it runs in the simulator and on TCP, behind the same clients, and the same
// log, executor, checkpoints and transfer of states as the protocols that it is compared
// with. What the paper's steps are called here:
//
//	RequestVote RPC            REQUEST-VOTE, VOTE, VOTE-REPLY; with Pre the pre-vote
//	AppendEntries RPC          APPEND, APPEND-REPLY; HEARTBEAT, HEARTBEAT-REPLY
//	InstallSnapshot RPC        SNAPSHOT announces, smr's FETCH-STATE and STATE transfer
//	election time-out          Orderer.onElectionTime
//	commitment, execution      Orderer.deliver, smr.Replica.execute
//	log compaction             Orderer.Checkpoint, Orderer.compact
//	membership change          JOIN, Orderer.onJoin, Orderer.change, for replicas that lost their disks; others come and go by package epoch
//
// # Decisions
//
//  1. An entry of the log holds a batch of requests, or none, and is a slot of the shell.
//     A majority holds every entry that is executed, so each checkpoint is stable at once.
//  2. Nothing is sealed: messages and requests carry no MAC and no signature, and TLS
//     identifies their senders, as it does where Raft is deployed. A client may ask in its own
//     name only. Only the leader replies, and one reply is a result.
//  3. The library draws its election time-outs from outside the seed, so its clock stands
//     still in followers: they draw their own wait from Env.Rand, campaign, and forget a
//     silent leader before they vote. In leaders the clock runs: heartbeats, and stepping
//     down when no majority answers. On a fresh cluster replica 0 campaigns at once.
//  4. Term, vote and entries are logged before what promises them leaves. What the leader
//     logs it sends to its followers at the same time (Ongaro's dissertation, 10.2.1), and
//     no replica counts its own copy before that is durable: it tells itself by a post,
//     which like all outputs waits for the disk. The commit index is not logged: after a
//     restart the others know it, or an election finds it out.
//  5. A replica that lost its disk forgot its votes and acknowledgements. If it voted as if
//     it never had, an entry that a majority held could be lost. So it comes back as
//     another member (type member: its number, and the life in which it lost its disk),
//     which has promised nothing. It sends JOIN until the leader has
//     replaced the old member by the new one, by joint consensus, for which a majority of
//     the old members is needed: a lost disk counts as a crash until then, and more than
//     f lost disks at once stop the cluster for good. Until it is a member its
//     votes do not count.
//  6. A state travels by smr's transfer, from any replica that has it, and is believed if
//     its digest is one that a leader announced. The holder keeps a state that is being
//     fetched, the leader announces newer ones meanwhile, and its log keeps what the
//     followers that answer still lack, up to keptEntries and keptBytes.
//  7. The view that clients and observers see is term * n + leader: it grows with the
//     term, and view mod n is the replica to ask. A replica that knows no leader keeps
//     requests, one that does forwards them and keeps none; clients ask everybody after a time-out.
//  8. Between epochs (package epoch) a new group begins with an empty log. A member that has no state yet logs and votes, but it does not deliver, and leads only where
//     nobody else does; it takes the first state, or any later one whose entry it has applied, and keeps all entries in memory until then.
//  9. A message that contradicts what is committed makes the replica stop, with an event:
//     it cannot know which side is right. Raft withstands no lies.
//  10. Clients probe before they retransmit (package smr). A follower that has missed heartbeats measures the round trip to
//     a majority (probe.Meter). The election timeout is at least eight round trips, and the leader's tick follows what
//     the followers report. A leader on a thin link makes smaller entries (backoff.Pacer), because heartbeats wait behind
//     them. Raft's safety depends on no timer.
//
// What it is not: no reads beside the log, no leases, no transfer of leadership.
package raft
