// SPDX-License-Identifier: Apache-2.0

// Package portalsim simulates portals, the HTTP servers between devices and replicas. Create each device with
// [NewDevice], and the nodes of each portal with [NewNodes]. [NewRealDevice] creates a device that behaves the same
// way, but sends to real portals.
//
// To communicate with the replicas, a simulated portal runs production code: the batcher, the collector of clock
// readings and the follower. It verifies the signatures of new transactions and executes certified blocks. It answers a
// device when a block contains the device's transaction. With a [Federation], it also runs or serves the relays that
// carry payments between ledgers.
//
// The communication with devices is only modelled. The messages have the sizes of HTTP/1.1 exchanges on open TLS
// connections (http.go). The model leaves out:
//
//   - the CPU time of parsing HTTP and writing JSON, beyond the cost of a message of that size;
//   - handshakes and parallel connections: the requests of a host share one connection;
//   - rate limits, and the dry run with which a portal rejects a transaction before it is ordered;
//   - the rule of one transaction per account at a time, in nonce order; the generator in package mix follows it;
//   - a client's switch from a portal that responds, but confirms nothing;
//   - the portal's disk: after a restart, the portal fetches the ledger again.
package portalsim
