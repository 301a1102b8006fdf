// SPDX-License-Identifier: Apache-2.0

package abstract

import (
	"github.com/edgebft/edgebft/internal/contract/wrapper"
	"github.com/edgebft/edgebft/protocols"
)

// Batch collects the requests that arrive while the head or primary is busy, up to a maximum size. Instance.Flush
// orders them together.
type Batch struct {
	replica       *Replica
	maxSize       int
	pending       []Req
	bundleBytes   int                         // of pending
	lastTimestamp map[protocols.NodeID]uint64 // timestamp of each client's last pending request
}

// NewBatch returns an empty batch. maxSize must be at least 1.
func NewBatch(x *Replica, maxSize int) Batch {
	return Batch{replica: x, maxSize: maxSize, lastTimestamp: make(map[protocols.NodeID]uint64)}
}

// Reset discards the queued requests.
func (b *Batch) Reset() {
	b.pending, b.bundleBytes = nil, 0
	clear(b.lastTimestamp)
}

// Add adds a fresh request, unless its client has a later one in the batch. A full batch is flushed at once.
func (b *Batch) Add(m *Req) {
	b.replica.batch = b
	if r := &m.Request; r.Timestamp > b.lastTimestamp[r.Client] {
		b.lastTimestamp[r.Client] = r.Timestamp
		b.pending = append(b.pending, Req{Instance: m.Instance, Request: m.Request, Auth: m.Auth})
		b.bundleBytes += wrapper.BundleSize(r.Op)
	}
	if len(b.pending) >= b.maxSize || b.bundleBytes >= maxBatchBundleBytes {
		b.replica.instance().Flush()
	} else if len(b.pending) == 1 {
		b.replica.Later()
	}
}

// Take empties the batch, executes its requests in order, and returns them with their results.
func (b *Batch) Take() ([]Req, []Done) {
	waits := b.pending
	b.Reset()
	if len(waits) == 0 {
		return nil, nil
	}
	return waits, b.replica.ExecuteAll(waits)
}

// Append empties the batch, passes its requests to Replica.Append, and returns them.
func (b *Batch) Append(onExecuted func([]Done)) []Req {
	waits := b.pending
	b.Reset()
	b.replica.AppendAll(waits, onExecuted)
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

// Fresh reports whether all requests are new: none is in the local history, and each client's timestamps ascend.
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
