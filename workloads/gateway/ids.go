// SPDX-License-Identifier: Apache-2.0

package gateway

import "github.com/edgebft/edgebft/protocols"

// First is the id of the first gateway without Options.Edge. Gateways are clients of the protocol, with ids above
// those of all other clients.
const First = protocols.FirstClient + 1<<20

// firstEdge begins the ids of gateways with Options.Edge. The range is separate so that an id alone identifies its
// gateway.
const firstEdge = First + MaxCount

// IDs returns the consecutive client ids of gateway i. Devices address the first.
func (o *Options) IDs(i int) protocols.Group {
	if !o.Edge {
		return protocols.Group{First + protocols.NodeID(i)}
	}
	ids := make(protocols.Group, windowSize)
	for k := range ids {
		ids[k] = firstEdge + protocols.NodeID(i*windowSize+k)
	}
	return ids
}

// Locate is the inverse of Options.IDs: it returns the index of a gateway, and the position of id among its ids. For
// any other node, the index is negative or at least MaxCount.
func Locate(id protocols.NodeID) (index, client int) {
	if id < firstEdge {
		return int(id - First), 0
	}
	return int(id-firstEdge) / windowSize, int(id-firstEdge) % windowSize
}
