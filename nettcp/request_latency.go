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

// requestTimes measures request latency at a replica: from the arrival of the first message that contains a request
// until the outputs of its execution may be sent. The measurement is invisible to the protocol.
//
// Each arriving request is hashed to a slot in a lock-free table. If the slot is occupied, the request is not measured;
// that does not bias the histogram, because such a collision is independent of the request's own latency. A slot can be
// reused after slotExpiry, because some requests are never executed.
type requestTimes struct {
	slots     [1 << slotIndexBits]atomic.Uint64 // a request's fingerprint and arrival time; 0 if free
	latencies histogram

	mu           sync.Mutex
	awaitingSync []executedRequest
}

const (
	slotIndexBits = 11 // the table takes 16 KiB and fits the CPU cache; under heavy load some requests get no slot
	slotExpiry    = time.Minute
)

// executedRequest is a request whose reply waits for a log record to become durable.
type executedRequest struct {
	arrivedAtMicros uint32 // in µs; see toMicros
	lsn             uint64
}

// slotOf returns a request's index in requestTimes.slots, and the fingerprint (mark) to store there. The low 32 bits of
// the fingerprint are 0, to leave space for the arrival time.
func slotOf(k protocols.RequestKey) (slot int, mark uint64) {
	h := (k.Timestamp ^ bits.RotateLeft64(uint64(k.Client), 40)) * 0x9e3779b97f4a7c15
	return int(h >> (64 - slotIndexBits)), (h<<slotIndexBits | 1<<32) &^ (1<<32 - 1)
}

// toMicros converts a time to a 32-bit count of microseconds, which wraps around after 71 minutes.
func toMicros(t protocols.Time) uint32 { return uint32(uint64(t) / 1000) }

// recordArrival stores a request's arrival time, unless its slot is occupied.
func (r *requestTimes) recordArrival(k protocols.RequestKey, now uint32) {
	i, mark := slotOf(k)
	if old := r.slots[i].Load(); old != 0 && (old&^(1<<32-1) == mark || time.Duration(now-uint32(old))*time.Microsecond < slotExpiry) {
		return
	}
	r.slots[i].Store(mark | uint64(now))
}

// takeArrival returns a request's arrival time and frees its slot.
func (r *requestTimes) takeArrival(k protocols.RequestKey) (at uint32, known bool) {
	i, mark := slotOf(k)
	x := r.slots[i].Load()
	if x&^(1<<32-1) != mark {
		return 0, false
	}
	r.slots[i].Store(0)
	return uint32(x), true
}

// onExecuted records the latencies of requests that a lane has just executed. A request whose log records are not yet
// durable is kept until onDurable.
func (r *requestTimes) onExecuted(h *Host, list []executedRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.awaitingSync = append(r.awaitingSync, list...)
	durable := uint64(math.MaxUint64)
	if h.log != nil {
		durable = h.durableLSN.Load() // requests that wait for later records are measured in onDurable
	}
	r.recordLatencies(h, durable)
}

// onDurable records the latencies of the requests that were waiting for log records up to lsn.
func (r *requestTimes) onDurable(h *Host, lsn uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.awaitingSync) > 0 {
		r.recordLatencies(h, lsn)
	}
}

// recordLatencies adds latencies to the histogram, for the executed requests whose log records are durable. lsn is the
// last durable record. The caller holds r.mu.
func (r *requestTimes) recordLatencies(h *Host, lsn uint64) {
	now, keep, sum := toMicros(h.now()), r.awaitingSync[:0], time.Duration(0)
	for _, x := range r.awaitingSync {
		if x.lsn > lsn {
			keep = append(keep, x)
			continue
		}
		took := time.Duration(now-x.arrivedAtMicros) * time.Microsecond
		r.latencies.buckets[bucketOf(took)].Add(1)
		sum += took
	}
	r.latencies.sum.Add(int64(sum))
	r.awaitingSync = keep
}

// recordArrivals records the arrival of the requests in a message for the replica. All frames of one batch share an
// arrival time.
func (c *conn) recordArrivals(m protocols.Message) {
	x, ok := m.(protocols.Bringer)
	if !ok || c.h.requestTimes == nil {
		return
	}
	if c.batchArrivedAtMicros == 0 {
		c.batchArrivedAtMicros = toMicros(c.h.now())
	}
	c.requestKeys = x.Brings(c.requestKeys[:0])
	for _, k := range c.requestKeys {
		c.h.requestTimes.recordArrival(k, c.batchArrivedAtMicros)
	}
}
