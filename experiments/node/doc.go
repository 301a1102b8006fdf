// SPDX-License-Identifier: Apache-2.0

// Package node runs one node of a real cluster: it reads the cluster and node files, builds the host, and serves
// metrics. The daemon edgebftd is a thin wrapper around this package, which links no plotting, recording or simulation
// code. The types for the files are aliases of package internal/cluster, which clients use without the daemon.
//
// # Files
//
// A cluster is a directory. cluster.yaml holds the public data: addresses, public keys and the scenario, of which only
// protocol, options, n, f, application and clients are used. Each process has its own directory with node.yaml, its
// private seed, its certificate and, for a replica, its data. Package experiments/deploy creates these files.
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
// The private key of the certificate authority (CA) is needed to add nodes and to renew certificates; nodes do not read
// it. Nodes reload their certificate and ca.crt, which may contain several CAs, once a minute and on SIGHUP
// ([KeepCertificates]). /certificates reports the certificates in use ([Certificates]).
//
// # Marketplaces with a genesis file
//
// If cluster.yaml names a genesis file (package founding), that file defines the application's initial state. The
// accounts belong to users, who hold their own keys, and there are no load-generating clients. Users connect through
// portals; each portal is a process with a range of client ids ([Grant]) outside the scenario. A replica signs its
// clock readings with a key derived from its seed, and stores the SHA-256 of the genesis with its data.
//
// # Backups
//
// The first client of backup-0 may copy the replicas' state (package smr, [NewKeeper]). A cluster restored from a
// backup starts from restored.state, whose origin is recorded in cluster.yaml ([Restored]). Each replica verifies that
// file before starting, and needs it until its log contains a later snapshot.
//
// # Network emulation
//
// If the cluster has a topology, every replica and client process delays and rate-limits its outgoing traffic to match
// the topology's links (package nettcp). Each range of client ids runs as one process at one location. Injected network
// faults are stored in network.yaml, which every process reads at startup, so they persist across restarts. A change is
// first written to that file. Each process is then notified through an owner-only socket in its directory ([Control]),
// and responds once it has applied the change. Packet loss is not emulated, because TCP hides it.
//
// # Followers
//
// A relay has a node directory like a replica's, relay-0/. For a leaf, the flag --join unpacks a leaf file into such a
// directory. Each follower runs package internal/follow on one event loop, and finds its peers in the epoch records
// ([Cluster.Followers]). Every replica's process contains a source agent, which passes certified blocks to the relays
// and stores the convictions of misbehaving relays. In network.yaml, relay-0 has the name m0.
// docs/reference/followers.md lists the flags, files and routes.
//
// # Gossip members
//
// If the scenario gossips a stream, the source, the registrar and each member are processes. They form their own
// network, with keys and connections separate from the replicas', and store nothing: a killed member restarts as a new
// member and asks to join. All gossip processes wait for the file gossip-start, which is written once all are connected
// and contains the start time of the first round. At /gossip, each serves its message counts, received updates and
// proofs ([Gossip]).
//
// # Gateways and Byzantine nodes
//
// Gateways and Byzantine nodes exist only in experiments in mode "local", and the daemon built for edge nodes rejects
// them. A gateway is a process with one client; it listens for devices and reports at /gateway ([Gateway]). Only the
// flag [Adversaries] makes a process Byzantine. The process's attacks begin when the file load-start appears.
//
// # HTTP endpoints
//
// At its metrics address, a replica serves:
//
//   - /metrics, for Prometheus, and /status, for operators;
//   - /epochs (the signed chain of reconfigurations);
//   - /healthz (alive), /readyz (able to serve) and /caughtup (caught up with its peers);
//   - /counters, which a measurement reads at both ends of its window ([Counters]);
//   - /order?from=SERIAL, per-block hashes of the executed requests, used to compare replicas ([Order]). These records
//     use bounded memory.
//
// # Restarts
//
// A process runs its node as a sequence of incarnations, each of which ends with an error. If the error is permanent
// (invalid files, identity or data), the process exits. Otherwise the next incarnation starts after a backoff.
// Operating system errors count as transient, including a missing file, whose disk may not be mounted yet. Each
// incarnation closes all its resources. If that fails, the process exits and leaves the restart to its supervisor.
//
// # Decisions
//
//   - Without a genesis file, the application's initial state is derived from the scenario alone, so all nodes agree on
//     it without communication. A load generator must use the same initial state; the state root is checked before any
//     request is sent.
//   - Ledger time counts from the creation of the cluster.
package node
