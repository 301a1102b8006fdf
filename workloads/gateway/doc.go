// SPDX-License-Identifier: Apache-2.0

// Package gateway connects a replicated ledger to devices that are too small, too numerous or too distant to be
// protocol clients. A [Device] sends its transactions to a gateway. A [Gateway] is the protocol's client, and batches
// the transactions of many devices into one request. A [Ledger] wraps any application and unpacks the batch. There are
// two modes:
//
//   - transparent: the request holds the transactions as the devices signed them. Replicas check every
//     signature, so that gateways need not be trusted with the content of transactions.
//   - anchored: the request holds the root of a Merkle tree over readings, signed by the gateway. Devices
//     sign nothing and get the Merkle path from their reading to the root. From then on, this path proves that the
//     reading existed. Replicas do not see the readings themselves.
//
// These gateways cannot be deployed. A marketplace's portal batches by the same policy; see Options.Portals.
//
// # One gateway
//
// A single gateway is the protocol's only client: the collector of ledger time sends its ticks through the gateway,
// like a device (Config.Collector). The Quorum protocol depends on this, because it aborts if there is a second client.
// The gateway cannot forge a tick, whose readings the replicas' clocks have signed; it can withhold ticks, as it can
// withhold every other transaction. With several gateways the collector sends directly to the replicas.
//
// # The option "edge"
//
// With Options.Edge, a gateway runs eight protocol clients in one process, each with one request in flight, so that
// transmission, verification and execution overlap. The gateway also packs marketplace transactions into a compact
// encoding (packed.go). Replicas restore the signed bytes before they verify the signatures, so a packed request can do
// nothing that a plain request cannot.
//
// To the protocol, the eight clients are ordinary clients, so its safety does not depend on the order of their
// requests. Neither does the ledger's safety: a device appears in at most one of a gateway's requests at a time, and
// each anchor has its own slot.
//
// Only the progress of the Quorum protocol depends on the order. The clients of a process share one FIFO connection to
// each replica, and a request goes to all replicas in one step, so all replicas execute the same sequence. If a
// connection breaks or a Byzantine gateway reorders requests (the attack "reorder-requests"), the histories differ and
// Quorum aborts, as it does under contention. The gateway then has one request in flight until Quorum commits again,
// because replicas do not return to Quorum while clients overlap.
//
// With Options.Pipelined, a gateway has the same eight clients without the option "edge", and also overlaps small
// batches, as a portal does. It thus loads a protocol like a portal, but needs no block certificates.
//
// # Crashed and Byzantine gateways
//
// A device that gets no reply fails over to the next gateway and stays with it. The ledger stores the last transaction
// of every device. That transaction is executed once even if several gateways submit it, and all these gateways get the
// same result.
//
// A gateway cannot change a transaction, which is signed, but it can invent a result, or a proof whose root is not in
// the ledger. So devices cross-check a sample of replies (Options.CheckPPM): in transparent mode they send the same
// transaction through another gateway, in anchored mode they ask another gateway for the root. When two gateways
// disagree, the device asks more gateways until two agree. The device then blacklists any gateway that gave a different
// answer. With two gateways a device learns that one of them is faulty but not which. Identifying the faulty gateway
// requires three gateways and no collusion.
//
// # Limits
//
//   - If devices do not sign the numbers of their transactions (Config.Signed), a number can be forged in
//     their name. The application then has to reject transactions that it executed before, as the
//     marketplace does by its nonces. A Byzantine gateway can at worst make a device lose a result.
//   - The ledger retains the last [Kept] anchors of each gateway.
//   - The CPU cost charged for applying a request is the cost of one operation of the request's unpacked size.
//     Signatures and hashes are charged individually.
//   - All keys are derived from the chain ID: this package is for experiments, simulated or on real processes.
package gateway
