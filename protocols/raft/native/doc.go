// SPDX-License-Identifier: Apache-2.0

// Package native is the baseline "raft": Raft from the library hashicorp/raft, which has its own goroutines, clock and
// randomness. It runs only on TCP (protocols.Native), is exempt from the determinism rules, and cannot be replayed. It
// shares everything around the library with the other protocols: clients, admission and quotas, TLS keys and addresses,
// the executor and its client table, the data directory and the fsync policy.
//
// # Integration with the library
//
// The replica's lane (event loop) owns the application and receives requests ([Replica.Receive]). A leader passes the
// requests to the library, up to the limit of the option "window" at a time; a follower forwards them to the leader.
// The library returns committed entries in batches (fsm.ApplyBatch), and its goroutine blocks while the lane executes
// them and replies. A slow application thus applies backpressure to the library, and no queue grows.
//
// The library uses its own transport over the host's streams: TLS 1.3 with the cluster's identities at the replica's
// address, subject to the same partitions and traffic shaping as all connections.
//
// # Decisions
//
//  1. Requests that arrive together share a log entry, up to batch_max, as they share a batch in the other protocols;
//     batch_max=1 disables this. The library performs best if batch_apply is enabled and max_append_entries is at least
//     the option "window". A message carries at most max_append_entries entries, and further entries wait for
//     commit_timeout. The defaults are tuned accordingly. All of these settings are options, and every benchmark result
//     records them.
//  2. Log, term and vote are stored in hashicorp/raft-wal and synced unless the cluster's policy is "never" ("drill"
//     acts as "always": acknowledged data is synced). Snapshots are checksummed files that also carry the state digest,
//     so a large state is never fully in memory. Without storage, everything is in memory. All files are verified
//     before the library opens them (readDisk). Corrupt files are moved aside and treated as a disk loss. An intact
//     snapshot that cannot be restored stops the replica and leaves the files unchanged. A truncated log also counts as
//     corrupt, although the library cannot detect it (type logStore).
//  3. Messages carry no MAC or signature, only the leader replies, and one reply completes a request, as in package
//     raft.
//  4. A replica that lost its disk has lost its votes, so it rejoins as a new server (serverID: its ID and the
//     incarnation of the loss). It sends JOIN, and the leader removes the old server and then adds the new one, which
//     needs a majority of the old servers. Until then its messages are ignored (type transport).
//  5. A snapshot that arrives late rolls a follower back, and the follower then reapplies its log. If the option
//     trailing_logs is small and a snapshot is taken every few milliseconds, the log may be too short for that, and the
//     library terminates the process; this is why that option has a minimum. The effect is worse on a log store that
//     allows no gaps (see type logStore).
//  6. Signatures in operations are checked by the lane when it executes them.
package native
