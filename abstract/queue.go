// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// queue holds requests of clients that cannot be handled yet, in the order in which they came. A client has one place: if what
// it sends again took others, the first requests of many clients would find none, and each of them would end the
// instance.
type queue struct {
	list  []arrival // from next on
	next  int
	gone  int                      // places before the list
	at    map[protocols.NodeID]int // of a client, counted from the first place ever
	bytes int                      // of the messages
}

// queueMax and queueBytes bound the queue; what comes when it is full is lost, and sent again.
const (
	queueMax   = 1 << 16
	queueBytes = 64 << 20
)

func (q *queue) len() int { return len(q.list) - q.next }

// add takes a message. A later request of its client, or the same one for a later instance, takes the place of the one before.
func (q *queue) add(a arrival) {
	m := a.message.(*Req)
	place, waits := q.at[m.Request.Client]
	if waits {
		old := &q.list[place-q.gone]
		if o := old.message.(*Req); m.Request.Timestamp < o.Request.Timestamp || m.Request.Timestamp == o.Request.Timestamp && m.Instance <= o.Instance {
			return
		}
		if size := q.bytes + a.envelope.Size - old.envelope.Size; size <= queueBytes || q.len() == 1 {
			*old, q.bytes = a, size
		}
		return
	}
	if q.len() >= queueMax || q.len() > 0 && q.bytes+a.envelope.Size > queueBytes {
		return
	}
	if q.at == nil {
		q.at = make(map[protocols.NodeID]int)
	}
	q.at[m.Request.Client] = q.gone + len(q.list)
	q.bytes += a.envelope.Size
	q.list = append(q.list, a)
}

// take removes the oldest one of a queue that is not empty.
func (q *queue) take() arrival {
	a := q.list[q.next]
	q.list[q.next] = arrival{}
	q.next++
	q.bytes -= a.envelope.Size
	delete(q.at, a.message.(*Req).Request.Client)
	if q.next == len(q.list) || q.next > queueMax {
		left := copy(q.list, q.list[q.next:])
		clear(q.list[left:])
		q.list, q.gone, q.next = q.list[:left], q.gone+q.next, 0
	}
	return a
}

// has reports whether a request is in the queue.
func (q *queue) has(k protocols.RequestKey) bool {
	place, ok := q.at[k.Client]
	return ok && q.list[place-q.gone].message.(*Req).Request.Timestamp == k.Timestamp
}
