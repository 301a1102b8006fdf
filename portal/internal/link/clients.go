// SPDX-License-Identifier: Apache-2.0

package link

import (
	"context"
	"errors"
	"fmt"

	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/protocols"
)

// clients have operations ordered, each of them one at a time.
type clients struct {
	host  *nettcp.Host
	first protocols.NodeID
	free  chan int      // those that have nothing open
	open  []chan []byte // by client, for its result
	stop  context.Context
}

var errStopped = errors.New("the portal is shutting down")

// newClients adds them to a host. They end with stop.
func newClients(stop context.Context, host *nettcp.Host, first protocols.NodeID, count int, newClient func(protocols.NodeID) protocols.Client) (*clients, error) {
	c := &clients{host: host, first: first, free: make(chan int, count), open: make([]chan []byte, count), stop: stop}
	for i := range count {
		c.free <- i
		c.open[i] = make(chan []byte, 1)
	}
	return c, host.AddClients(nettcp.ClientsSpec{
		First: first, Count: count, New: newClient,
		OnComplete: func(_ protocols.Time, id protocols.NodeID, r protocols.Completion) { c.open[id-first] <- r.Result },
	})
}

// submit returns the result of an operation. A client asks again until it is answered, so one whose caller has gone is free
// only then.
func (c *clients) submit(ctx context.Context, op []byte) ([]byte, error) {
	var i int
	select {
	case i = <-c.free:
	case <-ctx.Done():
		return nil, fmt.Errorf("all %d clients of this portal wait for answers: %w", len(c.open), context.Cause(ctx))
	}
	if !c.host.Do(c.first+protocols.NodeID(i), func(env protocols.LoadEnv) { env.Invoke(i, 0, op) }) {
		return nil, errStopped
	}
	answer := make(chan []byte, 1)
	go func() {
		select {
		case r := <-c.open[i]:
			c.free <- i
			answer <- r
		case <-c.stop.Done():
		}
	}()
	select {
	case r := <-answer:
		return r, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-c.stop.Done():
		return nil, errStopped
	}
}
