// SPDX-License-Identifier: Apache-2.0

package portaltest

import (
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// GenesisFile returns the part of a genesis file that clients need to verify the cluster's certificates.
func (c *Cluster) GenesisFile() []byte {
	file := fmt.Appendf(nil, "f: %d\nvalidators:\n", Faults)
	for i := range protocols.NodeID(Replicas) {
		public, _ := c.Keys.Public(i)
		file = fmt.Appendf(file, "- verify: %x\n", public.Verify)
	}
	return file
}
