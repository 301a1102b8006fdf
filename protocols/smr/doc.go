// SPDX-License-Identifier: Apache-2.0

// Package smr provides the parts of state machine replication that do not depend on the ordering protocol: vote
// counting, the queue of pending requests, the client table with its reply cache, the executor with undo, checkpoints,
// state transfer, the client, and the replica shell that joins them to an [Orderer].
//
// To build a protocol, implement [Orderer], wrap it with [NewReplica], add [MessageTypes] to its message table, and
// create its clients with [NewClient]. A request then passes through these functions:
//
//	REQUEST         Client.Invoke, Replica.onRequest, Orderer.Submit
//	execution       Replica.Deliver, Replica.execute, Executor.Apply
//	REPLY           Replica.reply, Client.onReply
//	checkpoint      Replica.takeCheckpoint, Replica.Stable
//	state transfer  Replica.Behind, Replica.onFetchState, Replica.onState
//
// # Orderer and shell
//
// A total-order protocol is an [Orderer]: it assigns opaque requests to numbered slots and does not execute them. It
// calls its [Shell] to check whether a request may be prepared (Ready) and to request the checkpoint digest of a slot
// (CheckpointDue, answered by Orderer.Checkpoint). The shell executes requests, replies and transfers state. [Replica]
// is the shell for a standalone protocol. Shell and orderer call each other directly, so they run on the same lane
// (event loop). Other shells can reuse [Executor], [ClientTable], [Pending], [Votes] and [Notary].
//
// # Certificates
//
// Whenever the number of executed requests reaches a multiple of B (ReplicaOptions.Block), even in the middle of a
// batch, a replica signs (number of requests, block digest, state root) and sends it to other replicas as CERTIFY. f+1
// matching signatures form a [Certificate]: one of their signers is correct, and correct replicas sign final states
// only. MAC-based protocols have no other proof that a third party can verify. [VerifyCertificate] needs nothing but
// the keys of the replicas. One certificate in sixteen covers the checkpoint digest, too, so that a node can verify a
// snapshot and resume from it. The block digest ([Executor.Block]) is the root of a Merkle tree over the requests of
// the block in order ([BlockTree]). The tree of the unfinished block is part of the checkpoint digest and of snapshots,
// so a replica computes the same block digest as the others even after a state transfer in mid-block. A replica signs
// only blocks that it has finished itself.
//
// With B = 1, an application can have the requests of each batch certified together, up to 64 at a time (coalesce.go).
// The windows below then count requests, and a replica retains at most six requests for each certificate.
// Bundles of marketplace transactions are also limited in bytes (bundle_limits.go).
//
// Non-replica agents (protocols.Config.Readers) fetch the requests of certified blocks with FETCH-BLOCK and BLOCK. A
// replica retains 1.5 times as many recent blocks as certificates (ReplicaOptions.Certificates). If a state transfer
// left a replica in the middle of a block, it lacks that block, and [Reader] fetches it from another replica. Blocks
// are logged with the state, so they survive a crash of all replicas. A reader that has fallen behind the retained
// blocks can request a snapshot instead (Reader.Restore); a certificate covers the whole snapshot, so the reader need
// not trust any replica. Replicas stream blocks to their readers as soon as they are certified (block_streams.go), and
// a reader leaves a source that is slower than the ledger (reader_probes.go).
//
// For a backup, a client listed in protocols.Config.Keepers can at any time have the replicas sign the full state, and
// then copy it ([Copier]). Another cluster can be restored from that copy (protocols.Config.Inherited).
//
// In a cluster with readers, votes go only to a few collectors, and a replica asks for the votes that it lacks; package
// internal/consensus/certroute has the rules. Otherwise, and below cluster version 7, CERTIFY goes to all replicas and
// is not retransmitted. A replica can lack a certificate if it misses a CERTIFY, or if it is
// ReplicaOptions.Certificates/2 blocks behind or ahead of the others. The next block's certificate fills the gap,
// because it covers the whole prefix. If that takes too long, choose a smaller B. Readers need the certificate of each
// block, so a replica with readers also accepts late votes for all blocks that it retains.
//
// Everything that [Replica] executes is final. A speculative protocol uses a [Notary], which signs a block only when it
// can no longer be rolled back: at a stable checkpoint, or once the witnesses of a view or instance have confirmed it
// ([Speculation]).
//
// # Decisions
//
// Safety:
//
//   - Exactly-once execution is decided at execution, by the client table, never at ordering: a duplicate that gets
//     ordered is skipped on every replica alike.
//   - A client has at most window outstanding requests (ReplicaOptions.Window). Once that many newer requests of the
//     client have been executed, an older request is considered abandoned: it is neither executed nor waited for.
//   - The checkpoint digest covers the application's root, the client table and the number of applied operations,
//     because all three determine future replies. It also covers the digest of the unfinished block.
//   - A replica that lost its disk signs certificates even while it may not vote. A vote could contradict a vote of an
//     earlier incarnation. A CERTIFY cannot: it reports the unique state that results from the decided requests,
//     computed from genesis or from a checkpoint that f+1 replicas vouch for, so signing a block twice gives the same
//     content. A replica whose state has diverged does sign a wrong state, and counts among the f faulty replicas.
//
// Liveness:
//
//   - A client authenticates a request with a MAC vector, and a retransmission with a signature. A MAC vector may be
//     valid at only some replicas; a signature is valid at all or none. A backup therefore forwards an unsigned request
//     to the primary and keeps it for the proposal, but suspects the primary only if a signed request is not ordered.
//     Otherwise a client could discredit a correct primary by sending it an invalid MAC. A MAC vector that is valid
//     only at the primary blocks a slot. A replica whose proposal was abandoned requires signatures from that
//     proposal's clients for a period (Replica.mustSign, ReplicaOptions.SignFor), so such a client causes at most one
//     view change per primary and period.
//
// Tuning:
//
//   - Overload causes backpressure and is not treated as a failure. After half of its timeout a client sends PROBE,
//     which names the request without its body. A replica that is executing requests in order answers BUSY. After f+1
//     such answers, the client backs off instead of retransmitting. At least one of these replicas is correct, so a
//     faulty primary cannot silence a client alone, and the deferral is bounded. A replica whose queue is full
//     (pending_max requests or 256 MiB) sends BUSY at once; admitted requests stay admitted, except that a signed one
//     displaces an unsigned one. Backups announce retransmitted requests to the primary in an OFFER and send a body
//     only if it is wanted or the request stays unordered. All this changes only when requests are sent, never what is
//     executed; internal/consensus/probe has the details.
//
// The package contains no ordering protocol and no application.
package smr
