// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// requestQueue is a FIFO queue of deferred client requests, with at most one entry per client. Otherwise
// retransmissions could crowd out the requests of other clients, which would then abort the instance.
type requestQueue struct {
	list   []deferredMessage // list[head:] are the queued requests
	head   int
	offset int // number of entries removed from the front of list
	// indexOf locates each client's request, which is at list[indexOf[client]-offset].
	indexOf map[protocols.NodeID]int
	bytes   int // total size of the queued messages
}

// maxQueuedRequests and maxQueuedBytes bound the queue. Further requests are dropped, and their clients retransmit
// them.
const (
	maxQueuedRequests = 1 << 16
	maxQueuedBytes    = 64 << 20
)

func (q *requestQueue) len() int { return len(q.list) - q.head }

// add queues a request. If the client already has an entry, a later request, or the same request for a later instance,
// replaces it in place.
func (q *requestQueue) add(a deferredMessage) {
	m := a.message.(*Req)
	index, queued := q.indexOf[m.Request.Client]
	if queued {
		old := &q.list[index-q.offset]
		if o := old.message.(*Req); m.Request.Timestamp < o.Request.Timestamp ||
			m.Request.Timestamp == o.Request.Timestamp && m.Instance <= o.Instance {
			return
		}
		if size := q.bytes + a.envelope.Size - old.envelope.Size; size <= maxQueuedBytes || q.len() == 1 {
			*old, q.bytes = a, size
		}
		return
	}
	if q.len() >= maxQueuedRequests || q.len() > 0 && q.bytes+a.envelope.Size > maxQueuedBytes {
		return
	}
	if q.indexOf == nil {
		q.indexOf = make(map[protocols.NodeID]int)
	}
	q.indexOf[m.Request.Client] = q.offset + len(q.list)
	q.bytes += a.envelope.Size
	q.list = append(q.list, a)
}

// take removes and returns the oldest request. The queue must not be empty.
func (q *requestQueue) take() deferredMessage {
	a := q.list[q.head]
	q.list[q.head] = deferredMessage{}
	q.head++
	q.bytes -= a.envelope.Size
	delete(q.indexOf, a.message.(*Req).Request.Client)
	if q.head == len(q.list) || q.head > maxQueuedRequests {
		left := copy(q.list, q.list[q.head:])
		clear(q.list[left:])
		q.list, q.offset, q.head = q.list[:left], q.offset+q.head, 0
	}
	return a
}

// has reports whether a request is in the queue.
func (q *requestQueue) has(k protocols.RequestKey) bool {
	index, ok := q.indexOf[k.Client]
	return ok && q.list[index-q.offset].message.(*Req).Request.Timestamp == k.Timestamp
}
