// SPDX-License-Identifier: Apache-2.0

// Package assembly builds a simulation from a resolved scenario: hosts, replicas, agents, clients, adversaries, faults
// and the settings of the simulator kernel. Only this package turns the keys of a scenario into machines, so that
// edgebft sim and edgebft check run the same system.
//
// The caller adds the load and the observers, and decides how long to run. A simulation is made in three steps, because
// each step needs the result of the previous step:
//
//   - [Parts.Begin] finds protocol, topology and profiles, and translates the network settings;
//   - [Assembly.Equip] takes application and agents, and builds the adversaries and the faults: this fixes the set of
//     correct nodes;
//   - [Assembly.Build] takes observers and loads, and puts every node on its host.
//
// # Decisions
//
//   - Client hosts are not the bottleneck under study: when costs are charged they have the profile "server" and 8
//     cores, regardless of the replicas' hardware. Only with "costs: topology" do they have the profile that the
//     topology names for their place, as replicas do.
//   - A twin (a second copy of a Byzantine replica) shares the machine of its replica. The client that advances ledger
//     time shares the machine of the first clients. Nodes co-located with a replica fail with that replica, and are
//     Byzantine if the replica is.
//   - [Options].Apart selects the layout for exploration: every process has its own machine, and all machines are
//     identical.
//
// Reordered and duplicated datagrams are delayed by at most [HoldBack].
package assembly
