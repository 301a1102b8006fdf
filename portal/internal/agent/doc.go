// SPDX-License-Identifier: Apache-2.0

// Package agent implements the programs that marketplace participants run against a portal. They sell a device's
// readings ([Device]), buy them ([Access], [Auction]), request, provide and audit data services ([Service], [Provider],
// [Auditor]), and enrol new users ([Registrar]). They use only HTTP and MQTT, and keep their owners' private keys
// local.
//
// The other markets have agents for charging ([Charger], [Driver]), energy (a household's [Meter], the operator's
// [Slots]), shipments (the buyer's [Escrow], [Carrier]) and both sides of an insurance policy ([Covers]).
//
// Buyers find a device's broker and the broker's key in its Thing Description. The ledger stores the description's
// hash, so tampering by a portal is detected.
package agent
