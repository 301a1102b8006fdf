// SPDX-License-Identifier: Apache-2.0

// Package deploy creates, starts, monitors and stops clusters of real processes on this machine, injects faults into
// them, and runs clients against them. Package experiments/node implements a single node. [Run] performs all these
// steps for one scenario of mode local, and cleans up even after a failure.
//
// A command touches only its own processes and files: down stops the processes whose ids up recorded, after checking
// that they are replicas of this cluster, and purge removes the files that Init created.
//
// # Administration and measurement
//
// [Cluster] administers a cluster: its files, processes, certificates, members and backups. The files measure_*.go
// generate load, apply a scenario's faults and compute results. Their state is in the type testbed, which wraps a
// Cluster, and their entry points are [Run] and [Cluster.Load]. Administration never depends on measurement; a test
// enforces this.
//
// # Results
//
// The clients measure throughput and latency. All other data comes from the replicas, which are polled every second and
// at both ends of the measurement window. Their counters (/counters) give the cost per request. Their execution orders
// (/order) and the clients' histories are checked for these properties:
//
//   - agreement: any two replicas that report the same block of the order report the same hash;
//   - root: state roots at checkpoints match in the same way;
//   - integrity and validity: no replica executed a position out of order in its current incarnation. In addition, the
//     sum of the hashes of the requests executed for this load's clients equals the sum for the requests whose results
//     they accepted, so each request was executed exactly once and no other request was executed;
//   - linearizable: porcupine checks the histories of key-value clients, allowing any initial register values;
//   - liveness: every operation is answered within the timeout after the load and the faults end.
//
// The checks cover the requests executed since the load began. A replica may be unable to report some of them because
// it is down, restarted from a later snapshot, or received a state transfer. Labels state how much is missing, the rest
// is checked, and real.positions_compared counts the positions compared. Properties without data are listed as
// unchecked.
//
// Byzantine nodes are not checked, and their reports are not used. With gateways, the gateways are the protocol's
// clients and report their requests; linearizability and liveness are checked at the devices.
//
// Every response identifies its node (node.FingerprintHeader). Responses from another node at the same address are
// ignored.
//
// # Decisions
//
//   - All processes, including the load generator, share the machine. A run's validity depends on the generator's share
//     of all cores. real.host_cpu_permille is the machine's CPU load, and real.others_cpu_permille is the part caused
//     by processes outside this run.
//   - Only a cluster created by [Run] has device gateways, adversaries and separate client hosts (setup.Apart). The
//     portals of a scenario take the place of its gateways, also in a persistent cluster.
//   - Replicas are compared after the clients have stopped, because the client that advances ledger time would
//     otherwise run forever.
//   - A killed process loses the counts since its last poll. A label reports this.
//   - Every process, including the client process, applies network faults (partition, isolate, slow-link, clog) to its
//     outgoing messages. Only one partition is active at a time. The capacity fault is not supported, because it makes
//     all paths of a sender share one rate.
//   - Gossip members are measured as in a simulation, from their final reports. Killed members are excluded, and links
//     between members are not shaped. Their wire bytes exclude TLS and packet overhead.
//   - The loopback interface represents the topology lan. Any other topology is emulated by shaping links, on top of
//     the machine's own delays; real.links describes the shaping.
//
// This package installs nothing on other hosts. Package experiments/remote does that, and supplies [Run] with the
// machines for mode cluster.
package deploy
