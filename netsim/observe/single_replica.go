// SPDX-License-Identifier: Apache-2.0

package observe

import "github.com/edgebft/edgebft/protocols"

// heldEvents holds the unchecked events of a cluster's only replica. That replica may lose unsynced work in a crash and
// then legitimately execute other requests; in a larger cluster a quorum would retain the work. The events up to a
// request's execution are checked once a client accepts its result.
type heldEvents []timedEvent

type timedEvent struct {
	at protocols.Time
	ev protocols.Event
}

// countUpToExecution returns the number of events up to and including the execution of a request, or 0 if it is not
// held.
func (a heldEvents) countUpToExecution(client protocols.NodeID, timestamp uint64) int {
	for i := len(a) - 1; i >= 0; i-- {
		if ev := &a[i].ev; ev.Kind == protocols.EventExecuted && ev.Client == client && ev.Timestamp == timestamp {
			return i + 1
		}
	}
	return 0
}

// holdEvent postpones the check of an event of the only replica. Commit events are dropped: no other replica can decide
// differently, and their requests are checked when they are executed.
func (c *Checker) holdEvent(at protocols.Time, ev *protocols.Event) {
	if ev.Kind == protocols.EventCommitted {
		return
	}
	// When the buffer is full, check its older half. The results of those requests have reached their clients by now.
	if len(c.heldEvents) == c.cfg.Window {
		c.checkHeldEvents(c.cfg.Window / 2)
	}
	c.heldEvents = append(c.heldEvents, timedEvent{at, *ev})
}

// checkHeldEvents checks and removes the first n held events.
func (c *Checker) checkHeldEvents(n int) {
	for i := range c.heldEvents[:n] {
		h := &c.heldEvents[i]
		c.audits.now = h.at
		c.onReplicaEvent(h.at, 0, &h.ev)
	}
	c.heldEvents = append(c.heldEvents[:0], c.heldEvents[n:]...)
}
