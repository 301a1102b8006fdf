// SPDX-License-Identifier: Apache-2.0

// Package roles creates source agents and relays for both the simulator and the daemon, so that a simulation runs the
// nodes of a deployment. The host supplies the ledger, storage and hooks; this package sets the rest.
//
// docs/research/real-processes.md#differences-from-the-simulator lists the remaining differences between the two hosts.
package roles

import (
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/epoch"
)

// retainedBytes is the size of the recent blocks that relays and source agents keep for their peers. Allocator rounding
// and garbage collection multiply it by about 2.5 in resident memory.
const retainedBytes = 16 << 20

// NewSource returns the source agent of a replica. The host must run it under the id gossip.Agent(replica).
func NewSource(gossip *relay.Config, replica protocols.NodeID, c follow.Config, h relay.SourceHooks) *relay.Source {
	c.Reader, c.Beside, c.Retain = true, replica, retainedBytes
	return relay.NewSource(gossip, c, h)
}

// NewRelay returns the relay in a slot. latest is the last epoch record that the relay has stored.
func NewRelay(gossip *relay.Config, slot int, latest *epoch.Record, c follow.Config) *relay.Relay {
	c.Reader, c.Beside, c.Retain = true, latest.Members[slot%len(latest.Members)].ID, retainedBytes
	return relay.New(gossip, c)
}
