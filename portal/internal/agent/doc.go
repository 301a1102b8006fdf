// SPDX-License-Identifier: Apache-2.0

// Package agent has the programs that people run beside a portal: for a device that sells its readings ([Device]), for who buys
// them ([Access], [Auction]), for services that keep them coming: who asks for one ([Service]), provides it ([Provider]) and audits it
// ([Auditor]), and for who lets newcomers in ([Registrar]). They use nothing but HTTP and MQTT, and keep the secrets of their owners.
//
// In the other markets they are a charging station ([Charger]) and who charges there ([Driver]), a household ([Meter]) and who opens the slots
// that it trades in ([Slots]), who pays for a parcel ([Escrow]) and who handles it ([Carrier]), and both sides of a cover ([Covers]).
//
// A device is described by a Thing Description, whose hash stands in the ledger. There buyers find the broker and its key: a portal
// that lies about them is found out.
package agent
