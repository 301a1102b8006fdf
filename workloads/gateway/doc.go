// SPDX-License-Identifier: Apache-2.0

// Package gateway connects a replicated ledger to devices that are too small, too numerous or too distant to be
// protocol clients. A [Device] sends its transactions to a gateway. A [Gateway] is the protocol's client, and batches
// the transactions of many devices into one request. A [Ledger] wraps any application and unpacks the batch. There are
// two modes:
//
//   - transparent: the request holds the transactions as the devices signed them. Replicas check every
//     signature, so that gateways need not be trusted with the content of transactions.
//   - anchored: the request holds the root of a Merkle tree over readings, signed by the gateway. Devices
//     sign nothing and get the path from their reading to the root, which proves from then on that the
//     reading existed. Replicas do not see the readings themselves.
//
// These gateways cannot be deployed. A marketplace's portal batches by the same policy; see Options.Portals.
//
// # One gateway
//
// A single gateway is the protocol's only client: the collector of ledger time sends its ticks through it like a device
// (Config.Collector). Quorum depends on this, because a second client aborts it. The gateway cannot forge a tick, whose
// readings the replicas' clocks have signed; it can withhold ticks, as it can withhold every other transaction. With
// several gateways the collector sends directly to the replicas.
//
// # The option edge
//
// With Options.Edge, a gateway is eight clients of the protocol in one process, each with one request in flight, so
// that transmission, verification and execution overlap. It also packs marketplace transactions (packed.go). Replicas
// restore the signed bytes before they verify them, so a packed request can do nothing that a plain one cannot.
//
// The protocols see ordinary clients, so their safety does not depend on the order of these requests. Neither does the
// ledger's: a device is in at most one of a gateway's requests at a time, and each anchor has its own slot.
//
// Only Quorum's progress depends on the order. The clients of a process share one FIFO connection to each replica, and
// a request goes to all replicas in one step, so all replicas execute the same sequence. If a connection breaks or a
// Byzantine gateway reorders requests (attack reorder-requests), the histories differ and Quorum aborts, as it does
// under contention. The gateway then has one request in flight until Quorum commits again, because replicas do not
// return to Quorum while clients overlap.
//
// # Crashed and Byzantine gateways
//
// A device that gets no reply fails over to the next gateway and stays with it. The ledger stores the last transaction
// of every device: it is executed once even if several gateways submit it, and all of them get the same result.
//
// A gateway cannot change a transaction, which is signed, but it can invent a result, or a proof whose root no ledger
// has. So devices cross-check a sample of replies (Options.CheckPPM): in transparent mode they send the same
// transaction through another gateway, in anchored mode they ask another one for the root. When two disagree, more are
// asked until two agree; gateways with another answer are not asked again. With two gateways a device learns that one
// of them is faulty but not which. Identifying it requires three gateways and no collusion.
//
// # Limits
//
//   - If devices do not sign the numbers of their transactions (Config.Signed), a number can be forged in
//     their name. The application then has to reject transactions that it executed before, as the
//     marketplace does by its nonces. A Byzantine gateway can at worst make a device lose a result.
//   - The ledger retains the last [Kept] anchors of each gateway.
//   - Applying a request is charged like one operation of its unpacked size; signatures and hashes are
//     charged one by one.
//   - All keys are derived from the chain ID: this package is for experiments, simulated or on real processes.
package gateway
