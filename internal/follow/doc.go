// SPDX-License-Identifier: Apache-2.0

// Package follow lets a node that does not vote follow a cluster. The caller fills in a Config, calls New, and runs the
// Follower as a node or inside one. Leaves, relays, the validators' agents, the portal and the edge nodes of package
// blocks all use it, in the simulator and over TCP.
//
// A follower trusts only the founding record and the genesis. It verifies the chain of epochs, each certificate, each
// piece of a block and each state before its Machine sees them, and emits protocols.EventSuspect for the sender of a
// forgery. It reads no wall clock and writes no log: the owner stores the state and the links, and passes them back in
// Config.
//
// # Protocol
//
// Each request gets exactly one reply, so the protocol also runs over HTTP (Encode, Serve, Deliver).
//
//	request     reply                                      requester     server
//	PULL        BLOCKS, or HEAD if they are not retained   pull.go       serve.go
//	PEEK        HEAD, with the latest certificate          peers.go      serve.go
//	GET-STATE   SNAPSHOT                                   transfer.go   snapshot.go
//	SUBMIT      RESULT                                     submit.go     submit.go
//
// The first three name the requester's epoch, and a server in a later epoch replies with EPOCHS instead. A request past
// a limit gets REFUSED, which states the limit.
//
// # Sources
//
// A follower pulls from one upstream and peeks at a second peer. It moves if the upstream is silent, refuses, forges,
// or has not delivered a block three seconds after its certificate was seen. Sources are tried by ascending cost: the
// blocks of three preferred peers; then a peer's state and the blocks of the fallback peers; and last the replicas,
// if the node is one of their readers.
//
// Gossip is an optimisation. It delivers pieces through Offer, and with SetPatience the follower pulls only what the
// gossip has missed. A failure of the gossip therefore costs bandwidth and delay, but neither safety nor progress.
//
// # Limits
//
// A follower whose peers all withhold blocks cannot tell that from an idle ledger; Status reports the age of its state.
// A snapshot has at most 2 GiB.
//
// A state that only retired keys have certified is provisional: see [Follower.Confirmed] and retired_keys.go. Like any
// light client, a follower relies on the last epoch that it verified not to sign two successors, which takes a quorum
// of that epoch's keys.
//
// Replicas certify a state in every 16th block. If the next block is pruned everywhere and no peer has a state, a
// follower may have to wait for up to 16 further blocks.
package follow
