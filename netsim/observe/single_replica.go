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

// countThrough returns the number of events up to and including the execution of a request, or 0 if it is not held.
func (a heldEvents) countThrough(client protocols.NodeID, timestamp uint64) int {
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
	if len(c.held) == c.cfg.Window { // the results of the older half have reached their clients by now
		c.checkHeld(c.cfg.Window / 2)
	}
	c.held = append(c.held, timedEvent{at, *ev})
}

// checkHeld checks and removes the first n held events.
func (c *Checker) checkHeld(n int) {
	for i := range c.held[:n] {
		h := &c.held[i]
		c.audits.now = h.at
		c.onReplicaEvent(h.at, 0, &h.ev)
	}
	c.held = append(c.held[:0], c.held[n:]...)
}
