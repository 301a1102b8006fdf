// SPDX-License-Identifier: Apache-2.0

package observe

import "github.com/edgebft/edgebft/protocols"

// heldEvents holds the events of a single-replica cluster whose check is postponed. With no quorum to retain its work,
// a lone replica may lose unsynced executions in a crash and then legitimately execute other requests. An execution,
// and the events before it, are therefore checked only once a client has accepted the result.
type heldEvents []timedEvent

type timedEvent struct {
	at protocols.Time
	ev protocols.Event
}

// countEventsThroughExecution returns the number of events up to and including the given request's EventExecuted, or 0
// if the list has no such event.
func (a heldEvents) countEventsThroughExecution(client protocols.NodeID, timestamp uint64) int {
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
