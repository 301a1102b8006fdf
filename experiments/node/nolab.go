// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package node

import (
	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

// lab is false in the daemon for edge nodes, so that the linker leaves gateways and generic attacks out.
const lab = false

// BLSKey is empty: none of the protocols of this daemon adds votes up.
func BLSKey([32]byte) string { return "" }

func (*Cluster) sums(*scenario.Scenario, protocols.NodeID, [32]byte) (*auth.Sums, error) {
	return nil, nil
}
