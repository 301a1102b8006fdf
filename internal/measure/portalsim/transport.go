// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Transport sends an HTTP request to a real portal: transactions, or a status request if there are none. It later calls
// done on the devices' event loop, with false if there was no response. A nil result asks for a retry.
type Transport func(portal int, transactions [][]byte, done func(results [][]byte, ok bool))

// NewRealDevice is NewDevice for real portals. It batches, retries and fails over like a simulated device.
func NewRealDevice(c *gateway.Config, t Transport) protocols.Client {
	return &realDevice{Client: NewDevice(c), transport: t}
}

type realDevice struct {
	protocols.Client
	transport Transport
	open      map[exchange]bool
	posts     map[protocols.NodeID]int // the open exchanges with transactions, by portal
}

type exchange struct {
	portal protocols.NodeID
	number uint64
}

func (d *realDevice) Start(env protocols.Env, boot protocols.Boot) {
	d.open, d.posts = make(map[exchange]bool), make(map[protocols.NodeID]int)
	d.Client.Start(transportEnv{env, d}, boot)
}

// transportEnv turns the messages of a device into HTTP requests.
type transportEnv struct {
	protocols.Env
	device *realDevice
}

func (e transportEnv) Sub(name string) protocols.Env {
	return transportEnv{e.Env.Sub(name), e.device}
}

// QueueDelay is 0, because each request has its own connection.
func (transportEnv) QueueDelay(protocols.NodeID) time.Duration { return 0 }

// NewState implements protocols.StateEnv.
func (e transportEnv) NewState() protocols.State { return protocols.NewState(e.Env) }

func (e transportEnv) Send(to protocols.NodeID, m protocols.WireMessage) {
	d, request := e.device, m.(*gateway.Submit)
	x, transactions := exchange{to, request.Number}, decode(request.Op)
	if d.open[x] {
		return
	}
	d.open[x] = true
	d.posts[to] += min(len(transactions), 1)
	index, _ := gateway.Locate(to)
	d.transport(index, transactions, func(results [][]byte, ok bool) {
		delete(d.open, x)
		answer := &gateway.Answer{Number: x.number, Result: encode(results, 0)}
		if d.posts[to] -= min(len(transactions), 1); d.posts[to] > 0 {
			answer.Status = holdsRequests
		}
		if ok {
			d.Receive(&protocols.Envelope{From: to, To: e.Self(), Path: e.Path()}, answer, protocols.Verdicts{})
		}
	})
}
