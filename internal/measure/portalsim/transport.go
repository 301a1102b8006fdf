// SPDX-License-Identifier: Apache-2.0

package portalsim

import (
	"time"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads/gateway"
)

// Transport posts transactions to a real portal over HTTP. If the list is empty, it sends a status request. It later
// calls done on the devices' event loop; ok is false if there was no response. A nil result means that the transaction
// must be retried.
type Transport func(portal int, transactions [][]byte, done func(results [][]byte, ok bool))

// NewRealDevice is like [NewDevice], but sends to real portals. It batches, retries and fails over like a simulated
// device.
func NewRealDevice(c *gateway.Config, t Transport) protocols.Client {
	return &realDevice{Client: NewDevice(c), transport: t}
}

type realDevice struct {
	protocols.Client
	transport      Transport
	openExchanges  map[exchange]bool
	openPostCounts map[protocols.NodeID]int // number of unanswered requests that carry transactions, per portal
}

type exchange struct {
	portal protocols.NodeID
	number uint64
}

func (d *realDevice) Start(env protocols.Env, boot protocols.Boot) {
	d.openExchanges, d.openPostCounts = make(map[exchange]bool), make(map[protocols.NodeID]int)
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
	x, transactions := exchange{to, request.Number}, decodeBody(request.Op)
	if d.openExchanges[x] {
		return
	}
	d.openExchanges[x] = true
	d.openPostCounts[to] += min(len(transactions), 1)
	index, _ := gateway.Locate(to)
	d.transport(index, transactions, func(results [][]byte, ok bool) {
		delete(d.openExchanges, x)
		answer := &gateway.Answer{Number: x.number, Result: encodeBody(results, 0)}
		if d.openPostCounts[to] -= min(len(transactions), 1); d.openPostCounts[to] > 0 {
			answer.Status = statusHasOpenRequests
		}
		if ok {
			d.Receive(&protocols.Envelope{From: to, To: e.Self(), Path: e.Path()}, answer, protocols.Verdicts{})
		}
	})
}
