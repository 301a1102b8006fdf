// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package cluster

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// Lab is false in the daemon for edge nodes, so that the linker leaves gateways and generic attacks out.
const Lab = false

// BLSKey returns "", because no protocol of this daemon aggregates signatures.
func BLSKey([32]byte) string { return "" }

// AggregateKeys returns nil, because no protocol of this daemon aggregates signatures.
func AggregateKeys(*Cluster, *scenario.Scenario, protocols.NodeID, [32]byte) (*auth.Sums, error) {
	return nil, nil
}
