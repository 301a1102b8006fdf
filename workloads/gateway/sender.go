// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/protocols"
)

// NewNodes returns a constructor for gateway nodes, each of which wraps a protocol client. A host must call the
// constructor for all of a gateway's Options.IDs in order, and again after each restart. These nodes must run on one
// event loop.
//
// The parameter instances is the protocol's Entry.BaseInstances. onCreate is called with each new Gateway and its first
// ID.
func NewNodes(
	cfg *Config, instances []string, onCreate func(*Gateway, protocols.NodeID),
) func(inner protocols.Client, id protocols.NodeID) protocols.Client {
	var g *Gateway
	return func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		if _, client := Locate(id); client > 0 {
			return g.addSender(inner).Client
		}
		g = NewGateway(cfg, id, inner)
		g.window.Instances = instances
		g.window.LowLatency = cfg.Pipelined
		onCreate(g, id)
		return g
	}
}

// sender is one of a gateway's protocol clients, with its request in flight.
type sender struct {
	protocols.Client

	batch            []deviceRequest // empty while the client is idle
	transactionCount int             // the number of device transactions in the batch
	tree             tree            // the Merkle tree over the batch's readings
	anchorSlot       uint64          // the slot of the batch's anchor
	sentAt           protocols.Time
}

func (g *Gateway) addSender(inner protocols.Client) *sender {
	s := new(sender)
	s.Client = batcher.Intercept(inner, func(_ protocols.Time, c protocols.Completion) { g.onCompletion(s, c) })
	g.senders = append(g.senders, s)
	return s
}
