// SPDX-License-Identifier: Apache-2.0

//go:build !nobaselines

package scenario

import "github.com/edgebft/edgebft/internal/pings"

// topologyOfPings converts a ping table to a topology file.
func topologyOfPings(path string, data []byte) ([]byte, error) { return pings.Topology(path, data) }
