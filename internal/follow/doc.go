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
//	GET-PROOF   AGE-PROOF                                  challenge.go  serve_proofs.go
//	SUBMIT      RESULT                                     submit.go     submit.go
//
// The first four name the requester's epoch, and a server in a later epoch replies with EPOCHS instead. A request past
// a limit gets REFUSED, which states the limit.
//
// # Sources
//
// A follower pulls from one upstream and peeks at a second peer. It changes its upstream if that peer is silent,
// refuses, sends a forgery, or has not delivered a block three seconds after its certificate was seen. Sources are
// tried by ascending cost: the blocks of three preferred peers; then a peer's state and the blocks of the fallback
// peers; and last the replicas, if the node is one of their readers.
//
// Gossip is an optimisation. It delivers pieces through Offer, and with SetPatience the follower pulls only what the
// gossip has missed. A failure of the gossip therefore costs bandwidth and delay, but neither safety nor progress.
//
// # Age
//
// If [Follower.Vouched] returns t, the state holds every operation whose result a correct client accepted before t. The
// age is the time since t. This holds with f Byzantine validators, any number of Byzantine relays, and any delays.
//
// Every two seconds, or sooner for a read's [Follower.Demand], a follower draws a nonce. It hashes that and its peers'
// nonces into a Merkle root, which a leaf passes upstream and a reader sends to all replicas (package vouch). Each
// replica signs the root, its epoch and its position. Once the state has reached all positions of some quorum, t becomes
// the time at which the nonce was drawn. Replay therefore fails, and delay only adds to the age.
//
// Safety: that quorum shares a correct replica with the replicas that committed the operation. This replica received the
// nonce later, and answers only after executing all that it had helped to commit: prepared slots in PBFT, RBFT and a
// Backup, and appended requests in a fast instance. Its position includes speculative requests and an unfinished block.
// It does not answer for an epoch that has ended.
//
// Liveness: the quorum with the lowest positions counts, so f validators that are silent or inflate their positions have
// no effect. A speculative position that is rolled back is superseded by the next challenge. Each challenge fixes its own
// position, so under load the age exceeds the follower's lag by at most two periods and the round trips. If the upstream
// gives no usable proofs, a second peer is asked too. A replica signs once per period and reader, and at most five
// times a second on demand, whatever the number of leaves.
//
// A primary that delays the answers by leaving a gap below a prepared slot is replaced (decision 30 of package pbft).
// That takes a quorum that lacks the slot. A primary that lets only some correct replicas deliver it, and withholds its
// own answer, can raise the age until the others catch up at a checkpoint or view change.
//
// The guarantee has these limits:
//
//   - Under XPaxos a quorum has t+1 replicas, and may consist of Byzantine and passive ones. A passive replica therefore
//     polls the active ones for 2Δ before it answers. If another replica is Byzantine, the guarantee holds only if the
//     passive replica catches up in that time.
//   - An orderer without LastPrepared (see smr.Replica.Barrier), which includes RBFT inside a Backup, vouches for what
//     it has delivered. A Byzantine validator can then hide operations that at most f correct replicas have delivered.
//   - A replica that lost its disk counts as faulty until it has caught up.
//   - A quorum of retired keys can vouch to a follower that reaches no correct peer and so misses their retirement.
//   - Env.Now may stand still while a machine is suspended. A demand for age 0 does not depend on it.
//
// Earlier releases give no proofs. Status.ProofExpected is true from cluster version 5, and after the first proof of an
// incarnation; until then, health checks accept a missing proof. A read that demands a maximum age always requires a
// proof.
//
// # Limits
//
// A snapshot has at most 2 GiB.
//
// A state that only retired keys have certified is provisional: see [Follower.Confirmed] and retired_keys.go. Like any
// light client, a follower relies on the last epoch that it verified not to sign two successors, which takes a quorum
// of that epoch's keys.
//
// Replicas certify a state in every 16th block. If the next block is pruned everywhere and no peer has a state, a
// follower may have to wait for up to 16 further blocks.
package follow
