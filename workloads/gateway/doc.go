// SPDX-License-Identifier: Apache-2.0

// Package gateway lets devices use a replicated ledger that are too small, too many or too far away to be
// clients of its protocol. A [Device] asks a gateway. A [Gateway] is the protocol's client, and puts the
// transactions of many devices into one request. A [Ledger] takes the request apart around any application.
// There are two ways:
//
//   - transparent: the request holds the transactions as the devices signed them. Replicas check every
//     signature, so that gateways need not be trusted with the content of transactions.
//   - anchored: the request holds the root of a Merkle tree over readings, signed by the gateway. Devices
//     sign nothing and get the path from their reading to the root, which proves from then on that the
//     reading existed. Replicas do not see the readings themselves.
//
// # One gateway
//
// A single gateway is the protocol's only client: the collector of ledger time sends its ticks through it like a device
// (Config.Collector). Quorum depends on this, because a second client aborts it. The gateway cannot forge a tick, whose
// readings the replicas' clocks have signed; it can withhold ticks, as it can withhold every other transaction. With
// several gateways the collector asks the replicas itself.
//
// # Gateways that fail or lie
//
// A device without an answer asks the next gateway, and stays with it. The ledger knows the last
// transaction of every device: it is executed once, through however many gateways it comes, and all of them
// get the same result.
//
// A gateway cannot change a transaction, which is signed, but it can invent a result, or a proof whose root
// no ledger has. So devices have some answers confirmed (Options.CheckPPM): in transparent mode they send
// the same transaction through another gateway, in anchored mode they ask another one for the root. When
// two disagree, more are asked until two agree; gateways with another answer are not asked again. With two
// gateways a device learns that one of them lies but not which, so it takes three, and liars that do not
// collude.
//
// # Limits
//
//   - If devices do not sign the numbers of their transactions (Config.Signed), anybody can use a number in
//     their name. The application then has to refuse transactions that it executed before, as the
//     marketplace does by its nonces. A lying gateway can make a device lose a result, no more.
//   - The ledger knows the last [Kept] anchors of each gateway.
//   - Applying a request is charged like one operation of its size; signatures and hashes are
//     charged one by one.
//   - All keys follow from the chain's number: this package is for experiments, simulated or on real processes.
package gateway
