// SPDX-License-Identifier: Apache-2.0

// Package protocols is the contract between a replication protocol and the hosts that run it. It is the base layer of
// edgebft: every protocol package and every host (netsim, the deterministic simulator, and nettcp, real processes over
// TLS) import it, and it imports none of them.
//
// # What a protocol is
//
// A replica, a client or an agent is a [Node]: a deterministic, single-threaded state machine with three handlers.
// Start is called once, with the log of the previous incarnation; Receive is called for every message, after the host
// has verified its seal (MAC or signature); Timeout is called when a timer fires. A client adds Invoke. A handler runs
// to completion, and all its effects go through its [Env]: it sends, sets timers, logs, emits events and posts to the
// node's other lanes (event loops). The host keeps at most Entry.Outstanding operations in progress per client; the
// client completes each operation with Env.Complete.
//
// Four rules let the same implementation run on both hosts and make its runs replayable:
//
//   - no goroutine, channel or lock;
//   - no clock but Env.Now and Env.Clock, no randomness but Env.Rand;
//   - the order of a Go map never reaches an output (a message, a log record, a
//     timer, an event): iterate over a slice, or over sorted keys;
//   - a message is immutable from the moment it is sent.
//
// The linter under internal/tools/lint enforces the first three in the protocol
// packages.
//
// # Writing a protocol
//
//  1. Define the messages as structs with a Tag method and generate their codec
//     with msgp in tuple form. The codec is the wire format, the size that the
//     simulator charges, and what digests and signatures cover. The directives
//     are below.
//  2. Describe each of them by a [MessageType]: traffic class, how it is sealed,
//     which embedded parts admission checks, its round and its trace.
//     Gather them in a [MessageTable].
//  3. Write the replica as a Node (one per lane) and the client as a [Client].
//     A total-order protocol normally writes only an orderer and lets
//     protocols/smr do the rest: client table, batching, execution with undo,
//     checkpoints, state transfer and replies.
//  4. Return an [Entry], and give it to edgebft.Main in a program of your own, or add one line to
//     internal/cluster/registry.
//
// Three features are optional. If a node reports the sizes of its data structures ([Bounded]), every simulation checks
// them against their bounds. A [Point] is a failpoint: it marks a rarely taken code path so that schedule exploration
// can trigger it frequently. An event may carry [Numbers], which appear in results.
//
// Simulation, faults, adversaries, sweeps, plots, the exploration of random schedules and the conformance suite then
// come for free. The Example of netsim is a complete protocol that tolerates crashes, lost disks and broken links, in
// some 300 lines; "edgebft new protocol" creates a module from it.
//
// Length limits are mandatory, because decoders check every length before they allocate. Set one default limit, and tag
// each slice that needs a different one. Byte slices are not copied (zerocopy), so a decoded message owns its input
// buffer. Within this module, a second generator makes the codec reject non-canonical encodings (internal/base/canonical). A
// message file starts like this:
//
//	//go:generate go tool -modfile=../../tools/go.mod msgp -file=messages.go -o=messages_gen.go -tests=false -io=false
//	//go:generate go run github.com/edgebft/edgebft/internal/base/canonical/strictgen messages_gen.go
//
//	//msgp:tuple Vote
//	//msgp:limit arrays:65536 maps:0
//	//msgp:replace protocols.Digest with:[32]byte
//	//msgp:replace protocols.NodeID with:int32
//
//	type Vote struct {
//		View   uint64
//		Digest protocols.Digest
//		Proof  []byte `msg:",zerocopy,limit=64"`
//	}
//
// # Sealing and admission
//
// A handler never verifies the MAC or signature of its message. The message table specifies how each type is sealed
// ([Seal]). The sending host seals the message, and the receiving host verifies the seal before the handler runs. This
// step is called admission, and it runs on the host's admission cores. An invalid message never reaches the handler;
// the node gets only a rate-limited [Notice] naming the sender. A [Part] is an item inside a message that another node
// has authenticated, such as a client request in a PRE-PREPARE or a signature in a certificate. Parts are verified
// separately and [Verdicts] reports which failed, because one invalid client entry does not invalidate a PRE-PREPARE.
// State-dependent checks, such as the signatures inside an operation, run asynchronously on the same cores through
// Env.Check; the result arrives as a [Checked] with the same id. Every MAC and signature covers the cluster id, the
// path of the protocol instance, the message type and the sender, which prevents replay in any other context.
//
// # Durability
//
// A record passed to Env.Log is durable before any later message or post leaves the lane. After a crash, [Boot] returns
// the records in log order. Env.Compact replaces all earlier records of the instance with one summary, which keeps the
// log bounded. If the host supports it, a summary too large for memory is streamed to a [State], and the summary's log
// record only refers to that State ([StateHolder]).
//
// Boot.Kind determines how a node must treat its earlier incarnations. Recovered means that the log is complete: the
// node resumes from the log, sends nothing that contradicts the log, and repeats no action that the log shows as done.
// Wiped means that the node has lost the record of its votes: it follows the others without voting until its old votes
// can no longer matter. An unreadable log counts as lost. A restarted client puts its new incarnation number into its
// timestamps, so that it never reuses one.
//
// # Nesting
//
// Protocols contain protocols. Env.Sub(label) gives an inner protocol an Env whose path scopes its timers, randomness,
// log records and messages; the outer node receives everything and routes by Envelope.Path, Timer.Path and Record.Path.
//
// This package contains no protocol logic, no network and no cryptography (protocols/auth implements [Auth]).
package protocols
