// SPDX-License-Identifier: Apache-2.0

// Package node runs one node of a cluster of real processes: it reads the files of the cluster and of the
// node, builds the host, and serves its metrics. The daemon edgebftd is little more than this package,
// which links nothing that draws, records or simulates.
//
// # Files
//
// A cluster is a directory. cluster.yaml holds the public data: addresses, public keys, and the scenario,
// of which protocol, options, n, f, application and clients count here. Every process has a directory of
// its own with node.yaml, its seed and its certificate, and, for a replica, its data.
//
//	cluster.yaml scenario.yaml ca.crt ca.key
//	topology.yaml network.yaml
//	replica-0/node.yaml seed tls.crt data/ log control
//	clients-0/node.yaml seed tls.crt control
//	member-0/node.yaml seed tls.crt
//	gossip-start
//	gateway-0/node.yaml seed tls.crt control
//	adversaries.yaml load-start
//	genesis.yaml
//	portal-0/node.yaml seed tls.crt control
//	backup-0/node.yaml seed tls.crt
//	restored.state
//
// The key of the authority is needed to add nodes and to renew certificates; processes do not read it. They look at
// their certificate and at ca.crt, which may hold several, once a minute and on SIGHUP ([KeepCertificates]), and say at
// /certificates what they use ([Certificates]).
// Package experiments/deploy makes these files.
//
// # A marketplace that people founded
//
// If cluster.yaml names a genesis (package founding), the application begins with that: its accounts belong to
// people, who keep their keys, and there are no clients of a load. People use it through portals, each a process with a
// range of client ids ([Grant]) outside the scenario. A replica signs readings of its clock with a key that
// comes from its own seed, and keeps the SHA-256 of the genesis with its data.
//
// # Backups
//
// The first client of backup-0 may copy the state of the replicas (package smr, [NewKeeper]). A cluster that was made from a backup begins with the
// state in restored.state, and cluster.yaml says where that comes from ([Restored]). Every replica checks it before it begins, and needs it until its log has a
// later one.
//
// # The network between them
//
// If the cluster has a topology, every process, of replicas and clients alike, delays and limits what it
// sends like the links of the topology (package nettcp); a range of clients is one process at one place.
// Faults on top of that stand in network.yaml, which every process reads when it starts, so that they
// outlive processes. A change is written there first; then each process is told at a socket in its
// directory, which only its owner can open ([Control]), and answers when it applies the change. Losses of
// packets are left out, because TCP hides them.
//
// # Members of a gossip
//
// If the scenario has a gossip, each of its members is a process of its own, as are its source and its
// registrar. They have a network of their own, with other keys and connections than the replicas, and store
// nothing: a member that was killed comes back as a new one, and asks to be let in. All wait until
// gossip-start exists, which is when all are connected, and tells when the first round begins. At /gossip
// each serves counts of its messages, the updates that it received, and its proofs ([Gossip]).
//
// # Gateways and Byzantine nodes
//
// They exist in experiments of mode local, and the daemon for edge nodes refuses both. A gateway is a process of one
// client that listens for devices, and reports at /gateway ([Gateway]). A process is Byzantine by the flag [Adversaries]
// alone. Its attacks begin when load-start appears.
//
// # What a replica serves
//
// At the address of its metrics a replica serves /metrics and the answers to three questions: does it live
// (/healthz), can it serve (/readyz), has it caught up with the others (/caughtup). Beside them are
// /status, for people; /counters, which a measurement reads at both ends of its window ([Counters]); and
// /order?from=SERIAL, hashes of the executed requests, block by block ([Order]), by which replicas are
// compared. The memory for these records is bounded.
//
// # Lives
//
// A process of a node has one life after the other. A life ends with an error. If the cause is in its
// files, its identity or its data, no other life would mend it, and the process ends. Otherwise the cause
// may pass, and the next life begins after a pause. Errors of the operating system may pass, a missing file
// included: its disk may not be mounted yet. Nothing of a life stays open. If it cannot be closed, the
// process ends and leaves the next life to its supervisor.
//
// # Decisions
//
//   - Without a genesis of its own the application follows from the scenario alone, so that all nodes agree on
//     it without talking. A program that loads the cluster must have the same one, which is checked by its
//     root before anything is sent.
//   - Ledger time counts from the moment at which the cluster was made.
package node
