// SPDX-License-Identifier: Apache-2.0

// Package adversary holds the Byzantine behaviours that work on every protocol. Each is a protocols.Attack, which wraps
// the Env and the Node of every lane (event loop) of one otherwise unmodified node. An attack sees and changes what
// that node sends and receives. It can send only through that node's Env, and has no key of a correct node. The
// same attacks run in the simulator and over TCP.
//
// [All] lists the attacks for one protocol. They rely on the protocol's message table, in which each message type
// declares its traffic class and its round. The attacks that change messages derive their mutants from a message's
// structure: any field can change, and the digests, MACs and signatures that cover it are renewed. The simulator gives
// them the keys of all Byzantine nodes for this. The host authenticates the mutant as a whole, so it passes admission
// (the receiver's checks on arrival). A type may declare further mutations (MessageType.Mutations).
//
// A message type also declares the queries that can be derived from its messages (MessageType.Questions). The attack
// "questions" sends them repeatedly, and shows whether a protocol limits what it serves on request.
//
// The attack "forge" also deceives its own node into building proposals and certificates from invented input.
//
// Common rules:
//
//   - An attack does not alter a node's messages to itself, messages between its lanes, its log or its events.
//   - Colluding nodes (peers) never receive false messages.
//   - The options "after" and "until" limit when the attack is active, measured from the node's latest start or from
//     the start of the run, whichever is later (protocols.Config.Age). At other times the node is correct.
//   - The victims are consecutive replicas, wrapping around after the last ID. The option "count" gives their number,
//     and the option "first" gives the first victim; -1 selects the replica after the attacker.
//   - Every attack uses bounded memory; its description gives the bound.
//   - Randomness and timers are the adversary's own (a Sub of the outermost Env named "adversary"), so an attack does
//     not disturb the random numbers of the wrapped node.
//
// This package does not implement amnesia (a replica loses the record of what it signed): hosts cause amnesia when they
// start a wiped node as fresh (netsim's Fault.Amnesia). Nor does it implement network faults such as the partitions of
// ByzzFuzz, which are entries of a scenario. The attack "twins" needs a host that runs a second endpoint with the
// node's identity (protocols.Attack.Copies).
//
// A protocol defines its own attacks with [Own] and a protocol-specific [Behaviour], and lists them in its registry
// entry.
package adversary
