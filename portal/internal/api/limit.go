// SPDX-License-Identifier: Apache-2.0

package api

import (
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// limitersPerGeneration bounds each of the two maps of a rateLimits. An entry takes about 100 bytes.
const limitersPerGeneration = 1 << 16

// rateLimits holds a rate limiter for each client, in two generations. currentGeneration holds the recent clients. When
// that map is full, it replaces previousGeneration, so clients that were idle for a whole generation are evicted.
// Eviction is harmless, because an idle client's limiter is in the same state as a new limiter.
type rateLimits[K comparable] struct {
	perSecond                             float64
	mu                                    sync.Mutex
	currentGeneration, previousGeneration map[K]*rate.Limiter
}

func newRateLimits[K comparable](perSecond float64) *rateLimits[K] {
	return &rateLimits[K]{perSecond: perSecond, currentGeneration: make(map[K]*rate.Limiter)}
}

// take counts one request and returns 0. If the request would exceed the limit, take does not count it, and returns how
// long the client must wait.
func (l *rateLimits[K]) take(client K, now time.Time) (wait time.Duration) {
	l.mu.Lock()
	x := l.currentGeneration[client]
	if x == nil {
		if x = l.previousGeneration[client]; x == nil {
			x = rate.NewLimiter(rate.Limit(l.perSecond), max(1, int(l.perSecond))) // the burst is one second of requests
		}
		if len(l.currentGeneration) >= limitersPerGeneration {
			l.previousGeneration, l.currentGeneration = l.currentGeneration, make(map[K]*rate.Limiter)
		}
		l.currentGeneration[client] = x
	}
	l.mu.Unlock()
	r := x.ReserveN(now, 1)
	if wait = r.DelayFrom(now); wait > 0 {
		r.CancelAt(now)
	}
	return wait
}

// charge counts an extra request for a client after a successful call of take, even if that exceeds the limit. The
// client's later requests then wait longer.
func (l *rateLimits[K]) charge(client K, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.currentGeneration[client]; x != nil {
		x.ReserveN(now, 1)
	}
}

// timeUntilRepaid returns the time until a client's token bucket is back at zero after [rateLimits.charge] has
// overdrawn it.
func (l *rateLimits[K]) timeUntilRepaid(client K, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Compare with -1 instead of 0, because rateLimits.take briefly removes a token even when it rejects a request.
	if x := l.currentGeneration[client]; x != nil && x.TokensAt(now) < -1 {
		return time.Duration(-x.TokensAt(now) / l.perSecond * float64(time.Second))
	}
	return 0
}

// refund gives back the token that a successful call of take consumed.
func (l *rateLimits[K]) refund(client K, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.currentGeneration[client]; x != nil {
		x.AllowN(now, -1)
	}
}

// concurrencyLimits counts the resources, such as streams, that each client has open.
type concurrencyLimits struct {
	mu           sync.Mutex
	openByClient map[string]int
}

// tryAcquire counts one more resource, or returns false if the client is at the limit. On success, the caller must call
// release later.
func (c *concurrencyLimits) tryAcquire(client string, limit int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.openByClient == nil {
		c.openByClient = make(map[string]int)
	}
	if c.openByClient[client] >= limit {
		return false
	}
	c.openByClient[client]++
	return true
}

func (c *concurrencyLimits) release(client string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.openByClient[client]--; c.openByClient[client] <= 0 {
		delete(c.openByClient, client)
	}
}

// remoteAddress returns the client's IP address. For IPv6 it returns the /64 prefix, because one client controls all
// 2^64 addresses in it.
func remoteAddress(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	a, err := netip.ParseAddr(host)
	if err != nil || a.Unmap().Is4() {
		return host
	}
	network, _ := a.WithZone("").Prefix(64) // cannot fail for an IPv6 address
	return network.String()
}
