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

	mu        sync.Mutex
	perDevice map[device.Key]int
}

func newLimits(maxRequests int) *limits {
	return &limits{
		requests: make(chan struct{}, maxRequests), largeBodies: semaphore.NewWeighted(maxLargeBodies),
		refusals: rate.NewLimiter(refusalsPerSecond, refusalsPerSecond), perDevice: make(map[device.Key]int),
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

func (l *limits) enterDevice(key device.Key) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.perDevice[key] == maxPerDevice {
		return httpserver.Unavailable.With("%d requests of this key are waiting for results; retry", maxPerDevice)
	}
	if err := l.enter(); err != nil {
		return err
	}
	l.perDevice[key]++
	return nil
}

func (l *limits) leaveDevice(key device.Key) {
	l.leave()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.perDevice[key]--; l.perDevice[key] == 0 {
		delete(l.perDevice, key)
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
