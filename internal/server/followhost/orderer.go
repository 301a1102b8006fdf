// SPDX-License-Identifier: Apache-2.0

package followhost

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/protocols"
)

// Limits on the number and total size of the operations that wait for a free client.
const (
	maxQueuedOps   = 1024
	maxQueuedBytes = 8 << 20
)

// Orderer submits operations to the replicas. It is the protocols.Load of a relay's pool of clients, in which client 0
// is the follower and the others are protocol clients.
type Orderer struct {
	// Connected reports whether a quorum of replicas is connected.
	Connected func() bool

	env protocols.LoadEnv
	// freeClients is a stack, so that a light load reuses the same few clients. This matters after a leader change,
	// because each client must discover the new leader by itself.
	freeClients []int
	inFlight    []func([]byte, error) // by client
	queue       []submission
	queuedBytes int
}

type submission struct {
	op     []byte
	onDone func([]byte, error)
}

// Start implements protocols.Load.
func (o *Orderer) Start(env protocols.LoadEnv, clients int) {
	o.env, o.inFlight = env, make([]func([]byte, error), clients)
	for client := clients - 1; client > 0; client-- {
		o.freeClients = append(o.freeClients, client)
	}
}

// Order implements follow.Config.Order. An error means that the operation was not sent.
func (o *Orderer) Order(op []byte, done func(result []byte, err error)) {
	switch {
	case !o.Connected():
		done(nil, errors.New("the relay is not connected to a quorum of replicas; retry later"))
	case len(o.queue) == maxQueuedOps || o.queuedBytes+len(op) > maxQueuedBytes:
		done(nil, fmt.Errorf("the relay's queue has reached its limit of %d operations or %d MiB; retry later",
			maxQueuedOps, maxQueuedBytes>>20))
	default:
		o.queue = append(o.queue, submission{bytes.Clone(op), done})
		o.queuedBytes += len(op)
		o.dispatch()
	}
}

func (o *Orderer) dispatch() {
	if len(o.queue) == 0 || len(o.freeClients) == 0 {
		return
	}
	next, client := o.queue[0], o.freeClients[len(o.freeClients)-1]
	o.queue[0] = submission{}
	o.queue, o.freeClients = o.queue[1:], o.freeClients[:len(o.freeClients)-1]
	o.queuedBytes -= len(next.op)
	o.inFlight[client] = next.onDone
	o.env.Invoke(client, 0, next.op)
}

// Completed implements protocols.Load.
func (o *Orderer) Completed(client int, c protocols.Completion) {
	done := o.inFlight[client]
	o.inFlight[client], o.freeClients = nil, append(o.freeClients, client)
	o.dispatch()
	done(bytes.Clone(c.Result), nil)
}

// Wake implements protocols.Load.
func (*Orderer) Wake(protocols.Time) {}
