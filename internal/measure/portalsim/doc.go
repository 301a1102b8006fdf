// SPDX-License-Identifier: Apache-2.0

// Package portalsim puts portals between the devices and the replicas of a simulation. Create each device with
// [NewDevice], and the nodes of each portal with [NewNodes]. [NewRealDevice] runs the same device against real portals.
//
// A simulated portal runs the code of a deployed one towards the replicas: the batcher, the collector of ledger time
// and the follower. It verifies the signatures of new transactions, executes certified blocks, and answers a device
// when a block contains its transaction.
// With a [Federation], it also runs or serves the relays that carry payments between ledgers.
//
// The side of the devices is a model. Its messages have the sizes of HTTP/1.1 exchanges on open TLS connections
// (http.go). It leaves out:
//
//   - the CPU time of parsing HTTP and writing JSON, beyond the cost of a message of that size;
//   - handshakes and parallel connections: the requests of a host share one connection;
//   - rate limits, and the trial execution with which a portal rejects a transaction without ordering it;
//   - the portal's disk: after a restart it fetches the ledger again.
package portalsim
