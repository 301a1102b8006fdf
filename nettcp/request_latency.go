// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/edgebft/edgebft/protocols"
)

// requestTimes measures how long requests take at a replica: from when a message first brought one, until what the
// replica says about its execution may leave. The protocol knows nothing of it.
//
// A request that came has a place in a table without locks, which follows from its key. If another one has the place,
// the request is not measured: which ones are left out does not depend on how long they take. A place is given up
// after forgetRequest, since some requests are never executed.
type requestTimes struct {
	places [1 << requestBits]atomic.Uint64 // 0 is free
	took   durations

	mu   sync.Mutex
	late []executed
}

const (
	requestBits   = 11 // 16 KiB, which stay in the cache; under heavy load some requests find no room
	forgetRequest = time.Minute
)

// executed is a request that waits for a record to be durable.
type executed struct {
	came uint32 // see micros
	lsn  uint64
}

// placeOf returns the place of a request and the mark that it leaves there, whose lower half is 0.
func placeOf(k protocols.RequestKey) (place int, mark uint64) {
	h := (k.Timestamp ^ bits.RotateLeft64(uint64(k.Client), 40)) * 0x9e3779b97f4a7c15
	return int(h >> (64 - requestBits)), (h<<requestBits | 1<<32) &^ (1<<32 - 1)
}

// micros is the lower half of a mark: a time in µs, which begins again after 71 minutes.
func micros(t protocols.Time) uint32 { return uint32(uint64(t) / 1000) }

// came notes a request that a message brought.
func (r *requestTimes) came(k protocols.RequestKey, now uint32) {
	i, mark := placeOf(k)
	if old := r.places[i].Load(); old != 0 && (old&^(1<<32-1) == mark || time.Duration(now-uint32(old))*time.Microsecond < forgetRequest) {
		return
	}
	r.places[i].Store(mark | uint64(now))
}

// take returns when a request came, and frees its place.
func (r *requestTimes) take(k protocols.RequestKey) (at uint32, known bool) {
	i, mark := placeOf(k)
	x := r.places[i].Load()
	if x&^(1<<32-1) != mark {
		return 0, false
	}
	r.places[i].Store(0)
	return uint32(x), true
}

// answered counts requests that were executed in one turn of a lane, or keeps them until the log is durable.
func (r *requestTimes) answered(h *Host, list []executed) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.late = append(r.late, list...)
	durable := uint64(math.MaxUint64)
	if h.log != nil {
		durable = h.durable.Load() // released looks again when it has moved
	}
	r.count(h, durable)
}

// released counts the requests that waited for records up to lsn.
func (r *requestTimes) released(h *Host, lsn uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.late) > 0 {
		r.count(h, lsn)
	}
}

// count is called with the lock.
func (r *requestTimes) count(h *Host, lsn uint64) {
	now, keep, sum := micros(h.now()), r.late[:0], time.Duration(0)
	for _, x := range r.late {
		if x.lsn > lsn {
			keep = append(keep, x)
			continue
		}
		took := time.Duration(now-x.came) * time.Microsecond
		r.took.classes[classOf(took)].Add(1)
		sum += took
	}
	r.took.sum.Add(int64(sum))
	r.late = keep
}

// bring notes the requests that a message for the replica brings. Those of one batch of frames came together.
func (c *conn) bring(m protocols.Message) {
	x, ok := m.(protocols.Bringer)
	if !ok || c.h.requests == nil {
		return
	}
	if c.came == 0 {
		c.came = micros(c.h.now())
	}
	c.brought = x.Brings(c.brought[:0])
	for _, k := range c.brought {
		c.h.requests.came(k, c.came)
	}
}
