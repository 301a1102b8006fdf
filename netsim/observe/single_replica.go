// SPDX-License-Identifier: Apache-2.0

package observe

import "github.com/edgebft/edgebft/protocols"

// alone is what the only replica of a cluster did and nobody else knows yet. Before its log is written it
// may forget that in a crash, and do something else instead; with others, a quorum remembers. It counts once a client
// has the result of the last request.
type alone []heard

type heard struct {
	at protocols.Time
	ev protocols.Event
}

// until returns how many events lead to the execution of a request of a client, that one included.
func (a alone) until(client protocols.NodeID, timestamp uint64) int {
	for i := len(a) - 1; i >= 0; i-- {
		if ev := &a[i].ev; ev.Kind == protocols.EventExecuted && ev.Client == client && ev.Timestamp == timestamp {
			return i + 1
		}
	}
	return 0
}

// keep keeps an event of the only replica back. What it decided, nobody else can have decided otherwise, and what it
// makes of that is judged when it executes it.
func (c *Checker) keep(at protocols.Time, ev *protocols.Event) {
	if ev.Kind == protocols.EventCommitted {
		return
	}
	if len(c.alone) == c.cfg.Window { // clients have their results by now
		c.settle(c.cfg.Window / 2)
	}
	c.alone = append(c.alone, heard{at, *ev})
}

// settle judges the first n of the events that were kept back.
func (c *Checker) settle(n int) {
	for i := range c.alone[:n] {
		h := &c.alone[i]
		c.audits.now = h.at
		c.replica(h.at, 0, &h.ev)
	}
	c.alone = append(c.alone[:0], c.alone[n:]...)
}
