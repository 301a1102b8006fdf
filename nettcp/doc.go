// SPDX-License-Identifier: Apache-2.0

// Package nettcp runs protocols on real machines: it is the other host of the contract in
// package protocols, beside the simulator. One [Host] is one process: a replica with its
// lanes, or many clients on one event loop, or both.
//
// # The way of a message
//
// A handler calls Env.Send. The message is encoded once, in the lane. When the step is over,
// and everything that the lane had logged before is durable, its copies are handed to the
// links they belong to: one link per process and traffic class, with a queue of its own. The
// writer of the link takes all that has gathered, seals each copy and writes it as one piece;
// a lane wakes a writer when it has nothing more to do, or at every sixteenth message. The
// simulator models the same.
//
// The reader of a connection cuts frames, decodes them, and checks seal and parts: admission.
// Checks of single MACs are made by the reader itself; several signatures in one message
// are spread over a pool of as many workers as there are cores, and the reader waits, so
// that each sender's order is kept. Then the message goes to the inbox of its lane.
//
// A lane is one goroutine. Its inbox has a queue per traffic class; posts of other lanes and
// the host's own words come first, votes before requests, bulk last, so that a flood of
// requests delays no vote.
//
// # What is done for speed
//
// No protocol sees any of this, and no paper has it:
//
//   - What a node says at once to several clients of one process goes in a bundle with one MAC, which covers every message and its receiver. The
//     process holds the keys of all these clients, so a MAC for each would prove no more.
//   - The signatures of all frames that were read at once are checked together, where the cluster's rule is auth.Batch. That rule gives one verdict
//     whether a signature is checked alone or with others.
//   - Signatures that a handler will probably check are checked with them (protocols.MessageType.Likely). The handler still asks, and finds the
//     answer in auth.Known, which holds good signatures only.
//   - A frame is not encoded again to see whether it is canonical: the decoders refuse every other encoding.
//   - Records of several steps share one sync. Nothing that follows from a record leaves before that.
//
// # Who may do what
//
// Every process has a certificate of the cluster's authority and a key that the [Directory]
// lists; TLS 1.3 proves both sides. A connection speaks for the nodes of its process only:
// a frame that names another sender ends it. Frames are bounded before anything is allocated.
// Each connection has a credit of frames and bytes that wait in lanes; beyond it the reader
// stops, TCP pushes back, and nobody else notices. A frame that does not come to its end in
// time, a peer that takes nothing for long, and garbage end a connection with a reason in the
// log and a counter.
//
// Clients connect to replicas, and to those processes of clients that have an address, such as gateways ([Host.Reach]).
//
// Connections are replaced by newer ones twice a day, without a loss, so that no key that was taken out of the directory
// stays connected. Certificates and authorities can be replaced while a host runs ([Host.Renew]), and count for the
// connections that begin later.
//
// What a link cannot keep (its queue is full, a connection broke with something written)
// is counted, and the receiver is told of the gap (protocols.Lost) before anything else
// arrives. Order is kept always.
//
// # Durability
//
// With storage, the records of all lanes go to one log (package nettcp/wal). The [Storage]
// also counts the lives of the process and knows whether the node ever ran: an empty directory
// where a node is known to have run is a lost disk. Without storage, records are
// dropped, and every start is that of a node that never ran.
//
// A directory belongs to one member of one cluster and to one genesis, the state of the application
// before the first request. Data of another owner, and a log that is whole but cannot be gone on
// with, are an [Unfit] error, and stay as they are.
//
// What a log cannot know of itself, its peers know: that it lost its end, that the directory is an
// older copy, that a node which is said to be new ran before. The messages of a
// replica carry a mark that says how far its log reaches. Its peers keep the last one in their own logs,
// and show it when the replica connects. A replica takes part when Config.Confirm others have shown theirs. If one proves that
// records are missing, the replica ends, and its next life is that of a node that lost its disk.
//
// # Releases
//
// Each release speaks a range of [Versions], and two processes speak the newest one that both know.
// Replicas of neighbouring releases work together, so that a cluster is upgraded one by one. A message of a type that
// the peer's version lacks (protocols.MessageType.Since) is not sent to it.
//
// # Shaping
//
// With [Host.Shape] a process pretends to stand in another network than it does: what it
// sends takes a delay and leaves at a rate, stands still, or finds the path cut. Decisions:
//
//   - Each process shapes what it sends, as it would with the traffic control of its
//     kernel. A link is shaped in both directions when both of its ends are. The rate at
//     which a process receives is kept by the receiver, which slows its reading.
//   - What is shaped is what connections carry once both sides have agreed. TLS and its
//     handshake go as fast as the machine lets them.
//   - Each message has a delay of its own, and a connection keeps its order: one never
//     overtakes an earlier one. Both are as in the simulator.
//   - At most Limits.Flight bytes of a connection are on their way, and about one write
//     waits for a rate. Everything else waits in the queue of the link, with its bound
//     and its announced losses, as it does behind any slow peer.
//   - A cut does what a partition of the simulator does to streams: connections end, and
//     what is sent meanwhile is lost and announced. A stall is the fault that keeps
//     messages, as a clog there. A cut holds for both directions, because without
//     acknowledgements TCP has none.
//   - Losses of packets cannot be shaped: TCP would hide them.
//
// What this package is not: it knows no protocol, draws no figure, and hides no latency.
package nettcp
