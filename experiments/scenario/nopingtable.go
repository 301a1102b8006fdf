// SPDX-License-Identifier: Apache-2.0

//go:build nobaselines

package scenario

import "fmt"

// topologyOfPings is left out of the daemon for edge nodes, with the Unicode tables that it needs. edgebft converts a
// ping table when it creates a cluster, so the daemon never reads one.
func topologyOfPings(path string, _ []byte) ([]byte, error) {
	return nil, fmt.Errorf("the build for edge nodes cannot read ping tables; convert it with edgebft list topologies %s", path)
}
