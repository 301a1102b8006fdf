// SPDX-License-Identifier: Apache-2.0

// Package follow lets a non-voting node keep a verified copy of a cluster's ledger. The caller fills in a Config, calls
// New, and runs the Follower as a node or inside one. Leaves, relays, the validators' agents, the portal and the edge
// nodes of package blocks all use it, in the simulator and over TCP.
//
// Validators are the cluster's replicas. A relay is a follower that passes blocks on, and a leaf is a follower that
// only fetches them. A reader is a follower that may fetch blocks directly from the replicas. An epoch is the time
// between two reconfigurations. Each epoch has a record that lists its members. A link is a signed proof that leads
// from one record to the next.
//
// A follower trusts only the first epoch's record and the genesis state. It verifies all links, certificates, pieces of
// blocks and states before its Machine sees them. It emits protocols.EventSuspect for the sender of a forgery. It reads
// no wall clock and writes no log: the caller stores the state and the links, and passes them back in Config.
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
// The first four requests carry the requester's epoch. A server in a later epoch answers them with EPOCHS instead. A
// request that exceeds a limit gets REFUSED, which states the limit.
//
// # Sources
//
// A follower pulls blocks from one peer, its upstream. It also asks a second peer for the latest certificate (PEEK). It
// replaces an upstream that is silent, refuses or sends a forgery. It also replaces the upstream if a block is still
// missing three seconds after the block's certificate was seen. Sources are tried by ascending cost:
//
//  1. the blocks of three preferred peers;
//  2. a peer's state, and the blocks of the fallback peers;
//  3. the replicas, if the node is a reader.
//
// Gossip is an optimisation. It delivers pieces of blocks through Offer. After a call of SetPatience, the follower
// pulls only the blocks that the gossip has missed. A failure of the gossip therefore costs bandwidth and delay, but
// neither safety nor progress.
//
// # Age
//
// The age bounds how stale a follower's state is. If [Follower.Vouched] returns t, the state contains every operation
// whose result a correct client accepted before t. The age is the time since t. This guarantee holds with f Byzantine
// validators, any number of Byzantine relays, and any delays.
//
// A follower establishes t by a challenge, which it repeats with a period of two seconds. A read can ask for an earlier
// challenge with [Follower.Demand].
//
//  1. The follower draws a nonce. It hashes this nonce and its peers' nonces into a Merkle root.
//  2. A leaf passes the root to its upstream peer. A reader sends the root to all replicas (package vouch).
//  3. Each replica signs the root together with its own epoch and ledger position. These answers form the proof.
//  4. The follower waits until its state has reached the signed position of every replica in some quorum. Then t
//     becomes the time at which the nonce was drawn.
//
// Replaying an old proof therefore fails, and delaying a proof only adds to the age.
//
// Safety: consider an operation that was accepted before t. At least one correct replica of the quorum helped to commit
// it, and received the nonce afterwards. A replica answers only after executing everything that it helped to commit. In
// PBFT, RBFT and a Backup instance, that means its prepared slots. In a fast instance, it means the requests appended
// to its history. (Package abstract defines Backups and fast instances.) The signed position includes speculative
// requests and an unfinished block. A replica does not answer for an epoch that has ended.
//
// Liveness: the follower uses the quorum with the lowest positions, so f validators that are silent or inflate their
// positions have no effect. If a speculative position is rolled back, the proof from the next challenge replaces it.
// Later challenges do not raise the position that an earlier challenge waits for. Under load, the age thus exceeds the
// follower's lag by at most two periods plus the round trips. If the upstream gives no usable proofs, a second peer is
// asked too.
//
// A replica's work does not depend on the number of leaves. It signs once per period for each reader, and at most five
// times a second on demand.
//
// A faulty primary can delay the answers by leaving a gap below a prepared slot. If a quorum of replicas lacks the slot
// in that gap, the primary is replaced (decision 30 of package pbft). The primary may instead let only some correct
// replicas deliver that slot, and withhold its own answer. The age then grows until the remaining correct replicas
// catch up, at a checkpoint or view change.
//
// The guarantee has these limits:
//
//   - Under XPaxos a quorum has t+1 replicas, and may consist of Byzantine and passive replicas. A passive replica
//     therefore polls the active replicas for 2Δ before it answers. If another replica is Byzantine, the guarantee
//     holds only if the passive replica catches up in that time.
//   - Some ordering protocols do not report their prepared slots (LastPrepared; see smr.Replica.Barrier), for example
//     RBFT inside a Backup. Their answers cover only delivered operations. A Byzantine validator can then hide
//     operations that at most f correct replicas have delivered.
//   - A replica that lost its disk counts as faulty until it has caught up.
//   - A follower that reaches no correct peer can miss a reconfiguration. It then still accepts proofs from a quorum of
//     the keys that this reconfiguration retired.
//   - Env.Now may stand still while a machine is suspended. A demand for age 0 is unaffected, because it does not
//     depend on elapsed time.
//
// Earlier releases give no proofs, so health checks accept a missing proof while Status.ProofExpected is false. That
// field is true from cluster version 5 on. It also becomes true with the first proof since the follower started. A read
// that demands a maximum age always requires a proof.
//
// # Limits
//
// A snapshot has at most 2 GiB.
//
// A state that only retired keys have certified is provisional: see [Follower.Confirmed] and retired_keys.go. Like any
// light client, a follower assumes that its last verified epoch has only one successor. Signing a second successor
// would take a quorum of that epoch's keys.
//
// Replicas certify a snapshot of the state only at every 16th block. If all nodes have pruned the block that a follower
// needs next, and no peer has a state, the follower may have to wait for up to 16 further blocks.
package follow
