// SPDX-License-Identifier: Apache-2.0

// Package raft holds the crash-fault baselines. etcd-raft ([EtcdProtocol]) wraps the library go.etcd.io/raft (Raft:
// Ongaro, Ousterhout, USENIX ATC 2014) as an ordinary node. It runs in the simulator and on TCP, with the same clients,
// log, executor, checkpoints and state transfer as the protocols that it is compared with. The paper's steps map to the
// code as follows:
//
//	RequestVote RPC            REQUEST-VOTE, VOTE, VOTE-REPLY; the flag Pre marks a pre-vote
//	AppendEntries RPC          APPEND, APPEND-REPLY; HEARTBEAT, HEARTBEAT-REPLY
//	InstallSnapshot RPC        SNAPSHOT announces the state; smr's FETCH-STATE and STATE transfer it
//	election timeout           Orderer.onElectionTimer
//	commitment, execution      Orderer.deliver, smr.Replica.execute
//	log compaction             Orderer.Checkpoint, Orderer.compact
//	membership change          JOIN, Orderer.onJoin, applyConfChange after a disk loss; otherwise package epoch
//
// # Decisions
//
//  1. An entry of the log holds a batch of requests, or none, and corresponds to one slot of smr.Replica. A majority
//     holds every entry that is executed, so each checkpoint is stable at once.
//  2. Messages and requests carry no MAC and no signature. TLS identifies their senders, as in real Raft deployments. A
//     client may send requests only under its own ID. Only the leader replies, and one reply completes a request.
//  3. The library randomizes election timeouts independently of the seed, so followers do not tick its clock. They draw
//     their own timeout from Env.Rand, start an election when it expires, and clear a silent leader from the library's
//     state before they vote. Leaders do tick the clock, to send heartbeats and to step down when no majority responds.
//     In a fresh cluster replica 0 campaigns immediately.
//  4. Term, vote and entries are logged before any message that depends on them is sent. The leader logs and replicates
//     entries in parallel (Ongaro's dissertation, 10.2.1). No replica counts its own copy of an entry until that copy
//     is durable: the replica acknowledges the copy by a message to itself, which like all outputs waits for the disk.
//     The commit index is not logged; after a restart it is recovered from the other replicas or by an election.
//  5. A replica that lost its disk has lost its votes and acknowledgements. If it simply voted again, an entry held by
//     a majority could be lost. It therefore rejoins as a new member with no voting history (memberID: its ID and the
//     incarnation in which it lost its disk). It sends JOIN until the leader has replaced the old member with the new
//     member by joint consensus, which needs a majority of the old members. Until then its votes are ignored and it
//     counts as crashed, so more than f simultaneous disk losses stop the cluster permanently.
//  6. Snapshots use smr's state transfer, from any replica that has them, and are accepted if a leader announced their
//     digest. The source retains a snapshot while it is being fetched. Meanwhile the leader announces newer snapshots
//     and retains the entries that responsive followers still lack, up to maxRetainedEntries and maxRetainedBytes.
//  7. The view that clients and observers see is term * n + leader: it grows with the term, and view mod n is the
//     replica to ask. A replica that has a leader forwards requests to it, and otherwise queues them; clients send to
//     all replicas after a timeout.
//  8. Each epoch (package epoch) starts a new group with an empty log. A member that has no state yet logs and votes,
//     but does not deliver, and leads only if no other member does. It accepts the epoch's initial state, or any later
//     state whose entry it has applied, and keeps all entries in memory until then.
//  9. A message that contradicts what is committed makes the replica emit an event and stop, because the replica cannot
//     determine which side is right. Raft tolerates no Byzantine faults.
//  10. Clients probe before they retransmit (package smr). A follower that has missed heartbeats measures the round
//     trip to a majority (probe.Meter). The election timeout is at least eight round trips, and the leader adapts its
//     tick interval to the round trips that the followers report. A leader on a low-bandwidth link makes smaller
//     entries (backoff.Pacer), because heartbeats wait behind them. Raft's safety depends on no timer.
//
// Not implemented: reads that bypass the log, leases and leadership transfer.
package raft
