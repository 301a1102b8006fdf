// SPDX-License-Identifier: Apache-2.0

// Package layers divides a run's traffic between the protocol and what edgebft adds to it.
package layers

import "github.com/edgebft/edgebft/protocols"

// Names of the layers. Results store them.
const (
	// Protocol is the requests, replies, votes, checkpoints, state transfers and leader changes of the protocol.
	Protocol = "protocol"
	// Certificates is the messages that certify blocks, deliver them to portals and prove their age.
	Certificates = "certificates"
	// Devices is the exchange between devices and their portal or gateway.
	Devices = "devices"
	// Other is the probes, the ledger's clock, reconfigurations, followers and gossip.
	Other = "other"
	// Transport is the traffic that belongs to no message.
	Transport = "transport"
)

// All returns the layers in reporting order.
func All() []string { return []string{Protocol, Certificates, Devices, Other, Transport} }

// tagRanges lists the tags of the shared layers, both ends included. All other tags belong to protocols.
var tagRanges = []struct {
	first, last protocols.Tag
	layer       string
}{
	{0x0104, 0x0106, Certificates}, // CERTIFY, FETCH-BLOCK, BLOCK
	{0x0109, 0x010f, Certificates}, // CONFIRM and package certroute
	{0x0110, 0x0117, Other},        // package probe
	{0x0118, 0x0119, Certificates}, // package vouch
	{0x0700, 0x080f, Other},        // gossip and agents
	{0x0810, 0x081f, Devices},      // package gateway
	{0x0820, 0x082d, Other},        // followers
	{0x082e, 0x082f, Certificates}, // the followers' proofs of age
	{0x0830, 0x09ff, Other},        // epochs
}

// Of returns the layer of a message type.
func Of(tag protocols.Tag) string {
	for _, r := range tagRanges {
		if r.first <= tag && tag <= r.last {
			return r.layer
		}
	}
	return Protocol
}
