// SPDX-License-Identifier: Apache-2.0

package certroute

import "github.com/edgebft/edgebft/protocols"

// ClusterVersion is the first cluster version whose members all support this package's messages.
const ClusterVersion = 7

// ForwarderOption is the name of the protocol option that holds the smallest number of witnesses whose CONFIRMs go
// through a forwarder. With 0, all CONFIRMs are direct.
const ForwarderOption = "forwarder_from"

// Supported reports whether all replicas support this package's messages. The result is the same at all replicas of an
// epoch.
func Supported(c *protocols.Config) bool {
	return c.SingleRelease || c.ClusterVersion >= ClusterVersion
}

// MinForwardedWitnesses returns the smallest number of witnesses that use a forwarder, or 0 if none do.
func MinForwardedWitnesses(c *protocols.Config) int {
	if !Supported(c) || !c.Options.Has(ForwarderOption) {
		return 0
	}
	return c.Options.Int(ForwarderOption)
}

// DeriveForwarderOption returns the value of ForwarderOption for a cluster of n replicas.
//
// A forwarder costs one message delay. That pays only on a shared channel, where all CONFIRMs wait for each other, and
// only from 16 witnesses.
func DeriveForwarderOption(n int, sharedChannel bool) int64 {
	const minWitnesses = 16
	if !sharedChannel || n < minWitnesses {
		return 0
	}
	return minWitnesses
}
