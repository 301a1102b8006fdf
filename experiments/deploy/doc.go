// SPDX-License-Identifier: Apache-2.0

// Package deploy manages clusters of real processes on this machine. It creates, starts, monitors and stops them,
// injects faults, and runs clients. [Run] performs all these steps for one scenario of mode "local", and cleans up even
// after a failure. Package experiments/node implements a single node.
//
// A command touches only its own processes and files. The command "up" records the ids of the processes that it starts.
// The command "down" stops those processes, after checking that they are replicas of this cluster. Purging removes the
// files that Init created.
//
// # Administration and measurement
//
// [Cluster] administers a cluster: its files, processes, certificates, members and backups. The files measure_*.go
// generate load, apply a scenario's faults and compute results. This measurement code keeps its state in the type
// testbed, which wraps a Cluster. Its entry points are [Run] and [Cluster.Load]. Administration never depends on
// measurement; a test enforces this.
//
// # Results
//
// The clients measure throughput and latency. All other data comes from the replicas, which are polled every second and
// at both ends of the measurement window. Their counters (/counters) give the cost per request. Their execution orders
// (/order) and the clients' histories are checked for these properties:
//
//   - agreement: any two replicas that report the same block of the order report the same hash;
//   - root: state roots at checkpoints match in the same way;
//   - integrity and validity: no replica executed a position out of order since its last start. In addition, each
//     request of this load was executed exactly once, and no other request was executed for its clients. To check this,
//     the hashes of the executed requests are summed. The sum must equal the hash sum of the requests whose results
//     the clients accepted;
//   - linearizable: porcupine checks the histories of key-value clients, allowing any initial register values;
//   - liveness: every operation is answered within the timeout after the load and the faults end.
//
// The checks cover the requests executed since the load began. A replica may be unable to report some of these requests
// because it is down, has restarted from a later snapshot, or has received a state transfer. The remaining requests are
// still checked. Labels (notes in the result) state how much is missing, and the result's field real.positions_compared
// counts the positions compared. Properties without data are listed as unchecked.
//
// Byzantine nodes are not checked, and their reports are not used.
//
// A gateway batches the transactions of devices. If a run has gateways, they are the protocol's clients and report
// their requests. Linearizability and liveness are still checked at the devices.
//
// Every response identifies its node (node.FingerprintHeader). Responses from another node at the same address are
// ignored.
//
// # Decisions
//
//   - All processes, including the load generator, share the machine. A run's validity depends on the generator's share
//     of all cores. real.host_cpu_permille is the machine's CPU load, and real.others_cpu_permille is the part caused
//     by processes outside this run.
//   - Only a cluster created by [Run] has device gateways, adversaries and separate client hosts (setup.Apart). If a
//     scenario has portals (the marketplace's front ends), the portals replace its gateways. Unlike gateways, portals
//     also run in a persistent cluster.
//   - Replicas are compared after the clients have stopped, because the client that advances ledger time would
//     otherwise run forever.
//   - If a process is killed, whatever it counted since its last poll is lost. A label reports this.
//   - Every process, including the client process, applies network faults (partition, isolate, slow-link, clog) to its
//     outgoing messages. Only one partition is active at a time. The fault "capacity" is unsupported, because it makes
//     all paths of a sender share one rate.
//   - Gossip members are measured as in a simulation, from their final reports. Killed members are excluded, and links
//     between members are not shaped. Their wire bytes exclude TLS and packet overhead.
//   - The loopback interface represents the topology lan. Any other topology is emulated by shaping links, on top of
//     the machine's own delays; real.links describes the shaping.
//
// This package installs nothing on other hosts. Package experiments/remote does that, and supplies [Run] with the
// machines for mode cluster.
package deploy
