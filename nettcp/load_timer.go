// SPDX-License-Identifier: Apache-2.0

package nettcp

import (
	"sync"

	"github.com/edgebft/edgebft/protocols"
)

// metronome wakes the load of a pool of clients on time. The runtime rounds the sleep of an idle
// process up to a whole millisecond, which is more than a request takes: an open load that
// waited by it would send late and call that latency.
type metronome struct {
	p     *clientPool
	timer *fine
	due   protocols.Time // 0: no wake-up was asked for; of the loop

	mu    sync.Mutex
	ended bool // the timer is closed
}

// onTime returns nil where the system has no fine timer, and where a test decides when timers
// run out.
func (p *clientPool) onTime() *metronome {
	if p.spec.Load == nil || p.lane.control != nil {
		return nil
	}
	m := &metronome{p: p, timer: newFine()}
	if m.timer == nil {
		return nil
	}
	h := p.h
	h.goRun(func() {
		<-h.stop.Done()
		m.mu.Lock()
		defer m.mu.Unlock()
		m.ended = true
		m.timer.close()
	})
	h.goRun(func() {
		for !h.stop.IsSet() {
			m.timer.wait()
			p.lane.push(queueLocal, item{kind: itemCall, call: m.ring})
		}
	})
	return m
}

// wakeAt lets the load be woken at a time, and no more at the one that was set before.
func (m *metronome) wakeAt(t protocols.Time) {
	m.due = max(t, 1)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.ended {
		m.timer.set(max(t.Sub(m.p.h.now()), 1))
	}
}

// ring runs in the loop when the timer has run out, at the present or an earlier setting.
func (m *metronome) ring() {
	switch now := m.p.lane.time; {
	case m.due == 0:
	case now < m.due:
		m.wakeAt(m.due)
	default:
		m.due = 0
		m.p.spec.Load.Wake(now)
	}
}
