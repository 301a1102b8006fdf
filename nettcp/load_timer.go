// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// loadTimer wakes the load generator of a client pool at precise times. The Go runtime rounds an idle process's sleep
// up to a whole millisecond, which is longer than a request takes. With Go's timers, an open-loop load generator would
// send requests late and count the delay as latency.
type loadTimer struct {
	pool  *clientPool
	timer *preciseTimer
	due   protocols.Time // 0 if no wake-up is scheduled; owned by the event loop

	mu     sync.Mutex
	closed bool // the timer is closed
}

// newLoadTimer returns nil if the pool has no load generator, a Controller schedules the timers, or the system has no
// high-resolution timer.
func (p *clientPool) newLoadTimer() *loadTimer {
	if p.spec.Load == nil || p.lane.controller != nil {
		return nil
	}
	m := &loadTimer{pool: p, timer: newPreciseTimer()}
	if m.timer == nil {
		return nil
	}
	h := p.h
	h.spawn(func() {
		<-h.stopSignal.Done()
		m.mu.Lock()
		defer m.mu.Unlock()
		m.closed = true
		m.timer.close()
	})
	h.spawn(func() {
		for !h.stopSignal.IsSet() {
			m.timer.wait()
			p.lane.push(queueLocal, item{kind: itemCall, call: m.onExpiry})
		}
	})
	return m
}

// wakeAt schedules the load generator's wake-up for time t, replacing any previous wake-up.
func (m *loadTimer) wakeAt(t protocols.Time) {
	m.due = max(t, 1)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.closed {
		m.timer.set(max(t.Sub(m.pool.h.now()), 1))
	}
}

// onExpiry runs on the event loop when the timer expires. The expiry may belong to a deadline that has since been
// replaced.
func (m *loadTimer) onExpiry() {
	switch now := m.pool.lane.time; {
	case m.due == 0:
	case now < m.due:
		m.wakeAt(m.due)
	default:
		m.due = 0
		m.pool.spec.Load.Wake(now)
	}
}
