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

// limitsKept bounds how many clients of one kind are remembered: twice as many, of about 100 bytes each.
const limitsKept = 1 << 16

// limits holds a limit for each client. The clients of late are in young; when that is full, it takes the place of old, and who
// was not heard of meanwhile is forgotten: a limit of an idle client is a fresh one anyway.
type limits[K comparable] struct {
	perSecond  float64
	mu         sync.Mutex
	young, old map[K]*rate.Limiter
}

func newLimits[K comparable](perSecond float64) *limits[K] {
	return &limits[K]{perSecond: perSecond, young: make(map[K]*rate.Limiter)}
}

// take counts one request. If there were too many it returns how long to wait.
func (l *limits[K]) take(who K, now time.Time) (wait time.Duration) {
	l.mu.Lock()
	x := l.young[who]
	if x == nil {
		if x = l.old[who]; x == nil {
			x = rate.NewLimiter(rate.Limit(l.perSecond), max(1, int(l.perSecond))) // one second's worth at once
		}
		if len(l.young) >= limitsKept {
			l.old, l.young = l.young, make(map[K]*rate.Limiter)
		}
		l.young[who] = x
	}
	l.mu.Unlock()
	r := x.ReserveN(now, 1)
	if wait = r.DelayFrom(now); wait > 0 {
		r.CancelAt(now)
	}
	return wait
}

// charge counts one more request after a successful take, even beyond the limit. Later requests then wait longer.
func (l *limits[K]) charge(who K, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.young[who]; x != nil {
		x.ReserveN(now, 1)
	}
}

// debt returns the time until the requests that charge counted beyond the limit have expired.
func (l *limits[K]) debt(who K, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.young[who]; x != nil && x.TokensAt(now) < -1 { // a failing take holds one token briefly
		return time.Duration(-x.TokensAt(now) / l.perSecond * float64(time.Second))
	}
	return 0
}

// refund reverses a successful take.
func (l *limits[K]) refund(who K, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.young[who]; x != nil {
		x.AllowN(now, -1)
	}
}

// counts is how many of something each client has open.
type counts struct {
	mu sync.Mutex
	n  map[string]int
}

// open counts one more unless that would be more than most. The caller closes it.
func (c *counts) open(who string, most int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n == nil {
		c.n = make(map[string]int)
	}
	if c.n[who] >= most {
		return false
	}
	c.n[who]++
	return true
}

func (c *counts) close(who string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n[who]--; c.n[who] <= 0 {
		delete(c.n, who)
	}
}

// remote is the address of a request's other end. Of an IPv6 address it is the network, since whoever has one has 2^64.
func remote(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return r.RemoteAddr
	}
	a, err := netip.ParseAddr(host)
	if err != nil || a.Unmap().Is4() {
		return host
	}
	network, _ := a.WithZone("").Prefix(64) // always possible
	return network.String()
}
