// SPDX-License-Identifier: Apache-2.0

// Package adversary holds the Byzantine behaviours that work on every protocol. Each is a protocols.Attack: it
// decorates the Env and the Node of the lanes of one unchanged node, sees and changes what that node sends and
// receives, and has the node's own keys only, since it can send through the node's own Env only. The same attacks run
// in the simulator and over TCP.
//
// [All] lists the attacks for one protocol. They work from its message table: the class, the round and the mutations,
// which are the plausible false variants that each message type declares next to its codec. The host reseals a mutated
// message, and the attacker's own signatures and authenticators inside it are regenerated, so that it passes admission.
//
// A type also declares the queries that can be derived from its messages (MessageType.Questions). The attack
// "questions" sends them repeatedly, and shows whether a protocol limits what it serves on request.
//
// The attack "forge" needs no declarations. It finds requests, lists, digests and numbers in a message by reflection
// ([Forgeable]), and it deceives its own node into building proposals and certificates from invented input.
//
// Common rules:
//
//   - Messages to oneself, posts between lanes, logs and events are left alone.
//   - Colluding nodes (peers) never receive false messages.
//   - Options after and until limit when the attack is active, measured from the node's latest start or from the start
//     of the run, whichever is later (protocols.Config.Age). At other times the node is correct.
//   - The victims are count consecutive replicas starting at first, wrapping around; a first of -1 starts after the
//     attacker.
//   - Every attack uses bounded memory; its description gives the bound.
//   - Randomness and timers are the adversary's own (a Sub of the outermost Env named "adversary"), so an attack does
//     not disturb the random numbers of the wrapped node.
//
// Amnesia (a replica that forgets what it signed) is not here: hosts cause it when they
// start a wiped node as fresh (netsim's Fault.Amnesia). Neither are network faults such as the partitions of
// ByzzFuzz, which are entries of a scenario. Twins need a host that runs a second
// endpoint with the node's identity (protocols.Attack.Copies).
//
// A protocol defines its own attacks with [Own] and a protocol-specific [Behaviour], and lists them in its registry
// entry.
package adversary
