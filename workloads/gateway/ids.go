// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/protocols"
)

// windowSize is the number of requests that a gateway may have in flight with Options.Edge or Options.Pipelined.
const windowSize = batcher.WindowSize

// First is the ID of the first gateway with one request in flight. Gateways are protocol clients, with higher IDs than
// all other clients.
const First = protocols.FirstClient + 1<<20

// firstEdgeGatewayID is the first ID of gateways with several requests in flight. The range is separate so that an ID
// alone identifies its gateway.
const firstEdgeGatewayID = First + MaxCount

// Portals use a third ID range. The maximum number of portals and the number of IDs per portal are the same as in a
// real cluster.
const (
	firstPortalID            = firstEdgeGatewayID + MaxCount*windowSize
	maxPortals, idsPerPortal = 64, 64
)

// IDs returns the consecutive client ids of gateway i. Devices send their messages to the first of these ids.
func (o *Options) IDs(i int) protocols.Group {
	first, count := First, 1
	if o.Portals {
		first, count = firstPortalID, idsPerPortal
	} else if o.Edge || o.Pipelined {
		first, count = firstEdgeGatewayID, windowSize
	}
	ids := make(protocols.Group, count)
	for k := range ids {
		ids[k] = first + protocols.NodeID(i*count+k)
	}
	return ids
}

// Locate is the inverse of Options.IDs: it returns the index of a gateway, and the position of id among that gateway's
// ids. For any other node, the index is negative or at least MaxCount.
func Locate(id protocols.NodeID) (index, client int) {
	if id < firstEdgeGatewayID {
		return int(id - First), 0
	}
	if i := int(id - firstPortalID); i >= 0 && i < maxPortals*idsPerPortal {
		return i / idsPerPortal, i % idsPerPortal
	}
	return int(id-firstEdgeGatewayID) / windowSize, int(id-firstEdgeGatewayID) % windowSize
}
