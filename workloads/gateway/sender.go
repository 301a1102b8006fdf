// SPDX-License-Identifier: Apache-2.0

package gateway

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// NewNodes returns a constructor for the nodes of gateway processes, each around a client of the protocol. A host must
// call it for all of a gateway's Options.IDs in order, again after each restart, and run these nodes on one event loop.
// instances is the protocol's Entry.Instances. onCreate is called with each new Gateway and its first id.
func NewNodes(
	cfg *Config, instances []string, onCreate func(*Gateway, protocols.NodeID),
) func(inner protocols.Client, id protocols.NodeID) protocols.Client {
	var g *Gateway
	return func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		if _, client := Locate(id); client > 0 {
			return g.addSender(inner)
		}
		g = NewGateway(cfg, id, inner)
		g.window.instances = instances
		onCreate(g, id)
		return g
	}
}

// sender is one of a gateway's protocol clients, with its request in flight.
type sender struct {
	protocols.Client
	gateway *Gateway

	batch        []question // empty while the client is idle
	transactions int        // of devices in the batch
	tree         tree       // of the readings in the batch
	slot         uint64     // of their anchor
	sentAt       protocols.Time
}

func (g *Gateway) addSender(inner protocols.Client) *sender {
	s := &sender{Client: inner, gateway: g}
	g.senders = append(g.senders, s)
	return s
}

// Start implements protocols.Node.
func (s *sender) Start(env protocols.Env, boot protocols.Boot) { s.Client.Start(&tap{env, s}, boot) }

// Bounds implements protocols.Bounded.
func (s *sender) Bounds(dst []protocols.Bound) []protocols.Bound {
	if b, ok := s.Client.(protocols.Bounded); ok {
		return b.Bounds(dst)
	}
	return dst
}

// tap is the Env of a protocol client. It passes results to the gateway.
type tap struct {
	protocols.Env
	sender *sender
}

func (t *tap) Complete(c protocols.Completion) { t.sender.gateway.completed(t.sender, c) }

func (t *tap) Sub(label string) protocols.Env { return &tap{t.Env.Sub(label), t.sender} }

// QueueDelay implements protocols.QueueEnv.
func (t *tap) QueueDelay(to protocols.NodeID) time.Duration {
	return protocols.QueueDelay(t.Env, to)
}
