// SPDX-License-Identifier: Apache-2.0

// Package deploy makes clusters of real processes on this machine, starts, watches, disturbs
// and stops them, and drives clients against them. What one node is made of is in package
// experiments/node. [Run] does all of it for one scenario of mode local, and leaves nothing
// behind, whatever comes between.
//
// A command only touches its own processes and files: down ends the processes whose ids up wrote, after
// checking that they are replicas of this cluster, and purge removes the files that Init made.
//
// # What a result says
//
// The clients measure throughput and latency. Everything else comes from the replicas, which are asked
// every second and at both ends of the window. Their counters (/counters) give the costs of a request, and
// their execution orders (/order) are compared:
//
//   - agreement: the hashes of all blocks of the order are equal wherever two replicas know
//     them;
//   - root: so are the state roots at checkpoints;
//   - integrity and validity: no replica executed a position out of turn in its present life, and the
//     hashes of the requests that were executed for the clients of this load add up to the same sum as
//     those of the requests whose results they accepted, so that each was executed once and nothing else
//     was;
//   - linearizable: porcupine, over the histories of key-value clients, whatever the registers held
//     before;
//   - liveness: every operation is answered within the time-out after the load and the faults.
//
// Verdicts are about the requests executed since the load began. Replicas may not know a part of them any
// more, because they are down, were started again from a later snapshot, or took over a state: labels say
// how much, the rest is judged, and real.positions_compared counts the positions that were compared.
// Properties without anything to judge are listed as unchecked.
//
// Byzantine nodes are never judged, and are no witnesses. With gateways the clients of the protocol are the gateways,
// which report their requests; linearizability and liveness are those of the devices.
//
// Every answer of a node identifies the node (node.FingerprintHeader). Answers of another node at the same
// address are ignored.
//
// # Decisions
//
//   - All processes share the machine, the generator among them. The validity of a run depends on the share
//     of all cores that the generator used; real.host_cpu_permille is the load of the machine, and
//     real.others_cpu_permille the part of it that did not belong to this run.
//   - Only the cluster of a [Run] has gateways and adversaries, and hosts of clients that are apart (run.Apart).
//   - Replicas are compared when the clients have ended, because the client that advances ledger time would
//     go on for ever.
//   - The counts of a killed process since it was asked last are lost, and a label says so.
//   - Faults of the network (partition, isolate, slow-link, clog) are applied by every process, that of the
//     clients included, to the messages that it sends. There is one partition at a time; capacity is left
//     out, because there all paths of a sender share a rate.
//   - Members of a gossip are measured like those of a simulation, by their own reports at the end. Members
//     that were killed are left out, and links between members are those of the machine. Their wire bytes
//     lack the overhead of TLS and packets.
//   - The loopback interface stands in for topology lan. Links are shaped like those of any other topology,
//     on top of the delays of the machine itself; real.links describes them.
//
// It does not install anything on other hosts; package experiments/remote does, and gives [Run] the machines for mode cluster.
package deploy
