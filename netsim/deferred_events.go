// SPDX-License-Identifier: Apache-2.0

package netsim

import "github.com/edgebft/edgebft/protocols"

// deferredEvents holds the events emitted by steps that were executed early, so that observers receive all events in
// virtual-time order. Events are popped by time, then endpoint, then order of emission.
type deferredEvents struct {
	heap      batchHeap
	seq       uint64 // sequence number of the latest batch
	events    slab[deferredEvent]
	lastEvent *deferredEvent // most recently added event; nil once it has been popped
	lastBatch eventBatch     // time and source of lastEvent
}

// eventBatch is a list of deferred events with the same time and source. A step that executes a block emits many events
// in a row, and together they take one heap entry.
type eventBatch struct {
	at          int64
	endpoint    int32
	incarnation uint32
	seq         uint64
	node        protocols.NodeID
	head        uint32 // handle of the first event in deferredEvents.events
}

// deferredEvent is a list element of an eventBatch.
type deferredEvent struct {
	event   protocols.Event
	next    uint32
	hasNext bool
}

// add stores an event until its time. It extends the latest batch if that has the same time and source.
func (d *deferredEvents) add(x eventBatch, ev *protocols.Event) {
	ref, w := d.events.take()
	*w = deferredEvent{event: *ev}
	if last := d.lastEvent; last != nil && d.lastBatch == x {
		last.next, last.hasNext = ref, true
	} else {
		d.lastBatch = x
		d.seq++
		x.seq, x.head = d.seq, ref
		d.heap.push(x)
	}
	d.lastEvent = w
}

// pop moves the earliest event to ev, and returns its batch.
func (d *deferredEvents) pop(ev *protocols.Event) eventBatch {
	x := d.heap[0]
	w := d.events.get(x.head)
	if w.hasNext {
		d.heap[0].head = w.next
	} else {
		d.heap.pop()
	}
	if w == d.lastEvent {
		d.lastEvent = nil
	}
	*ev, *w = w.event, deferredEvent{}
	d.events.put(x.head)
	return x
}

type batchHeap []eventBatch

func (h batchHeap) less(i, j int) bool {
	a, b := &h[i], &h[j]
	if a.at != b.at {
		return a.at < b.at
	}
	if a.endpoint != b.endpoint {
		return a.endpoint < b.endpoint
	}
	return a.seq < b.seq
}

func (h *batchHeap) push(e eventBatch) {
	*h = append(*h, e)
	x := *h
	for i := len(x) - 1; i > 0; {
		up := (i - 1) / 2
		if !x.less(i, up) {
			return
		}
		x[i], x[up] = x[up], x[i]
		i = up
	}
}

func (h *batchHeap) pop() {
	x := *h
	n := len(x) - 1
	x[0] = x[n]
	x = x[:n]
	*h = x
	for i := 0; ; {
		c := 2*i + 1
		if c >= n {
			return
		}
		if c+1 < n && x.less(c+1, c) {
			c++
		}
		if !x.less(c, i) {
			return
		}
		x[i], x[c] = x[c], x[i]
		i = c
	}
}
