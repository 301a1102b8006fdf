// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/edgebft/edgebft/internal/app/device"
	"github.com/edgebft/edgebft/internal/system/httpserver"
)

const (
	// Up to maxLargeBodies requests may have more than maxSmallBody bytes. Further ones wait.
	maxLargeBodies, maxSmallBody = 128, 16 << 10
	// maxPerDevice lets a retry overlap with a request on a broken connection. Without a limit, copies of one valid
	// request could take all slots.
	maxPerDevice = 2
	// Beyond refusalsPerSecond, the refusal of a signed request is delayed, which stalls the sender's connection.
	refusalsPerSecond, refusalDelay = 100, 5 * time.Second
)

// limits bounds the memory and the processor time that callers can occupy.
type limits struct {
	requests    chan struct{} // a semaphore for authenticated requests
	largeBodies *semaphore.Weighted
	refusals    *rate.Limiter

	mu           sync.Mutex
	perDevice    map[deviceSlot]int
	repeats      int                   // requests in perDevice with used sequence numbers
	lastSequence map[device.Key]uint64 // from the replicas' replies
}

// deviceSlot groups the requests that count towards maxPerDevice. Recorded requests have valid signatures, so their
// replays must not count against the device's next request.
type deviceSlot struct {
	key   device.Key
	class sequenceClass
}

// sequenceClass compares a request's number with the last one that its key is known to have used.
type sequenceClass byte

const (
	newSequence sequenceClass = iota
	latestSequence
	earlierSequence
	zeroSequence // asks for the next number
)

func newLimits(maxRequests int) *limits {
	return &limits{
		requests: make(chan struct{}, maxRequests), largeBodies: semaphore.NewWeighted(maxLargeBodies),
		refusals: rate.NewLimiter(refusalsPerSecond, refusalsPerSecond), perDevice: make(map[deviceSlot]int),
		lastSequence: make(map[device.Key]uint64),
	}
}

func (l *limits) enter() error {
	select {
	case l.requests <- struct{}{}:
		return nil
	default:
		return httpserver.Unavailable.With("the limit of %d concurrent requests is reached; retry, or raise --max-requests",
			cap(l.requests))
	}
}

func (l *limits) leave() { <-l.requests }

// slotOf classifies a request. The caller holds l.mu.
func (l *limits) slotOf(r *device.Request) deviceSlot {
	switch last := l.lastSequence[r.Key]; {
	case r.Sequence == 0:
		return deviceSlot{r.Key, zeroSequence}
	case r.Sequence < last:
		return deviceSlot{r.Key, earlierSequence}
	case r.Sequence == last:
		return deviceSlot{r.Key, latestSequence}
	}
	return deviceSlot{r.Key, newSequence}
}

// enterDevice takes a slot for a request with a valid signature. Requests whose sequence number has already been used
// get at most half of the slots.
func (l *limits) enterDevice(r *device.Request) (deviceSlot, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slot := l.slotOf(r)
	if l.perDevice[slot] == maxPerDevice {
		return slot, httpserver.Unavailable.With("%d requests of this key are waiting for results; retry", maxPerDevice)
	}
	if slot.class != newSequence && 2*l.repeats >= cap(l.requests) {
		return slot, httpserver.Unavailable.With("%d requests with used sequence numbers are waiting; retry", l.repeats)
	}
	if err := l.enter(); err != nil {
		return slot, err
	}
	if l.perDevice[slot]++; slot.class != newSequence {
		l.repeats++
	}
	return slot, nil
}

// leaveDevice frees a slot. sequence is the session's number in the replicas' reply, or 0.
func (l *limits) leaveDevice(slot deviceSlot, sequence uint64) {
	l.leave()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.perDevice[slot]--; l.perDevice[slot] == 0 {
		delete(l.perDevice, slot)
	}
	if slot.class != newSequence {
		l.repeats--
	}
	if sequence > l.lastSequence[slot.key] {
		l.lastSequence[slot.key] = sequence
	}
}

func (l *limits) delayRefusal(ctx context.Context) {
	if !l.refusals.Allow() {
		select {
		case <-time.After(refusalDelay):
		case <-ctx.Done():
		}
	}
}
