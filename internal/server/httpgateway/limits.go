// SPDX-License-Identifier: Apache-2.0

package httpgateway

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/httpserver"
	"github.com/edgebft/edgebft/internal/contract/device"
)

const (
	// At most maxLargeBodies concurrent requests may have a body of more than maxSmallBodyBytes bytes. Further large
	// requests wait.
	maxLargeBodies, maxSmallBodyBytes = 128, 16 << 10
	// maxRequestsPerDevice limits the concurrent requests of one device, so that copies of one valid request cannot
	// take all request slots. It is 2 so that a retry can overlap with a request on a broken connection.
	maxRequestsPerDevice = 2
	// If the gateway refuses signed requests at a rate above refusalsPerSecond, it delays each further refusal by
	// refusalDelay. The delay stalls the sender's connection.
	refusalsPerSecond, refusalDelay = 100, 5 * time.Second
)

// limits bounds the memory and the processor time that callers can occupy.
type limits struct {
	requestSlots   chan struct{} // a semaphore for authenticated requests
	largeBodySlots *semaphore.Weighted
	refusalLimiter *rate.Limiter

	mu                   sync.Mutex
	requestsPerDevice    map[deviceQuotaKey]int
	repeatedRequestCount int                   // number of active requests whose sequence number is not new
	lastSequence         map[device.Key]uint64 // each device's last sequence number, from the replicas' replies
}

// deviceQuotaKey groups the requests that count together towards maxRequestsPerDevice. It includes the sequence class
// because an attacker can replay old, validly signed requests. Such replays must not block the device's next request.
type deviceQuotaKey struct {
	key   device.Key
	class sequenceClass
}

// sequenceClass classifies a request's sequence number relative to the last number that the device is known to have
// used.
type sequenceClass byte

const (
	newSequence sequenceClass = iota
	latestSequence
	earlierSequence
	zeroSequence // the device asks for its next sequence number
)

func newLimits(maxRequests int) *limits {
	return &limits{
		requestSlots: make(chan struct{}, maxRequests), largeBodySlots: semaphore.NewWeighted(maxLargeBodies),
		refusalLimiter:    rate.NewLimiter(refusalsPerSecond, refusalsPerSecond),
		requestsPerDevice: make(map[deviceQuotaKey]int),
		lastSequence:      make(map[device.Key]uint64),
	}
}

func (l *limits) acquireSlot() error {
	select {
	case l.requestSlots <- struct{}{}:
		return nil
	default:
		return httpserver.Unavailable.With("the limit of %d concurrent requests is reached; retry, or raise --max-requests",
			cap(l.requestSlots))
	}
}

func (l *limits) releaseSlot() { <-l.requestSlots }

// quotaKeyOf classifies a request. The caller holds l.mu.
func (l *limits) quotaKeyOf(r *device.Request) deviceQuotaKey {
	switch last := l.lastSequence[r.Key]; {
	case r.Sequence == 0:
		return deviceQuotaKey{r.Key, zeroSequence}
	case r.Sequence < last:
		return deviceQuotaKey{r.Key, earlierSequence}
	case r.Sequence == last:
		return deviceQuotaKey{r.Key, latestSequence}
	}
	return deviceQuotaKey{r.Key, newSequence}
}

// acquireDeviceSlot acquires a request slot for a device request whose signature is valid. Requests whose sequence
// number has already been used get at most half of the slots.
func (l *limits) acquireDeviceSlot(r *device.Request) (deviceQuotaKey, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slot := l.quotaKeyOf(r)
	if l.requestsPerDevice[slot] == maxRequestsPerDevice {
		return slot, httpserver.Unavailable.With("%d requests of this key are waiting for results; retry",
			maxRequestsPerDevice)
	}
	if slot.class != newSequence && 2*l.repeatedRequestCount >= cap(l.requestSlots) {
		return slot, httpserver.Unavailable.With("%d requests with used sequence numbers are waiting; retry",
			l.repeatedRequestCount)
	}
	if err := l.acquireSlot(); err != nil {
		return slot, err
	}
	if l.requestsPerDevice[slot]++; slot.class != newSequence {
		l.repeatedRequestCount++
	}
	return slot, nil
}

// releaseDeviceSlot frees a slot taken by acquireDeviceSlot. sequence is the device's last used sequence number
// according to the replicas' reply, or 0.
func (l *limits) releaseDeviceSlot(slot deviceQuotaKey, sequence uint64) {
	l.releaseSlot()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.requestsPerDevice[slot]--; l.requestsPerDevice[slot] == 0 {
		delete(l.requestsPerDevice, slot)
	}
	if slot.class != newSequence {
		l.repeatedRequestCount--
	}
	if sequence > l.lastSequence[slot.key] {
		l.lastSequence[slot.key] = sequence
	}
}

func (l *limits) delayRefusal(ctx context.Context) {
	if !l.refusalLimiter.Allow() {
		_ = ctxtime.Sleep(ctx, refusalDelay)
	}
}
