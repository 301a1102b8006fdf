// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// Controller lets a test schedule message delivery and timers for several hosts in one process. A received message is
// decoded and authenticated, then held until Release passes it to its lane. Timers fire only when Pass advances the
// clock, which starts at 0. Sockets, TLS, framing, authentication and disks work as usual.
//
// If a link drops messages or a connection breaks, Settle blocks until its context is done.
type Controller struct {
	mu         sync.Mutex
	becameIdle sync.Cond
	// workInProgress counts messages in transit between lanes, items in inboxes, and outputs that wait for the disk. A
	// unit of work is subtracted only after the work that it causes has been added, so 0 means that all hosts are idle.
	workInProgress    int
	now               protocols.Time
	pendingDeliveries []*Delivery
	lanes             []*lane
}

// NewController returns a Controller, which several hosts can share through Config.Control.
func NewController() *Controller {
	c := new(Controller)
	c.becameIdle.L = &c.mu
	return c
}

// Delivery is a message that has arrived and waits to be released.
type Delivery struct {
	From, To protocols.NodeID
	Path     string
	Type     *protocols.MessageType
	Message  protocols.Message

	lane  *lane
	queue int
	item  item
}

// Now returns the virtual time that all hosts share.
func (c *Controller) Now() protocols.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// Settle waits until all hosts are quiescent. It returns an error if ctx is done first.
func (c *Controller) Settle(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.becameIdle.Broadcast()
	})()
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.workInProgress > 0 {
		if ctx.Err() != nil {
			return fmt.Errorf("nettcp: %d messages or steps are still in progress: %w", c.workInProgress, ctx.Err())
		}
		c.becameIdle.Wait()
	}
	return nil
}

// Take returns the messages received since the last call, sorted by sender, receiver and class, and in arrival order
// within each connection. Call it after Settle.
func (c *Controller) Take() []*Delivery {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := c.pendingDeliveries
	c.pendingDeliveries = nil
	slices.SortStableFunc(list, func(a, b *Delivery) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To), cmp.Compare(a.Type.Class, b.Type.Class))
	})
	return list
}

// Release passes a delivery to its lane. A delivery that is never released is lost.
func (c *Controller) Release(d *Delivery) { d.lane.push(d.queue, d.item) }

// Pass advances the clock up to, but not including, the given time, like netsim.Sim.Run. Due timers fire in order of
// time and lane. Each time that a lane's due timers have fired, Pass waits until all hosts are quiescent.
func (c *Controller) Pass(ctx context.Context, until protocols.Time) error {
	for {
		if err := c.Settle(ctx); err != nil {
			return err
		}
		l, at := c.earliestTimer()
		c.mu.Lock()
		if l == nil || at >= until {
			c.now = max(c.now, until)
			c.mu.Unlock()
			return nil
		}
		c.now = max(c.now, at)
		c.mu.Unlock()
		l.push(queueLocal, item{kind: itemCall, call: l.fireTimers})
	}
}

// earliestTimer returns the lane with the earliest timer, breaking ties by node id and lane index. All lanes are idle,
// so their timers do not change.
func (c *Controller) earliestTimer() (first *lane, at protocols.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.lanes {
		if len(l.timers) == 0 {
			continue
		}
		if t := l.timers[0].at; first == nil || t < at || t == at && cmp.Or(cmp.Compare(l.self, first.self), cmp.Compare(l.idx, first.idx)) < 0 {
			first, at = l, t
		}
	}
	return first, at
}

// registerLane adds a lane to those whose timers the Controller fires. It does nothing on a nil Controller.
func (c *Controller) registerLane(l *lane) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lanes = append(c.lanes, l)
}

// trackWork adjusts the count of work in progress by n. It does nothing on a nil Controller.
func (c *Controller) trackWork(n int) {
	if c != nil {
		c.adjustWorkCount(n)
	}
}

func (c *Controller) adjustWorkCount(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.workInProgress += n; c.workInProgress == 0 {
		c.becameIdle.Broadcast()
	}
}

// interceptMessages stores the messages received for a lane until the test takes them.
func (c *Controller) interceptMessages(l *lane, queue int, its []item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, it := range its {
		to := l.self
		if l.clientPool != nil {
			to = l.clientPool.spec.First + protocols.NodeID(it.nodeIndex)
		}
		c.pendingDeliveries = append(c.pendingDeliveries, &Delivery{From: it.from, To: to, Path: it.path, Type: it.msgType, Message: it.msg, lane: l, queue: queue, item: it})
	}
	if c.workInProgress -= len(its); c.workInProgress == 0 {
		c.becameIdle.Broadcast()
	}
}
