// SPDX-License-Identifier: Apache-2.0

package abstract

import "github.com/edgebft/edgebft/protocols"

// Batch gathers the requests that the head or primary orders together: those that arrive while it is busy, up to a
// bound. Instance.Flush takes them.
type Batch struct {
	x     *Replica
	most  int
	waits []Req
	last  map[protocols.NodeID]uint64 // timestamp of a client's last request in it
}

// NewBatch returns an empty batch; most is at least 1.
func NewBatch(x *Replica, most int) Batch {
	return Batch{x: x, most: most, last: make(map[protocols.NodeID]uint64)}
}

// Reset discards the queued requests.
func (b *Batch) Reset() {
	b.waits = nil
	clear(b.last)
}

// Add adds a fresh request, unless its client has a later one in the batch. A full batch is
// flushed at once.
func (b *Batch) Add(m *Req) {
	b.x.batch = b
	if r := &m.Request; r.Timestamp > b.last[r.Client] {
		b.last[r.Client] = r.Timestamp
		b.waits = append(b.waits, Req{Instance: m.Instance, Request: m.Request, Auth: m.Auth})
	}
	if len(b.waits) >= b.most {
		b.x.slot().Flush()
	} else if len(b.waits) == 1 {
		b.x.Later()
	}
}

// Take returns the requests and executes them, in their order, if there are any.
func (b *Batch) Take() ([]Req, []Done) {
	waits := b.waits
	b.Reset()
	if len(waits) == 0 {
		return nil, nil
	}
	return waits, b.x.ExecuteAll(waits)
}

// Append returns the requests, if there are any, and appends them to the local history as Replica.Append does.
func (b *Batch) Append(onExecuted func([]Done)) []Req {
	waits := b.waits
	b.Reset()
	b.x.AppendAll(waits, onExecuted)
	return waits
}

// AppendAll is Append for the requests of a batch. All must be fresh.
func (x *Replica) AppendAll(batch []Req, onExecuted func([]Done)) {
	x.Append(requestsOf(batch), onExecuted)
}

// ExecuteAll is Execute for the requests of a batch. All must be fresh.
func (x *Replica) ExecuteAll(batch []Req) []Done { return x.Execute(requestsOf(batch)...) }

func requestsOf(batch []Req) []*protocols.Request {
	requests := make([]*protocols.Request, len(batch))
	for i := range batch {
		requests[i] = &batch[i].Request
	}
	return requests
}

// Fresh reports whether none of the requests is in the local history, or is in the batch twice.
func (x *Replica) Fresh(batch []Req) bool {
	last := make(map[protocols.NodeID]uint64, len(batch))
	for i := range batch {
		r := &batch[i].Request
		if _, _, done := x.Repeated(r); done || r.Timestamp <= last[r.Client] {
			return false
		}
		last[r.Client] = r.Timestamp
	}
	return true
}
