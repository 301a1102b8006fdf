// SPDX-License-Identifier: Apache-2.0

package sessionsim

import (
	"time"

	"github.com/edgebft/edgebft/internal/contract/batcher"
	"github.com/edgebft/edgebft/internal/contract/opbatch"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

var batchFormat = batcher.Format{CanContain: opbatch.CanContain, Encode: opbatch.Encode, Results: opbatch.Results}

// NewGateways returns a function that wraps a protocol client in a gateway node. The host must call the function for
// all of a gateway's ids in order, and again after each restart. It must run these nodes on one event loop.
func (f *Fleet) NewGateways() func(inner protocols.Client, id protocols.NodeID) protocols.Client {
	var g *gatewayNode
	return func(inner protocols.Client, id protocols.NodeID) protocols.Client {
		if _, client := gateway.Locate(id); client > 0 {
			return g.batcher.AddClient(inner)
		}
		g = &gatewayNode{fleet: f, openRequests: make(map[openRequest]bool)}
		g.batcher = batcher.New(batcher.Config{
			Format: &batchFormat, Instances: f.cfg.Instances, CanBundle: func() bool { return true }, Unbounded: true,
			Interval: func() time.Duration { return f.cfg.BundleInterval },
		})
		g.Client = g.batcher.AddClient(inner)
		return g
	}
}

// gatewayNode is the node to which devices send. It embeds the gateway's first protocol client.
type gatewayNode struct {
	protocols.Client
	fleet        *Fleet
	env          protocols.Env // the Env for gateway.Path
	batcher      *batcher.Batcher
	openRequests map[openRequest]bool
}

// openRequest identifies a device's message until the gateway has answered it.
type openRequest struct {
	device protocols.NodeID
	number uint64
}

func (g *gatewayNode) Start(env protocols.Env, boot protocols.Boot) {
	g.env = env.Sub(gateway.Path)
	g.Client.Start(env, boot)
}

// Bounds implements protocols.Bounded.
func (g *gatewayNode) Bounds(dst []protocols.Bound) []protocols.Bound {
	return g.Client.(protocols.Bounded).Bounds(dst)
}

func (g *gatewayNode) Receive(e *protocols.Envelope, m protocols.Message, v protocols.Verdicts) {
	submit, ok := m.(*gateway.Submit)
	if !ok {
		g.Client.Receive(e, m, v)
		return
	}
	if r := (openRequest{e.From, submit.Number}); !g.openRequests[r] {
		g.openRequests[r] = true
		g.enqueue(r, submit.Op, false)
		g.batcher.Flush(g.env.Now())
	}
}

// enqueue queues a device's operation. If the replicas defer the operation, it is queued again as a separate request.
func (g *gatewayNode) enqueue(r openRequest, op []byte, alone bool) {
	_ = g.batcher.Add(batcher.Submission{Op: op, Alone: alone, OnResult: func(result []byte, err error) {
		if err == nil && result == nil {
			g.enqueue(r, op, true)
			return
		}
		delete(g.openRequests, r)
		if err == nil { // otherwise the device retransmits
			g.env.Send(r.device, &gateway.Answer{Number: r.number, Result: result})
		}
	}}) // the queue is unbounded
}
