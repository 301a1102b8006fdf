// SPDX-License-Identifier: Apache-2.0

// Package nettcp runs protocols on real machines over TCP. Like the simulator, it implements the host contract of
// package protocols. One [Host] is one process: a replica with its lanes (event loops), or many clients on one event
// loop.
//
// # Message path
//
// A handler calls Env.Send, and the lane encodes the message once. When the handler has returned and all records that
// the lane logged earlier are durable, a copy is queued on each destination link. There is one link, with its own
// queue, per peer process and traffic class. The link's writer drains the queue, seals (authenticates) each copy and
// writes the batch at once. A lane wakes a writer when it becomes idle, or after every 16 messages. The simulator
// models the same behaviour.
//
// A connection's reader splits the stream into frames, decodes them, and verifies the seal and the authenticated parts
// of each message. This is called admission. The reader verifies single MACs itself. Multiple signatures in a message
// are spread over a pool with one worker per core, and the reader waits for the result to preserve each sender's order.
// The message then enters its lane's inbox.
//
// A lane is one goroutine, and its inbox has one queue per traffic class. Local messages from other lanes and the
// host's control messages have the highest priority, followed by votes, requests and bulk data, so a flood of requests
// does not delay votes.
//
// # Optimizations
//
// These optimizations are invisible to protocols and are not part of their papers:
//
//   - Messages that a node sends at the same time to several clients of one process form a bundle with a single MAC
//     over all messages and receivers. That process holds the keys of all these clients, so separate MACs would add no
//     security.
//   - With the signature verification rule auth.Batch, the signatures of all frames from one read are verified as a
//     batch. This rule gives the same result for individual and batch verification.
//   - Signatures that a handler is likely to verify are added to the batch (protocols.MessageType.Likely). The
//     handler's own check then hits the cache auth.Known, which holds only valid signatures.
//   - Frames are not re-encoded to test that they are canonical, because the decoders reject all other encodings.
//   - Records from several steps share one sync (group commit). No message that depends on a record is sent before that
//     sync.
//
// # Authentication and limits
//
// Every process has a certificate from the cluster's certificate authority (CA) and a key listed in the [Directory].
// TLS 1.3 authenticates both sides. A connection may carry messages only from the nodes of its process; a frame with
// another sender closes it. Frame sizes are checked before memory is allocated. Each connection has a credit of frames
// and bytes that may be queued in lanes. When the credit is exhausted, the reader pauses and TCP applies backpressure,
// without affecting other connections. A frame timeout, a write timeout or malformed input closes the connection, logs
// the reason and increments a counter.
//
// Clients connect to replicas, and to client processes that have an address, such as gateways ([Host.Reach]). Relays
// and leaves are client processes with a [Follower] configuration. A relay admits leaves by their certificates alone,
// up to a limit, and gives each a small queue, credit and maximum frame size. A replica and its agents exchange
// messages within their process.
//
// Connections are replaced twice a day without message loss, so that a peer whose key was removed from the directory
// does not stay connected. Certificates and CAs can be replaced at run time ([Host.Renew]) and apply to new
// connections.
//
// A message is dropped if its queue is full or its connection breaks. Such losses are counted, and the receiver is
// notified of the gap (protocols.Lost) before any later message arrives. Order is always preserved.
//
// # Durability
//
// With [Storage], the records of all lanes go to one write-ahead log (package nettcp/wal). Storage also counts the
// process's incarnations and records whether the node has ever run: if a node that has run before finds its directory
// empty, it has lost its disk. Without storage, records are discarded and the node always starts as new.
//
// A data directory belongs to one member of one cluster and to one genesis, the application's initial state. If the
// data has another owner, or if the replica cannot recover from an intact log, the host fails with an [Unfit] error and
// leaves the data unchanged.
//
// Some failures cannot be detected locally: a log that lost its tail, a directory restored from an older copy, or a
// supposedly new node that has run before. To detect them, a replica's messages carry a watermark with its log
// position. Peers store the latest watermark in their own logs and return it when the replica connects. The replica
// takes part in the protocol once Config.Confirm peers have returned their watermarks. If a watermark proves that
// records are missing, the replica stops and restarts as a node that lost its disk.
//
// # Rolling upgrades
//
// Each release supports a range of [Versions], and two processes use the newest version that both support. Replicas of
// adjacent releases interoperate, so a cluster can be upgraded one replica at a time. A message is not sent to a peer
// whose version lacks its type (protocols.MessageType.Since).
//
// # Traffic shaping
//
// [Host.Shape] emulates another network: outgoing traffic can be delayed, rate-limited, stalled or partitioned. The
// emulation follows these rules:
//
//   - Each process shapes its outgoing traffic, as kernel traffic control would. A link is shaped in both directions if
//     both ends shape it. The receiver enforces its download rate by reading more slowly.
//   - Only traffic after the handshake is shaped. TLS and its handshake run at full speed.
//   - The delay of a path varies over time, and a message never overtakes an earlier one on the same connection. Both
//     match the simulator.
//   - At most Limits.Flight bytes per connection are in flight, and about one write waits for the rate limiter. All
//     other data waits in the link's bounded queue, whose losses are reported as for any slow peer.
//   - Path.Cut acts like a simulated partition on streams: connections close, and messages sent in the meantime are
//     lost and reported as a gap. It affects both directions, because TCP needs acknowledgements. Path.Stall retains
//     messages, like the simulator's clog fault.
//   - Packet loss cannot be emulated, because TCP would hide it. Shared channels and the effect of delay on TCP's
//     window are not emulated either.
//
// This package contains no protocol-specific or plotting code. Protocols see the network's full latency.
package nettcp
